import { useEffect, useRef, useState } from 'react';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';
import { displayName } from '../../ui';
import type { Source } from './source';
import { Loading, NoPreview, Region } from './states';
import { useZoom } from './useZoom';
import { ZoomButtons } from './ZoomButtons';

/** A picture that is this much higher than wide, such as a screenshot of a page, fits the width and scrolls. */
const TALL_RATIO = 3;
const DOUBLE_CLICK_ZOOM = 2.5;
/** For an SVG that states no size. */
const DEFAULT_PIXELS = 600;

interface Size {
  width: number;
  height: number;
}

export function ImageView({ source }: { source: Source }) {
  const region = useRef<HTMLDivElement>(null);
  const [url, setUrl] = useState<string | undefined>(source.thumbnailUrl ?? source.url);
  const [natural, setNatural] = useState<Size>();
  const [room, setRoom] = useState<Size>();

  const isTall = natural !== undefined && natural.height > TALL_RATIO * natural.width;
  const whole = natural && room ? Math.min(1, room.width / natural.width, room.height / natural.height) : 1;
  const fit = isTall && room ? Math.min(1, room.width / natural.width) : whole;
  const zoom = useZoom(region, { min: whole / fit, max: Math.max(8, 4 / fit), plainWheel: !isTall });
  const scale = fit * zoom.value;
  const needsOriginal =
    url === source.thumbnailUrl && (isTall || (zoom.value > 1 && scale * devicePixelRatio > 1));

  useEffect(() => {
    const box = region.current;
    if (!box) return;
    // The height includes a scrollbar, so that zooming does not change the fit.
    const observer = new ResizeObserver(() => {
      const padding = 2 * parseFloat(getComputedStyle(box).paddingTop);
      setRoom({
        width: Math.max(1, box.clientWidth - padding),
        height: Math.max(1, box.offsetHeight - padding),
      });
    });
    observer.observe(box);
    return () => observer.disconnect();
  }, []);

  useEffect(() => {
    if (!needsOriginal) return;
    // The reduced picture stays until the original has arrived, and if it never does.
    const original = new Image();
    original.onload = () => setUrl(source.url);
    original.src = source.url;
    return () => {
      original.onload = null;
      original.removeAttribute('src');
    };
  }, [needsOriginal, source.url]);

  return (
    <>
      <Region ref={region} className="preview-zoomable">
        {!url && (
          <NoPreview
            source={source}
            reason={t('The image could not be loaded, or this browser cannot show it.')}
          />
        )}
        {url && !natural && <Loading />}
        {url && (
          <img
            className="preview-image"
            data-zoomed={scale > whole || undefined}
            hidden={!natural}
            src={url}
            alt={displayName(source.name)}
            draggable={false}
            style={
              natural && {
                width: Math.floor(natural.width * scale),
                height: Math.floor(natural.height * scale),
              }
            }
            onLoad={({ currentTarget: image }) =>
              setNatural({
                width: image.naturalWidth || DEFAULT_PIXELS,
                height: image.naturalHeight || DEFAULT_PIXELS,
              })
            }
            onError={() => setUrl(url === source.url ? undefined : source.url)}
            onDoubleClick={(event) => zoom.set(zoom.value === 1 ? DOUBLE_CLICK_ZOOM : 1, event)}
            onPointerDown={({ currentTarget, pointerId }) => currentTarget.setPointerCapture(pointerId)}
            onPointerMove={({ pointerType, buttons, movementX, movementY }) => {
              // Fingers scroll the region by themselves.
              if (pointerType === 'mouse' && buttons === 1) region.current?.scrollBy(-movementX, -movementY);
            }}
          />
        )}
      </Region>
      {url && (
        <div className="preview-bar">
          <ZoomButtons zoom={zoom} />
          {['tif', 'tiff'].includes(extension(source.name)) && (
            <span className="small">{t('This is the first page. Download the file to see any others.')}</span>
          )}
        </div>
      )}
    </>
  );
}
