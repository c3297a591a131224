import type { Page } from '@playwright/test';
import { readFile } from 'node:fs/promises';
import {
  Api,
  button,
  checkScreen,
  choose,
  confirm,
  expect,
  field,
  folderUrl,
  freshTest as test,
  openRow,
  row,
  rowAction,
} from './fixtures.ts';

const SPACE = 'company';

async function addPerson(page: Page, name: string, role: string, submit: string) {
  const dialog = page.getByRole('dialog');
  await field(dialog, 'Add people or groups').fill(name);
  await field(dialog, 'Role').selectOption(role);
  await button(dialog, submit).click();
  await expect(field(dialog, 'Add people or groups')).toHaveValue('');
}

test('a company restricts its HR folder, shares as a team and is put on a legal hold @desktop', async ({
  page,
  fresh,
  otherPage,
}) => {
  const other = await otherPage();
  const [api, otherApi] = [new Api(page.request, fresh), new Api(other.request, fresh)];
  async function openAs(user: string, url: string) {
    await other.goto('about:blank');
    await otherApi.signIn(user);
    await other.goto(url);
  }
  await api.setUp('admin');
  await Promise.all(['maria', 'hanna', 'sam', 'partner'].map((name) => api.createUser(name)));
  for (const [name, user] of Object.entries({ board: 'maria', hr: 'hanna', sales: 'sam' })) {
    await api.callAdmin('POST', '/user-groups', { data: { name } });
    await api.callAdmin('POST', `/user-groups/${name}/add-member`, { data: { user } });
  }
  await api.callAdmin('POST', '/buckets', { data: { name: SPACE, owner: 'group:board' } });
  await api.signIn('maria');
  for (const [user, role] of Object.entries({ 'group:hr': 'viewer', 'group:sales': 'editor' }))
    await api.call('PUT', '/members', { data: { space: SPACE, user, role } });
  for (const path of ['HR/salaries.txt', 'HR/handbook.txt', 'Sales/offer.txt'])
    await api.put(SPACE, path, `first ${path}`);
  const dialog = page.getByRole('dialog');

  await test.step('a manager restricts the folder', async () => {
    await page.goto(folderUrl(SPACE));
    await rowAction(page, 'HR', 'Restrict access…');
    await expect(dialog).toContainText('always keep access: board group');
    await addPerson(page, 'hr', 'Editor', 'Add');
    await addPerson(page, 'partner', 'Viewer', 'Add');
    await button(dialog, 'Restrict').click();
    await expect(dialog.getByRole('listitem').filter({ hasText: 'Has no access' })).toContainText('partner');
    await checkScreen(page, 'restrict');
    await button(dialog, 'Remove partner').click();
    await confirm(page, 'Save');
    await expect(row(page, 'HR').getByRole('img', { name: 'Restricted' })).toBeVisible();
    await choose(page, 'Folder actions', 'Members');
    await field(dialog, 'Sharing rule').selectOption('Editors may share too');
    await expect(page.getByText('The sharing rule is saved.')).toBeVisible();
    await button(dialog, 'Close').click();
  });

  await test.step('a viewer of the space is an editor in it', async () => {
    await openAs('hanna', folderUrl(SPACE));
    await expect(other.getByText('View only')).toBeVisible();
    await openRow(other, 'HR');
    await rowAction(other, 'handbook.txt', 'Rename');
    await field(other, 'Name').fill('rules.txt');
    await confirm(other, 'Rename');
  });

  await test.step('a move out of it asks first', async () => {
    await openRow(page, 'HR');
    await rowAction(page, 'rules.txt', 'Move');
    await button(dialog, 'Parent folder').click();
    await button(dialog, 'Move here').click();
    await expect(dialog).toContainText('Will gain access: sam');
    await checkScreen(page, 'move-question');
    await confirm(page, 'Move');
    await expect(row(page, 'rules.txt')).toBeHidden();
  });

  await test.step('an editor is kept out, and shares in the team’s name', async () => {
    await openAs('sam', folderUrl(SPACE));
    await expect(row(other, 'rules.txt')).toBeVisible();
    await expect(row(other, 'HR')).toHaveText('HR');
    await row(other, 'HR').getByRole('button', { name: 'Actions' }).click();
    await expect(other.getByRole('menuitem')).toHaveText(['Open', 'Copy link', 'Details']);
    await other.getByRole('menuitem', { name: 'Open' }).click();
    await expect(other.getByText('This folder is restricted. Ask a manager for access.')).toBeVisible();
    await expect(button(other, 'Upload')).toBeHidden();
    await other.goBack();
    await rowAction(other, 'Sales', 'Share');
    await addPerson(other, 'partner', 'Viewer', 'Share');
    await expect(other.getByRole('dialog')).toContainText('Shared by board group');

    await openAs('partner', '/');
    await other.getByRole('list', { name: 'Shared with me' }).getByRole('link', { name: 'Sales' }).click();
    await expect(row(other, 'offer.txt')).toBeVisible();
  });

  await test.step('an administrator browses the held space at an earlier time', async () => {
    await openAs('admin', `/console/buckets?name=${SPACE}&tab=protection`);
    const card = other.getByRole('region', { name: 'Legal hold', exact: true });
    await button(card, 'Put on hold').click();
    await expect(card.getByText('On hold', { exact: true })).toBeVisible();
    // The field takes whole seconds.
    const atMs = Math.ceil(Date.now() / 1000) * 1000;
    await expect.poll(() => Date.now()).toBeGreaterThan(atMs);
    await api.put(SPACE, 'HR/salaries.txt', 'changed');
    await button(card, 'Browse an earlier time').click();
    const local = new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
    await field(other, 'Time').fill(local.replace(/:00$/, ''));
    await button(other, 'Show files').click();
    await other.getByRole('link', { name: 'HR', exact: true }).click();
    const download = other.waitForEvent('download');
    await button(other, 'Download salaries.txt').click();
    expect(await readFile(await (await download).path(), 'utf8')).toBe('first HR/salaries.txt');
    await checkScreen(other, 'held-files');
    await button(other, 'Close').click();
    await button(card, 'Release hold').click();
    await confirm(other, 'Release hold');
    await expect(button(card, 'Put on hold')).toBeVisible();
  });
});
