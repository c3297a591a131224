import { useEffect, useRef, useState } from 'react';

/** Control characters, and the direction overrides that can disguise an extension. */
const INVISIBLE = /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu;

/** A user's name for something, safe to put into a sentence. */
export function displayName(name: string): string {
  return name.replace(INVISIBLE, '\ufffd');
}

/** The most characters that a cut name keeps of its end. */
const END_MAX = 20;
/** A canvas and the page can round widths differently. */
const SLACK_PX = 2;

let ruler: CanvasRenderingContext2D | null | undefined;

/** The start and the end of `text` that fit into `element`, or nothing if all of it does. */
function fit(text: string, element: HTMLElement) {
  if (!element.title && element.scrollWidth <= element.clientWidth) return undefined;
  const { font, fontSize, fontFamily, letterSpacing, whiteSpace } = getComputedStyle(element);
  const context = (ruler ??= document.createElement('canvas').getContext('2d'));
  if (!context || whiteSpace !== 'pre') return undefined;
  context.font = font || `${fontSize} ${fontFamily}`;
  context.letterSpacing = letterSpacing === 'normal' ? '0px' : letterSpacing;
  const width = (part: string) => context.measureText(part).width;
  // `clientWidth` is rounded.
  if (width(text) < element.clientWidth + 1) return undefined;

  const characters = Array.from(new Intl.Segmenter().segment(text), ({ segment }) => segment);
  const keep = (count: number) => {
    const last = Math.min(END_MAX, Math.floor(count / 2));
    return {
      text,
      start: characters.slice(0, count - last).join(''),
      end: characters.slice(characters.length - last).join(''),
    };
  };
  let [fits, tooMany] = [1, characters.length];
  while (tooMany - fits > 1) {
    const count = Math.floor((fits + tooMany) / 2);
    const { start, end } = keep(count);
    if (width(`${start}…${end}`) + SLACK_PX <= element.clientWidth) fits = count;
    else tooMany = count;
  }
  return keep(fits);
}

/**
 * A file name or path on one line. If it is too long, an ellipsis replaces its middle, because names often differ at
 * the end. The middle stays in the text with no width, so screen readers and copying get the whole name.
 */
export function Name({ children, className = '' }: { children: string; className?: string }) {
  const text = displayName(children);
  const ref = useRef<HTMLSpanElement>(null);
  const [fitted, setFitted] = useState<ReturnType<typeof fit>>();
  useEffect(() => {
    const element = ref.current;
    if (!element) return;
    const observer = new ResizeObserver(() => setFitted(fit(text, element)));
    observer.observe(element);
    return () => observer.disconnect();
  }, [text]);
  const cut = fitted?.text === text ? fitted : undefined;
  return (
    <span ref={ref} className={`name ${className}`} title={cut && text}>
      {cut ? (
        <>
          {cut.start}
          <span className="name-gap" aria-hidden />
          <span className="name-middle">{text.slice(cut.start.length, text.length - cut.end.length)}</span>
          {cut.end}
        </>
      ) : (
        text
      )}
    </span>
  );
}
