// Prints a PDF as one picture for each page. The viewer itself only holds the pages near the viewport.
import type { PDFDocumentProxy, PDFPageProxy } from 'pdfjs-dist/legacy/build/pdf.mjs';
import { useEffect, useRef, useState } from 'react';
import { createCanvas } from './PdfPage';

/** 200 dots per inch keep small text legible. A PDF has 72 units per inch. */
const PRINT_SCALE = 200 / 72;

async function picture(page: PDFPageProxy, signal: AbortSignal) {
  const { canvas, viewport } = createCanvas(page, PRINT_SCALE);
  await page.render({ canvas, viewport, intent: 'print' }).promise;
  const blob = await new Promise<Blob | null>((resolve) => canvas.toBlob(resolve));
  canvas.width = 0;
  page.cleanup();
  signal.throwIfAborted();
  if (!blob) throw new Error('The canvas could not be encoded.');
  const image = new Image();
  image.src = URL.createObjectURL(blob);
  signal.addEventListener('abort', () => URL.revokeObjectURL(image.src));
  await new Promise((onload, onerror) => Object.assign(image, { onload, onerror }));
  return image;
}

/** The pictures stay until `signal` aborts, because phones read them after `print` has returned. */
async function printPages(pdf: PDFDocumentProxy, signal: AbortSignal, onPage: (number: number) => void) {
  const { width, height } = (await pdf.getPage(1)).getViewport({ scale: 1 });
  const container = document.createElement('div');
  container.className = 'preview-print';
  for (let number = 1; number <= pdf.numPages; number += 1) {
    signal.throwIfAborted();
    onPage(number);
    container.append(await picture(await pdf.getPage(number), signal));
  }
  signal.throwIfAborted();
  const paper = new CSSStyleSheet();
  paper.replaceSync(`@page { size: ${width}pt ${height}pt; margin: 0 }`);
  document.adoptedStyleSheets = [...document.adoptedStyleSheets, paper];
  document.body.append(container);
  signal.addEventListener('abort', () => {
    container.remove();
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => sheet !== paper);
  });
  window.print();
}

export function usePdfPrint(pdf: PDFDocumentProxy | undefined) {
  const job = useRef<AbortController>(undefined);
  /** `page` is the page that is being prepared. */
  const [state, setState] = useState<{ page?: number; failed?: boolean }>({});
  useEffect(() => () => job.current?.abort(), [pdf]);

  function cancel() {
    job.current?.abort();
    setState({});
  }

  function start() {
    if (!pdf) return;
    cancel();
    job.current = new AbortController();
    const { signal } = job.current;
    printPages(pdf, signal, (page) => setState({ page })).then(
      () => setState({}),
      () => {
        if (!signal.aborted) setState({ failed: true });
      },
    );
  }

  return { ...state, start, cancel };
}
