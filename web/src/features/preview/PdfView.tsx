import { ChevronDown, ChevronUp, Printer, Search, X } from 'lucide-react';
import {
  getDocument,
  GlobalWorkerOptions,
  PasswordResponses,
  version,
} from 'pdfjs-dist/legacy/build/pdf.mjs';
import workerUrl from 'pdfjs-dist/legacy/build/pdf.worker.min.mjs?url';
import { useCallback, useEffect, useEffectEvent, useMemo, useRef, useState } from 'react';
import { useDebounced } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { Button, IconButton } from '../../ui';
import { searchPattern } from './find';
import { PdfPage } from './PdfPage';
import { PdfPassword, type PasswordRequest } from './PdfPassword';
import type { Source } from './source';
import { Loading, NoPreview, Region } from './states';
import { useLoad } from './useLoad';
import { usePdfPrint } from './usePdfPrint';
import { usePdfSearch } from './usePdfSearch';
import { isViewerKey, useZoom } from './useZoom';
import { ZoomButtons } from './ZoomButtons';

const WORKER_URL = new URL(workerUrl, import.meta.url);
GlobalWorkerOptions.workerSrc = WORKER_URL.href;

/** build/pdf-data.ts puts the files beside the worker. */
const DATA_URL = new URL(`pdfjs-${version}`, WORKER_URL).href;
/** Each page has an element, and browsers limit the height of their container. */
const MAX_PAGES = 2000;

async function open(content: Blob | string, signal: AbortSignal, ask: (request?: PasswordRequest) => void) {
  const from = typeof content === 'string' ? { url: content } : { data: await content.arrayBuffer() };
  signal.throwIfAborted();
  const task = getDocument({
    ...from,
    // Fetch ranges for the pages on screen, not the whole file.
    disableStream: true,
    disableAutoFetch: true,
    rangeChunkSize: 512 * 1024,
    cMapUrl: `${DATA_URL}/cmaps/`,
    standardFontDataUrl: `${DATA_URL}/standard_fonts/`,
    wasmUrl: `${DATA_URL}/wasm/`,
  });
  task.onPassword = (update: (password: string) => void, reason: number) =>
    ask({
      wasWrong: reason === PasswordResponses.INCORRECT_PASSWORD,
      submit: (password) => {
        ask(undefined);
        update(password);
      },
    });
  signal.addEventListener('abort', () => void task.destroy());
  const pdf = await task.promise;
  const { width, height } = (await pdf.getPage(1)).getViewport({ scale: 1 });
  return { pdf, ratio: width / height };
}

/** The page near the top of the region, or the last page at the end of the document. */
function pageInView(region: HTMLElement): number {
  const pages = region.getElementsByClassName('preview-page');
  const left = region.scrollHeight - region.clientHeight - region.scrollTop;
  if (region.scrollTop > 0 && left < 1) return pages.length;
  const line = region.getBoundingClientRect().top + Math.min(region.clientHeight / 4, region.scrollTop + 1);
  let [low, high] = [0, pages.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((pages[middle]?.getBoundingClientRect().bottom ?? 0) < line) low = middle + 1;
    else high = middle;
  }
  return low + 1;
}

function searchStatus(result: ReturnType<typeof usePdfSearch>['result']): string {
  if (!result?.current) {
    if (!result?.isDone) return t('Searching…');
    return result.isPartial ? t('Some pages could not be searched') : t('No matches');
  }
  const values = { number: result.current.index + 1, count: result.hits.length };
  return result.isDone && !result.isPartial
    ? t('{number, number} of {count, number}', values)
    : t('{number, number} of {count, number}+', values);
}

