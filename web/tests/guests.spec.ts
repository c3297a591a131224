import {
  Api,
  button,
  checkScreen,
  choosePassword,
  confirm,
  expect,
  field,
  folderUrl,
  isPhone,
  mailTest as test,
  openRow,
  row,
  rowAction,
  sidebar,
  signIn,
} from './fixtures.ts';

const ADDRESS = 'carla@client.example';
const MESSAGE = 'Please check the price.';

test('an invited guest edits and comments until the end date @long', async ({
  page,
  fresh,
  smtp,
  otherPage,
}) => {
  test.slow();
  const operator = await otherPage();
  const admin = new Api(operator.request, fresh);
  await admin.setUp('admin');
  await admin.callAdmin('PUT', '/mail', { data: { ...smtp.settings, web_url: fresh.url } });
  await admin.createUser('alice');
  const api = new Api(page.request, fresh);
  await api.signIn('alice');
  const space = await api.createSpace('projects');
  for (const path of ['Harbour/offer.txt', 'private.txt']) await api.put(space, path, 'Price: 100');
  const guest = await otherPage();
  const year = new Date().getFullYear() + 1;

  await test.step('the administrator allows guests', async () => {
    await operator.goto('/console/guests');
    await button(operator, 'Change rules').click();
    await field(operator, 'Allow guests').check();
    await field(operator, 'Allowed domains').fill('client.example');
    await checkScreen(operator, 'guest-rules');
    await confirm(operator, 'Save');
    await expect(operator.getByText('with an address at client.example')).toBeVisible();
  });

  await test.step('a user invites an outside address', async () => {
    await page.goto(folderUrl(space));
    await rowAction(page, 'Harbour', 'Share');
    await field(page, 'Role').selectOption('editor');
    await field(page, 'Add people or groups').fill(ADDRESS);
    await expect(page.getByText(`An invitation will be mailed to ${ADDRESS}.`)).toBeVisible();
    await field(page, 'Message (optional)').fill(MESSAGE);
    await field(page, 'Last day (optional)').fill(`${year}-06-30`);
    await checkScreen(page, 'guest-invite');
    await button(page, 'Invite').click();
    const people = page.getByRole('list', { name: 'People with access' });
    await expect(people.getByText('Guest', { exact: true })).toBeVisible();
    await expect(people).toContainText(`Until Jun 30, ${year}`);
    await checkScreen(page, 'guest-invited');

    await field(page, 'Add people or groups').fill('Lee, Kim <kim@client.example>; sam@client.example');
    await expect(page.getByText('mailed to kim@client.example and sam@client.example.')).toBeVisible();
    await button(page, 'Invite').click();
    await expect(people.getByText('No end date')).toHaveCount(2);
    await expect(field(page, 'Add people or groups')).toBeEmpty();
  });

  await test.step('the guest sets a password, and lands in the folder', async () => {
    const { text, link } = await smtp.receive(ADDRESS, '/invitation#');
    expect(text).toContain(MESSAGE);
    await guest.goto(link);
    await checkScreen(guest, 'guest-password');
    await choosePassword(guest);
    await expect(guest.getByRole('row')).toHaveText([/offer\.txt/]);
    await expect((await sidebar(guest)).getByRole('link', { name: 'Harbour' })).toBeVisible();
    await expect(button(guest, 'New space')).toBeHidden();
    await checkScreen(guest, 'guest-folder');

    await guest.goto('/account');
    await expect(guest.getByText('alice invited you.')).toBeVisible();
    await expect(button(guest, 'Change address')).toBeHidden();
    await expect(guest.getByRole('heading', { name: /S3/ })).toBeHidden();
    await checkScreen(guest, 'guest-account');
  });

  await test.step('the guest signs in with the address, comments and edits', async () => {
    await guest.context().clearCookies();
    await guest.goto('/');
    await signIn(guest, ADDRESS);
    await openRow(guest, 'offer.txt');
    await button(guest, 'Comments').click();
    const comment = guest.getByRole('textbox', { name: 'New comment' });
    await comment.fill('That is too much. See https://example.com/prices.');
    await button(guest, 'Post').click();
    await expect(guest.getByRole('log', { name: 'Comment list' })).toContainText('That is too much.');
    await expect(guest.getByRole('log').getByRole('link')).toHaveAttribute(
      'href',
      'https://example.com/prices',
    );
    const sheet = guest.getByRole('dialog').filter({ has: comment });
    await (isPhone(guest) ? button(sheet, 'Close') : button(guest, 'Close details')).click();
    await button(guest, 'Edit').click();
    await guest.getByRole('textbox', { name: 'Text', exact: true }).fill('Price: 90');
    await button(guest, 'Save').click();
    await expect(guest.getByRole('status').filter({ hasText: /^Saved$/ })).toBeVisible();
    expect(await api.read(space, 'Harbour/offer.txt')).toBe('Price: 90');
  });

  await test.step('the guest loses access at the end date', async () => {
    await guest.goto('/');
    await expect(row(guest, 'offer.txt')).toBeVisible();
    const until_ms = Date.now() + 4000;
    await api.call('PUT', '/shares', {
      data: { space, path: 'Harbour', user: ADDRESS, role: 'editor', until_ms },
    });
    await expect.poll(async () => (await guest.request.get('/api/v1/spaces')).status()).toBe(401);
    expect(Date.now()).toBeGreaterThanOrEqual(until_ms);
    await guest.reload();
    await signIn(guest, ADDRESS);
    await expect(guest.getByRole('alert')).toContainText('access as a guest has ended');
    await checkScreen(guest, 'guest-ended');
  });

  await test.step('the administrator extends it', async () => {
    await operator.reload();
    const listed = operator.getByRole('row').filter({ hasText: ADDRESS });
    await expect(listed).toContainText('Ended');
    await checkScreen(operator, 'guests');
    await button(listed, `End date of ${ADDRESS}`).click();
    await field(operator, 'Last day').fill(`${year}-12-31`);
    await confirm(operator, 'Save');
    await expect(listed).toContainText('Active');
    await signIn(guest, ADDRESS);
    await expect(row(guest, 'offer.txt')).toBeVisible();
  });
});
