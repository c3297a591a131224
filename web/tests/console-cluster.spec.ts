import type { Page } from '@playwright/test';
import { randomBytes } from 'node:crypto';
import { test as base, button, checkScreen, confirm, expect, field, goTo, signIn } from './fixtures.ts';
import { startCluster, type Cluster } from './support/cluster.ts';

const test = base.extend<{ cluster: Cluster }>({
  cluster: [
    // eslint-disable-next-line no-empty-pattern -- Playwright reads a fixture's dependencies from this pattern
    async ({}, use) => {
      const cluster = await startCluster();
      await use(cluster);
      await cluster.stop();
    },
    { timeout: 60_000 },
  ],
  baseURL: ({ cluster }, use) => use(cluster.url),
});

const card = (page: Page, name: string | RegExp) => page.getByRole('region', { name, exact: true });

async function storeFile(page: Page, path: string) {
  const headers = { 'X-Holdfast-CSRF': '1' };
  const created = await page.request.post('/api/v1/spaces', { headers, data: { name: 'archive' } });
  const { id: space } = (await created.json()) as { id: string };
  await expect(
    await page.request.put('/api/v1/content', {
      headers,
      params: { space, path },
      data: randomBytes(8 << 20),
    }),
  ).toBeOK();
}

test(
  'an administrator follows a cluster through failures',
  { tag: ['@desktop', '@long'] },
  async ({ page, cluster }) => {
    test.setTimeout(180_000);
    const health = card(page, 'Health');
    const dialog = page.getByRole('dialog');
    await page.goto('/console');
    await signIn(page, 'admin');
    await expect(card(page, 'Durability')).toContainText('There is no backup');
    await storeFile(page, 'ledger.bin');
    await expect(health.getByRole('heading')).toHaveText('Healthy');
    await checkScreen(page, 'console-overview');

    await test.step('the topology predicts a loss and refuses an unsafe change', async () => {
      await goTo(page, 'Topology');
      await page.getByRole('button', { name: /^Zone local: Up\./ }).click();
      await expect(card(page, 'Zone local')).toContainText('ReadsFail');
      await page.getByRole('button', { name: /^Host storage-2: Up\./ }).click();
      await expect(card(page, 'Host storage-2')).toContainText('ReadsContinue');
      await button(page, 'Remove').click();
      await button(dialog, 'Remove').click();
      await expect(dialog.getByRole('alert')).toContainText('drain it first');
      await button(dialog, 'Cancel').click();

      await button(page, 'Maintenance').click();
      await confirm(page, 'Start maintenance');
      await expect(page.getByRole('button', { name: /^Host storage-2: Maintenance\./ })).toBeVisible();
      await button(page, 'End maintenance').click();
      await expect(page.getByRole('button', { name: /^Host storage-2: Up\./ })).toBeVisible();

      await button(page, 'Add a host').click();
      await button(dialog, 'Show the command').click();
      await expect(field(dialog, '2. Run this command there')).toHaveValue(
        /^HOLDFAST_JOIN_TOKEN=hf1\S+ holdfast server .* --join 127\.0\.0\.1:\d+$/,
      );
      await button(dialog, 'Done').click();
    });

    await test.step('the console names a killed host within 15 seconds', async () => {
      await goTo(page, 'Overview');
      await expect(health.getByRole('heading')).toHaveText('Healthy');
      await cluster.run('wipe', 'storage-2');
      await expect(health).toContainText('Host storage-2 is down.', { timeout: 15_000 });
      await expect(health.getByText(/placement groups/).first()).toBeHidden();
      await checkScreen(page, 'console-overview-degraded');
      await health.getByRole('link', { name: 'Show storage-2' }).click();
      await expect(page.getByRole('button', { name: /^Host storage-2: Down\./ })).toBeVisible();
      await checkScreen(page, 'console-topology-degraded');
    });

    await test.step('a replaced disk is rebuilt', async () => {
      // Paused, because the rebuild of a few megabytes would end between two refreshes.
      const rebuild = card(page, 'Rebuild');
      await cluster.run('start', 'storage-2', '--no-wait');
      await goTo(page, 'Jobs');
      await button(rebuild, 'Pause').click();
      await confirm(page, 'Pause');

      await goTo(page, 'Topology');
      await page.getByRole('button', { name: /^Disk \d+: Down/ }).click();
      await button(page, 'Replace').click();
      await expect(dialog).toContainText('storage-2/disk-1');
      await confirm(page, 'Replace');
      // The disks are directories on this machine, which may be nearly full.
      await expect(page.getByRole('button', { name: /^Disk \d+: (Serving|Nearly full)/ })).toHaveCount(4, {
        timeout: 30_000,
      });

      await goTo(page, 'Jobs');
      await expect(rebuild).toContainText(/Left\d+ packs/);
      await checkScreen(page, 'console-jobs-degraded');
      await button(rebuild, 'Resume').click();
      await expect(rebuild).toContainText('Finished', { timeout: 45_000 });
      await expect(rebuild.getByRole('progressbar')).toHaveAttribute('aria-valuenow', '100');
      await expect(page.getByRole('link', { name: 'Cluster health: Healthy' })).toBeVisible();
    });

    await test.step('unreadable objects are listed by name', async () => {
      await Promise.all(['storage-1', 'storage-3', 'storage-4'].map((host) => cluster.run('kill', host)));
      await expect(page.getByRole('link', { name: 'Cluster health: Critical' })).toBeVisible();
      await expect(card(page, 'Damaged objects').getByRole('row', { name: /ledger\.bin/ })).toContainText(
        'Unavailable',
      );
    });

    await test.step('without a quorum the console still loads and explains it', async () => {
      await Promise.all(['meta-1', 'meta-2'].map((host) => cluster.run('kill', host)));
      await expect(page.getByText('The metadata service is down')).toBeVisible({ timeout: 30_000 });
      await page.goto('/');
      await expect(health).toContainText(/no quorum/i);
      await expect(health).toContainText('meta-1');
      await checkScreen(page, 'console-outage');

      await cluster.run('start', 'meta-1', '--no-wait');
      await expect(card(page, 'Usable capacity')).toContainText('free of', { timeout: 30_000 });
    });
  },
);

test(
  'an administrator adds, closes and opens partitions',
  { tag: ['@desktop', '@long'] },
  async ({ page, cluster }) => {
    const partitions = card(page, 'Partitions');
    const row = (partition: number) => partitions.getByRole('row').nth(partition + 1);
    await page.goto('/console');
    await signIn(page, 'admin');
    await Promise.all([page.waitForResponse('**/v1/partitions'), goTo(page, 'Topology')]);
    await expect(card(page, 'Pools')).toContainText('2+2');
    await expect(partitions).toBeHidden();

    await cluster.run('run', 'partition', 'add');
    await button(partitions, 'Add a partition').click();
    await confirm(page, 'Add');
    await expect(row(2)).toContainText('Takes buckets', { timeout: 45_000 });

    await button(row(0), 'Close').click();
    await confirm(page, 'Close the partition');
    await expect(row(0)).toContainText('Closed');
    await cluster.run('kill', 'meta-3');
    await expect(row(1)).toContainText('meta-3 is down', { timeout: 30_000 });
    await checkScreen(page, 'console-partitions');
    await button(row(0), 'Open').click();
    await expect(row(0)).toContainText('Takes buckets');
  },
);
