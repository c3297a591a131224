import type { Entry } from '../../api';

// The sync client makes these names: "report (conflicted copy, laptop, 2026-11-23) 2.odt".
const MARK = ' (conflicted copy, ';

export function isConflictedCopy(entry: Entry): boolean {
  return entry.name.includes(MARK);
}

/** The name of the entry that a conflicted copy belongs to. */
export function originalName({ name, kind }: Entry): string {
  const start = name.indexOf(MARK);
  const tail = name.slice(Math.max(start, name.lastIndexOf(')')));
  const extension = kind === 'file' ? /\.[^.]{1,15}$/.exec(tail)?.[0] : undefined;
  return name.slice(0, start) + (extension ?? '');
}
