// The calls of hf. A `directory` names a folder of the overview, and a `path` is relative to it.
import { useQuery } from '@tanstack/react-query';
import { asSentence } from '../lib/format';
import { t } from '../lib/i18n';

export interface Overview {
  tag: string;
  version: string;
  can_mount: boolean;
  closes_after_setup: boolean;
  autostart: boolean;
  suggests_autostart: boolean;
  accounts: Account[];
  folders: Folder[];
  /** Byte counters, which fall when a process restarts. */
  sent: number;
  received: number;
  recent: Change[];
  limits: Limits;
  notices: string[];
}

export interface Account {
  id: string;
  user: string;
  server: string;
  web: string | null;
  device: string;
  is_signed_out: boolean;
  update: { version: string; url: string | null } | null;
}

export interface Folder {
  directory: string;
  account: string;
  /** Empty for a mount of all spaces. */
  space: string;
  kind: 'synced' | 'mount';
  state: 'synced' | 'syncing' | 'problems' | 'paused' | 'offline' | 'stopped';
  reason: string | null;
  fix: 'start' | 'mount' | 'retry' | 'sign-in' | 'locate' | null;
  question: Question | null;
  problems: { path: string; reason: string }[];
  conflicts: { path: string; kind: 'copy' | 'held' }[];
  transfers: {
    path: string;
    direction: 'upload' | 'download' | 'delete-here' | 'delete-there';
    bytes: number | null;
  }[];
  files_left: number;
  bytes_left: number;
  cache: { cached_bytes: number; pinned_bytes: number; limit_bytes: number } | null;
}

export interface Question {
  kind: 'mass-deletion' | 'space-replaced' | 'access-restored' | 'restricted-folder-gone' | 'folder-replaced';
  summary: string;
}

export interface Place {
  directory: string;
  path: string;
}

export interface Change extends Place {
  time_ms: number;
  detail: string;
  action:
    | 'uploaded'
    | 'downloaded'
    | 'moved-on-server'
    | 'moved-here'
    | 'deleted-on-server'
    | 'deleted-here'
    | 'conflict'
    | 'locked'
    | 'question'
    | 'offline'
    | 'stopped';
}

/** In bytes per second. */
export type Limits = Record<'up' | 'down', number | null>;

export interface Space {
  name: string;
  title: string;
  audience: 'nobody' | 'guests' | 'team' | 'owner' | 'unknown';
  owner: string;
  role: string;
  bytes: number | null;
  is_new: boolean;
  is_suggested: boolean;
  synced_at: string | null;
  folder: string;
}

export interface Version {
  keep: 'original' | 'copy' | 'mine' | 'theirs';
  name: string;
  bytes: number | null;
  modified_ms: number | null;
  author: string | null;
  /** It was written on this computer. */
  is_own: boolean;
  text: string | null;
}

export type TreeSource = { account: string; space: string } | { directory: string };

type None = Record<string, never>;

interface Calls {
  overview: [{ known?: string }, Overview];
  dismiss: [None, None];
  'sign-in-defaults': [None, { address: string; proxy: string }];
  'sign-in': [{ address: string; proxy: string }, { url: string }];
  'sign-out': [{ account: string; offline: boolean }, None];
  spaces: [{ account: string }, { spaces: Space[]; mount_folder: string }];
  subfolders: [
    TreeSource & { path: string },
    { folders: { name: string; bytes: number | null }[]; is_cut: boolean },
  ];
  'add-folder': [
    {
      account: string;
      space: string;
      is_new: boolean;
      folder: string;
      without: string[];
      confirmed: boolean;
    },
    { warning: string | null },
  ];
  'add-mount': [{ account: string; folder: string }, None];
  'finish-setup': [{ account: string; autostart: boolean }, None];
  'local-folders': [
    { path: string },
    { path: string; parent: string | null; separator: string; folders: string[] },
  ];
  'folder-settings': [{ directory: string }, { unselected: string[]; ignored: string }];
  select: [Place & { selected: boolean }, None];
  'set-ignored': [{ directory: string; text: string; earlier: string }, None];
  'remove-folder': [{ directory: string }, None];
  'move-folder': [{ directory: string; to: string }, None];
  pause: [{ directory: string | null; paused: boolean }, None];
  'set-limits': [Limits, None];
  'set-autostart': [{ enabled: boolean }, None];
  fix: [{ directory: string }, None];
  answer: [{ directory: string; undo: boolean }, None];
  conflict: [Place, { versions: Version[]; can_choose: boolean; tag: string }];
  resolve: [Place & { keep: Version['keep'] | 'both'; tag: string }, None];
  show: [Place, None];
  link: [Place, { url: string }];
  'web-address': [Place & { action: 'open' | 'share' | 'versions' }, { url: string }];
  report: [None, { text: string }];
}

export async function call<Name extends keyof Calls>(
  name: Name,
  args: Calls[Name][0],
): Promise<Calls[Name][1]> {
  const response = await fetch('api', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ call: name, ...args }),
  }).catch(() => undefined);
  if (response?.ok) return (await response.json()) as Calls[Name][1];
  if (response?.status !== 400) throw new Error(t('Holdfast does not answer.'));
  throw new Error(asSentence(((await response.json()) as { error: string }).error));
}

export function useCall<Name extends keyof Calls>(name: Name, args: Calls[Name][0]) {
  // The user may edit a conflict's files in another program. Other replies must not change under a form.
  return useQuery({
    queryKey: [name, args],
    queryFn: () => call(name, args),
    refetchOnWindowFocus: name === 'conflict',
  });
}
