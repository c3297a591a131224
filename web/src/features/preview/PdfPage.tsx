// One page of a PDF. Only pages near the viewport hold pixels and text.
import { TextLayer, type PDFDocumentProxy, type PDFPageProxy } from 'pdfjs-dist/legacy/build/pdf.mjs';
import { memo, useEffect, useRef, useState } from 'react';
import { t } from '../../lib/i18n';
import { markMatches } from './find';
import { renderAnnotations } from './pdf-annotations';
import { pageText, type Hit } from './usePdfSearch';

const MAX_CANVAS_PIXELS = 12_000_000;

interface Props {
  pdf: PDFDocumentProxy;
  number: number;
  /** Stands in for this page's proportions until it is loaded. */
  firstRatio: number;
  /** The page is drawn again when this changes. */
  zoom: number;
  pattern: RegExp | undefined;
  /** The current match, if it is on this page. */
  hit: Hit | undefined;
  goToPage: (number: number) => void;
}

export const PdfPage = memo(function PdfPage({
  pdf,
  number,
  firstRatio,
  zoom,
  pattern,
  hit,
  goToPage,
}: Props) {
  const box = useRef<HTMLDivElement>(null);
  const revealed = useRef<Hit>(undefined);
  const [isNear, setNear] = useState(false);
  const [ratio, setRatio] = useState(firstRatio);
  const [layer, setLayer] = useState<{ elements: HTMLElement[]; pieces: string[] }>();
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
    const element = box.current;
    if (!isNear || !element) return;
    const controller = new AbortController();
    pdf
      .getPage(number)
      .then(async (page) => {
        const { width, height } = page.getViewport({ scale: 1 });
        setRatio(width / height);
        await draw(page, element, controller.signal);
        setFailed(false);
      })
      .catch(() => setFailed(!controller.signal.aborted));
    return () => controller.abort();
  }, [pdf, number, isNear, zoom]);

  useEffect(() => {
    const element = box.current;
    if (!isNear || !element) return;
    const controller = new AbortController();
    pdf
      .getPage(number)
      .then((page) => addText(page, element, controller.signal))
      // The picture of the page is still of use without its text.
      .then(setLayer, () => undefined);
    return () => {
      controller.abort();
      removeCanvas(element);
      setLayer(undefined);
    };
  }, [pdf, number, isNear]);

  useEffect(() => {
    const element = box.current;
    if (!isNear || !element) return;
    const controller = new AbortController();
    pdf
      .getPage(number)
      .then((page) => {
        const container = addLayer('preview-annotations', page, element, controller.signal);
        return renderAnnotations(pdf, page, container, goToPage);
      })
      // The page is still of use without its links and notes.
      .catch(() => undefined);
    return () => controller.abort();
  }, [pdf, number, isNear, goToPage]);

  useEffect(() => {
    if (!layer) {
      if (hit && revealed.current !== hit) box.current?.scrollIntoView();
      return;
    }
    const mark = markMatches(layer, pattern, hit?.nth);
    if (revealed.current !== hit) mark?.scrollIntoView({ block: 'center', inline: 'nearest' });
    revealed.current = hit;
  }, [layer, pattern, hit]);

  return (
    <div
      ref={box}
      className="preview-page"
      role="group"
      aria-label={t('Page {number}', { number })}
      style={{ aspectRatio: ratio }}
    >
      {failed && <p className="state">{t('This page could not be shown.')}</p>}
    </div>
  );
});

function removeCanvas(box: HTMLElement) {
  const canvas = box.querySelector('canvas');
  if (!canvas) return;
  canvas.remove();
  // Safari keeps the pixels otherwise.
  canvas.width = 0;
}

/** An empty canvas for the page. The scale is reduced if the canvas would be too large. */
export function createCanvas(page: PDFPageProxy, scale: number) {
  const { width, height } = page.getViewport({ scale: 1 });
  const viewport = page.getViewport({
    scale: Math.min(scale, Math.sqrt(MAX_CANVAS_PIXELS / (width * height))),
  });
  const canvas = document.createElement('canvas');
  canvas.width = viewport.width;
  canvas.height = viewport.height;
  return { canvas, viewport };
}

/** The previous picture stays until the new one is complete. */
async function draw(page: PDFPageProxy, box: HTMLElement, signal: AbortSignal) {
  signal.throwIfAborted();
  const { width } = page.getViewport({ scale: 1 });
  const { canvas, viewport } = createCanvas(page, (box.clientWidth * devicePixelRatio) / width);
  const task = page.render({ canvas, viewport });
  signal.addEventListener('abort', () => {
    task.cancel();
    page.cleanup();
  });
  await task.promise;
  signal.throwIfAborted();
  removeCanvas(box);
  box.append(canvas);
}

/** Adds an element that covers the picture and follows its size, until `signal` aborts. */
function addLayer(className: string, page: PDFPageProxy, box: HTMLElement, signal: AbortSignal) {
  signal.throwIfAborted();
  const viewport = page.getViewport({ scale: 1 });
  const container = document.createElement('div');
  container.className = `preview-layer ${className}`;
  const observer = new ResizeObserver(() => rescale());
  const rescale = () =>
    container.style.setProperty(
      '--total-scale-factor',
      String((box.clientWidth / viewport.width) * page.userUnit),
    );
  rescale();
  observer.observe(box);
  box.append(container);
  signal.addEventListener('abort', () => {
    observer.disconnect();
    container.remove();
  });
  return container;
}

/** Lays invisible text over the picture, for selecting, finding and screen readers. */
async function addText(page: PDFPageProxy, box: HTMLElement, signal: AbortSignal) {
  const { content, pieces } = await pageText(page);
  const container = addLayer('preview-text-layer', page, box, signal);
  const viewport = page.getViewport({ scale: 1 });
  const layer = new TextLayer({ textContentSource: content, container, viewport });
  signal.addEventListener('abort', () => layer.cancel());
  await layer.render();
  signal.throwIfAborted();
  return { elements: layer.textDivs, pieces };
}
