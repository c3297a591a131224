import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { BIN_DIR, PASSWORD, SERVER_ENV } from './server.ts';

const SCRIPT = resolve(import.meta.dirname, '../../../deploy/local/cluster');

/** Each disk holds a shard of every pack, so a lost disk is rebuilt only on its replacement. */
const LAYOUT = '--meta 3 --storage 4 --gateways 1 --racks 3 --profile 2+2 --domain node --out-after 10m';

export interface Cluster {
  url: string;
  /** Runs a command of deploy/local/cluster, such as `kill storage-1`. */
  run: (...args: string[]) => Promise<string>;
  stop: () => Promise<void>;
}

/** Starts a cluster of separate processes, with the administrator "admin". */
export async function startCluster(): Promise<Cluster> {
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-cluster-'));
  const env = { ...SERVER_ENV, HOLDFAST_BIN: join(BIN_DIR, 'holdfast') };
  async function script(args: string[], input = '') {
    const running = promisify(execFile)(SCRIPT, [...args, '--data', directory], { env });
    running.child.stdin?.end(input || undefined);
    return (await running).stdout;
  }
  async function remove() {
    await script(['down']);
    await rm(directory, { recursive: true, force: true });
  }

  try {
    const printed = await script(['up', ...LAYOUT.split(' ')]);
    const address = /^WEB_ENDPOINTS=(\S+)/m.exec(printed)?.[1];
    if (!address) throw new Error(`The cluster has no web address:\n${printed}`);
    await script(['run', 'user', 'create', 'admin', '--password-stdin'], `${PASSWORD}\n`);
    await script(['run', 'user', 'role', 'admin', 'administrator']);
    return { url: `http://${address}`, run: (...args) => script(args), stop: remove };
  } catch (error) {
    await remove();
    throw error;
  }
}
