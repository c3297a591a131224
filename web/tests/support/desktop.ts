import type { Page } from '@playwright/test';
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { button, field, signIn, test as base } from '../fixtures.ts';
import { BIN_DIR, PASSWORD } from './server.ts';

const HF = join(BIN_DIR, 'hf');

/** CI must not skip the tests of mounts. */
export const CAN_MOUNT =
  process.env.CI !== undefined || spawnSync('sh', ['-c', 'test -w /dev/fuse && fusermount3 -V']).status === 0;

/** A home directory, and the real `hf` in it. */
export interface Computer {
  /** A path below the home directory. */
  path: (...names: string[]) => string;
  /** A file below the home directory, or undefined if it is missing. */
  read: (name: string) => Promise<string | undefined>;
  hf: (...args: string[]) => string;
  logIn: (user: string) => void;
  /** Starts `hf window` or `hf setup`, and returns its one-time address. */
  open: (...args: string[]) => Promise<{ url: string; exited: Promise<unknown>; stop: () => void }>;
}

/** The tests mount at ~/Cloud. The file manager is a script that writes its argument to ~/opened. */
export const test = base.extend<{ computer: Computer }>({
  computer: async ({ server }, use) => {
    const home = await mkdtemp(join(server.directory, 'home-'));
    const path = (...names: string[]) => join(home, ...names);
    await mkdir(path('.bin'));
    await writeFile(path('.bin/xdg-open'), '#!/bin/sh\necho "$1" > "$HOME/opened"\n', { mode: 0o755 });
    // Without the variables of a desktop session, hf touches nothing of the user who runs the test.
    const env = {
      PATH: `${path('.bin')}:${process.env.PATH ?? ''}`,
      HOME: home,
      XDG_RUNTIME_DIR: home,
      BROWSER: 'true',
    };
    const run = (args: string[], input = '') =>
      execFileSync(HF, args, { env, input, encoding: 'utf8', stdio: 'pipe' });
    const windows: ChildProcess[] = [];
    await use({
      path,
      read: (name) => readFile(path(name), 'utf8').catch(() => undefined),
      hf: (...args) => run(args),
      logIn: (user) => run(['login', server.url, '--user', user, '--password-stdin'], `${PASSWORD}\n`),
      async open(...args) {
        const child = spawn(HF, args, { env });
        windows.push(child);
        const exited = once(child, 'exit');
        for await (const line of createInterface(child.stdout)) {
          if (line.trim().startsWith('http')) return { url: line.trim(), exited, stop: () => child.kill() };
        }
        throw new Error('hf printed no address');
      },
    });
    for (const child of windows) child.kill();
    spawnSync(HF, ['unmount', '--force', path('Cloud')], { env });
    spawnSync(HF, ['daemon', 'stop'], { env });
  },
});

/** Leads from the window's sign-in form through the web app, and back. */
export async function connect(page: Page, address: string, user: string) {
  await field(page, 'Server address').fill(address);
  await button(page, 'Continue').click();
  await signIn(page, user);
  await button(page, 'Connect').click();
}

export function group(page: Page, name: string) {
  return page.getByRole('group', { name, exact: true });
}
