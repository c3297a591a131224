// The protocol of upload links (gateway/api/web/src/links/upload.rs), behind the app's upload queue.
import { ApiError, isApiError } from '../api';
import { withConnection } from '../features/uploads/connections';
import { isFinished, type Item, type Picked } from '../features/uploads/item';
import { forget, forgetExpired, recall, remember } from '../features/uploads/resume';
import { UploadQueue } from '../features/uploads/scheduler';
import { needsPieces, progress, sendPieces, type Attempt, type Outcome } from '../features/uploads/transfer';
import { uploadRequest, type Upload } from '../features/uploads/transport';
import { t } from '../lib/i18n';
import { urlBelow } from './model';
import { folderOf } from './selection';

/** The server's messages are English. */
export const REFUSAL_TEXTS: Record<string, string | undefined> = {
  link_ended: t('This link no longer takes files. Ask the recipient for a new one.'),
  password_required: t('This link needs its password again. Enter it in a new tab, then retry here.'),
  file_too_large: t('The file is larger than this link allows.'),
  link_full: t('This link has reached its size limit.'),
  locked: t('The folder is in use. Try again later.'),
};

type Options = Parameters<typeof uploadRequest>[2];

/** A folder that the server has created for a chosen folder. */
interface Folder {
  token: Promise<string>;
  /** It is from before a reload, and may have been moved since. */
  isUnchecked: boolean;
}

/**
 * Each request takes one of the queue's connections, which are fewer than the server allows for an address.
 *
 * To continue after a reload, it remembers a folder's token as the `id` of that folder. A file's record has the token as
 * its `path`, and as its `id` the open upload, or nothing if the file has arrived in a folder that is incomplete.
 */
export class LinkUploader {
  readonly queue: UploadQueue;
  private readonly url: string;
  /** Tells links apart in the browser's storage, without the whole secret. */
  private readonly space: string;
  private readonly folders = new Map<string, Folder>();
  private sender = '';

  constructor(url: string) {
    this.url = url;
    this.space = `link:${url.slice(-8)}`;
    this.queue = new UploadQueue({
      transfer: (attempt) => this.transfer(attempt),
      abandon: (item) => this.abandon(item),
    });
    this.queue.subscribe(() => this.closeFolders());
  }

  send(sender: string, picked: readonly Picked[]) {
    forgetExpired();
    this.sender = sender;
    this.queue.add(this.space, '', picked);
  }

  /** Whether the link's total already counts this file. */
  hasStarted({ path, file }: Picked): boolean {
    return recall({ user: '', space: this.space, path, file }) !== undefined;
  }

  private folderKey(name: string) {
    return { user: '', space: this.space, path: `${name}/`, file: undefined };
  }

  /** After a folder is complete, choosing it again sends a new one. */
  private closeFolders() {
    const { items } = this.queue.getSnapshot();
    if (this.folders.size === 0 || !items.every(isFinished)) return;
    for (const name of this.folders.keys()) forget(this.folderKey(name));
    for (const item of items) forget(item);
    this.folders.clear();
  }

  private request<T>(method: string, url: string, options: Options = {}): Promise<T> {
    const headers = { Accept: 'application/json', 'X-Holdfast-Sender': encodeURIComponent(this.sender) };
    return uploadRequest<T>(method, url, { ...options, headers });
  }

  private call<T>(method: string, url: string, options?: Options): Promise<T> {
    return withConnection(() => this.request<T>(method, url, options));
  }

  private uploadUrl(id: string) {
    return `${this.url}?upload=${encodeURIComponent(id)}`;
  }

  private abandon(item: Item) {
    const id = recall(item)?.id;
    forget(item);
    // If the request fails, the server expires the upload.
    if (id) this.call('DELETE', this.uploadUrl(id)).catch(() => undefined);
  }

