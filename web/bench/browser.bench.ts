import { once } from 'node:events';
import { Agent, request, type IncomingMessage } from 'node:http';
import { gzipSync } from 'node:zlib';
import { expect, folderUrl, test } from '../tests/fixtures.ts';

const ENTRIES = Number(process.env.HOLDFAST_BENCH_ENTRIES ?? 100_000);
const NAMES = Number(process.env.HOLDFAST_BENCH_NAMES ?? 1_000_000);
const SMALL_FOLDER = 1000;
const FIRST_PAGE_BYTES_MAX = 250_000;

function summary(times: number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number) => sorted[Math.ceil(share * sorted.length) - 1]?.toFixed(1) ?? '?';
  return `median ${at(0.5)} ms, p95 ${at(0.95)} ms, max ${at(1)} ms (${sorted.length} samples)`;
}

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

test('large folder, and search', async ({ page, user, server }) => {
  const app = await user.api.call('POST', '/account/app-passwords', { data: { name: 'benchmark' } });
  const auth = `${user.name}:${((await app.json()) as { password: string }).password}`;
  const agent = new Agent({ keepAlive: true });
  let created = 0;
  const fill = async () => {
    while (created < ENTRIES + SMALL_FOLDER) {
      const path = `${created < ENTRIES ? 'large' : 'more/0'}/file ${created++}.txt`;
      const query = new URLSearchParams({ space: user.space, path }).toString();
      const sent = request(`${server.url}/api/v1/content?${query}`, { method: 'PUT', agent, auth }).end();
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      if (response.resume().statusCode !== 200) throw new Error(`${path}: ${response.statusCode}`);
    }
  };
  await Promise.all(Array.from({ length: 64 }, fill));
  agent.destroy();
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

  const frames = await page.getByRole('grid').evaluate(async (grid) => {
    const times: number[] = [];
    let last = await new Promise(requestAnimationFrame);
    while (times.length < 300) {
      grid.scrollTop += 120;
      const now = await new Promise(requestAnimationFrame);
      times.push(now - last);
      last = now;
    }
    return times;
  });
  console.log(`frames while scrolling: ${summary(frames)}`);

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
