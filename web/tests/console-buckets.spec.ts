import type { Page } from '@playwright/test';
import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Api, button, checkScreen, confirm, expect, field, freshTest, goTo, test } from './fixtures.ts';

const DESKTOP = { tag: '@desktop' };

const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const openTab = (page: Page, name: string) => page.getByRole('tab', { name }).click();
const policy = (statement: object) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, null, 2);

/** Returns a function that runs the real AWS CLI, without this machine's AWS settings. */
function awsCli(endpoint: string, directory: string, accessKey: string, secretKey: string) {
  const env = {
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('AWS_'))),
    AWS_ACCESS_KEY_ID: accessKey,
    AWS_SECRET_ACCESS_KEY: secretKey,
    AWS_DEFAULT_REGION: 'us-east-1',
    AWS_CONFIG_FILE: join(directory, 'no-config'),
    AWS_SHARED_CREDENTIALS_FILE: join(directory, 'no-credentials'),
    AWS_EC2_METADATA_DISABLED: 'true',
  };
  return async (...args: string[]) =>
    (await promisify(execFile)('aws', ['--endpoint-url', endpoint, ...args], { env })).stdout;
}

// On a shared server, other tests' users could be the busiest.
freshTest(
  'a bucket, user, policy and key from the console work with the aws CLI @long',
  DESKTOP,
  async ({ page, fresh: server }) => {
    const dialog = page.getByRole('dialog');
    const admin = new Api(page.request, server);
    await admin.setUp('admin');
    await page.goto('/');
    await goTo(page, 'Admin console');

    await goTo(page, 'Users');
    await button(page, 'New user').click();
    await field(dialog, 'User name').fill('backup');
    await field(dialog, 'Sign-in').selectOption({ label: 'S3 keys only' });
    await confirm(page, 'Create');
    await button(page, 'New policy').click();
    await field(dialog, 'Policy name').fill('upload-only');
    await field(dialog, 'Policy').fill(
      policy({ Effect: 'Allow', Action: 's3:PutObject', Resource: 'arn:aws:s3:::nightly/*' }),
    );
    await confirm(page, 'Save');
    await button(page, 'New S3 key').click();
    const accessKey = await field(dialog, 'Access key').inputValue();
    const aws = awsCli(
      await admin.s3Url(),
      server.directory,
      accessKey,
      await field(dialog, 'Secret key').inputValue(),
    );
    await confirm(page, 'Done');
    const keyRow = page.getByRole('row', { name: accessKey });
    await expect(keyRow).toContainText('No use recorded');

    await goTo(page, 'Buckets');
    await button(page, 'New bucket').click();
    await field(dialog, 'Name').fill('nightly');
    await field(dialog, 'Owner').fill('backup');
    await field(dialog, 'Keep versions').check();
    await confirm(page, 'Create');

    const file = join(server.directory, 'dump.sql');
    for (const text of ['monday', 'tuesday']) {
      await writeFile(file, text);
      await aws('s3', 'cp', file, 's3://nightly/db/<b>dump.sql');
    }
    await expect(aws('s3', 'rm', 's3://nightly/db/<b>dump.sql')).rejects.toThrow('AccessDenied');

    const bucketUrl = page.url();

    await test.step('the overview names the busiest bucket, user and key', async () => {
      await goTo(page, 'Overview');
      const busiest = (list: string, name: string) =>
        page.getByRole('table', { name: `Busiest ${list}` }).getByRole('row', { name });
      await expect(busiest('buckets', 'nightly')).toBeVisible();
      await expect(busiest('users', 'backup')).toBeVisible();
      await Promise.all([
        page.waitForResponse(/\/top\?by=bytes/),
        field(page, 'Sort by').selectOption('bytes'),
      ]);
      // The refused deletion is the error.
      await expect(busiest('access keys', accessKey).getByRole('cell')).toHaveText([
        `${accessKey}backup`,
        /^[1-3]$/,
        '1',
        '0',
        /B$/,
        /B$/,
      ]);
      await checkScreen(page, 'console-busiest');
    });

    await test.step('the usage is split, and a large bucket is scanned only on request', async () => {
      const contents = card(page, 'What fills this bucket');
      await page.goto(bucketUrl);
      await expect(contents).toContainText(
        'Current data7 BOld versions6 BTrash0 BUnfinished uploads0 BTotal13 B',
      );
      await expect(contents).not.toContainText('lifecycle rule');

      await page.route('**/v1/buckets/nightly', async (route) => {
        const bucket = (await (await route.fetch()).json()) as object;
        await route.fulfill({ json: { ...bucket, objects: 100_001, minio_defaults: true } });
      });
      let scans = 0;
      await page.route('**/v1/buckets/nightly/usage*', (route) => {
        scans += 1;
        const versions = { current: 2, old_versions: 4, trash: 6 };
        const totals = { unfinished: 5, total: 17, old_uploads: 2 };
        return route.fulfill({ json: { versions, folders: {}, totals, next: null } });
      });
      await page.reload();
      await expect(card(page, 'Usage')).toContainText('MinIO’s defaults');
      await expect(contents).toContainText('This scans all versions');
      expect(scans).toBe(0);
      await button(contents, 'Scan the bucket').click();
      await expect(contents).toContainText(
        'Current data2 BOld versions4 BTrash6 BUnfinished uploads5 BTotal17 B',
      );
      await expect(contents).toContainText('Add a lifecycle rule');
      await page.unrouteAll({ behavior: 'wait' });
      await page.reload();
    });

    await test.step('an old version downloads through a presigned link', async () => {
      await openTab(page, 'Objects');
      await page.getByRole('link', { name: 'db/' }).click();
      await field(page, 'Show versions').check();
      const versions = page.getByRole('row', { name: '<b>dump.sql' });
      await expect(versions).toHaveCount(2);
      await checkScreen(page, 'console-objects');
      await button(versions.last(), 'Presigned link').click();
      await button(dialog, 'Create link').click();
      expect(await (await fetch(await field(dialog, 'Link').inputValue())).text()).toBe('monday');
      await confirm(page, 'Done');
    });

    await test.step('the policy editor validates and marks public access', async () => {
      await openTab(page, 'Access');
      await field(page, 'Policy').fill('{"Statement": ');
      await expect(card(page, 'Bucket policy')).toContainText('not valid JSON');
      await field(page, 'Policy').fill(
        policy({
          Effect: 'Allow',
          Principal: '*',
          Action: 's3:GetObject',
          Resource: 'arn:aws:s3:::nightly/*',
        }),
      );
      await expect(card(page, 'Bucket policy')).toContainText('Public access.');
      await checkScreen(page, 'console-access');
      await button(page, 'Save policy').click();
      await confirm(page, 'Make public');
      await expect(page.getByText('Public', { exact: true })).toBeVisible();
      expect(await (await fetch(`${await admin.s3Url()}/nightly/db/%3Cb%3Edump.sql`)).text()).toBe('tuesday');
    });

    await test.step('a bucket with objects is not deleted, and the audit log has the attempt', async () => {
      await openTab(page, 'Summary');
      await button(page, 'Delete bucket').click();
      await button(dialog, 'Delete').click();
      await expect(dialog.getByRole('alert')).toContainText('still holds 2 objects');
      await button(dialog, 'Cancel').click();

      await goTo(page, 'Audit log');
      await expect(page.getByRole('row', { name: /bucket\.list-objects/ }).first()).toContainText('admin');
      await checkScreen(page, 'console-audit');
      await field(page, 'Action').fill('bucket.delete');
      await expect(page.getByRole('row')).toHaveText([/Time/, /nightly.*Failed/]);
      const [download] = await Promise.all([
        page.waitForEvent('download'),
        button(page, 'Export CSV').click(),
      ]);
      const lines = (await readFile(await download.path(), 'utf8')).trim().split('\r\n');
      expect(lines).toEqual([expect.stringContaining('"actor"'), expect.stringContaining('"bucket.delete"')]);
    });

    await test.step('the key has a last use', async () => {
      // A gateway writes it every 15 seconds.
      await expect(async () => {
        await page.goto('/console/keys');
        await expect(keyRow.getByRole('cell').nth(4)).toHaveText(/Just now|Today|Yesterday/, {
          timeout: 2000,
        });
      }).toPass({ timeout: 20_000 });
    });
  },
);

