import type { Page } from '@playwright/test';
import { button, checkScreen, confirm, expect, field, goTo, PASSWORD, signIn, test } from './fixtures.ts';

async function openConsole(page: Page, path: string, user = 'admin') {
  await page.goto(`/console/${path}`);
  await signIn(page, user);
  return page;
}

const link = (page: Page, name: string) => page.getByRole('main').getByRole('link', { name, exact: true });

test('a user is invited, managed, and leaves @desktop @long', async ({ user, otherPage }) => {
  const page = await openConsole(await otherPage(), 'users');
  const carol = await otherPage();

  await test.step('the invitation works once', async () => {
    await button(page, 'New user').click();
    await field(page, 'User name').fill('carol');
    await field(page, 'Full name (optional)').fill('Carol <i>King</i>');
    await button(page, 'Create').click();
    const invitation = await field(page, 'Link').inputValue();
    await button(page, 'Done').click();
    await expect(page.getByText('Carol <i>King</i>')).toBeVisible();

    async function accept() {
      await carol.goto(invitation);
      await field(carol, 'New password').fill(PASSWORD);
      await field(carol, 'Repeat the new password').fill(PASSWORD);
      await button(carol, 'Set password').click();
    }
    await accept();
    await expect(carol.getByRole('button', { name: /^Account menu/ })).toBeVisible();
    await accept();
    await expect(carol.getByRole('alert')).toContainText('has been used');
    await checkScreen(carol, 'invitation');
    await carol.goto('/');
    await expect(carol.getByText('This folder is empty')).toBeVisible();
  });

  await test.step('quota, key and policies', async () => {
    await button(page, 'Set quota').click();
    await field(page, 'Quota').fill('2');
    await confirm(page, 'Save');
    await expect(page.getByText('0 B of 2 GB used')).toBeVisible();
    await button(page, 'New S3 key').click();
    const key = await field(page, 'Access key').inputValue();
    await button(page, 'Done').click();

    await link(page, 'All users').click();
    await page.getByRole('tab', { name: 'Shared policies' }).click();
    await button(page, 'New policy').click();
    await field(page, 'Policy name').fill('readers');
    await confirm(page, 'Save');
    await expect(button(page, 'Edit readers')).toBeVisible();
    await page.goBack();
    await button(page, 'Attach policy').click();
    await field(page, 'Policy name').fill('readers');
    await confirm(page, 'Attach');
    await expect(button(page, 'Detach readers')).toBeVisible();
    await button(page, 'New policy').click();
    await field(page, 'Policy name').fill('own');
    await field(page, 'Policy').fill(
      (await field(page, 'Policy').inputValue()).replaceAll('my-bucket', 'photos'),
    );
    await confirm(page, 'Save');
    await button(page, 'Edit own').click();
    await expect(field(page, 'Policy')).toHaveValue(/photos/);
    await confirm(page, 'Cancel');
    await checkScreen(page, 'user');

    for (const [name, action] of [
      ['Detach readers', 'Detach'],
      [`Revoke ${key}`, 'Revoke'],
    ] as const) {
      await button(page, name).click();
      await confirm(page, action);
      await expect(button(page, name)).toBeHidden();
    }
  });

  await test.step('revoke the session, hand the spaces over, and remove', async () => {
    await page.getByRole('table', { name: 'Devices' }).getByRole('cell').getByRole('button').click();
    await confirm(page, 'Revoke');
    await carol.reload();
    await expect(button(carol, 'Sign in')).toBeVisible();

    await button(page, 'Hand over spaces').click();
    await field(page, 'User name').fill(user.name);
    await confirm(page, 'Hand over');
    expect(await (await user.api.call('GET', '/spaces')).json()).toContainEqual(
      expect.objectContaining({ name: 'carol', owner: user.name }),
    );
    await button(page, 'Remove user').click();
    await confirm(page, 'Remove');
    await expect(link(page, 'admin')).toBeVisible();
    await expect(link(page, 'carol')).toBeHidden();
  });

  await test.step('an administrator cannot lock themselves out', async () => {
    await link(page, 'admin').click();
    await button(page, 'Disable user').click();
    await button(page, 'Disable').click();
    await expect(page.getByRole('alert')).toContainText('ask another administrator');
  });
});

