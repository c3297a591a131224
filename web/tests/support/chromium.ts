import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** `make test-all` tests the browser as users have it. `make test` leaves out what a test does not need. */
export const isThorough = process.env.TIER === 'all';

const BROWSERS = ['chromium', 'chromium-browser', 'google-chrome'];

function findChromium(names: string[]): string {
  const directories = (process.env.PATH ?? '').split(delimiter);
  const found = names
    .flatMap((name) => directories.map((directory) => join(directory, name)))
    .find((path) => existsSync(path));
  if (!found) throw new Error('Chromium is not on PATH. Install it, or set HOLDFAST_CHROMIUM to its path.');
  return found;
}

/** The headless shell has Chromium's engine without its windows, and needs little more than half the processor time. */
export const launchOptionsOf = (kind: 'full' | 'shell') => ({
  executablePath:
    process.env.HOLDFAST_CHROMIUM ??
    findChromium(kind === 'shell' ? ['chromium-headless-shell', ...BROWSERS] : BROWSERS),
  args: ['--disable-gpu', '--disable-quic'],
});

export const launchOptions = launchOptionsOf(isThorough ? 'full' : 'shell');
