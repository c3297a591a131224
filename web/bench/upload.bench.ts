import { execFileSync } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from '@playwright/test';
import { Api, folderUrl, row, startServer } from '../tests/fixtures.ts';

const BYTES = Number(process.env.HOLDFAST_BENCH_UPLOAD_BYTES ?? 10e9);

let directory = '';
const file = () => join(directory, 'large.bin');

test.beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'holdfast-upload-'));
  execFileSync('sh', ['-c', 'head -c "$0" /dev/urandom > "$1" && sync', String(BYTES), file()]);
});

test.afterAll(() => rm(directory, { recursive: true }));

function rate(start: number): string {
  return `${(BYTES / 1000 / (performance.now() - start)).toFixed(0)} MB/s`;
}

// Each upload gets a server of its own, because the second would be deduplicated.
test('upload in the browser', async ({ page, context, browser }) => {
  const server = await startServer();
  await new Api(context.request, server).setUp('admin');
  await page.goto(server.url + folderUrl('admin'));
  await page.getByText('This folder is empty').waitFor();
  const start = performance.now();
  await page.locator('input[type=file]').first().setInputFiles(file());
  await row(page, 'large.bin').waitFor();
  console.log(`browser: ${rate(start)}`);

  const { processInfo } = await (await browser.newBrowserCDPSession()).send('SystemInfo.getProcessInfo');
  for (const { id, type } of processInfo) {
    const peak = /VmHWM:\s*(\d+) kB/.exec(await readFile(`/proc/${id}/status`, 'utf8'))?.[1];
    console.log(`peak memory of the ${type} process: ${((Number(peak) * 1024) / 1e6).toFixed(0)} MB`);
  }
  await server.stop();
});

test('upload with rclone over S3', async ({ context }) => {
  const server = await startServer();
  const api = new Api(context.request, server);
  await api.setUp('admin');
  const key = (await (await api.call('POST', '/account/keys')).json()) as Record<string, string>;
  const account = (await (await api.call('GET', '/account')).json()) as Record<string, string>;
  const env = {
    PATH: process.env.PATH,
    RCLONE_S3_PROVIDER: 'Other',
    // A space has no ACLs, and accepts only this one.
    RCLONE_S3_ACL: 'bucket-owner-full-control',
    RCLONE_S3_ENDPOINT: account.s3_url,
    RCLONE_S3_ACCESS_KEY_ID: key.access_key,
    RCLONE_S3_SECRET_ACCESS_KEY: key.secret_key,
  };
  const options = ['--s3-chunk-size=32M', '--s3-disable-checksum', '--ignore-checksum', '--config='];
  const start = performance.now();
  execFileSync('rclone', ['copy', ...options, file(), ':s3:admin'], { env });
  console.log(`rclone over S3: ${rate(start)}`);
  await server.stop();
});
