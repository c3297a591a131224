import type { Page } from '@playwright/test';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  Api,
  button,
  checkScreen,
  choosePassword,
  confirm,
  dropFromDisk,
  expect,
  expectLoaded,
  field,
  folderUrl,
  mailTest as test,
  isPhone,
  notification,
  openRow,
  PASSWORD,
  row,
  rowAction,
  viewer,
} from './fixtures.ts';
import { image } from './support/samples.ts';

const ALICE = { display_name: 'Alice Owner', email: 'alice@example.org' };
const BOB = { display_name: 'Bob Colleague', email: 'bob@example.org' };
/** In natural order. */
const PHOTOS = ['IMG 1.png', 'IMG 2.png', 'IMG 10.png'];

async function openLinks(page: Page, name: string) {
  await rowAction(page, name, 'Share');
  await page.getByRole('tab', { name: 'Links' }).click();
}

test('two people and a visitor work together @long', async ({ page, fresh, smtp, otherPage }) => {
  test.slow();
  const api = new Api(page.request, fresh);
  await api.setUp('alice');
  await api.callAdmin('PATCH', '/users/alice', { data: ALICE });
  const space = await api.createSpace('projects');
  await api.put(space, 'Harbour/plan.md', '# Plan\n\nLeave on Monday.\n');
  const photo = await image(page);
  for (const name of PHOTOS) await api.put(space, `Harbour/Photos/${name}`, photo);
  const dialog = page.getByRole('dialog');
  const bob = await otherPage();
  const visitor = await otherPage();

  await test.step('the administrator sets up mail', async () => {
    const { host, port, from, ca_pem, bundle_seconds } = smtp.settings;
    await page.goto('/console/mail');
    await button(page, 'Set up mail').click();
    await field(dialog, 'SMTP server').fill(host);
    await field(dialog, 'Port').fill(String(port));
    await field(dialog, 'Sender').fill(from);
    await dialog.getByText('More options').click();
    await field(dialog, 'Seconds to bundle notifications').fill(String(bundle_seconds));
    await field(dialog, 'CA certificates').fill(ca_pem);
    await checkScreen(page, 'mail-settings');
    await confirm(page, 'Save');
    await expect(button(page, 'Change settings')).toBeVisible();
  });

  await test.step('a colleague is invited by mail', async () => {
    await page.goto('/console/users');
    await button(page, 'New user').click();
    await field(dialog, 'User name').fill('bob');
    await field(dialog, 'Full name (optional)').fill(BOB.display_name);
    await field(dialog, 'Email (optional)').fill(BOB.email);
    await expect(field(dialog, 'Send the invitation by mail')).toBeChecked();
    await button(dialog, 'Create').click();
    await expect(page.getByText(`The link is on its way to ${BOB.email}.`)).toBeVisible();
    await checkScreen(page, 'invitation-mailed');

    await bob.goto((await smtp.receive(BOB.email, '/invitation#')).link);
    await choosePassword(bob);
    await expect(bob.getByText('This folder is empty')).toBeVisible();
  });

  await test.step('a folder is shared by typing part of a name', async () => {
    await page.goto(folderUrl(space));
    await rowAction(page, 'Harbour', 'Share');
    await field(dialog, 'Role').selectOption('editor');
    await field(dialog, 'Add people or groups').fill('coll');
    const suggestion = page.getByRole('option', { name: BOB.display_name });
    await expect(suggestion).toBeVisible();
    await checkScreen(page, 'share-suggestions');
    await suggestion.click();
    await button(dialog, 'Share').click();
    await expect(field(dialog, `Role of ${BOB.display_name}`)).toHaveValue('editor');
    await confirm(page, 'Close');
  });

  await test.step('the colleague is notified by mail and in the app', async () => {
    // The mail comes first, because a notification that has been read is not mailed.
    const { text } = await smtp.receive(BOB.email, '/files?id=');
    expect(text).toContain(ALICE.display_name);
    expect(text).toContain('Harbour');
    const shared = await notification(bob, `${ALICE.display_name} shared “Harbour” with you`);
    await checkScreen(bob, 'notifications');
    await shared.click();
    await expect(row(bob, 'plan.md')).toBeVisible();
  });

  await test.step('the colleague comments with a mention', async () => {
    await openRow(bob, 'plan.md');
    await button(bob, 'Comments').click();
    const comment = bob.getByRole('textbox', { name: 'New comment' });
    await comment.fill('Tuesday suits me better, @ali');
    await bob.getByRole('option', { name: ALICE.display_name }).click();
    await expect(comment).toHaveValue(/@alice\b/);
    await button(bob, 'Post').click();
    await expect(bob.getByRole('log', { name: 'Comment list' })).toContainText(`@${ALICE.display_name}`);
    await checkScreen(bob, 'comments');
    const sheet = bob.getByRole('dialog').filter({ has: comment });
    await (isPhone(bob) ? button(sheet, 'Close') : button(bob, 'Close details')).click();
  });

  await test.step('the colleague edits the file', async () => {
    const edited = '# Plan\n\nLeave on **Tuesday**.\n';
    await button(bob, 'Edit').click();
    await bob.getByRole('textbox', { name: 'Text', exact: true }).fill(edited);
    await button(bob, 'Save').click();
    await expect.poll(() => api.read(space, 'Harbour/plan.md')).toBe(edited);
    await expect(bob.getByRole('status').filter({ hasText: /^Saved$/ })).toBeVisible();
    await checkScreen(bob, 'editor');
    await bob.close();
  });

  await test.step('the owner sees the comment and the edit', async () => {
    await (await notification(page, `${BOB.display_name} mentioned you in a comment on “plan.md”`)).click();
    await expect(page.getByRole('log', { name: 'Comment list' })).toContainText('Tuesday suits me better');
    // On a phone, the comments cover the file and hide its role.
    await expect(page.locator('.preview-markdown strong')).toHaveText('Tuesday');
  });

  const link = await test.step('a link can be copied again after a reload', async () => {
    await page.goto(folderUrl(space, 'Harbour'));
    await openLinks(page, 'Photos');
    await field(dialog, 'Label').fill('For the press');
    await button(dialog, 'Create link').click();
    const url = await field(dialog, 'Link').inputValue();

    await page.reload();
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await openLinks(page, 'Photos');
    await button(dialog.getByRole('listitem').filter({ hasText: 'For the press' }), 'Copy link').click();
    await expect.poll(() => page.evaluate(() => navigator.clipboard.readText())).toBe(url);
    await confirm(page, 'Close');
    return url;
  });

  await test.step('a visitor browses the photos', async () => {
    await visitor.goto(link);
    await expect(button(visitor, 'Show as list')).toBeVisible();
    const tiles = visitor.getByRole('list', { name: 'Files' }).getByRole('listitem');
    await expect(tiles).toContainText(PHOTOS);
    for (const tile of await tiles.all()) await expectLoaded(tile.locator('img'));
    await checkScreen(visitor, 'link-gallery');
    await visitor.getByRole('link', { name: 'IMG 2.png', exact: true }).click();
    await expectLoaded(viewer(visitor).getByRole('img', { name: 'IMG 2.png' }));
    await button(visitor, 'Next file').click();
    await expectLoaded(viewer(visitor).getByRole('img', { name: 'IMG 10.png' }));
    await expect(button(visitor, 'Next file')).toBeDisabled();
    await checkScreen(visitor, 'link-photo');
  });

  await test.step('the visitor drops a folder on an upload link', async () => {
    const folder = join(fresh.directory, 'Scans');
    await mkdir(join(folder, 'May'), { recursive: true });
    await writeFile(join(folder, 'offer.txt'), 'The offer');
    await writeFile(join(folder, 'May', 'invoice.txt'), 'The invoice');
    await visitor.goto(await api.createLink(space, 'Harbour', 'upload'));
    await expect(button(visitor, 'Choose a folder')).toBeVisible();
    await dropFromDisk(visitor, [folder]);
    await expect(visitor.getByText('1 folder with 2 files is ready')).toBeVisible();
    await field(visitor, 'Your name').fill('A supplier');
    await button(visitor, 'Upload').click();
    await expect(visitor.getByRole('region', { name: 'Uploads' })).toContainText('2 files were received.');
    await checkScreen(visitor, 'link-upload-done');
  });

  await test.step("the owner is told the sender's name, and has the files", async () => {
    // The count of a burst of uploads is written some seconds later.
    await expect
      .poll(async () => (await api.call('GET', '/notifications')).text(), { intervals: [250] })
      .toMatch(/"files":2\b/);
    await (await notification(page, '“A supplier” uploaded 2 files to “Harbour”')).click();
    await expect(row(page, 'Scans')).toBeVisible();
    expect(await api.read(space, 'Harbour/Scans/offer.txt')).toBe('The offer');
    expect(await api.read(space, 'Harbour/Scans/May/invoice.txt')).toBe('The invoice');
  });
});

