import { useState, type ReactNode } from 'react';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';
import { displayName, ErrorState, FileIcon } from '../../ui';
import { AsMail, AsPdf, AsSheets } from './ConvertedView';
import { ImageView } from './ImageView';
import { MAIL, previewKind, SHEETS } from './kind';
import type { Source } from './source';
import { DownloadButton, Loading, NoPreview, Region } from './states';
import { TextView } from './TextView';
import { useLoad } from './useLoad';

/** Shows one file, and fills a flex column. Give it a new `key` for another file. */
export function Viewer({ source }: { source: Source }) {
  const { name, dataUrl, pdfUrl } = source;
  const plain = <Unconverted source={source} />;
  if (dataUrl && SHEETS.includes(extension(name))) return <AsSheets source={source} url={dataUrl} />;
  if (dataUrl && MAIL.includes(extension(name)))
    return <AsMail source={source} url={dataUrl} fallback={plain} />;
  // A .dot file is more often Graphviz text than a Word template.
  if (!pdfUrl || extension(name) === 'dot') return plain;
  return <AsPdf source={source} url={pdfUrl} fallback={previewKind(name) === 'image' && plain} />;
}

function Unconverted({ source }: { source: Source }) {
  const kind = previewKind(source.name);
  switch (kind) {
    case 'image':
      return <ImageView source={source} />;
    case 'audio':
    case 'video':
      return (
        <Region>
          <MediaView source={source} kind={kind} />
        </Region>
      );
    case 'text':
    case 'markdown':
    case 'table':
      return <TextView source={source} kind={kind} />;
    case 'pdf':
      return <LazyPdf source={source} />;
    case 'none':
      return (
        <Region>
          <NoPreview source={source} />
        </Region>
      );
  }
}

function MediaView({ source, kind }: { source: Source; kind: 'audio' | 'video' }) {
  const [failed, setFailed] = useState(false);
  const [isSoundOnly, setSoundOnly] = useState(false);
  if (failed) {
    const reason = t('The file could not be loaded, or this browser cannot play it.');
    return <Unplayable source={source} reason={reason} />;
  }
  const player = {
    src: source.url,
    controls: true,
    preload: 'metadata',
    'aria-label': displayName(source.name),
    onError: () => setFailed(true),
  };
  if (isSoundOnly) {
    const reason = t(
      'This browser can play only the sound of this file. Download it to watch it in another app.',
    );
    return (
      <Unplayable source={source} reason={reason}>
        <audio {...player} />
      </Unplayable>
    );
  }
  if (kind === 'video') {
    return (
      <video
        {...player}
        className="preview-media"
        poster={source.thumbnailUrl}
        playsInline
        // A browser that can decode the sound reports no error for a picture that it cannot decode.
        onLoadedMetadata={({ currentTarget }) => setSoundOnly(currentTarget.videoWidth === 0)}
      />
    );
  }
  return (
    <div className="preview-audio">
      <FileIcon name={source.name} size={96} />
      <audio {...player} />
    </div>
  );
}

/** Shows a frame of the video, if the server can make one. */
function Unplayable({ source, reason, children }: { source: Source; reason: string; children?: ReactNode }) {
  const [frame, setFrame] = useState(source.thumbnailUrl);
  if (!frame && !children) return <NoPreview source={source} reason={reason} />;
  return (
    <div className="preview-still">
      {frame && <img src={frame} alt={displayName(source.name)} onError={() => setFrame(undefined)} />}
      {children}
      <p className="muted">{reason}</p>
      <DownloadButton source={source} />
    </div>
  );
}

const loadPdfView = () => import('./PdfView');

function LazyPdf({ source }: { source: Source }) {
  const { data, error, retry } = useLoad(loadPdfView);
  if (data) return <data.PdfView source={source} />;
  return (
    <Region>
      {error ? (
        <ErrorState error={new Error(t('The viewer could not be loaded.'))} onRetry={retry} />
      ) : (
        <Loading />
      )}
    </Region>
  );
}
