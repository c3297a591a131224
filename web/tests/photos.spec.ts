import type { Page } from '@playwright/test';
import {
  button,
  checkScreen,
  choose,
  expect,
  expectLoaded,
  field,
  folderUrl,
  goTo,
  row,
  test,
} from './fixtures.ts';
import { jpeg, takenAt } from './support/photos.ts';

test.use({ timezoneId: 'UTC' });

/** Ten photos a month from October 2018 to September 2019 except June, newest first. The names are in another order. */
const PHOTOS = Array.from({ length: 120 }, (_, age) => ({
  name: `${(age * 7) % 120}.jpg`,
  taken: Date.UTC(2019, 8 - Math.floor(age / 10), 20 - (age % 10), 12),
})).filter(({ taken }) => new Date(taken).getUTCMonth() !== 5);

const nameAt = (index: number) => PHOTOS[index]?.name ?? '';
const firstIn = (year: number, month: number) =>
  PHOTOS.findIndex(({ taken }) => taken < Date.UTC(year, month));
const grid = (page: Page) => page.getByRole('region', { name: 'Photos by date' });
const tile = (page: Page, name: string) => grid(page).getByRole('button', { name: new RegExp(`^${name},`) });

async function expectOnTop(page: Page, month: string) {
  const top = async () => (await grid(page).getByRole('heading', { name: month }).boundingBox())?.y;
  await expect.poll(async () => (await top()) === (await grid(page).boundingBox())?.y).toBe(true);
}

async function jump(page: Page, month: string) {
  await page.getByRole('button', { name: /^Jump to month/ }).click();
  await field(page, 'Year').selectOption(month.slice(-4));
  await button(page, month.slice(0, -5)).click();
}

/** Runs in the page. Scrolls to the newest photo in steps, and returns the tiles that moved by another distance. */
async function scrollUp(scroller: Element, newest: string) {
  const places = () =>
    new Map([...scroller.querySelectorAll('button')].map((one) => [one.title, one.getBoundingClientRect()]));
  const { top, bottom } = scroller.getBoundingClientRect();
  const moved: string[] = [];
  while (!scroller.querySelector(`[title^="${newest},"]`)) {
    const before = places();
    const step = Math.min(scroller.scrollTop, 150);
    scroller.scrollTop -= step;
    // A user's scrolling changes the offset in the same frame as its event.
    scroller.dispatchEvent(new Event('scroll'));
    for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
    for (const [title, now] of places()) {
      const old = before.get(title);
      if (old && old.bottom > top && old.top < bottom && (now.x !== old.x || now.y !== old.y + step))
        moved.push(title);
    }
  }
  return moved;
}

test('photos are shown by the date taken, from any month', async ({ page, user }) => {
  // Small pages, which end within months and rows.
  await page.route(
    (url) => url.pathname === '/api/v1/photos' && !url.searchParams.has('limit'),
    (route) => route.continue({ url: `${route.request().url()}&limit=7` }),
  );
  await page.goto(folderUrl(user.space));
  await goTo(page, 'Photos');
  await expect(page.getByRole('heading', { name: 'No photos yet' })).toBeVisible();
  await checkScreen(page, 'photos-empty');

  const picture = await jpeg(page, 64, 48);
  await user.api.put(user.space, 'notes.txt', 'not a photo');
  await Promise.all(
    PHOTOS.map(({ name, taken }, index) =>
      user.api.put(user.space, `${index % 2 ? 'trips/sea' : 'home'}/${name}`, takenAt(picture, taken)),
    ),
  );

  await test.step('uploads appear, newest first', async () => {
    await expect(page.getByText('The server is still reading')).toBeHidden({ timeout: 60_000 });
    const names = () =>
      grid(page)
        .getByRole('button')
        .evaluateAll((tiles) => tiles.slice(0, 8).map((one) => one.getAttribute('title')?.split(',')[0]));
    await expect.poll(names, { timeout: 60_000 }).toEqual(PHOTOS.slice(0, 8).map(({ name }) => name));
    await expect(page.getByText('The server is still reading')).toBeHidden({ timeout: 60_000 });
    await expectOnTop(page, 'September 2019');
    await expectLoaded(tile(page, nameAt(0)).locator('img'));
    await checkScreen(page, 'photos');
  });

  await test.step('a jump is in the address, and an empty month leads to the one before', async () => {
    await jump(page, 'October 2018');
    await expectOnTop(page, 'October 2018');
    await jump(page, 'June 2019');
    await expectOnTop(page, 'May 2019');
    await expect(page).toHaveURL(/month=2019-05/);
    await page.reload();
    await expectOnTop(page, 'May 2019');
    await page.goBack();
    await expectOnTop(page, 'October 2018');
    await page.getByRole('button', { name: /^Jump to month/ }).click();
    await expect(button(page, 'November')).toBeVisible();
    await checkScreen(page, 'photos-months');
    await page.keyboard.press('Escape');
  });

  await test.step('newer pages load without moving the grid', async () => {
    expect(await grid(page).evaluate(scrollUp, nameAt(0))).toEqual([]);
    await expect(page).not.toHaveURL(/month=2018/);
  });

  await test.step('the keyboard and the viewer cross pages', async () => {
    await jump(page, 'March 2019');
    await expectOnTop(page, 'March 2019');
    const first = firstIn(2019, 3);
    await tile(page, nameAt(first)).focus();
    await page.keyboard.press('ArrowUp');
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('ArrowRight');
    await page.keyboard.press('Enter');
    await expect(page.getByRole('dialog', { name: nameAt(first + 1) })).toBeVisible();
    await page.reload();
    for (let index = first + 1; index < first + 10; index++)
      await button(page.getByRole('dialog', { name: nameAt(index) }), 'Next file').click();
    await button(page, 'Close').click();
    await expect(tile(page, nameAt(first + 10))).toBeFocused();
    await expect(tile(page, nameAt(first + 10))).toBeInViewport();
  });

  await test.step('the viewer deletes a photo, and shows the next in its folder', async () => {
    const index = firstIn(2019, 3) + 10;
    await page.keyboard.press('Enter');
    await choose(page, 'More actions', 'Delete');
    await expect(page.getByRole('dialog', { name: nameAt(index + 1) })).toBeVisible();
    await expect(page.locator(`.photo[title^="${nameAt(index)},"]`)).toHaveCount(0);
    await choose(page, 'More actions', 'Show in folder');
    await expect(row(page, nameAt(index + 1))).toHaveAttribute('aria-selected', 'true');
    await expect(row(page, nameAt(index + 1))).toBeInViewport();
    await page.goBack();
    await expect(page.getByRole('dialog', { name: nameAt(index + 1) })).toBeVisible();
  });

  await test.step('a folder has its own photos', async () => {
    await page.goto(folderUrl(user.space, 'trips'));
    await choose(page, 'Folder actions', 'Show photos');
    await expect(grid(page).getByRole('button').first()).toHaveAccessibleName(new RegExp(`^${nameAt(1)},`));
    await expect(tile(page, nameAt(2))).toBeHidden();
  });
});
