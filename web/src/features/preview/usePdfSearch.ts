import type { PDFDocumentProxy, PDFPageProxy } from 'pdfjs-dist/legacy/build/pdf.mjs';
import { useEffect, useEffectEvent, useState } from 'react';

/** A single letter can match millions of times. */
const MAX_HITS = 10_000;

export interface Hit {
  page: number;
  /** Its place among the matches of its page, and of the document. */
  nth: number;
  index: number;
}

/** There is one piece for each element of the page's text layer. */
export async function pageText(page: PDFPageProxy) {
  const content = await page.getTextContent();
  const pieces = content.items.flatMap((item) =>
    'str' in item ? [item.str + (item.hasEOL ? '\n' : '')] : [],
  );
  return { content, pieces };
}

const texts = new WeakMap<PDFDocumentProxy, Map<number, string>>();

async function cachedText(pdf: PDFDocumentProxy, number: number): Promise<string> {
  const pages = texts.get(pdf) ?? new Map<number, string>();
  texts.set(pdf, pages);
  const text = pages.get(number) ?? (await pageText(await pdf.getPage(number))).pieces.join('');
  pages.set(number, text);
  return text;
}

interface Result {
  pattern: RegExp;
  hits: Hit[];
  current?: Hit;
  isDone: boolean;
  /** Some pages could not be read, or there were too many matches. */
  isPartial: boolean;
}

/** Searches page by page, and goes to the first match from `currentPage` on as soon as it is found. */
export function usePdfSearch(
  pdf: PDFDocumentProxy | undefined,
  pages: number,
  pattern: RegExp | undefined,
  currentPage: number,
) {
  const [stored, setResult] = useState<Result>();
  const startPage = useEffectEvent(() => currentPage);

  useEffect(() => {
    if (!pdf || !pattern) return;
    const controller = new AbortController();
    const from = startPage();
    const hits: Hit[] = [];
    let isPartial = false;
    const publish = (isDone: boolean) => {
      const found = { pattern, hits: [...hits], isDone, isPartial };
      const first = hits.find(({ page }) => page >= from) ?? (isDone ? hits[0] : undefined);
      setResult((last) => ({
        ...found,
        current: (last?.pattern === pattern ? last.current : undefined) ?? first,
      }));
    };
    const scan = async () => {
      let publishedAt = 0;
      for (let page = 1; page <= pages && hits.length < MAX_HITS; page += 1) {
        const text = await cachedText(pdf, page).catch(() => undefined);
        if (controller.signal.aborted) return;
        const count = Math.min(text?.match(pattern)?.length ?? 0, MAX_HITS - hits.length);
        for (let nth = 0; nth < count; nth += 1) hits.push({ page, nth, index: hits.length });
        isPartial ||= text === undefined || hits.length === MAX_HITS;
        if (Date.now() - publishedAt > 200) {
          publish(false);
          publishedAt = Date.now();
        }
      }
      publish(true);
    };
    void scan();
    return () => controller.abort();
  }, [pdf, pages, pattern]);

  const result = stored?.pattern === pattern ? stored : undefined;
  const step = (by: 1 | -1) =>
    setResult((last) => {
      const hit = last?.hits.at(((last.current?.index ?? -1) + by) % last.hits.length);
      // A new object scrolls to the match even if it is the only one.
      return last && hit ? { ...last, current: { ...hit } } : last;
    });
  return { result, step };
}
