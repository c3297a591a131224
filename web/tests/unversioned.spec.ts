import { execFileSync } from 'node:child_process';
import { checkScreen, expect, folderUrl, row, rowAction, test } from './fixtures.ts';

test('deleting in a bucket without versions asks first @desktop', async ({ page, user }) => {
  const key = (await (await user.api.call('POST', '/account/keys')).json()) as Record<string, string>;
  const account = (await (await user.api.call('GET', '/account')).json()) as Record<string, string>;
  const bucket = `plain-${user.name}`;
  execFileSync('curl', [
    ...['--fail', '--silent', '-X', 'PUT', `${account.s3_url}/${bucket}`],
    ...['--aws-sigv4', 'aws:amz:us-east-1:s3', '--user', `${key.access_key}:${key.secret_key}`],
    ...['--header', 'x-amz-content-sha256: UNSIGNED-PAYLOAD'],
  ]);
  await user.api.put(bucket, 'only copy.txt', 'text');

  await page.goto(folderUrl(bucket));
  await expect(page.getByText('This space keeps no versions.')).toBeVisible();
  await rowAction(page, 'only copy.txt', 'Delete');
  const confirm = page.getByRole('button', { name: 'Delete permanently' });
  await expect(confirm).toBeVisible();
  await checkScreen(page, 'delete-permanently');
  expect(await user.api.read(bucket, 'only copy.txt')).toBe('text');
  await confirm.click();
  await expect(page.getByText('This folder is empty')).toBeVisible();
  await expect(row(page, 'only copy.txt')).toBeHidden();
});
