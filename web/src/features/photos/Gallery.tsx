import { ImageOff, Images } from 'lucide-react';
import { useCallback, useEffect, useRef, useState, type ReactNode } from 'react';
import { errorMessage, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { manualUrl } from '../../lib/manual';
import { routes } from '../../lib/router';
import { Button, EmptyState, ErrorState, LinkButton, Notice, Skeleton, Spinner } from '../../ui';
import { openViewer } from './address';
import { startOfMonth } from './months';
import { PhotoGrid } from './PhotoGrid';
import { PhotoViewer } from './PhotoViewer';
import { positionOf, useTimeline, type Photo, type Position, type Timeline } from './timeline';

/** Months that only scroll past stay out of the address, because Safari limits how often it may change. */
const SETTLE_MS = 150;

function NoPhotos({ state, folderUrl }: { state: Timeline['state']; folderUrl: string }) {
  if (state === 'unindexed') {
    const manual = (
      <LinkButton href={manualUrl('operations/search.html')} target="_blank">
        {t('Read about the search index')}
      </LinkButton>
    );
    return (
      <EmptyState icon={ImageOff} tone="warning" title={t('Photos needs the search index')} actions={manual}>
        {t(
          'This space has no search index. Ask an administrator to turn it on. Your pictures are in their folders.',
        )}
      </EmptyState>
    );
  }
  return state === 'indexing' ? (
    <EmptyState icon={Images} title={t('Looking for photos…')}>
      {t('The server is still reading the files. Photos appear here as it finds them.')}
    </EmptyState>
  ) : (
    <EmptyState
      icon={Images}
      title={t('No photos yet')}
      actions={<LinkButton href={folderUrl}>{t('Go to the files')}</LinkButton>}
    >
      {t('Pictures and videos that you upload appear here, by the date on which they were taken.')}
    </EmptyState>
  );
}

type Box = { scroller: HTMLElement; width: number; height: number };

/** A scrolling area, whose content is rendered once its size is known. */
function Scroller({ children }: { children: (box: Box) => ReactNode }) {
  const [box, setBox] = useState<Box>();
  const observe = useCallback((scroller: HTMLElement) => {
    const observer = new ResizeObserver(([size]) => {
      const { width = 0, height = 0 } = size?.contentRect ?? {};
      if (width > 0) setBox({ scroller, width, height });
    });
    observer.observe(scroller);
    return () => observer.disconnect();
  }, []);
  return (
    <section ref={observe} className="photo-scroller" aria-label={t('Photos by date')}>
      {box && children(box)}
    </section>
  );
}

interface GalleryProps {
  space: Space;
  path: string;
  /** The month in the address. The gallery opens there, and then reports the month on screen. */
  month: number | undefined;
  viewed: Position | undefined;
  onMonth: (month: number | undefined) => void;
}

/** The grid with its states and the viewer. Give it a new `key` to jump to another month. */
export function Gallery({ space, path, month, viewed, onMonth }: GalleryProps) {
  const [start] = useState(
    viewed ?? (month === undefined ? undefined : { taken_ms: startOfMonth(month + 1) - 1 }),
  );
  const position = useRef<Position>(start);
  const { timeline, error, retry, isLoadingMore, loadMore } = useTimeline(
    { space: space.id, path },
    () => position.current,
  );

  const [topMonth, setTopMonth] = useState(month);
  const onScroll = useCallback((photo: Photo | undefined) => {
    position.current = photo && positionOf(photo);
    setTopMonth(photo?.month);
  }, []);
  // Closing the viewer goes back to the address from before it, so the month waits until then.
  const isAddressStale = topMonth !== month && !viewed;
  useEffect(() => {
    if (!isAddressStale) return;
    const timer = setTimeout(() => onMonth(topMonth), SETTLE_MS);
    return () => clearTimeout(timer);
  }, [isAddressStale, topMonth, onMonth]);

  if (!timeline) return error ? <ErrorState error={error} onRetry={retry} /> : <Skeleton rows={8} />;
  const hasPhotos = timeline.photos.length > 0;
  return (
    <>
      {hasPhotos ? (
        <Scroller>
          {(box) => (
            <PhotoGrid
              {...box}
              space={space.id}
              timeline={timeline}
              start={start}
              viewed={viewed?.id}
              onOpen={openViewer}
              onScroll={onScroll}
              onNearEnd={loadMore}
            />
          )}
        </Scroller>
      ) : (
        <NoPhotos state={timeline.state} folderUrl={routes.files(space, path)} />
      )}
      <div className="photo-status" role="status">
        {error ? (
          <Notice tone="warning">
            <p>
              {t('This list may be incomplete or out of date.')} {errorMessage(error)}
            </p>
            <Button onPress={() => void retry()}>{t('Try again')}</Button>
          </Notice>
        ) : hasPhotos && timeline.state === 'indexing' ? (
          <Notice>
            {t('The server is still reading files. Some photos may be missing or have the wrong date.')}
          </Notice>
        ) : (
          isLoadingMore && <Spinner />
        )}
      </div>
      {viewed?.id !== undefined && <PhotoViewer space={space} timeline={timeline} id={viewed.id} />}
    </>
  );
}
