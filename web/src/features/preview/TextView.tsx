import { FileText } from 'lucide-react';
import { useCallback, useState } from 'react';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, EmptyState, ErrorState } from '../../ui';
import { fetchEncoding } from './converted';
import { chosenEncodings, decodeText, normalizeNewlines } from './decode';
import { EncodingSelect } from './EncodingSelect';
import { MARKDOWN_BYTES } from './kind';
import { Marked, revealMark } from './Marked';
import { readStart, type Source } from './source';
import { Loading, NoPreview, Omission, Region } from './states';
import { useLoad } from './useLoad';

const TEXT_BYTES = 1_000_000;

export function TextView({ source, kind }: { source: Source; kind: 'text' | 'markdown' | 'table' }) {
  const { url, dataUrl, blob, bytes } = source;
  const truncated = bytes > TEXT_BYTES;
  const [encoding, setEncoding] = useState<string>();
  function choose(chosen: string) {
    chosenEncodings.set(url, chosen);
    setEncoding(chosen);
  }
  const [isPlain, setPlain] = useState(false);
  const { data, error, retry } = useLoad(
    useCallback(
      async (signal: AbortSignal) => {
        const [start, markdown, table] = await Promise.all([
          readStart({ url, blob, bytes }, TEXT_BYTES, signal),
          kind === 'markdown' && bytes <= MARKDOWN_BYTES ? import('./MarkdownView') : undefined,
          kind === 'table' ? import('./TableView') : undefined,
        ]);
        const decoded = await decodeText(start, {
          truncated,
          encoding,
          guess: () => fetchEncoding(dataUrl, signal),
        });
        return {
          text: normalizeNewlines(decoded?.text ?? ''),
          encoding: decoded?.encoding,
          Markdown: markdown?.MarkdownView,
          Table: table?.TableView,
        };
      },
      [url, dataUrl, blob, bytes, kind, truncated, encoding],
    ),
  );

  if (!data) return <Region>{error ? <ErrorState error={error} onRetry={retry} /> : <Loading />}</Region>;
  if (!data.encoding || !data.text) {
    return (
      <Region>
        {data.encoding ? (
          <EmptyState icon={FileText} title={t('This file is empty')} />
        ) : (
          <NoPreview source={source} />
        )}
      </Region>
    );
  }
  const { text, Markdown, Table } = data;
  const showFormatted = Table ? t('Show as table') : t('Show formatted');
  return (
    <>
      {Table && !isPlain ? (
        <Table text={text} source={source} truncated={truncated} />
      ) : (
        <>
          {truncated && (
            <Omission>
              {t('This is the first {size}. Download the file to read all of it.', {
                size: formatBytes(TEXT_BYTES),
              })}
            </Omission>
          )}
          <Region>
            <div ref={revealMark} className="preview-sheet">
              {Markdown && !isPlain ? (
                <Markdown text={text} tree={source.tree} pattern={source.highlight} />
              ) : (
                <pre className="preview-text">
                  <Marked text={text} pattern={source.highlight} />
                </pre>
              )}
            </div>
          </Region>
        </>
      )}
      <div className="preview-bar">
        {(Markdown ?? Table) && (
          <Button variant="ghost" onPress={() => setPlain(!isPlain)}>
            {isPlain ? showFormatted : t('Show as text')}
          </Button>
        )}
        <EncodingSelect value={encoding ?? data.encoding} onChange={choose} />
      </div>
    </>
  );
}
