import type { Page } from '@playwright/test';
import { Api, button, checkScreen, confirm, expect, field, freshTest, signIn, test } from './fixtures.ts';

const header = (page: Page, name: string) => page.getByRole('columnheader', { name, exact: true });
const firstRow = (page: Page) => page.locator('tbody tr').first();

test('a team space has an ordinary name, and takes many members at once', async ({
  user,
  admin,
  otherPage,
}) => {
  for (const [name, display_name] of [
    ['jd', 'Jane Doe'],
    ['jm', 'Jörg Müller'],
    ['kl', 'Kim Lee'],
  ]) {
    await admin.callAdmin('POST', '/users', { data: { name, display_name, email: `${name}@example.org` } });
  }
  const operator = await otherPage();
  await operator.goto('/console/teams');
  await signIn(operator, 'admin');
  await button(operator, 'New team space').click();
  await field(operator, 'Name').fill('Büro Köln');
  await checkScreen(operator, 'team-new');
  await confirm(operator, 'Create');

  await button(operator, 'Add members').click();
  await field(operator, user.name).check();
  await field(operator, 'Or paste user names or addresses').fill(
    'Doe, Jane <JD@example.org>; Nobody <nobody@example.org>\nJörg\tMüller\tjm@example.org\nKim Lee',
  );
  await checkScreen(operator, 'team-add');
  await confirm(operator, 'Add');
  await expect(operator.getByRole('status').locator('.notice p, .notice div:not(:has(p))')).toHaveText([
    'Not found, and not added (2): nobody@example.org; Kim Lee',
    `Added (3): ${user.name}; Jane Doe (jd); Jörg Müller (jm)`,
  ]);
  await field(operator, 'Role of Jane Doe').selectOption('Manager');
  await expect(field(operator, 'Role of Jane Doe')).toHaveValue('manager');
  await checkScreen(operator, 'team');
  await button(operator, 'Remove Jörg Müller').click();
  await confirm(operator, 'Remove');
  await expect(operator.getByText('2 members')).toBeVisible();

  await user.api.put('buro-koln', 'plan.txt', 'plan');
  expect(await (await user.api.call('GET', '/spaces')).json()).toContainEqual(
    expect.objectContaining({ display_name: 'Büro Köln' }),
  );
  await button(operator, 'Set bucket quota').click();
  await field(operator, 'Size').fill('5');
  await confirm(operator, 'Save');
  await operator.getByRole('link', { name: 'All team spaces' }).click();
  await expect(operator.getByRole('row', { name: 'Büro Köln' })).toContainText(/Jane Doe\s*4 B\s*5 GB/);
  await checkScreen(operator, 'teams');
});

// On a shared server, these users would push those of other tests off the first page.
freshTest(
  'users and objects are sorted across pages, or the list says that they are not',
  { tag: '@desktop' },
  async ({ page, request, fresh }) => {
    const [admin, zoe] = [new Api(page.request, fresh), new Api(request, fresh)];
    await admin.setUp('admin');
    await admin.createUser('zoe');
    await zoe.signIn('zoe');
    // These come before zoe by name, and fill the first page.
    await Promise.all(
      Array.from({ length: 50 }, (_, index) =>
        admin.callAdmin('POST', '/users', { data: { name: `aa-${index}` } }),
      ),
    );
    await zoe.put('zoe', 'large.bin', Buffer.alloc(3_000_000));
    await zoe.put('zoe', 'small.txt', 'small');
    await zoe.call('DELETE', '/session');
    await page.goto('/console/users');
    await button(page, 'Used').click();
    await expect(header(page, 'Used')).toHaveAttribute('aria-sort', 'descending');
    await expect(firstRow(page)).toContainText(/^zoe.*3 MB$/);
    await expect(firstRow(page)).not.toContainText('None recorded');
    await checkScreen(page, 'users-sorted');

    await page.goto('/console/buckets?name=zoe&tab=objects');
    for (const [order, name] of [
      ['descending', 'large.bin'],
      ['ascending', 'small.txt'],
    ] as const) {
      await button(page, 'Size').click();
      await expect(header(page, 'Size')).toHaveAttribute('aria-sort', order);
      await expect(firstRow(page)).toContainText(name);
    }
    await button(page, 'Size').click();
    await expect(header(page, 'Size')).not.toHaveAttribute('aria-sort');

    // A folder without an end. Storing 10,000 objects would take too long.
    await page.route('**/list-objects', (route) => {
      const { after, limit } = route.request().postDataJSON() as { after?: string; limit: number };
      const start = Number(after ?? 0);
      const objects = Array.from({ length: limit }, (_, index) => {
        return { key: `scan-${start + index}`, size: 1, modified_ms: 1.7e12 + start + index };
      });
      return route.fulfill({ json: { objects, next: String(start + limit) } });
    });
    await button(page, 'Modified').click();
    await expect(page.getByText('Only its first 10,000 rows are sorted')).toBeVisible();
    await expect(firstRow(page)).toContainText('scan-9999');
    await button(page, 'Next').click();
    await expect(firstRow(page)).toContainText('scan-9799');
    await expect(page.getByText('Only its first 10,000 rows are sorted')).toBeVisible();
  },
);
