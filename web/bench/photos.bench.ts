import type { Page } from '@playwright/test';
import { button, expect, field, test } from '../tests/fixtures.ts';
import { jpeg, takenAt } from '../tests/support/photos.ts';
import { putFiles, scrollFrames, summary } from './support.ts';

const PHOTOS = Number(process.env.HOLDFAST_BENCH_PHOTOS ?? 100_000);
const FIRST_SCREEN_MS_MAX = 1000;
const JUMP_MS_MAX = 500;
const [FIRST_YEAR, YEARS] = [2011, 15];
const [START, END] = [Date.UTC(FIRST_YEAR, 0), Date.UTC(FIRST_YEAR + YEARS, 0)];

test.use({ timezoneId: 'UTC' });

const monthName = (ms: number) =>
  new Date(ms).toLocaleDateString('en-US', { month: 'long', year: 'numeric', timeZone: 'UTC' });

/**
 * Runs in the page. Returns the times of the first frame with tiles under the heading `month`, and of the first with
 * all their thumbnails. They count from the last click, or else from the start of the navigation.
 */
async function watchGrid(month: string) {
  let start = 0;
  addEventListener('click', (event) => (start = event.timeStamp), true);
  const onScreen = (selector: string) => {
    const box = document.querySelector('.photo-scroller')?.getBoundingClientRect();
    return [...document.querySelectorAll(`.photo-grid ${selector}`)].filter((element) => {
      const { top, bottom } = element.getBoundingClientRect();
      return box && bottom > box.top && top < box.bottom;
    });
  };
  const until = async (isDone: () => boolean) => {
    do await new Promise(requestAnimationFrame);
    while (!isDone());
    return performance.now() - start;
  };
  const grid = await until(() => onScreen('h2')[0]?.textContent === month && onScreen('.photo').length > 0);
  const thumbnails = await until(() => onScreen('[data-state=loading]').length === 0);
  return { grid, thumbnails, tiles: onScreen('.photo').length, shown: onScreen('[data-state=shown]').length };
}

type Sample = Awaited<ReturnType<typeof watchGrid>>;

/** Prints the times, and returns the slowest until the grid. */
function report(title: string, samples: Sample[]): number {
  for (const { tiles, shown } of samples) expect(shown).toBe(tiles);
  const tiles = Math.max(...samples.map((sample) => sample.tiles));
  console.log(`${title}, grid: ${summary(samples.map(({ grid }) => grid))}`);
  console.log(`${title}, up to ${tiles} thumbnails: ${summary(samples.map(({ thumbnails }) => thumbnails))}`);
  return Math.max(...samples.map(({ grid }) => grid));
}

/** Loads the page without the browser's cache. */
async function firstScreen(page: Page, url: string) {
  await page.goto('about:blank');
  await (await page.context().newCDPSession(page)).send('Network.clearBrowserCache');
  await page.goto(url, { waitUntil: 'commit' });
  return page.evaluate(watchGrid, monthName(END - 1));
}

test('photos', async ({ page, user }) => {
  // The date makes each file's content distinct, so each needs its own thumbnail. A camera's picture is much
  // larger, which makes its first thumbnail slower but does not affect the grid.
  const picture = await jpeg(page, 640, 480);
  const seeding = performance.now();
  await putFiles(user, PHOTOS, (index) => ({
    path: `camera/${index % 100}/IMG_${index}.jpg`,
    content: takenAt(picture, START + ((END - START) * (index + 0.5)) / PHOTOS),
  }));
  const list = async (params: Record<string, string | number>) => {
    const reply = await user.api.call('GET', '/photos', {
      params: { space: user.space, path: '', ...params },
    });
    return (await reply.json()) as { photos: { taken_ms: number }[]; next?: string; state: string };
  };
  await expect.poll(async () => (await list({ limit: 1 })).state, { timeout: 0 }).toBe('complete');
  const seconds = (performance.now() - seeding) / 1000;
  console.log(`${PHOTOS} photos of ${picture.length} bytes uploaded and indexed in ${seconds.toFixed(0)} s`);
  let dated = 0;
  for (let after: string | undefined = ''; after !== undefined;) {
    const { photos, next } = await list({ limit: 500, from_ms: END, ...(after && { after }) });
    dated += photos.length;
    after = next;
  }
  expect(dated).toBe(PHOTOS);

  const url = `/photos?space=${encodeURIComponent(user.space)}`;
  const cold = report('first screen, new thumbnails', [await firstScreen(page, url)]);
  const loads: Sample[] = [];
  for (let count = 0; count < 5; count++) loads.push(await firstScreen(page, url));
  const warm = report("first screen, thumbnails in the server's cache", loads);

  // One month of each year, back and forth.
  const jumps: Sample[] = [];
  for (let count = 0; count < YEARS; count++) {
    const year = FIRST_YEAR + ((count * 7) % YEARS);
    const month = monthName(Date.UTC(year, count % 10));
    await page.getByRole('button', { name: /^Jump to month/ }).click();
    await field(page, 'Year').selectOption(String(year));
    const [sample] = await Promise.all([
      page.evaluate(watchGrid, month),
      button(page, month.slice(0, -5)).click(),
    ]);
    jumps.push(sample);
  }
  const jump = report('jump to a month, new thumbnails', jumps);

  await firstScreen(page, url);
  console.log(`frames while scrolling: ${summary(await scrollFrames(page.locator('.photo-scroller')))}`);
  expect.soft(Math.max(cold, warm)).toBeLessThan(FIRST_SCREEN_MS_MAX);
  expect.soft(jump).toBeLessThan(JUMP_MS_MAX);
});
