// The three ways in which a phone hands files to the app.
import { expect, type Page } from '@playwright/test';
import { choose, type Api } from '../fixtures.ts';

export const photo = (content: string | Buffer, name = 'image.jpg') => ({
  name,
  mimeType: 'image/jpeg',
  buffer: Buffer.from(content),
});

export const uploadPanel = (page: Page) => page.getByRole('region', { name: 'Uploads' });

export const waitForServiceWorker = (page: Page) =>
  expect.poll(() => page.evaluate(() => navigator.serviceWorker.controller?.state)).toBe('activated');

export async function takePhoto(page: Page, file: string | ReturnType<typeof photo>) {
  const [chooser] = await Promise.all([
    page.waitForEvent('filechooser'),
    choose(page, 'Upload', 'Take a photo'),
  ]);
  await chooser.setFiles(file);
}

/** Sends the request that the manifest's share_target describes. */
export async function share(page: Page, { name, mimeType, buffer }: ReturnType<typeof photo>) {
  const loaded = page.waitForEvent('load');
  await page.evaluate(
    ({ name, type, bytes }) => {
      const data = new DataTransfer();
      data.items.add(new File([new Uint8Array(bytes)], name, { type }));
      const form = document.body.appendChild(document.createElement('form'));
      Object.assign(form, { action: '/share-target', method: 'post', enctype: 'multipart/form-data' });
      form.append(
        Object.assign(document.createElement('input'), { type: 'file', name: 'files', files: data.files }),
      );
      form.submit();
    },
    { name, type: mimeType, bytes: [...buffer] },
  );
  await loaded;
}

/** Waits until the app has promised, or finished, everything that it lists. */
export const expectAccepted = (page: Page) =>
  expect(uploadPanel(page)).toContainText(/If you close the app, uploads continue|items? uploaded/);

/** The names and contents of the files at the top of a space. */
export async function filesOf(api: Api, space: string): Promise<Map<string, Buffer>> {
  const listing = await api.call('GET', '/files', { params: { space, path: '' } });
  const files = new Map<string, Buffer>();
  for (const { name } of ((await listing.json()) as { entries: { name: string }[] }).entries) {
    files.set(name, await (await api.call('GET', '/content', { params: { space, path: name } })).body());
  }
  return files;
}
