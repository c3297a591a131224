import { defineConfig } from '@playwright/test';
import { resolve } from 'node:path';
import { launchOptionsOf } from '../tests/support/chromium.ts';

process.env.HOLDFAST_BIN_DIR ??= resolve(import.meta.dirname, '../../target/release');

export default defineConfig({
  testMatch: '*.bench.ts',
  outputDir: '../test-results',
  workers: 1,
  timeout: 0,
  expect: { timeout: 120_000 },
  reporter: 'list',
  use: {
    launchOptions: launchOptionsOf('full'),
    locale: 'en-US',
    viewport: { width: 1280, height: 800 },
    serviceWorkers: 'block',
  },
});
