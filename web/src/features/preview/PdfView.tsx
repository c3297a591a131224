// Draws the pages of a PDF on canvases. Only pages near the viewport hold pixels.
import { ZoomIn, ZoomOut } from 'lucide-react';
import {
  getDocument,
  GlobalWorkerOptions,
  version,
  type PDFDocumentProxy,
} from 'pdfjs-dist/legacy/build/pdf.mjs';
import workerUrl from 'pdfjs-dist/legacy/build/pdf.worker.min.mjs?url';
import { useEffect, useRef, useState } from 'react';
import { formatCount } from '../../lib/format';
import { IconButton } from '../../ui';
import type { Source } from './source';
import { Loading, NoPreview } from './states';

GlobalWorkerOptions.workerSrc = workerUrl;

/** build/pdf-data.ts puts the files beside the worker. */
const DATA_URL = new URL(`pdfjs-${version}`, new URL(workerUrl, location.href)).href;
const MAX_PAGES = 2000;
const MAX_CANVAS_PIXELS = 12_000_000;
const MAX_ZOOM = 3;

type State = { pdf: PDFDocumentProxy; ratio: number } | { error: unknown };

export function PdfView({ source }: { source: Source }) {
  const [state, setState] = useState<State>();
  const [zoom, setZoom] = useState(1);
  const { url, blob } = source;

  useEffect(() => {
    const controller = new AbortController();
    const show = (next: State) => {
      if (!controller.signal.aborted) setState(next);
    };
    open(blob ?? url, controller.signal).then(show, (error: unknown) => show({ error }));
    return () => controller.abort();
  }, [url, blob]);

  if (!state) return <Loading />;
  if ('error' in state) {
    const locked = state.error instanceof Error && state.error.name === 'PasswordException';
    return (
      <NoPreview
        source={source}
        reason={locked ? 'This PDF has a password.' : 'The PDF could not be loaded, or it is damaged.'}
      />
    );
  }
  const { pdf, ratio } = state;
  return (
    <>
      <div className="preview-pdf" style={{ width: `calc(min(100%, 880px) * ${zoom})` }}>
        {Array.from({ length: Math.min(pdf.numPages, MAX_PAGES) }, (_, index) => (
          <PdfPage key={index} pdf={pdf} number={index + 1} firstRatio={ratio} zoom={zoom} />
        ))}
      </div>
      <div className="preview-zoom">
        <IconButton
          label="Zoom out"
          icon={ZoomOut}
          isDisabled={zoom <= 0.5}
          onPress={() => setZoom(zoom - 0.5)}
        />
        <span className="small">
          {pdf.numPages > MAX_PAGES && `First ${MAX_PAGES} of `}
          {formatCount(pdf.numPages, 'page')}
        </span>
        <IconButton
          label="Zoom in"
          icon={ZoomIn}
          isDisabled={zoom >= MAX_ZOOM}
          onPress={() => setZoom(zoom + 0.5)}
        />
      </div>
    </>
  );
}

async function open(content: Blob | string, signal: AbortSignal): Promise<State> {
  const from = typeof content === 'string' ? { url: content } : { data: await content.arrayBuffer() };
  signal.throwIfAborted();
  const task = getDocument({
    ...from,
    isEvalSupported: false,
    // Fetch ranges for the pages on screen, not the whole file.
    disableStream: true,
    disableAutoFetch: true,
    rangeChunkSize: 512 * 1024,
    cMapUrl: `${DATA_URL}/cmaps/`,
    standardFontDataUrl: `${DATA_URL}/standard_fonts/`,
    wasmUrl: `${DATA_URL}/wasm/`,
  });
  signal.addEventListener('abort', () => void task.destroy());
  const pdf = await task.promise;
  const { width, height } = (await pdf.getPage(1)).getViewport({ scale: 1 });
  return { pdf, ratio: width / height };
}

interface PageProps {
  pdf: PDFDocumentProxy;
  number: number;
  /** Stands in for this page's proportions until it is loaded. */
  firstRatio: number;
  zoom: number;
}

function PdfPage({ pdf, number, firstRatio, zoom }: PageProps) {
  const box = useRef<HTMLDivElement>(null);
  const [isNear, setNear] = useState(false);
  const [drawn, setDrawn] = useState<{ ratio: number; text: string }>();
  const [failed, setFailed] = useState(false);

  useEffect(() => {
    if (!box.current) return;
    const observer = new IntersectionObserver((entries) => setNear(entries.at(-1)?.isIntersecting ?? false), {
      root: box.current.closest('.preview-body'),
      rootMargin: '100%',
    });
    observer.observe(box.current);
    return () => observer.disconnect();
  }, []);

  useEffect(() => {
    if (!isNear || !box.current) return;
    const controller = new AbortController();
    const canvas = document.createElement('canvas');
    box.current.append(canvas);
    draw(pdf, number, canvas, controller.signal).then(
      (page) => {
        setDrawn(page);
        setFailed(false);
      },
      () => setFailed(!controller.signal.aborted),
    );
    return () => {
      controller.abort();
      canvas.remove();
      canvas.width = 0;
    };
  }, [pdf, number, isNear, zoom]);

  return (
    <div
      ref={box}
      className="preview-page"
      role="group"
      aria-label={`Page ${number}`}
      style={{ aspectRatio: drawn?.ratio ?? firstRatio }}
    >
      <p className={failed ? 'state' : 'visually-hidden'}>
        {failed ? 'This page could not be shown.' : drawn?.text}
      </p>
    </div>
  );
}

/** Also returns the page's text, for screen readers. */
async function draw(pdf: PDFDocumentProxy, number: number, canvas: HTMLCanvasElement, signal: AbortSignal) {
  const page = await pdf.getPage(number);
  signal.throwIfAborted();
  const { width, height } = page.getViewport({ scale: 1 });
  const sharp = (canvas.clientWidth * devicePixelRatio) / width;
  const viewport = page.getViewport({
    scale: Math.min(sharp, Math.sqrt(MAX_CANVAS_PIXELS / (width * height))),
  });
  canvas.width = viewport.width;
  canvas.height = viewport.height;
  const task = page.render({ canvas, viewport });
  signal.addEventListener('abort', () => {
    task.cancel();
    page.cleanup();
  });
  await task.promise;
  const { items } = await page.getTextContent();
  return { ratio: width / height, text: items.map((item) => ('str' in item ? item.str : '')).join(' ') };
}
