import type { Page } from '@playwright/test';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Api, button, checkScreen, choose, confirm, expect, field, test, viewer } from './fixtures.ts';
import { signingClient } from './support/iam.ts';
import { textFile } from './support/samples.ts';

async function openConsole(page: Page, admin: Api, path: string) {
  await new Api(page.request, admin.server).signIn('admin');
  await page.goto(`/console/${path}`);
}

test('the console manages objects and lifecycle rules @desktop', async ({ admin, user, otherPage }) => {
  const page = await otherPage();
  const s3 = await signingClient(user.api, 's3');
  await s3('PUT', `/${user.space}/scan.txt`, { 'x-amz-meta-scanner': 'second floor' }, 'A scan');
  const dialog = page.getByRole('dialog');
  await openConsole(page, admin, `buckets?name=${user.space}&tab=objects`);

  await test.step('upload and preview', async () => {
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), button(page, 'Upload').click()]);
    await chooser.setFiles(textFile('notes.txt', 'From the console'));
    await expect(page.getByRole('region', { name: 'Uploads' })).toContainText('1 of 1 file uploaded');
    await page.getByRole('link', { name: 'notes.txt' }).click();
    await expect(viewer(page)).toHaveText('From the console');
    await confirm(page, 'Close');
  });

  await test.step('metadata', async () => {
    await choose(page, 'Actions for scan.txt', 'Details');
    await expect(page.getByRole('dialog', { name: 'Object details' })).toContainText(
      /scanner\s*second floor/,
    );
    await checkScreen(page, 'console-object-details');
    await confirm(page, 'Close');
  });

  await test.step('delete', async () => {
    await field(page, 'Select scan.txt').check();
    await button(page, 'Delete 1 selected').click();
    await expect(dialog).toContainText('This is not permanent');
    await checkScreen(page, 'console-delete-objects');
    await confirm(page, 'Delete');
    await expect(page.getByRole('table', { name: 'Objects' }).getByRole('link')).toHaveText(['notes.txt']);
    await expect(user.api.read(user.space, 'scan.txt')).rejects.toThrow('404');
  });

  await test.step('a lifecycle rule warns if it has no filter, and can be edited', async () => {
    const days = field(dialog, 'Delete objects after (days)');
    const warning = dialog.getByText(/deletes every object/);
    await page.getByRole('tab', { name: 'Lifecycle' }).click();
    await button(page, 'Add rule').click();
    await field(dialog, 'Name').fill('old-logs');
    await days.fill('30');
    await expect(warning).toBeVisible();
    await checkScreen(page, 'console-lifecycle-form');
    await field(dialog, 'Prefix').fill('logs/');
    await expect(warning).toBeHidden();
    await confirm(page, 'Add rule');

    const rule = page.getByRole('row', { name: 'old-logs' });
    await button(rule, 'Edit rule').click();
    await expect(field(dialog, 'Prefix')).toHaveValue('logs/');
    await days.fill('45');
    await confirm(page, 'Save');
    await expect(rule).toContainText('after 45 days');
  });
});

test('integrations are created and tested, and the load is shown @long', async ({ page, admin }) => {
  const dialog = page.getByRole('dialog');
  await openConsole(page, admin, 'integrations');

  await test.step('a webhook gets a test event', async () => {
    const tokens: (string | undefined)[] = [];
    const receiver = createServer((request, response) => {
      tokens.push(request.headers.authorization);
      request.resume().on('end', () => response.end());
    }).listen(0, '127.0.0.1');
    try {
      await once(receiver, 'listening');
      await button(page, 'New webhook or broker').click();
      await field(dialog, 'Name').fill('receiver');
      await field(dialog, 'URL').fill(`http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`);
      await field(dialog, 'Token or password').fill('test-token');
      await checkScreen(page, 'console-new-webhook');
      await confirm(page, 'Create');
      const target = page.getByRole('row', { name: 'receiver' });
      await button(target, 'Test').click();
      await button(dialog, 'Send test event').click();
      await expect(dialog).toContainText('The target accepted the test event.');
      expect(tokens).toEqual(['Bearer test-token']);
      await confirm(page, 'Close');
      await button(target, 'Remove').click();
      await confirm(page, 'Remove');
      await expect(target).toBeHidden();
    } finally {
      receiver.close();
      receiver.closeAllConnections();
    }
  });

  await test.step('an encryption key is created and disabled', async () => {
    await button(page, 'New encryption key').click();
    await field(dialog, 'Name').fill('payroll');
    await confirm(page, 'Create');
    const key = page.getByRole('row', { name: 'payroll' });
    await button(key, 'Disable').click();
    await confirm(page, 'Disable');
    await expect(key).toContainText('Disabled');
    await checkScreen(page, 'console-integrations');
    await button(page, 'New remote').click();
    await expect(field(dialog, 'S3 address')).toBeVisible();
    await checkScreen(page, 'console-new-remote');
  });

  await test.step('the load tables lead to a disk', async () => {
    await page.goto('/console/topology');
    const firstLink = (name: string) => page.getByRole('table', { name }).getByRole('link').first();
    await firstLink('Host load').scrollIntoViewIfNeeded();
    await checkScreen(page, 'console-load');
    await firstLink('Disk load').click();
    await expect(page.getByRole('region', { name: /^Disk \S+:/ })).toContainText('Write latency', {
      timeout: 30_000,
    });
    await checkScreen(page, 'console-disk');
  });

  await test.step('whom users can find', async () => {
    await page.goto('/console/users');
    await page.getByRole('tab', { name: 'Visibility' }).click();
    await expect(page.getByRole('region', { name: 'Whom users can find' })).toContainText(
      'All users and groups',
    );
    await checkScreen(page, 'console-visibility');
  });
});
