import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  button,
  checkScreen,
  expect,
  field,
  freshTest as test,
  goTo,
  openRow,
  PASSWORD,
  row,
  rowAction,
  signIn,
  upload,
} from './fixtures.ts';
import { image, textFile } from './support/samples.ts';

test.use({ serviceWorkers: 'allow' });

test('from the setup link to sharing, versions and live changes', async ({ page, fresh, otherPage }) => {
  test.slow();
  const preview = page.getByRole('region', { name: 'Preview' });

  const checklist = page.getByRole('region', { name: 'Set up your server' });

  const space = await test.step('create the administrator', async () => {
    await page.goto(fresh.setupLink);
    await field(page, 'User name').fill('alice');
    await field(page, 'Email (optional)').fill('alice@example.org');
    await field(page, 'Password').fill(PASSWORD);
    await checkScreen(page, 'setup');
    await button(page, 'Create administrator').click();
    await expect(checklist).toContainText('0 of 6 done');
    await expect(checklist).toContainText('reach nobody. No mail server is set up.');
    await expect(checklist).not.toContainText('No administrator has');
    await checkScreen(page, 'checklist');
    await checklist.getByRole('link', { name: 'Go to your files' }).click();
    await expect(page.getByText('This folder is empty')).toBeVisible();
    await checkScreen(page, 'empty-folder');
    await expect(page.getByRole('heading', { level: 1 })).toHaveText('My files');
    return new URL(page.url()).searchParams.get('space') ?? '';
  });

  await test.step('add a user', async () => {
    await page.goto('/console');
    await checklist.getByRole('link', { name: 'Show users' }).click();
    await button(page, 'New user').click();
    await field(page, 'User name').fill('bob');
    await field(page, 'Sign-in').selectOption('Set a password now');
    await field(page, 'Password').fill(PASSWORD);
    await checkScreen(page, 'new-user');
    await button(page, 'Create').click();
    await expect(button(page, 'Password reset link')).toBeVisible();
    await checkScreen(page, 'new-user-page');
    await goTo(page, 'Overview');
    await expect(checklist.getByRole('listitem').filter({ has: field(page, 'Done') })).toHaveText(
      'Add the first people',
    );
    await button(checklist, 'Dismiss').click();
    await expect(checklist).toBeHidden();
    await page.goto('/');
  });

  await test.step('upload a folder', async () => {
    const folder = join(fresh.directory, 'Trip');
    await mkdir(join(folder, 'Tickets'), { recursive: true });
    await writeFile(join(folder, 'beach.png'), await image(page));
    await writeFile(join(folder, 'plan.txt'), 'Leave on Monday');
    await writeFile(join(folder, 'Tickets', 'train.txt'), 'Seat 12');
    await upload(page, 'Folder', folder);
    await expect(page.getByText('3 items uploaded')).toBeVisible();
    await openRow(page, 'Trip');
    await expect(page.getByRole('row')).toHaveCount(3);
    await checkScreen(page, 'uploaded');
    await button(page, 'Close uploads').click();
  });

  await test.step('preview', async () => {
    await openRow(page, 'beach.png');
    await expect(preview.getByRole('img')).toHaveJSProperty('naturalWidth', 640);
    await checkScreen(page, 'preview-image');
    await button(page, 'Next file').click();
    await expect(preview).toHaveText('Leave on Monday');
    await button(page, 'Close').click();
    await page.getByRole('navigation', { name: 'Breadcrumbs' }).getByRole('link').click();
  });

  const link = await test.step('share with a user and by link', async () => {
    await rowAction(page, 'Trip', 'Share');
    await field(page, 'Add people or groups').fill('bo');
    await page.getByRole('option', { name: 'bob' }).click();
    await button(page.getByRole('dialog'), 'Share').click();
    await expect(field(page, 'Role of bob')).toHaveValue('viewer');
    await checkScreen(page, 'share-people');
    await page.getByRole('tab', { name: 'Links' }).click();
    await button(page, 'Create link').click();
    const url = await field(page, 'Link').inputValue();
    await checkScreen(page, 'share-link');
    await button(page, 'Close').click();
    return url;
  });

  await test.step('open the link signed out, and the share as the other user', async () => {
    const visitor = await otherPage();
    await visitor.goto(link);
    await expect(button(visitor, 'Show as grid')).toBeVisible();
    await checkScreen(visitor, 'link-folder');
    const [download] = await Promise.all([
      visitor.waitForEvent('download'),
      visitor.getByRole('link', { name: 'Download plan.txt' }).click(),
    ]);
    expect(await readFile(await download.path(), 'utf8')).toBe('Leave on Monday');

    await visitor.goto(fresh.url);
    await signIn(visitor, 'bob');
    await goTo(visitor, 'Trip');
    await expect(row(visitor, 'plan.txt')).toBeVisible();
    await expect(visitor.getByText('View only')).toBeVisible();
    await expect(button(visitor, 'Upload')).toBeHidden();
    await checkScreen(visitor, 'shared-folder');
    await visitor.close();
  });

  await test.step('replace a file and restore its first version', async () => {
    await openRow(page, 'Trip');
    await expect(row(page, 'plan.txt')).toBeVisible();
    await upload(page, 'Files', textFile('plan.txt', 'Stay at home'));
    await expect(button(page, 'Replace')).toBeVisible();
    await checkScreen(page, 'upload-conflict');
    await button(page, 'Replace').click();
    await expect(row(page, 'plan.txt')).toContainText('12 B');
    await button(page, 'Close uploads').click();
    await rowAction(page, 'plan.txt', 'Version history');
    await button(page, 'Restore').click();
    await expect(page.getByRole('list', { name: 'Versions' }).getByRole('listitem')).toHaveCount(3);
    await checkScreen(page, 'versions');
    await button(page, 'Close').click();
    await openRow(page, 'plan.txt');
    await expect(preview).toHaveText('Leave on Monday');
    await button(page, 'Close').click();
  });

  await test.step('see a file that hf saves', async () => {
    const hf = fresh.hf('alice');
    for (const name of ['packing.txt', 'hotel.txt']) {
      hf(['cp', '-', `${space}:Trip/${name}`], 'text');
      await expect(row(page, name)).toBeVisible();
    }
  });
});
