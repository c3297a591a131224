import { useEffect, useState, type ReactNode } from 'react';

export interface ThumbnailProps {
  url: string;
  fallback: ReactNode;
  /** Tries once more after a failure. An <img> does not tell whether the reason was a request limit. */
  refetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** Give it a new `key` for another URL. */
export function Thumbnail({ url, fallback, refetch }: ThumbnailProps) {
  const [failures, setFailures] = useState(0);
  const [fetched, setFetched] = useState<string>();

  useEffect(() => {
    if (failures !== 1 || !refetch) return;
    const controller = new AbortController();
    let blobUrl: string | undefined;
    refetch(url, { signal: controller.signal })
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
  }, [url, failures, refetch]);

  const src = [url, fetched][failures];
  if (!src) return fallback;
  return (
    <img
      src={src}
      className="thumbnail"
      alt=""
      loading="lazy"
      decoding="async"
      draggable={false}
      onError={() => setFailures(failures + 1)}
    />
  );
}
