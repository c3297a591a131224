// A tour of the screens that show files. Set HOLDFAST_SAMPLES to a directory of real photos and documents, and
// HOLDFAST_SCREENSHOTS to a directory for the pictures. HOLDFAST_SAMPLES_QUERY is a search that finds some of
// them; the default is "report".

import type { Page } from '@playwright/test';
import { readdir, readFile } from 'node:fs/promises';
import { extname, join } from 'node:path';
import {
  button,
  checkScreen,
  confirm,
  expect,
  folderUrl,
  goTo,
  isPhone,
  row,
  rowAction,
  test,
  viewer,
} from './fixtures.ts';
import { image, pdf } from './support/samples.ts';

const FOLDER = 'Samples';
const SHEETS = /\.(xlsx?|ods)$/i;
const PAGES = /\.(pdf|tiff?|docx?|xlsx?|pptx?|od[tsp]|rtf)$/i;
const PICTURES = /\.(jpe?g|png|gif|webp|avif|heic|heif|svg)$/i;
const VIDEOS = /\.(mp4|mov|webm|mkv|avi)$/i;
/** The first preview of a file is converted on request. */
const CONVERSION = { timeout: 120_000 };

/** Files by name. Those in subdirectories are put beside the others. */
async function samples(page: Page): Promise<Map<string, string | Buffer>> {
  const directory = process.env.HOLDFAST_SAMPLES;
  const files = new Map<string, string | Buffer>();
  async function add(path: string) {
    for (const entry of await readdir(path, { withFileTypes: true })) {
      if (entry.name.startsWith('.')) continue;
      if (entry.isDirectory()) await add(join(path, entry.name));
      else files.set(entry.name, await readFile(join(path, entry.name)));
    }
  }
  if (directory) {
    await add(directory);
    return files;
  }
  return files
    .set('beach.png', await image(page))
    .set('costs.csv', 'Item,Price\nTrain,40\nHotel,120\n')
    .set('notes.txt', 'Leave on Monday')
    .set('plan.md', '# Plan\n\nPack **light**.\n\n![The beach](beach.png)')
    .set('report.pdf', pdf('Annual report', 'Figures'));
}

async function checkViewer(page: Page, name: string, screen: string) {
  await expect(viewer(page)).toBeVisible();
  if (SHEETS.test(name)) await expect(viewer(page).getByRole('table')).toBeVisible(CONVERSION);
  else if (PAGES.test(name)) await expect(viewer(page).locator('canvas').first()).toBeVisible(CONVERSION);
  if (PICTURES.test(name)) await expect(viewer(page).getByRole('img', { name })).toBeVisible(CONVERSION);
  // A browser without the codec shows a frame.
  if (VIDEOS.test(name)) await expect(viewer(page).locator('video, img')).toBeVisible(CONVERSION);
  await checkScreen(page, `${screen}-${extname(name).slice(1).toLowerCase()}`);
}

test('lists, viewers, details, search, home and links show sample files @long', async ({
  page,
  user,
  otherPage,
}) => {
  test.setTimeout(900_000);
  const { api, space } = user;
  const files = await samples(page);
  for (const [name, content] of files) await api.put(space, `${FOLDER}/${name}`, content);
  const oneOfEachType = [
    ...new Map([...files.keys()].map((name) => [extname(name).toLowerCase(), name])).values(),
  ];
  const folder = folderUrl(space, FOLDER);
  const link = await api.createLink(space, FOLDER);
  const firstRow = page.getByRole('row').first();

  // With these in the server's cache, no screen waits for a whole list of conversions.
  for (const name of files.keys()) {
    if (!PAGES.test(name)) continue;
    await page.request.get('/api/v1/thumbnail', {
      params: { space, path: `${FOLDER}/${name}` },
      ...CONVERSION,
    });
  }

  await page.goto(folder);
  await expect(firstRow).toBeVisible();
  const first = (await firstRow.getAttribute('aria-label')) ?? '';

  await test.step('list, details and grid', async () => {
    await api.call('POST', '/comments', {
      data: { space, path: `${FOLDER}/${first}`, text: 'Use this one.' },
    });
    await rowAction(page, first, 'Add to favourites');
    await expect(row(page, first).getByRole('img', { name: 'Favourite' })).toBeVisible();
    await checkScreen(page, 'samples-list');
    await rowAction(page, first, 'Details');
    for (const tab of ['Details', 'Versions', 'Activity', 'Comments']) {
      await page.getByRole('tab', { name: tab }).click();
      await expect(page.getByRole('tabpanel', { name: tab })).toBeVisible();
      await checkScreen(page, `samples-panel-${tab.toLowerCase()}`);
    }
    await expect(page.getByRole('log', { name: 'Comment list' })).toContainText('Use this one.');
    await button(page, isPhone(page) ? 'Close' : 'Close details').click();
    await page.reload();
    await button(page, 'Show as grid').click();
    await expect(firstRow).toBeVisible();
    await checkScreen(page, 'samples-grid');
  });

  await test.step('viewers', async () => {
    for (const name of oneOfEachType) {
      await page.goto(`${folder}&preview=${encodeURIComponent(name)}`);
      await checkViewer(page, name, 'samples-viewer');
    }
    await confirm(page, 'Close');
  });

  await test.step('search results', async () => {
    const word = process.env.HOLDFAST_SAMPLES_QUERY ?? 'report';
    await expect(async () => {
      await page.goto(`/search?q=${encodeURIComponent(word)}`);
      await expect(page.getByRole('main').locator('.thumbnail').first()).toBeVisible();
    }).toPass(CONVERSION);
    await checkScreen(page, 'samples-search');
  });

  await test.step('home and favourites', async () => {
    await goTo(page, /^Home$/);
    const favourite = page.getByRole('region', { name: 'Favourites' }).getByRole('link', { name: first });
    await expect(favourite).toBeVisible();
    await expect(page.getByRole('region', { name: 'Recent files' }).getByRole('link').first()).toBeVisible();
    await checkScreen(page, 'samples-home');
    await button(page, `Remove ${first} from favourites`).click();
    await expect(favourite).toBeHidden();
  });

  await test.step('link pages', async () => {
    const visitor = await otherPage();
    await visitor.goto(link);
    const toggle = visitor.getByRole('button', { name: /^Show as (grid|list)$/ });
    for (let turn = 0; turn < 2; turn += 1) {
      const label = (await toggle.getAttribute('aria-label')) ?? '';
      await toggle.click();
      await expect(button(visitor, label)).toBeHidden();
      await checkScreen(visitor, `samples-link-${label.endsWith('grid') ? 'grid' : 'list'}`);
    }
    for (const name of oneOfEachType) {
      await visitor.goto(`${link}/${encodeURIComponent(name)}?view`);
      await checkViewer(visitor, name, 'samples-link-viewer');
    }
    await visitor.goto(await api.createLink(space, `${FOLDER}/${first}`));
    await checkViewer(visitor, first, 'samples-link-file');
  });
});
