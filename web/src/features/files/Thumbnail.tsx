import { useEffect, useState, type ReactNode } from 'react';
import { apiFetch } from '../../api';

/** Give it a new `key` for another URL. */
export function Thumbnail({ url, fallback }: { url: string; fallback: ReactNode }) {
  const [failures, setFailures] = useState(0);
  const [fetched, setFetched] = useState<string>();

  // An <img> does not tell why it failed. `apiFetch` waits if the reason was a request limit.
  useEffect(() => {
    if (failures !== 1) return;
    const controller = new AbortController();
    let blobUrl: string | undefined;
    apiFetch(url, { signal: controller.signal })
      .then((response) => response.blob())
      .then((blob) => {
        controller.signal.throwIfAborted();
        blobUrl = URL.createObjectURL(blob);
        setFetched(blobUrl);
      })
      .catch(() => undefined);
    return () => {
      controller.abort();
      if (blobUrl) URL.revokeObjectURL(blobUrl);
    };
  }, [url, failures]);

  const src = [url, fetched][failures];
  if (!src) return fallback;
  return (
    <img
      src={src}
      alt=""
      loading="lazy"
      decoding="async"
      draggable={false}
      onError={() => setFailures(failures + 1)}
    />
  );
}
