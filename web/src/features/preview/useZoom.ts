import { useEffect, useEffectEvent, useState, type RefObject } from 'react';
import { flushSync } from 'react-dom';

export const ZOOM_STEP = 1.5;

interface Point {
  clientX: number;
  clientY: number;
}

export interface Zoom {
  /** 1 fits the content to the region. */
  value: number;
  /** Keeps the content under `point` in place. The default is the region's centre. */
  set: (value: number, point?: Point) => void;
}

/** Whether a key was pressed in the viewer, and not in a side panel or in a dialog on top. */
export function isViewerKey({ target }: KeyboardEvent, region: Element | null): boolean {
  if (!(target instanceof Element) || !region || target.closest('.preview-panel')) return false;
  return target === document.body || target.closest('[role=dialog]') === region.closest('[role=dialog]');
}

function pinchOf({ touches }: TouchEvent) {
  const [a, b] = [touches[0], touches[1]];
  if (!a || !b) return undefined;
  const distance = Math.max(1, Math.hypot(a.clientX - b.clientX, a.clientY - b.clientY));
  return { distance, clientX: (a.clientX + b.clientX) / 2, clientY: (a.clientY + b.clientY) / 2 };
}

/** Zooms the last child of a scrolling region by keys, wheel and pinch. The caller sizes that child. */
export function useZoom(
  region: RefObject<HTMLElement | null>,
  { min, max, plainWheel }: { min: number; max: number; plainWheel: boolean },
): Zoom {
  const [value, setValue] = useState(1);

  function set(next: number, point?: Point) {
    const box = region.current;
    const content = box?.lastElementChild;
    if (!box || !content) return;
    const frame = box.getBoundingClientRect();
    const x = point?.clientX ?? frame.left + frame.width / 2;
    const y = point?.clientY ?? frame.top + frame.height / 2;
    const before = content.getBoundingClientRect();
    flushSync(() => setValue(Math.min(max, Math.max(min, next))));
    const after = content.getBoundingClientRect();
    box.scrollBy(
      after.left + ((x - before.left) * after.width) / before.width - x,
      after.top + ((y - before.top) * after.height) / before.height - y,
    );
  }

  const scale = useEffectEvent((factor: number, point?: Point) => set(value * factor, point));
  const onWheel = useEffectEvent((event: WheelEvent) => {
    // A pinch on a touchpad arrives as a wheel with Ctrl.
    const isPinch = event.ctrlKey || event.metaKey;
    if (!isPinch && (!plainWheel || Math.abs(event.deltaX) > Math.abs(event.deltaY))) return;
    event.preventDefault();
    const pixels = event.deltaMode === WheelEvent.DOM_DELTA_PIXEL ? event.deltaY : event.deltaY * 16;
    set(value * Math.exp(-Math.max(-25, Math.min(25, pixels)) / 100), event);
  });
  const onKeyDown = useEffectEvent((event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !isViewerKey(event, region.current)) return;
    if (event.target instanceof Element && event.target.closest('input, textarea, select')) return;
    if (event.key === '+' || event.key === '=') set(value * ZOOM_STEP);
    if (event.key === '-') set(value / ZOOM_STEP);
    if (event.key === '0') set(1);
  });

  useEffect(() => {
    const box = region.current;
    if (!box) return;
    const controller = new AbortController();
    const options = { signal: controller.signal, passive: false };
    let distance: number | undefined;
    const onTouch = (event: TouchEvent) => {
      const pinch = pinchOf(event);
      if (pinch && event.cancelable) event.preventDefault();
      if (pinch && distance) scale(pinch.distance / distance, pinch);
      distance = pinch?.distance;
    };
    for (const type of ['touchstart', 'touchmove', 'touchend'] as const)
      box.addEventListener(type, onTouch, options);
    box.addEventListener('wheel', (event) => onWheel(event), options);
    addEventListener('keydown', (event) => onKeyDown(event), { ...options, capture: true });
    return () => controller.abort();
  }, [region]);

  return { value, set };
}
