import type { DragEvent } from 'react';
import type { Entry } from '../../api';
import { describe, transfer, transferProblem, type Place } from './operations';

const TYPE = 'application/x-holdfast-entries';

// A drop target cannot read the drag's data before the drop, so it is kept here.
let dragged: { from: Place; entries: Entry[] } | undefined;

export function startDrag(event: DragEvent, from: Place, entries: Entry[]): void {
  dragged = { from, entries };
  event.dataTransfer.setData(TYPE, String(entries.length));
  event.dataTransfer.effectAllowed = 'move';
  const label = document.body.appendChild(document.createElement('div'));
  label.className = 'drag-label truncate';
  label.textContent = describe(entries);
  event.dataTransfer.setDragImage(label, 0, 0);
  setTimeout(() => label.remove());
  window.addEventListener('dragend', () => (dragged = undefined), { once: true });
}

/** The handlers of an element on which entries can be dropped to move them to `to`. */
export function dropTarget(to: Place) {
  const accepted = (event: DragEvent) =>
    dragged &&
    event.dataTransfer.types.includes(TYPE) &&
    !transferProblem('move', dragged.from, dragged.entries, to)
      ? dragged
      : undefined;
  return {
    onDragOver: (event: DragEvent) => {
      if (!accepted(event)) return;
      event.preventDefault();
      event.currentTarget.setAttribute('data-drop', '');
    },
    onDragLeave: (event: DragEvent) => event.currentTarget.removeAttribute('data-drop'),
    onDrop: (event: DragEvent) => {
      event.currentTarget.removeAttribute('data-drop');
      const drag = accepted(event);
      if (!drag) return;
      event.preventDefault();
      void transfer('move', drag.from, drag.entries, to);
    },
  };
}
