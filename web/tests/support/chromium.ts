import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

function findChromium(): string {
  const directories = (process.env.PATH ?? '').split(delimiter);
  const found = ['chromium', 'chromium-browser', 'google-chrome']
    .flatMap((name) => directories.map((directory) => join(directory, name)))
    .find((path) => existsSync(path));
  if (!found) throw new Error('Chromium is not on PATH. Install it, or set HOLDFAST_CHROMIUM to its path.');
  return found;
}

export const launchOptions = {
  executablePath: process.env.HOLDFAST_CHROMIUM ?? findChromium(),
  args: ['--disable-gpu', '--disable-quic'],
};
