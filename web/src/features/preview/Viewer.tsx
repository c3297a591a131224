import { useQuery } from '@tanstack/react-query';
import { FileText } from 'lucide-react';
import { useId, useState } from 'react';
import { formatBytes } from '../../lib/format';
import { displayName, EmptyState, ErrorState, FileIcon, Notice } from '../../ui';
import { decodeText } from './decode';
import { previewKind } from './kind';
import { readStart, type Source } from './source';
import { Loading, NoPreview } from './states';

const TEXT_BYTES = 1_000_000;
/** Rendering more than this would freeze the page for seconds, so it is shown as text. */
const MARKDOWN_BYTES = 200_000;

/** Shows one file. Give it a new `key` for another file. */
export function Viewer({ source }: { source: Source }) {
  const kind = previewKind(source.name);
  switch (kind) {
    case 'image':
      return <ImageView source={source} />;
    case 'audio':
    case 'video':
      return <MediaView source={source} kind={kind} />;
    case 'text':
    case 'markdown':
      return <TextView source={source} markdown={kind === 'markdown' && source.bytes <= MARKDOWN_BYTES} />;
    case 'pdf':
      return <LazyPdf source={source} />;
    case 'none':
      return <NoPreview source={source} />;
  }
}

function ImageView({ source }: { source: Source }) {
  const [failures, setFailures] = useState(0);
  const [loaded, setLoaded] = useState(false);
  const url = [source.thumbnailUrl, source.url].filter(Boolean)[failures];
  if (!url)
    return (
      <NoPreview source={source} reason="The image could not be loaded, or this browser cannot show it." />
    );
  return (
    <>
      {!loaded && <Loading />}
      <img
        className="preview-media"
        hidden={!loaded}
        src={url}
        alt={displayName(source.name)}
        onLoad={() => setLoaded(true)}
        onError={() => setFailures(failures + 1)}
      />
    </>
  );
}

function MediaView({ source, kind }: { source: Source; kind: 'audio' | 'video' }) {
  const [failed, setFailed] = useState(false);
  if (failed)
    return (
      <NoPreview source={source} reason="The file could not be loaded, or this browser cannot play it." />
    );
  const player = {
    src: source.url,
    controls: true,
    preload: 'metadata',
    'aria-label': displayName(source.name),
    onError: () => setFailed(true),
  };
  if (kind === 'video') return <video {...player} className="preview-media" playsInline />;
  return (
    <div className="preview-audio">
      <FileIcon name={source.name} size={96} />
      <audio {...player} />
    </div>
  );
}

function TextView({ source, markdown }: { source: Source; markdown: boolean }) {
  const truncated = source.bytes > TEXT_BYTES;
  const { data, error, refetch } = useQuery({
    queryKey: ['preview-text', useId()],
    queryFn: async ({ signal }) => {
      const [bytes, module] = await Promise.all([
        readStart(source, TEXT_BYTES, signal),
        markdown ? import('./MarkdownView') : undefined,
      ]);
      return { text: decodeText(bytes, truncated), Markdown: module?.MarkdownView };
    },
    staleTime: Infinity,
    gcTime: 0,
  });
  if (error) return <ErrorState error={error} onRetry={refetch} />;
  if (!data) return <Loading />;
  if (data.text === undefined) return <NoPreview source={source} />;
  if (data.text === '') return <EmptyState icon={FileText} title="This file is empty" />;
  return (
    <div className="preview-sheet stack">
      {truncated && (
        <Notice>This is the first {formatBytes(TEXT_BYTES)}. Download the file to read all of it.</Notice>
      )}
      {data.Markdown ? <data.Markdown text={data.text} /> : <pre className="preview-text">{data.text}</pre>}
    </div>
  );
}

function LazyPdf({ source }: { source: Source }) {
  const { data, error, refetch } = useQuery({
    queryKey: ['preview-pdf-viewer'],
    queryFn: async () => ({ View: (await import('./PdfView')).PdfView }),
    staleTime: Infinity,
  });
  if (error) return <ErrorState error={new Error('The PDF viewer could not be loaded.')} onRetry={refetch} />;
  return data ? <data.View source={source} /> : <Loading />;
}
