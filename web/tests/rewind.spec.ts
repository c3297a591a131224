import {
  Api,
  button,
  checkScreen,
  confirm,
  expect,
  field,
  folderUrl,
  notification,
  row,
  signIn,
  test,
} from './fixtures.ts';

/** An alert needs at least 50 files. */
const PATHS = Array.from({ length: 60 }, (_, index) => `report-${index}.txt`);

test('an alert leads to signing the device out and undoing only its changes', async ({
  page,
  user,
  admin,
  server,
  request,
  otherPage,
}) => {
  const { api, space, name } = user;
  for (const path of PATHS) await api.put(space, path, path);
  const bob = `bob-of-${name}`;
  await admin.createUser(bob);
  await api.call('PUT', '/shares', { data: { space, path: '', user: bob, role: 'editor' } });
  const colleague = new Api((await otherPage()).request, server);
  await colleague.signIn(bob);

  const created = await api.call('POST', '/account/app-passwords', { data: { name: 'laptop' } });
  const { password } = (await created.json()) as { password: string };
  const headers = { Authorization: `Basic ${btoa(`${name}:${password}`)}` };
  const overwrite = (path: string) => request.put(`/dav/${space}/${path}`, { headers, data: 'garbage' });
  for (const path of [...PATHS, 'pay-us.txt']) await expect(await overwrite(path)).toBeOK();
  await colleague.put(space, 'minutes.txt', 'later work');

  await page.goto(folderUrl(space));
  const alert = await notification(page, 'Unusual changes');
  await checkScreen(page, 'undo-alert');
  await alert.click();
  const preview = page.getByRole('region', { name: 'Preview' });
  await expect(preview).toContainText('60 files will be restored.1 newer file will move to the trash.');
  await checkScreen(page, 'undo-device');
  await button(page, 'Sign this device out').click();
  await expect(page.getByText('is signed out.')).toBeVisible();
  await expect.poll(async () => (await overwrite('pay-us.txt')).status()).toBe(401);

  await button(page, 'Undo these changes').scrollIntoViewIfNeeded();
  await checkScreen(page, 'undo-preview');
  await button(page, 'Undo these changes').click();
  await expect(page.getByRole('heading', { name: 'are undone' })).toBeFocused();
  await checkScreen(page, 'undo-result');
  for (const path of PATHS) expect(await api.read(space, path)).toBe(path);

  await page.getByRole('link', { name: 'Undo this restore' }).click();
  await expect(preview).toContainText('61 files will be restored.');
  await page.getByRole('link', { name: 'Cancel' }).click();
  await expect(row(page, 'minutes.txt')).toBeVisible();
  await expect(row(page, 'pay-us.txt')).toBeHidden();
});

test('an administrator previews a rewind of another’s space, and ends its protection @desktop', async ({
  user,
  otherPage,
}) => {
  await user.api.put(user.space, 'plan.txt', 'text');
  const page = await otherPage();
  await page.goto(`/console/buckets?name=${user.space}&tab=protection`);
  await signIn(page, 'admin');
  await page.getByRole('link', { name: 'Restore to earlier time' }).click();
  await page.getByRole('button', { name: '1 added' }).click();
  await expect(page.getByRole('list', { name: 'Planned changes' })).toHaveText('plan.txtRemove');

  await page.goBack();
  await button(page, 'Change period').click();
  await field(page, 'Days').fill('0');
  await checkScreen(page, 'protection-period');
  await confirm(page, 'Shorten and erase');
  await page.goForward();
  await expect(field(page, 'Date and time')).toBeVisible();
  await expect(field(page, 'Whose changes')).toBeHidden();
});