/** A document with `cutAt` pages is the start of a longer one. */
export function PdfView({ source, cutAt }: { source: Source; cutAt?: number }) {
  const { url, blob } = source;
  const [passwordRequest, setPasswordRequest] = useState<PasswordRequest>();
  const { data, error } = useLoad(
    useCallback((signal: AbortSignal) => open(blob ?? url, signal, setPasswordRequest), [url, blob]),
  );
  const pages = Math.min(data?.pdf.numPages ?? 0, MAX_PAGES);
  const region = useRef<HTMLDivElement>(null);
  const findField = useRef<HTMLInputElement>(null);
  const zoom = useZoom(region, { min: 0.4, max: 5, plainWheel: false });
  const drawnZoom = useDebounced(zoom.value, 150);
  const [page, setPage] = useState(1);
  const [typedPage, setTypedPage] = useState<string>();
  /** Undefined while the search field is closed. */
  const [query, setQuery] = useState<string>();
  const settled = useDebounced(query ?? '');
  const [highlight, setHighlight] = useState(source.highlight);
  const pattern = useMemo(() => searchPattern(settled) ?? highlight, [settled, highlight]);
  const { result, step } = usePdfSearch(data?.pdf, pages, pattern, page);
  const printing = usePdfPrint(data?.pdf);
  const print = useEffectEvent(printing.start);

  useEffect(() => {
    if (!data) return;
    function onKeyDown(event: KeyboardEvent) {
      const key = event.key.toLowerCase();
      if (!(event.ctrlKey || event.metaKey) || (key !== 'f' && key !== 'p')) return;
      if (!isViewerKey(event, region.current)) return;
      event.preventDefault();
      if (key === 'p') {
        print();
        return;
      }
      setQuery((last) => last ?? '');
      findField.current?.focus();
      findField.current?.select();
    }
    addEventListener('keydown', onKeyDown, true);
    return () => removeEventListener('keydown', onKeyDown, true);
  }, [data]);

  function closeSearch() {
    region.current?.focus();
    setQuery(undefined);
  }

  const goToPage = useCallback((number: number) => {
    const element = region.current?.getElementsByClassName('preview-page')[number - 1];
    if (!element) return;
    // A link disappears when its page is far away, and would take the focus with it.
    if (region.current?.contains(document.activeElement)) region.current.focus();
    element.scrollIntoView();
    setPage(number);
  }, []);

  function goToTypedPage() {
    const number = Math.min(pages, Math.max(1, parseInt(typedPage ?? '', 10)));
    setTypedPage(undefined);
    if (!Number.isNaN(number)) goToPage(number);
  }

  const reason = t('The PDF could not be loaded, or it is damaged.');
  return (
    <>
      {query !== undefined && (
        <div
          className="preview-bar preview-find"
          role="search"
          onKeyDown={(event) => {
            if (event.key !== 'Escape') return;
            event.stopPropagation();
            closeSearch();
          }}
        >
          <input
            ref={findField}
            className="input"
            aria-label={t('Find in document')}
            placeholder={t('Find in document')}
            enterKeyHint="search"
            autoFocus
            value={query}
            onChange={(event) => {
              setHighlight(undefined);
              setQuery(event.target.value);
            }}
            onKeyDown={(event) => {
              if (event.key === 'Enter' && !event.nativeEvent.isComposing) step(event.shiftKey ? -1 : 1);
            }}
          />
          <span className="muted small" role="status">
            {pattern && searchStatus(result)}
          </span>
          <IconButton label={t('Previous match')} icon={ChevronUp} onPress={() => step(-1)} />
          <IconButton label={t('Next match')} icon={ChevronDown} onPress={() => step(1)} />
          <IconButton label={t('Close search')} icon={X} onPress={closeSearch} />
        </div>
      )}
      <Region
        ref={region}
        className="preview-zoomable"
        onScroll={(event) => setPage(pageInView(event.currentTarget))}
      >
        {passwordRequest && <PdfPassword {...passwordRequest} />}
        {!data && !passwordRequest && (error ? <NoPreview source={source} reason={reason} /> : <Loading />)}
        {data && (
          <div className="preview-pdf" style={{ width: `calc(min(100%, 880px) * ${zoom.value})` }}>
            {Array.from({ length: pages }, (_, index) => (
              <PdfPage
                key={index}
                pdf={data.pdf}
                number={index + 1}
                firstRatio={data.ratio}
                zoom={drawnZoom}
                pattern={pattern}
                hit={result?.current?.page === index + 1 ? result.current : undefined}
                goToPage={goToPage}
              />
            ))}
          </div>
        )}
      </Region>
      {(printing.page !== undefined || printing.failed) && (
        <div className="preview-bar">
          <span className="small" role="status">
            {printing.page === undefined
              ? t('The PDF could not be printed. Download it to print it in another app.')
              : t('Preparing page {number, number} for printing…', { number: printing.page })}
          </span>
          <Button variant="ghost" onPress={printing.cancel}>
            {printing.failed ? t('Close') : t('Cancel')}
          </Button>
        </div>
      )}
      {data && (
        <div className="preview-bar">
          <div className="preview-group">
            <input
              className="input preview-page-number"
              aria-label={t('Page number')}
              inputMode="numeric"
              enterKeyHint="go"
              value={typedPage ?? page}
              onFocus={(event) => event.target.select()}
              onChange={(event) => setTypedPage(event.target.value)}
              onBlur={goToTypedPage}
              onKeyDown={(event) => {
                if (event.key === 'Enter') goToTypedPage();
              }}
            />
            <span className="small">
              {data.pdf.numPages > pages
                ? t('of the first {count, number} ({total, number} in all)', {
                    count: pages,
                    total: data.pdf.numPages,
                  })
                : pages === cutAt
                  ? t('of the first {count, number}', { count: pages })
                  : t('of {count, number}', { count: pages })}
            </span>
          </div>
          <ZoomButtons zoom={zoom} />
          <div className="preview-group">
            <IconButton
              label={t('Find text')}
              icon={Search}
              onPress={() => setQuery(query === undefined ? '' : undefined)}
            />
            <IconButton label={t('Print')} icon={Printer} onPress={printing.start} />
          </div>
        </div>
      )}
    </>
  );
}
