import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

export const BIN_DIR = process.env.HOLDFAST_BIN_DIR ?? resolve(import.meta.dirname, '../../../target/debug');
/** A debug server reads the app from HOLDFAST_WEB_DIR, so a new build of the app needs no new server. */
export const SERVER_ENV = {
  ...process.env,
  HOLDFAST_WEB_DIR: resolve(import.meta.dirname, '../../dist'),
  HOLDFAST_MANUAL_DIR: resolve(import.meta.dirname, '../../../target/manual'),
};
const ANY_PORT = '127.0.0.1:0';

export const PASSWORD = 'correct horse battery';

export interface Server {
  /** Includes the base path, without a final slash. */
  url: string;
  /** The printed link that creates the first administrator. */
  setupLink: string;
  /** A temporary directory that is removed with the server. */
  directory: string;
  /** Logs in with the real `hf`, and returns a function that runs its commands. */
  hf: (user: string) => (args: string[], input?: string) => string;
  /** Starts `hf login URL`, and returns once it has printed the address for the browser. */
  hfBrowserLogin: (device: string) => ReturnType<typeof browserLogin>;
  /** Runs an administration command of `holdfast` on this server. */
  holdfast: (args: string[]) => void;
  stop: () => Promise<void>;
}

/** The environment of `hf`. BROWSER is a command that opens nothing. */
const hfEnv = (home: string) => ({ ...process.env, HF_HOME: home, BROWSER: 'true' });

const hfRunner =
  (home: string) =>
  (args: string[], input = '') =>
    execFileSync(join(BIN_DIR, 'hf'), args, { env: hfEnv(home), input, encoding: 'utf8', stdio: 'pipe' });

async function browserLogin(home: string, webUrl: string, device: string) {
  const child = spawn(join(BIN_DIR, 'hf'), ['login', webUrl, '--device', device], { env: hfEnv(home) });
  const exitCode = new Promise<number | null>((exited) => child.once('exit', exited));
  let output = '';
  const url = await new Promise<string>((printed, fail) => {
    const read = (chunk: Buffer) => {
      output += chunk.toString();
      const found = /(http\S+\/connect\S+)\s/.exec(output)?.[1];
      if (found) printed(found);
    };
    child.stdout.on('data', read);
    child.stderr.on('data', read);
    child.once('error', fail);
    child.once('exit', () => fail(new Error(`hf stopped:\n${output}`)));
  });
  return { url, exitCode, run: hfRunner(home), stop: () => child.kill() };
}

/** Starts `holdfast dev` on free ports, with an empty data directory. `base` is a path such as /holdfast. */
export async function startServer(base = ''): Promise<Server> {
  const directory = await mkdtemp(join(tmpdir(), 'holdfast-web-'));
  const ports = ['--s3', ANY_PORT, '--metrics', ANY_PORT, '--web', ANY_PORT];
  const args = ['dev', '--data', join(directory, 'data'), ...ports, ...(base ? ['--web-path', base] : [])];
  const child = spawn(join(BIN_DIR, 'holdfast'), args, { env: SERVER_ENV });
  const kill = () => child.kill('SIGKILL');
  process.once('exit', kill);

  let output = '';
  await new Promise<void>((ready, fail) => {
    const read = (chunk: Buffer) => {
      output = (output + chunk.toString()).slice(-100_000);
      if (/^ready .*\n/m.test(output) && /\/setup#\S+\s/.test(output)) ready();
    };
    child.stdout.on('data', read);
    child.stderr.on('data', read);
    child.once('error', fail);
    child.once('exit', () => fail(new Error(`holdfast stopped:\n${output}`)));
  });
  const printed = (pattern: RegExp) => {
    const value = pattern.exec(output)?.[1];
    if (!value) throw new Error(`holdfast did not print ${pattern.source}:\n${output}`);
    return value;
  };

  const web = printed(/^ready .*\bweb=(\S+)/m);
  const sync = printed(/^ready .*\bsync=(\S+)/m);
  const url = new URL(web).origin + base;
  return {
    url,
    setupLink: printed(/(http\S+\/setup#\S+)/),
    directory,
    hf(user) {
      const run = hfRunner(join(directory, `hf-${user}`));
      run(['login', sync, '--user', user, '--device', 'laptop', '--password-stdin'], `${PASSWORD}\n`);
      return run;
    },
    hfBrowserLogin: (device) => browserLogin(join(directory, `hf-on-${device}`), url, device),
    holdfast(args) {
      execFileSync(join(BIN_DIR, 'holdfast'), [...args, '--data', join(directory, 'data')], {
        stdio: 'pipe',
      });
    },
    async stop() {
      process.off('exit', kill);
      if (kill()) await once(child, 'exit');
      // A converter ends a moment after its server, and may still write to its scratch directory.
      await rm(directory, { recursive: true, force: true, maxRetries: 10 });
    },
  };
}
