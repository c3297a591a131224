import type { ReactNode } from 'react';

export type Tone = 'neutral' | 'accent' | 'warning' | 'danger';

/** A badge with a dot, for the state of something. */
export function Status({ tone, children }: { tone: Tone; children: ReactNode }) {
  return <span className={`badge status tone-${tone}`}>{children}</span>;
}
