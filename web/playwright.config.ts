import { defineConfig } from '@playwright/test';
import { isThorough, launchOptions } from './tests/support/chromium.ts';

const phone = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true };

export default defineConfig({
  testDir: 'tests',
  // Each worker has its own server, on free ports and in its own temporary directory.
  workers: 2,
  forbidOnly: process.env.CI !== undefined,
  timeout: 90_000,
  expect: { timeout: 15_000 },
  reporter: 'list',
  use: {
    launchOptions,
    locale: 'en-US',
    // Installing the service worker stores the whole app, which is slow. Specs that depend on it allow it.
    serviceWorkers: isThorough ? 'allow' : 'block',
    actionTimeout: 15_000,
    screenshot: 'only-on-failure',
    contextOptions: { reducedMotion: 'reduce' },
  },
  projects: [
    { name: 'desktop', use: { viewport: { width: 1280, height: 800 } }, grepInvert: /@phone/ },
    { name: 'phone', use: phone, grep: /@phone/ },
    // Tests without a tag for a screen run on both, but `make test` leaves this project out.
    { name: 'also-phone', use: phone, grepInvert: /@desktop|@phone/ },
  ],
});