test('a group has members, a quota and a team space @desktop @long', async ({ page, user, otherPage }) => {
  const operator = await openConsole(await otherPage(), 'groups');
  await button(operator, 'New group').click();
  await field(operator, 'Group name').fill('finance');
  await confirm(operator, 'Create');
  await button(operator, 'Add member').click();
  await field(operator, 'User name').fill(user.name);
  await confirm(operator, 'Add');
  await goTo(operator, 'Team spaces');
  await button(operator, 'New team space').click();
  await field(operator, 'Name').fill('Annual Budgets');
  await field(operator, 'Existing group whose members manage it (optional)').fill('finance');
  await confirm(operator, 'Create');
  await operator.getByRole('table', { name: 'Members' }).getByRole('link', { name: 'finance' }).click();
  await button(operator, 'Set quota').click();
  await field(operator, 'Quota').fill('5');
  await confirm(operator, 'Save');
  await expect(operator.getByText('0 B of 5 GB used')).toBeVisible();
  await checkScreen(operator, 'group');

  await user.api.put('annual-budgets', 'plan.txt', 'plan');
  await page.goto('/');
  await page.getByRole('list', { name: 'Team spaces' }).getByRole('link', { name: 'Annual Budgets' }).click();
  await expect(page.getByText('Team space', { exact: true })).toBeVisible();
  await expect(page.getByRole('row', { name: 'plan.txt' })).toBeVisible();

  await button(operator, 'Delete group').click();
  await button(operator, 'Delete').click();
  await expect(operator.getByRole('alert')).toContainText('owns the space annual-budgets');
  await button(operator, 'Cancel').click();
  await link(operator, 'All groups').click();
  await expect(operator.getByRole('row', { name: 'finance' })).toContainText('of 5 GB');
  await checkScreen(operator, 'groups');
});

test('lists are paged and searched, and only a full administrator revokes a link @desktop', async ({
  user,
  admin,
  request,
  otherPage,
}) => {
  await Promise.all(
    Array.from({ length: 50 }, (_, index) =>
      admin.callAdmin('POST', '/users', { data: { name: `worker-${index + 10}` } }),
    ),
  );
  await user.api.put(user.space, '<u>offer.txt', 'offer');
  const created = await user.api.call('POST', '/links', {
    data: { space: user.space, path: '<u>offer.txt', kind: 'download' },
  });
  const { url_path: url } = (await created.json()) as { url_path: string };
  const revoke = `Revoke the link to ${user.space}/<u>offer.txt`;

  const page = await openConsole(await otherPage(), `users?user=${user.name}`);
  await button(page, 'Change role').click();
  await field(page, 'Role').selectOption('Read-only administrator');
  await confirm(page, 'Save');
  await link(page, 'All users').click();
  await button(page, 'Next').click();
  await expect(link(page, 'worker-59')).toBeVisible();
  await checkScreen(page, 'users');
  await field(page, 'Search users').fill('KER-12');
  await expect(page.getByRole('table').getByRole('link')).toHaveText(['worker-12']);

  const auditor = await openConsole(await otherPage(), 'users?user=admin', user.name);
  const enabled = auditor
    .getByRole('main')
    .getByRole('button', { disabled: false })
    .and(auditor.locator(':not(.table-sort)'));
  await expect(auditor.getByRole('table', { name: 'Devices' })).toBeVisible();
  await expect(enabled).toHaveCount(0);
  await goTo(auditor, 'Sign-on');
  await expect(field(auditor, 'Use OpenID Connect')).toBeDisabled();
  await expect(enabled).toHaveCount(0);
  await goTo(auditor, /links/i);
  await expect(button(auditor, revoke)).toBeDisabled();

  await goTo(page, /links/i);
  await expect(button(page, revoke)).toBeVisible();
  await checkScreen(page, 'links');
  await button(page, revoke).click();
  await confirm(page, 'Revoke');
  expect((await request.get(url)).status()).toBe(404);
});
