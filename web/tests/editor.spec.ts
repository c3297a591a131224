import { button, checkScreen, expect, field, goTo, openRow, row, rowAction, test } from './fixtures.ts';

test('the editor keeps the format of a file, and loses no text in a conflict @desktop', async ({
  page,
  user,
}) => {
  const { api, space } = user;
  // Hexadecimal, because a decoder may drop the byte order mark.
  const hex = (text: string) => Buffer.from(text).toString('hex');
  const stored = async (path: string) =>
    (await (await api.call('GET', '/content', { params: { space, path } })).body()).toString('hex');
  const text = page.getByRole('textbox', { name: 'Text', exact: true });
  const saved = page.getByRole('status').filter({ hasText: /^Saved$/ });
  await api.put(space, 'notes.txt', '\ufeffone\r\ntwo\r\n');
  // Back must lead to another page of the app.
  await page.goto('/home');
  await goTo(page, space);
  await rowAction(page, 'notes.txt', 'Edit');

  await test.step('CRLF and the byte order mark are kept', async () => {
    await expect(text).toHaveValue('one\ntwo\n');
    await text.fill('one\ntwo\nthree\n');
    await page.keyboard.press('Control+s');
    await expect.poll(() => stored('notes.txt')).toBe(hex('\ufeffone\r\ntwo\r\nthree\r\n'));
    await expect(saved).toBeVisible();
  });

  await test.step("another person's change is not overwritten", async () => {
    await api.put(space, 'notes.txt', 'theirs');
    await text.fill('mine\n');
    await button(page, 'Save').click();
    const conflict = page.getByRole('dialog', { name: 'This file was changed meanwhile' });
    await button(conflict, 'Show the other version').click();
    await expect(conflict.getByRole('textbox', { name: 'The other version' })).toHaveValue('theirs');
    await checkScreen(page, 'editor-conflict');
    await button(conflict, 'Save as a copy').click();
    await expect(saved).toBeVisible();
    expect(await stored('notes.txt')).toBe(hex('theirs'));
    expect(await stored('notes (2).txt')).toBe(hex('\ufeffmine\r\n'));
  });

  await test.step('closing with unsaved changes asks', async () => {
    const question = page.getByRole('dialog', { name: 'Save your changes?' });
    await text.fill('a draft');
    await button(page, 'Close editor').click();
    await expect(question).toBeVisible();
    await checkScreen(page, 'editor-unsaved');
    await button(question, 'Keep editing').click();
    await expect(text).toHaveValue('a draft');
    await page.evaluate(() => history.back());
    await button(question, 'Discard changes').click();
    await expect(row(page, 'notes (2).txt')).toBeVisible();
    await expect(text).toBeHidden();
    expect(await stored('notes (2).txt')).toBe(hex('\ufeffmine\r\n'));
  });

  await test.step('a wrong encoding changes no bytes, and a conversion asks', async () => {
    const polish = '5a61bff3b3e62067ea9c6cb9206a619ff1';
    await api.put(space, 'old.txt', Buffer.from(polish, 'hex'));
    await openRow(page, 'old.txt');
    await expect(page.getByText('Zażółć gęślą jaźń')).toBeVisible();
    await field(page, 'Text encoding').selectOption('windows-1251');
    await button(page.getByRole('dialog'), 'Edit').click();
    await expect(text).toHaveValue(/^Zaї/);
    await text.fill(`${await text.inputValue()}!`);
    await button(page, 'Save').click();
    await expect.poll(() => stored('old.txt')).toBe(`${polish}21`);

    await field(page, 'Text encoding').last().selectOption('windows-1250');
    await expect(text).toHaveValue('Zażółć gęślą jaźń!');
    await text.fill('Zażółć 😀');
    await button(page, 'Save').click();
    await expect(page.getByRole('alert')).toContainText('cannot be stored in WINDOWS-1250');
    await checkScreen(page, 'editor-encoding');
    await button(page, 'Save as UTF-8').click();
    await expect.poll(() => stored('old.txt')).toBe(hex('Zażółć 😀'));
  });
});
