// Keeps unsent files in IndexedDB, for the app and for the service worker.

/** Where a write goes, and the version that it replaces. */
export interface Destination {
  path: string;
  previousVersion: string | undefined;
}

interface Row {
  /** Never used twice, also after the browser has dropped the database. */
  key: number;
  /** Absent for a share that arrived after a sign-out. The next user who signs in gets it. */
  user?: string;
  /** Absent while the user has yet to choose a folder. */
  space?: string;
  /** The folder that the user chose, with which `path` begins. */
  folder?: string;
  /** Absent if the folder was chosen without a network, and the app had never listed it. */
  folderId?: string;
  path: string;
  byContent?: boolean;
  unconfirmed?: Destination;
}

export interface StoredUpload extends Row {
  /** Absent for an empty folder. */
  file: File | undefined;
}

/** Files are apart from their rows, because changing a row would copy its file again. */
type Tables = Record<'rows' | 'files' | 'settings', IDBObjectStore>;

const TABLES = ['rows', 'files', 'settings'];

function result<T>(request: IDBRequest): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result as T);
    request.onerror = () => reject(request.error ?? new DOMException());
  });
}

async function insert({ rows, files }: Tables, { file, ...row }: Omit<StoredUpload, 'key'>): Promise<number> {
  const key = await result<number>(rows.add(row));
  // A picked file stands for a path on the disk. The new one stands only for the bytes.
  if (file) files.add(new File([file], file.name, { type: file.type, lastModified: file.lastModified }), key);
  return key;
}

const withFile = async ({ files }: Tables, row: Row): Promise<StoredUpload> => ({
  ...row,
  file: await result<File | undefined>(files.get(row.key)),
});

export class UploadStore {
  private readonly name: string;
  private database: Promise<IDBDatabase> | undefined;

  /** `base` tells apart servers that share a host. */
  constructor(base: string) {
    this.name = `holdfast-uploads${base}`;
  }

  /** Returns the key once the file is on the disk. */
  add(upload: Omit<StoredUpload, 'key'>): Promise<number> {
    return this.transact('readwrite', (tables) => insert(tables, upload));
  }

  /** Stores all of the files or none, for the user who signed in last. */
  addShared(files: File[]): Promise<void> {
    return this.transact('readwrite', async (tables) => {
      const user = await result<string | undefined>(tables.settings.get('user'));
      for (const file of files) await insert(tables, { user, path: file.name, file });
    });
  }

  /** Notes who has signed in, and gives that user the shares that have none. */
  claim(user: string): Promise<void> {
    return this.transact('readwrite', async ({ rows, settings }) => {
      settings.put(user, 'user');
      for (const row of await result<Row[]>(rows.getAll()))
        if (row.user === undefined) rows.put({ ...row, user });
    });
  }

  /** A user's uploads, oldest first. */
  list(user: string): Promise<StoredUpload[]> {
    return this.transact('readonly', async (tables) => {
      const rows = await result<Row[]>(tables.rows.getAll());
      return Promise.all(rows.filter((row) => row.user === user).map((row) => withFile(tables, row)));
    });
  }

  get(key: number): Promise<StoredUpload | undefined> {
    return this.transact('readonly', async (tables) => {
      const row = await result<Row | undefined>(tables.rows.get(key));
      return row && withFile(tables, row);
    });
  }

  /** Whether the browser has dropped the database that had this key. */
  wasLost(key: number): Promise<boolean> {
    return this.transact(
      'readonly',
      async ({ settings }) => key < (await result<number>(settings.get('first-key'))),
    );
  }

  /** Leaves out rows that another tab has removed, or whose space is no longer `space`. */
  update(space: string | undefined, changes: (Partial<Row> & Pick<Row, 'key'>)[]): Promise<void> {
    return this.transact('readwrite', async ({ rows }) => {
      for (const change of changes) {
        const row = await result<Row | undefined>(rows.get(change.key));
        if (row && row.space === space) rows.put({ ...row, ...change });
      }
    });
  }

  remove(keys: number[]): Promise<void> {
    return this.transact('readwrite', ({ rows, files }) => {
      for (const key of keys) for (const table of [rows, files]) table.delete(key);
    });
  }

  /** Removes a user's uploads and name. Those of other users stay. */
  removeUser(user: string): Promise<void> {
    return this.transact('readwrite', async ({ rows, files, settings }) => {
      settings.delete('user');
      for (const row of await result<Row[]>(rows.getAll())) {
        if (row.user === user) for (const table of [rows, files]) table.delete(row.key);
      }
    });
  }

  private async open(): Promise<IDBDatabase> {
    const request = indexedDB.open(this.name);
    request.onupgradeneeded = () => {
      const rows = request.result.createObjectStore('rows', { keyPath: 'key', autoIncrement: true });
      request.result.createObjectStore('files');
      // Keys count on from the time, and so are above those of a database that the browser has dropped.
      const key = Date.now();
      rows.add({ key });
      rows.delete(key);
      request.result.createObjectStore('settings').put(key, 'first-key');
    };
    return result(request);
  }

  private async transact<T>(mode: IDBTransactionMode, work: (tables: Tables) => T | Promise<T>): Promise<T> {
    const begin = async () => {
      this.database ??= this.open();
      return (await this.database).transaction(TABLES, mode, { durability: 'strict' });
    };
    // A browser may close the connection while the app is in the background.
    const transaction = await begin().catch(() => {
      this.database = undefined;
      return begin();
    });
    const committed = new Promise((resolve, reject) => {
      transaction.oncomplete = resolve;
      transaction.onabort = () => reject(transaction.error ?? new DOMException());
    });
    const tables = Object.fromEntries(TABLES.map((name) => [name, transaction.objectStore(name)])) as Tables;
    const run = async () => {
      try {
        return await work(tables);
      } catch (error) {
        if (!transaction.error) transaction.abort();
        throw error;
      }
    };
    return (await Promise.all([run(), committed]))[0];
  }
}
