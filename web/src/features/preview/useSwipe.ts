import { useRef, type TouchEvent } from 'react';

const SWIPE_PIXELS = 60;
/** A slower movement selects text or pans. */
const SWIPE_MS = 800;

/** Whether the element is in content that uses sideways movement itself, such as a zoomed image or a wide table. */
export function scrollsSideways(element: Element): boolean {
  for (let box: Element | null = element; box?.closest('.preview-content'); box = box.parentElement) {
    if (box.scrollWidth > box.clientWidth + 1 && getComputedStyle(box).overflowX === 'auto') return true;
  }
  return false;
}

/** Handlers for an element on which a sideways swipe with one finger goes to another file. */
export function useSwipe(onPrevious?: () => void, onNext?: () => void) {
  const start = useRef<{ x: number; y: number; at: number }>(undefined);
  return {
    onTouchStart: ({ touches, target, timeStamp }: TouchEvent) => {
      const touch = touches[0];
      const isFree =
        target instanceof Element &&
        !target.closest('audio, video, input') &&
        !scrollsSideways(target) &&
        (visualViewport?.scale ?? 1) <= 1;
      start.current =
        touch && touches.length === 1 && isFree
          ? { x: touch.clientX, y: touch.clientY, at: timeStamp }
          : undefined;
    },
    onTouchEnd: ({ changedTouches, timeStamp }: TouchEvent) => {
      const [from, to] = [start.current, changedTouches[0]];
      start.current = undefined;
      if (!from || !to || timeStamp - from.at > SWIPE_MS) return;
      const distance = to.clientX - from.x;
      if (Math.abs(distance) < Math.max(SWIPE_PIXELS, 2 * Math.abs(to.clientY - from.y))) return;
      (distance > 0 ? onPrevious : onNext)?.();
    },
  };
}
