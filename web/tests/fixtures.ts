import { AxeBuilder } from '@axe-core/playwright';
import {
  test as base,
  expect,
  type BrowserContext,
  type BrowserContextOptions,
  type FileChooser,
  type Locator,
  type Page,
} from '@playwright/test';
import { Api } from './support/api.ts';
import { PASSWORD, startServer, type Server } from './support/server.ts';
import { startSmtp, type Smtp } from './support/smtp.ts';

export { Api, expect, PASSWORD, startServer };

interface User {
  name: string;
  /** The id of a new, empty space. */
  space: string;
  /** Shares its cookie with `page`. */
  api: Api;
}

interface TestFixtures {
  /** A new user, signed in on `page`. The page has not been opened yet. */
  user: User;
  /** Opens a page in another browser profile, which is signed out. */
  otherPage: (options?: BrowserContextOptions) => Promise<Page>;
  /** Page errors and CSP violations. Any of them fails the test. */
  problems: string[];
}

interface WorkerFixtures {
  server: Server;
  /** The API as the administrator, whose name is "admin". */
  admin: Api;
}

function watch(context: BrowserContext, problems: string[]) {
  context.on('weberror', (error) => problems.push(error.error().stack ?? error.error().message));
  context.on('console', (message) => {
    if (/Content.Security.Policy/i.test(message.text())) problems.push(message.text());
  });
}

let users = 0;

export const test = base.extend<TestFixtures, WorkerFixtures>({
  server: [
    // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern
    async ({}, use) => {
      const server = await startServer();
      await use(server);
      await server.stop();
    },
    { scope: 'worker' },
  ],
  admin: [
    async ({ playwright, server }, use) => {
      const admin = new Api(await playwright.request.newContext({ baseURL: server.url }), server);
      await admin.setUp('admin');
      await use(admin);
    },
    { scope: 'worker' },
  ],
  baseURL: ({ server }, use) => use(server.url),
  problems: [
    async ({ context }, use) => {
      const problems: string[] = [];
      watch(context, problems);
      await use(problems);
      expect(problems).toEqual([]);
    },
    { auto: true },
  ],
  user: async ({ admin, server, context }, use) => {
    const name = `alice${++users}`;
    await admin.createUser(name);
    const api = new Api(context.request, server);
    await api.signIn(name);
    await use({ name, api, space: await api.createSpace(`documents-${users}`) });
  },
  otherPage: async ({ browser, problems }, use) => {
    const contexts: BrowserContext[] = [];
    await use(async (options) => {
      const context = await browser.newContext(options);
      contexts.push(context);
      watch(context, problems);
      return context.newPage();
    });
    for (const context of contexts) await context.close();
  },
});

/** For tests that need a server of their own, `fresh`, which has no users yet. */
export const freshTest = test.extend<{ webPath: string; fresh: Server }>({
  webPath: ['', { option: true }],
  fresh: async ({ webPath }, use) => {
    const server = await startServer(webPath);
    await use(server);
    await server.stop();
  },
  baseURL: ({ fresh }, use) => use(fresh.url),
});

/** Also starts a real SMTP server. */
export const mailTest = freshTest.extend<{ smtp: Smtp }>({
  // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern
  smtp: async ({}, use) => {
    const smtp = await startSmtp();
    await use(smtp);
    await smtp.stop();
  },
});

export function isPhone(page: Page): boolean {
  return (page.viewportSize()?.width ?? 0) <= 760;
}

export function folderUrl(space: string, path = ''): string {
  return `/files?${new URLSearchParams({ space, path }).toString()}`;
}

/** The row or tile of a file or folder. */
export function row(page: Page, name: string) {
  return page.getByRole('row', { name, exact: true });
}

/** Chooses from a row's menu: "Share", "Version history", "Make available offline", "Rename", ... */
export async function rowAction(page: Page, name: string, action: string) {
  await row(page, name).getByRole('button', { name: 'Actions' }).click();
  await page.getByRole('menuitem', { name: action, exact: true }).click();
}

/** Opens a folder, or previews a file. */
export async function openRow(page: Page, name: string) {
  await row(page, name).getByRole('link').click();
}

export function button(scope: Page | Locator, name: string) {
  return scope.getByRole('button', { name, exact: true });
}

export function field(scope: Page | Locator, label: string) {
  return scope.getByLabel(label, { exact: true });
}

/** Opens the menu of a button, and chooses from it. */
export async function choose(page: Page, menu: string | RegExp, item: string) {
  await page.getByRole('button', { name: menu, exact: true }).click();
  await page.getByRole('menuitem', { name: item, exact: true }).click();
}

/** Presses a button of the open dialog, and waits for the dialog to close. */
export async function confirm(page: Page, name: string) {
  await button(page.getByRole('dialog'), name).click();
  await expect(page.getByRole('dialog')).toBeHidden();
}

/** Picks files or a folder through the Upload menu. */
export async function upload(
  page: Page,
  item: 'Files' | 'Folder',
  files: Parameters<FileChooser['setFiles']>[0],
) {
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), choose(page, 'Upload', item)]);
  await chooser.setFiles(files);
}