test("the forms change a bucket's settings @long", DESKTOP, async ({ page, admin, server }) => {
  const dialog = page.getByRole('dialog');
  await admin.createUser('heir');
  await admin.callAdmin('POST', '/buckets', { data: { name: 'records' } });
  await admin.callAdmin('POST', '/webhooks', { data: { name: 'indexer', url: `${server.url}/events` } });
  await new Api(page.request, server).signIn('admin');
  await page.goto('/console/buckets');
  await field(page, 'Search buckets').fill('cord');
  await expect(page.getByRole('row')).toHaveText([/Name/, /records/]);
  await checkScreen(page, 'console-buckets');
  await page.getByRole('link', { name: 'records' }).click();

  await button(page, 'Hand over').click();
  await field(dialog, 'New owner').fill('heir');
  await confirm(page, 'Hand over');
  await button(page, 'Set quota').click();
  await field(dialog, 'Quota').fill('2.5');
  await confirm(page, 'Save');
  await expect(card(page, 'Owner and quota')).toContainText(
    'OwnerheirKeys of the root accountKeep accessQuota2.5 GB',
  );
  await checkScreen(page, 'console-bucket');

  await openTab(page, 'Protection');
  await button(card(page, 'Versioning'), 'Turn on').click();
  await confirm(page, 'Turn on');
  await button(card(page, 'Object Lock'), 'Turn on').click();
  await field(dialog, 'Default retention').selectOption('Governance');
  await confirm(page, 'Turn on for good');
  await expect(card(page, 'Object Lock')).toContainText('Governance, 30 days');
  await button(card(page, 'Default encryption'), 'Change').click();
  await field(dialog, 'Key').selectOption('AES256');
  await confirm(page, 'Save');
  await expect(card(page, 'Default encryption')).toContainText('SSE-S3');
  await checkScreen(page, 'console-protection');

  await openTab(page, 'Lifecycle');
  for (const [name, prefix] of [
    ['logs', 'logs/'],
    ['drafts', 'R&D/'],
  ] as const) {
    await button(page, 'Add rule').click();
    await field(dialog, 'Name').fill(name);
    await field(dialog, 'Prefix').fill(prefix);
    await field(dialog, 'Delete objects after (days)').fill('90');
    await confirm(page, 'Add rule');
  }
  await checkScreen(page, 'console-lifecycle');
  await button(page.getByRole('row', { name: 'logs' }), 'Remove rule').click();
  await confirm(page, 'Remove');
  await expect(page.getByRole('row')).toHaveText([/Rule/, 'draftsR&D/*Delete objects after 90 days']);

  await openTab(page, 'Events');
  await button(page, 'Add rule').click();
  await field(dialog, 'Suffix').fill('.pdf');
  await confirm(page, 'Add rule');
  await expect(card(page, 'Event notifications').getByRole('row').last()).toHaveText(
    'indexer*.pdfObject created, Object deleted',
  );
  await expect(card(page, 'Backlog')).toContainText('indexer');

  await openTab(page, 'Summary');
  await button(page, 'Delete bucket').click();
  await confirm(page, 'Delete');
  await expect(page.getByRole('heading', { name: 'Buckets' })).toBeVisible();
  await expect(page.getByRole('link', { name: 'records' })).toHaveCount(0);
});

