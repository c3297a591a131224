import { EyeOff } from 'lucide-react';
import { useMemo } from 'react';
import { PreviewFrame } from '../features/preview/PreviewFrame';
import { prefersThumbnail, type FileTree, type Source } from '../features/preview/source';
import { Viewer } from '../features/preview/Viewer';
import { formatBytes } from '../lib/format';
import { usePageTitle } from '../lib/hooks';
import { t } from '../lib/i18n';
import { EmptyState, Logo, Name } from '../ui';
import { pageOf, urlBelow, type FileModel, type LinkEntry } from './model';
import { navigate, replaceAddress, returnTo } from './navigation';
import { DownloadLink, Facts } from './parts';

function treeOf(linkUrl: string, fileUrl: string): FileTree | undefined {
  try {
    return {
      path: decodeURIComponent(fileUrl.slice(linkUrl.length + 1)),
      contentUrl: (path) => `${urlBelow(linkUrl, path)}?preview`,
      pageUrl: (path, isFolder) => {
        if (path === '') return `${linkUrl}/`;
        return urlBelow(linkUrl, path) + (isFolder ? '/' : '?view');
      },
      navigate,
    };
  } catch {
    // The path is not UTF-8.
    return undefined;
  }
}

function Content({ model: { link, file } }: { model: FileModel }) {
  const { name, url, has_thumbnail: hasThumbnail, has_pdf: hasPdf } = file;
  const bytes = file.bytes ?? 0;
  const root = link.is_folder ? link.url : undefined;
  const source = useMemo<Source>(
    () => ({
      name,
      bytes,
      url: `${url}?preview`,
      downloadUrl: url,
      thumbnailUrl: hasThumbnail && prefersThumbnail(name, bytes) ? `${url}?thumbnail=large` : undefined,
      pdfUrl: hasPdf ? `${url}?pdf` : undefined,
      dataUrl: `${url}?data`,
      attachmentUrl: (message, attachment) => `${url}?message=${message}&attachment=${attachment}`,
      tree: root === undefined ? undefined : treeOf(root, url),
    }),
    [name, bytes, url, hasThumbnail, hasPdf, root],
  );
  if (link.previews) return <Viewer key={`${url} ${file.modified_ms ?? ''}`} source={source} />;
  return (
    <EmptyState
      icon={EyeOff}
      title={t('No preview')}
      actions={<DownloadLink link={link} href={url} label={t('Download file')} />}
    >
      {t('A link with a download limit has no preview.')}
    </EmptyState>
  );
}

export function FilePage({ model }: { model: FileModel }) {
  const { link, file, previous, next } = model;
  const bytes = file.bytes ?? 0;
  const folder = model.parents.at(-1);
  usePageTitle(file.name);

  if (folder) {
    const stepTo = (entry: LinkEntry | null) => (entry ? () => replaceAddress(pageOf(entry)) : undefined);
    return (
      <PreviewFrame
        entry={{ name: file.name, bytes, modified_ms: file.modified_ms ?? undefined }}
        downloadUrl={undefined}
        actions={<DownloadLink link={link} href={file.url} label={t('Download')} isIcon />}
        onClose={() => returnTo(folder.url)}
        onPrevious={stepTo(previous)}
        onNext={stepTo(next)}
      >
        <Content model={model} />
      </PreviewFrame>
    );
  }
  return (
    <div className="link-file">
      <header className="link-file-header">
        <span className="desktop-only">
          <Logo />
        </span>
        <div className="grow">
          <h1>
            <Name>{file.name}</Name>
          </h1>
          <Facts link={link} />
        </div>
        <span className="muted small desktop-only">{formatBytes(bytes)}</span>
        <DownloadLink link={link} href={file.url} label={t('Download')} />
      </header>
      <main className="preview-content link-file-content">
        <Content model={model} />
      </main>
    </div>
  );
}