/** Fills in the sign-in page. */
export async function signIn(page: Page, user: string, password = PASSWORD) {
  await field(page, 'User name or email address').fill(user);
  await field(page, 'Password').fill(password);
  await button(page, 'Sign in').click();
}

/** Sets a password on the page of an invitation or reset link, which also signs in. */
export async function choosePassword(page: Page, password = PASSWORD) {
  await field(page, 'New password').fill(password);
  await field(page, 'Repeat the new password').fill(password);
  await button(page, 'Set password').click();
  await expect(page.getByRole('button', { name: /^Account menu/ })).toBeVisible();
}

/** The content of the file viewer, without its toolbars. */
export function viewer(page: Page) {
  return page.getByRole('region', { name: 'Preview', exact: true });
}

/** Waits until the browser has decoded an image. */
export async function expectLoaded(image: Locator) {
  await expect.poll(() => image.evaluate((one: HTMLImageElement) => one.naturalWidth)).toBeGreaterThan(0);
}

/** Drops files or folders from the disk on the middle of the window, as a file manager does. */
export async function dropFromDisk(page: Page, files: string[]) {
  const session = await page.context().newCDPSession(page);
  const { width, height } = page.viewportSize() ?? { width: 0, height: 0 };
  const drag = { x: width / 2, y: height / 2, data: { items: [], files, dragOperationsMask: 1 } };
  for (const type of ['dragEnter', 'dragOver', 'drop'] as const)
    await session.send('Input.dispatchDragEvent', { type, ...drag });
}

/** Opens the bell's list, and returns the link of one notification. */
export async function notification(page: Page, text: string) {
  // The bell asks the server when the window gets the focus.
  await expect(async () => {
    await page.evaluate(() => dispatchEvent(new Event('focus')));
    await expect(page.getByRole('button', { name: /^Notifications, \d+ unread/ })).toBeVisible({
      timeout: 1000,
    });
  }).toPass({ timeout: 15_000 });
  await page.getByRole('button', { name: /^Notifications/ }).click();
  const link = page.getByRole('dialog', { name: 'Notifications' }).getByRole('link', { name: text });
  await expect(link).toBeVisible();
  return link;
}

/** Follows a link in the sidebar. */
export async function goTo(page: Page, name: string | RegExp) {
  await (await sidebar(page)).getByRole('link', { name }).click();
}

/** Returns the sidebar. On a phone, it opens the drawer first. */
export async function sidebar(page: Page) {
  if (isPhone(page)) await page.getByRole('button', { name: 'Open navigation' }).click();
  return page.getByRole('navigation', { name: 'Main' });
}

/** Runs in the page. Images outside the window may never load. */
function imagesLoading(): number {
  const images = [...document.images].filter((image) => !image.complete);
  return [...images, ...document.querySelectorAll('.thumbnail[data-state="loading"]')].filter((one) => {
    const { top, bottom, left, width, height } = one.getBoundingClientRect();
    if (one instanceof HTMLImageElement) return bottom > 0 && top < innerHeight;
    // A thumbnail does not load while a scrolling parent hides it.
    return one.contains(document.elementFromPoint(left + width / 2, top + height / 2));
  }).length;
}

/** Screens on which axe's lesser rules apply too. */
const STRICT_SCREENS = /^(photos|offline|upload|share-target|team)/;

/**
 * Checks the current screen in both themes: axe finds nothing serious, and the page is no wider than the window.
 * If HOLDFAST_SCREENSHOTS names a directory, it saves pictures there.
 */
export async function checkScreen(page: Page, name: string) {
  await expect(page.getByRole('status', { name: 'Loading' })).toHaveCount(0);
  // On a phone, React Aria hides a new dialog while it waits for the on-screen keyboard.
  await expect(page.locator('.scrim[style*="opacity: 0"]')).toHaveCount(0);
  const isStrict = STRICT_SCREENS.test(name);
  const directory = process.env.HOLDFAST_SCREENSHOTS;
  if (directory) await expect.poll(() => page.evaluate(imagesLoading), { timeout: 45_000 }).toBe(0);
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme });
    if (directory) {
      const path = `${directory}/${name}-${test.info().project.name}-${colorScheme}.png`;
      await page.screenshot({ path, animations: 'disabled' });
    }
    const axe = new AxeBuilder({ page }).setLegacyMode().options({ resultTypes: ['violations'] });
    // React Aria keeps a spoken announcement for some seconds after the button that it names has gone.
    axe.exclude('[data-live-announcer]');
    // The themes differ only in colour, so one of them needs only the contrast rules.
    if (colorScheme === 'dark') axe.withRules(['color-contrast', 'link-in-text-block']);
    const faults = (await axe.analyze()).violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical' || isStrict)
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}`));
    expect.soft(faults, `${name}, ${colorScheme}`).toEqual([]);
  }
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  expect.soft(width, `width of ${name}`).toBeLessThanOrEqual(page.viewportSize()?.width ?? 0);
}