test(
  'a read-only administrator sees the console and changes nothing',
  DESKTOP,
  async ({ page, admin, server }) => {
    await admin.createUser('auditor', 'read_only');
    await admin.callAdmin('POST', '/buckets', { data: { name: 'evidence' } });
    const api = new Api(page.request, server);
    await api.signIn('auditor');
    const expectDisabled = async (...names: string[]) => {
      for (const name of names) await expect(button(page, name).first()).toBeDisabled();
    };

    await page.goto('/console/topology');
    await page
      .getByRole('button', { name: /^Disk \d+/ })
      .first()
      .click();
    await expectDisabled('Add a host', 'Drain', 'Replace', 'Remove', 'Change');
    await goTo(page, 'Jobs');
    await expectDisabled('Pause', 'Scrub now', 'Rate limit: default');
    await goTo(page, 'Backup');
    await expectDisabled('Turn on');
    await goTo(page, 'Buckets');
    await expectDisabled('New bucket');
    await page.getByRole('link', { name: 'evidence' }).click();
    await expectDisabled('Delete bucket', 'Hand over');
    await openTab(page, 'Access');
    await expect(field(page, 'Policy')).not.toBeEditable();
    await openTab(page, 'Objects');
    await expect(page.getByText('cannot browse objects')).toBeVisible();
    await expect(api.callAdmin('DELETE', '/buckets/evidence')).rejects.toThrow('403');
  },
);

