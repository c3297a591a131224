import { Play } from 'lucide-react';
import { useEffect, useRef, useState, type ReactNode } from 'react';
import { apiFetch } from '../../api/client';
import { fileType } from '../../lib/file-types';
import { slots } from './slots';
import './thumbnail.css';

// HTTP/1 has six connections. Live updates hold one, and one must stay free for navigation. Office files take
// seconds each, so they have a queue of their own.
const quickQueue = slots(3);
const officeQueue = slots(1);

interface Props {
  /** The file's name. */
  name: string;
  url: string;
  /** Shown while the picture loads, and if there is none. */
  fallback: ReactNode;
}

/** Fills its flex or grid parent, and loads only while it is on screen. Give it a new `key` for another URL. */
export function Thumbnail({ name, url, fallback }: Props) {
  const box = useRef<HTMLSpanElement>(null);
  const [isVisible, setVisible] = useState(false);
  const [src, setSrc] = useState<string>();
  const [state, setState] = useState<'loading' | 'shown' | 'failed'>('loading');
  const type = fileType(name);
  const isDocument = type !== 'image' && type !== 'video';
  const isOffice = isDocument && type !== 'pdf';
  const isWanted = isVisible && src === undefined && state === 'loading';

  useEffect(() => {
    if (!box.current) return;
    const observer = new IntersectionObserver((all) => setVisible(all.at(-1)?.isIntersecting ?? false));
    observer.observe(box.current);
    return () => observer.disconnect();
  }, []);

  useEffect(() => {
    if (!isWanted) return;
    const controller = new AbortController();
    const { signal } = controller;
    const queue = isOffice ? officeQueue : quickQueue;
    queue(signal, async () => (await apiFetch(url, { signal, priority: 'low' })).blob()).then(
      (blob) => {
        if (!signal.aborted) setSrc(URL.createObjectURL(blob));
      },
      () => {
        if (!signal.aborted) setState('failed');
      },
    );
    return () => controller.abort();
  }, [isWanted, isOffice, url]);

  useEffect(() => {
    if (src === undefined) return;
    return () => URL.revokeObjectURL(src);
  }, [src]);

  return (
    <span ref={box} className="thumbnail" data-state={state} data-document={isDocument || undefined}>
      {state !== 'shown' && fallback}
      {src !== undefined && state !== 'failed' && (
        <img
          src={src}
          alt=""
          draggable={false}
          onLoad={() => setState('shown')}
          onError={() => setState('failed')}
        />
      )}
      {state === 'shown' && type === 'video' && (
        <span className="thumbnail-play">
          <Play fill="currentColor" aria-hidden />
        </span>
      )}
    </span>
  );
}