  private folder(name: string): Folder {
    const key = this.folderKey(name);
    const create = async () => {
      try {
        const reply = await this.call<{ folder: string }>('POST', `${this.url}?folders`, {
          body: { path: name },
        });
        remember(key, { id: reply.folder, path: name, previousVersion: undefined, startedMs: Date.now() });
        return reply.folder;
      } catch (error) {
        this.folders.delete(name);
        throw error;
      }
    };
    let folder = this.folders.get(name);
    if (!folder) {
      const saved = recall(key);
      folder = { token: saved ? Promise.resolve(saved.id) : create(), isUnchecked: saved !== undefined };
      this.folders.set(name, folder);
    }
    return folder;
  }

  private async transfer(attempt: Attempt): Promise<Outcome> {
    const name = folderOf(attempt.item);
    try {
      if (name === undefined) await this.sendItem(attempt, attempt.item.path, undefined);
      else await this.sendInFolder(attempt, name);
      return 'done';
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      throw new ApiError(error.status, error.code, REFUSAL_TEXTS[error.code] ?? error.message);
    }
  }

  private async sendInFolder(attempt: Attempt, name: string): Promise<void> {
    const folder = this.folder(name);
    try {
      await this.sendItem(attempt, attempt.item.path.slice(name.length + 1), await folder.token);
    } catch (error) {
      if (!folder.isUnchecked || !isApiError(error, 'invalid')) throw error;
      if (this.folders.get(name) === folder) {
        this.folders.delete(name);
        forget(this.folderKey(name));
      }
      await this.sendInFolder(attempt, name);
    }
  }

  /** `path` is inside the folder whose token is `folder`. */
  private async sendItem(attempt: Attempt, path: string, folder: string | undefined) {
    const { item, signal } = attempt;
    if (!item.file) {
      if (path) await this.call('POST', `${this.url}?folders`, { body: { path, folder }, signal });
      return;
    }
    const record = (id: string) =>
      remember(item, { id, path: folder ?? '', previousVersion: undefined, startedMs: Date.now() });
    if (recall(item)?.path !== (folder ?? '')) this.abandon(item);
    const savedId = recall(item)?.id;
    if (savedId === '') return;

    const found = savedId === undefined ? undefined : await this.findUpload(savedId, signal);
    if (found !== 'done') {
      item.sent = 0;
      const upload = found ?? (await this.startUpload(attempt, item.file, path, folder));
      if (upload) {
        record(upload.id);
        await this.finishUpload(attempt, item.file, upload);
      } else {
        const url = urlBelow(this.url, path) + (folder ? `?folder=${encodeURIComponent(folder)}` : '');
        await this.call('PUT', url, { body: item.file, signal, onProgress: progress(attempt) });
      }
    }
    if (folder) record('');
    else forget(item);
  }

  private async findUpload(id: string, signal: AbortSignal): Promise<Upload | 'done' | undefined> {
    try {
      const reply = await this.call<Upload | { done: true }>('GET', this.uploadUrl(id), { signal });
      return 'done' in reply ? 'done' : reply;
    } catch (error) {
      if (isApiError(error, 'not_found')) return undefined;
      throw error;
    }
  }

  /** Returns nothing for a file that goes in one request. */
  private async startUpload({ item, signal }: Attempt, file: File, path: string, folder: string | undefined) {
    if (!needsPieces(item, file)) return undefined;
    try {
      const body = { path, folder, bytes: file.size };
      return await this.call<Upload>('POST', `${this.url}?uploads`, { body, signal });
    } catch (error) {
      // A cluster that is being upgraded takes whole files only.
      if (error instanceof ApiError && error.status === 503 && item.failures >= 2) return undefined;
      throw error;
    }
  }

  private async finishUpload(attempt: Attempt, file: File, upload: Upload) {
    const { signal } = attempt;
    const url = this.uploadUrl(upload.id);
    await sendPieces(attempt, file, upload, (number, body, onProgress) =>
      this.request('PUT', `${url}&piece=${number}`, { body, signal, onProgress }),
    );
    await this.call('POST', url, { signal });
  }
}