test('a user confirms an address by mail, and resets a forgotten password with it @long', async ({
  page,
  fresh,
  smtp,
  otherPage,
}) => {
  test.slow();
  const api = new Api(page.request, fresh);
  await api.setUp('alice');
  await api.callAdmin('PUT', '/mail', { data: { ...smtp.settings, web_url: fresh.url } });
  const dialog = page.getByRole('dialog');
  const stranger = await otherPage();

  await test.step('name and address', async () => {
    await page.goto('/account');
    await button(page, 'Change name').click();
    await field(dialog, 'Display name').fill(ALICE.display_name);
    await confirm(page, 'Save');
    await expect(page.getByRole('region', { name: 'Display name' })).toContainText(ALICE.display_name);
    await button(page, 'Add address').click();
    await field(dialog, 'Email address').fill(ALICE.email);
    await field(dialog, 'Current password').fill(PASSWORD);
    await checkScreen(page, 'account-address');
    await confirm(page, 'Save');
    await expect(page.getByText(`${ALICE.email} is not confirmed yet`)).toBeVisible();
    await checkScreen(page, 'account-profile');

    await stranger.goto((await smtp.receive(ALICE.email, '/confirm-address#')).link);
    await button(stranger, 'Confirm address').click();
    await expect(stranger.getByRole('heading', { name: 'Your email address is confirmed' })).toBeVisible();
    await checkScreen(stranger, 'confirm-address');
  });

  await test.step('notification settings and apps', async () => {
    await page.goto('/account?tab=notifications');
    await field(page, 'Shares with me: by email').click();
    await expect
      .poll(async () => (await (await api.call('GET', '/account/preferences')).json()) as unknown)
      .toMatchObject({ shares: { app: true, mail: false } });
    await checkScreen(page, 'account-notifications');
    await page.getByRole('tab', { name: 'Apps' }).click();
    await expect(page.getByRole('tabpanel', { name: 'Apps' })).toContainText('WebDAV');
    await checkScreen(page, 'account-apps');
  });

  await test.step('a test message', async () => {
    await page.goto('/console/mail');
    await button(page, 'Send a test message').click();
    await field(dialog, 'Recipient').fill(BOB.email);
    await confirm(page, 'Send');
    await expect(page.getByText(`The mail server accepted the message to ${BOB.email}.`)).toBeVisible();
    await checkScreen(page, 'console-mail');
  });

  await test.step('the forgotten password', async () => {
    await stranger.goto('/');
    await stranger.getByRole('link', { name: 'Forgot your password?' }).click();
    await field(stranger, 'User name or email address').fill(ALICE.email);
    await checkScreen(stranger, 'forgot-password');
    await button(stranger, 'Send reset link').click();
    await expect(stranger.getByRole('heading', { name: 'Check your email' })).toBeVisible();
    await checkScreen(stranger, 'forgot-password-sent');
    await stranger.goto((await smtp.receive(ALICE.email, '/invitation#')).link);
    await choosePassword(stranger, 'another long password');
    await expect(api.call('GET', '/account')).rejects.toThrow('401');
  });
});
