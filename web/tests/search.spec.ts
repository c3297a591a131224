import {
  button,
  checkScreen,
  choose,
  confirm,
  expect,
  folderUrl,
  row,
  test,
  upload,
  viewer,
} from './fixtures.ts';
import { docx, xlsx } from './support/office.ts';
import { pdf } from './support/samples.ts';

const file = (name: string, buffer: Buffer) => ({ name, mimeType: 'application/octet-stream', buffer });

test('words inside uploaded documents are found, filtered and acted on', async ({ page, user }) => {
  const results = page.getByRole('list', { name: 'Search results' }).getByRole('listitem');
  const result = (name: string) => page.getByRole('listitem', { name, exact: true });
  /** Searches again until the index has the files. */
  async function search(text: string, count: number) {
    await page.getByRole('searchbox').fill(text);
    await expect(async () => {
      await page.getByRole('searchbox').press('Enter');
      await expect(page.getByRole('heading', { name: `Results for “${text}”` })).toBeVisible();
      await expect(results).toHaveCount(count, { timeout: 1000 });
    }).toPass({ timeout: 30_000 });
  }

  const other = await user.api.createSpace(`other-${user.name}`);
  await user.api.put(other, 'notes/tides.txt', 'The harbour is dry at noon');
  await page.goto(folderUrl(user.space));
  await upload(page, 'Files', [
    file('report.pdf', Buffer.from(pdf('harbour lighthouse'))),
    file('letter.docx', docx('The harbour has a new ferry')),
    file('costs.xlsx', xlsx('harbour dredging')),
  ]);
  for (const name of ['report.pdf', 'letter.docx', 'costs.xlsx']) await expect(row(page, name)).toBeVisible();

  await test.step('a word of each document', async () => {
    const words = { lighthouse: 'report.pdf', ferry: 'letter.docx', dredging: 'costs.xlsx' };
    for (const [word, name] of Object.entries(words)) {
      await search(word, 1);
      await expect(result(name).locator('mark')).toHaveText(word);
    }
    await search('harbour', 4);
    await checkScreen(page, 'search-results');
  });

  await test.step('the viewer', async () => {
    await result('tides.txt').getByRole('link', { name: 'tides.txt' }).click();
    await expect(viewer(page)).toHaveText('The harbour is dry at noon');
    await page.goBack();
    await expect(viewer(page)).toBeHidden();
  });

  await test.step('filters stay in the address', async () => {
    await page.getByRole('button', { name: /^Only in/ }).click();
    await expect(results).toHaveCount(3);
    await button(page, 'Type').click();
    await page.getByRole('menuitemradio', { name: 'Spreadsheets' }).click();
    await expect(page).toHaveURL(/type=spreadsheet/);
    await page.reload();
    await expect(results).toHaveText([/costs\.xlsx/]);
  });

  await test.step('an action', async () => {
    await button(result('costs.xlsx'), 'Actions').click();
    await page.getByRole('menuitem', { name: 'Rename', exact: true }).click();
    await page.getByRole('textbox', { name: 'Name' }).fill('budget.xlsx');
    await confirm(page, 'Rename');
    await search('harbour', 1);
    await expect(results).toHaveText([/budget\.xlsx/]);
  });

  await test.step('a bad filter', async () => {
    await page.getByRole('searchbox').fill('size:plenty');
    await expect(page.getByRole('main').getByRole('alert')).toContainText(/size/i);
    await checkScreen(page, 'search-help');
  });

  await test.step('results while typing on another page', async () => {
    const box = page.getByRole('searchbox');
    const options = page.getByRole('listbox', { name: 'Suggestions' }).getByRole('option');
    await page.goto(folderUrl(user.space));
    await box.pressSequentially('lighthose');
    await expect(options).toHaveText([/report\.pdf.*Near match.*lighthouse/, 'Show all results']);
    await checkScreen(page, 'search-typing');
    await box.press('Escape');
    await expect(options).toHaveCount(0);
    await box.fill('noon');
    await expect(options.first()).toContainText('tides.txt');
    await box.press('ArrowDown');
    await expect(box).toHaveAttribute(
      'aria-activedescendant',
      (await options.first().getAttribute('id')) ?? '',
    );
    await box.press('Enter');
    await expect(viewer(page).locator('mark')).toHaveText('noon');
  });

  await test.step('the owner turns it off', async () => {
    await page.goto(folderUrl(user.space));
    await choose(page, 'Folder actions', 'Search inside files');
    await page.getByText('Find words inside the files of this space').click();
    await checkScreen(page, 'content-search');
    await confirm(page, 'Save');
    await search('harbour', 1);
    await expect(result('tides.txt')).toBeVisible();
  });
});

test('a result opens at its match @desktop', async ({ page, user }) => {
  const filler = (count: number) => 'Private,1\n\n'.repeat(count);
  const files = {
    'a.pdf': pdf('Private', 'B', 'C', 'D', 'The VAT receipt', 'F'),
    'b.txt': `${filler(200)}The VAT receipt\n${filler(200)}`,
    'c.md': `${filler(200)}The **VAT** receipt\n\n${filler(200)}`,
    'd.csv': `${filler(4000)}${'wide,'.repeat(30)}The VAT receipt\n${filler(500)}`,
    'e.xlsx': xlsx('Private', 'The VAT receipt'),
    'f.eml': `From: ada@example.org\nSubject: Private\n\n${filler(200)}The VAT receipt`,
  };
  for (const [name, content] of Object.entries(files)) await user.api.put(user.space, name, content);
  await expect(async () => {
    await page.goto('/search?q=vat+reciept');
    await expect(page.getByRole('listitem').filter({ hasText: 'Near match' })).toHaveCount(6, {
      timeout: 2000,
    });
  }).toPass({ timeout: 30_000 });

  for (const name of Object.keys(files)) {
    await page.getByRole('link', { name }).click();
    await expect(viewer(page).locator('mark'), name).toHaveText(['VAT', 'receipt']);
    await expect(viewer(page).locator('mark').first(), name).toBeInViewport();
    await button(page, 'Close').click();
  }
});
