// One file or empty folder in the upload queue.
import type { Entry } from '../../api/types';
import type { Destination } from './store';

/** What the user picked. `path` is relative to the destination. Without `file` it is an empty folder. */
export interface Picked {
  path: string;
  file?: File;
}

export type Resolution = 'replace' | 'keep_both' | 'skip';

export type ItemState =
  | 'storing'
  | 'queued'
  | 'sending'
  | 'reconnecting'
  | 'conflict'
  | 'failed'
  | 'done'
  | 'present'
  | 'skipped'
  | 'cancelled';

/** Items that were picked together. "Apply to all" covers one batch. */
export interface Batch {
  size: number;
  resolution?: Resolution;
  /** Once one name was taken, the other names are checked before their bytes are sent. */
  sawConflict: boolean;
}

export interface Item {
  readonly id: number;
  readonly user: string;
  /** A stored item follows its folder to another space and path. */
  space: string;
  path: string;
  file: File | undefined;
  /** Its name says nothing: it is left out if its folder has its content, and otherwise gets a free name. */
  readonly byContent?: boolean;
  /** Its key in the device's store. Without one, it is lost when the page closes. */
  key?: number;
  /** Storing it failed. */
  hasNoRoom?: boolean;
  readonly batch: Batch;
  state: ItemState;
  sent: number;
  /** Failed attempts since the server last accepted a piece. */
  failures: number;
  error?: string;
  /** What already has this name. */
  existing?: Entry;
  resolution?: Resolution;
  /** The last write that may have been committed, and the version that was at its path before. */
  unconfirmed?: Destination;
}

export type NewItem = Picked & Pick<Item, 'space' | 'byContent' | 'key'>;

export const isFinished = ({ state }: Item) =>
  state === 'done' || state === 'present' || state === 'skipped' || state === 'cancelled';

export const isRunning = ({ state }: Item) => state === 'sending' || state === 'reconnecting';
