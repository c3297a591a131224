import { gzipSync } from 'node:zlib';
import { expect, folderUrl, test } from '../tests/fixtures.ts';
import { putFiles, scrollFrames, summary } from './support.ts';

const ENTRIES = Number(process.env.HOLDFAST_BENCH_ENTRIES ?? 100_000);
const NAMES = Number(process.env.HOLDFAST_BENCH_NAMES ?? 1_000_000);
const SMALL_FOLDER = 1000;
const FIRST_PAGE_BYTES_MAX = 250_000;

for (const locale of ['en-US', 'de-DE']) {
  test.describe(locale, () => {
    test.use({ locale });

    test('first page', async ({ page, user }) => {
      const bodies: Promise<Buffer>[] = [];
      page.on('response', (response) => {
        if (['document', 'script', 'stylesheet'].includes(response.request().resourceType()))
          bodies.push(response.body());
      });
      await page.goto(folderUrl(user.space));
      // The empty folder's heading, in either language.
      await expect(page.locator('main .state:not([role=alert]) h2')).toBeVisible();
      await expect(page.locator('html')).toHaveAttribute('lang', locale.slice(0, 2));
      const bytes = (await Promise.all(bodies)).reduce(
        (sum, body) => sum + gzipSync(body, { level: 9 }).length,
        0,
      );
      console.log(`first page in ${locale}: ${bytes} bytes gzipped, in ${bodies.length} files`);
      expect(bytes).toBeLessThan(FIRST_PAGE_BYTES_MAX);
    });
  });
}

test('large folder, and search', async ({ page, user }) => {
  await putFiles(user, ENTRIES + SMALL_FOLDER, (index) => ({
    path: `${index < ENTRIES ? 'large' : 'more/0'}/file ${index}.txt`,
  }));
  for (let copy = 1; ENTRIES + copy * SMALL_FOLDER < NAMES; copy++)
    await user.api.call('POST', '/files/copy', {
      data: { space: user.space, from: 'more/0', to: `more/${copy}` },
    });
  // The search reaches this name last.
  await user.api.put(user.space, 'more/last/needle.txt', '');

  await page.goto(folderUrl(user.space, 'large'), { waitUntil: 'commit' });
  const shown = async (selector: string) =>
    (
      await page.waitForFunction((css) => document.querySelector(css) && performance.now(), selector)
    ).jsonValue();
  console.log(`first rows: ${Number(await shown('[role=row]')).toFixed(0)} ms after navigation`);
  console.log(`all ${ENTRIES} rows: ${Number(await shown(`[aria-rowcount="${ENTRIES}"]`)).toFixed(0)} ms`);

  console.log(`frames while scrolling: ${summary(await scrollFrames(page.getByRole('grid')))}`);

  for (const text of ['file', '4711', 'needle']) {
    await page.goto(folderUrl(user.space));
    await page.getByRole('searchbox').fill(text);
    const start = performance.now();
    await page.getByRole('searchbox').press('Enter');
    await page.waitForFunction(
      (word) => [...document.querySelectorAll('main a')].some((link) => link.textContent.includes(word)),
      text,
    );
    console.log(
      `first result for "${text}" among ${NAMES} names: ${(performance.now() - start).toFixed(0)} ms`,
    );
  }
});

test('live update', async ({ page, user, server }) => {
  const hf = server.hf(user.name);
  await page.goto(folderUrl(user.space));
  await expect(page.getByText('This folder is empty')).toBeVisible();
  const times: number[] = [];
  for (let count = 1; count <= 20; count++) {
    const start = performance.now();
    hf(['cp', '-', `${user.space}:saved ${count}.txt`], 'text');
    await page.waitForFunction((rows) => document.querySelector(`[aria-rowcount="${rows}"]`), count);
    times.push(performance.now() - start);
  }
  console.log(`from the start of "hf cp" to the row: ${summary(times)}`);
});