test(
  'a backup to a directory gets a recovery point and a verification',
  DESKTOP,
  async ({ page, admin, server }) => {
    const dialog = page.getByRole('dialog');
    const state = card(page, 'State');
    const directory = join(server.directory, 'backup');
    await mkdir(directory);
    await admin.createUser('backup-admin', 'administrator');
    await new Api(page.request, server).signIn('backup-admin');
    await page.goto('/console/backup');
    await expect(page.getByRole('heading', { name: 'No backup' })).toBeVisible();

    await button(page, 'Turn on').click();
    await field(dialog, 'Target').selectOption('directory');
    await field(dialog, 'Directory').fill('backup');
    await button(dialog, 'Turn on').click();
    await expect(dialog.getByRole('alert')).toContainText('absolute path');
    await field(dialog, 'Directory').fill(directory);
    await field(dialog, 'Retention in days').fill('7');
    await confirm(page, 'Turn on');
    await expect(card(page, 'Prepare for a restore')).toContainText('recovery.key');
    await expect(field(page, 'Restore command')).toHaveValue(/^holdfast recover --from-backup .*\/backup/);

    await button(state, 'Change limits').click();
    await field(dialog, 'Bandwidth limit in MB per second').fill('500');
    await confirm(page, 'Save');
    await expect(state).toContainText('Retention7 daysBandwidth limit500 MB/s');

    // The first verification follows the first recovery point by itself.
    await expect(card(page, 'Last verification')).toContainText('Passed', { timeout: 45_000 });
    await expect(state).toContainText(/Recovery point.*\(\d+ seconds? ago\)/);
    await checkScreen(page, 'console-backup');

    await goTo(page, 'Overview');
    await expect(card(page, 'Backup')).toContainText(
      /Recovery point: \d+ seconds? ago\. Last verification: passed/,
    );
    await expect(card(page, 'Durability')).toContainText(/With the backup[\d.]+ nines/);

    await goTo(page, 'Backup');
    await button(state, 'Turn off').click();
    await confirm(page, 'Turn off');
    await expect(page.getByRole('heading', { name: 'No backup' })).toBeVisible();
  },
);

test('an ordinary user has no console', DESKTOP, async ({ page, user }) => {
  await page.goto('/console');
  await expect(page.getByRole('heading', { name: 'For administrators only' })).toBeVisible();
  await expect(page.getByRole('link', { name: 'Admin console' })).toHaveCount(0);
  await expect(user.api.callAdmin('GET', '/health')).rejects.toThrow('403');
});
