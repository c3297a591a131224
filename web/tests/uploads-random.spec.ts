import { createHash, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Api, button, expect, field, folderUrl, signIn, test } from './fixtures.ts';
import { startLine } from './support/line.ts';
import { expectAccepted, filesOf, photo, share, uploadPanel, waitForServiceWorker } from './support/phone.ts';

test.use({ serviceWorkers: 'allow' });

const SEED = process.env.HOLDFAST_SEED ?? String(randomInt(1e9));
const ROUNDS = 12;
const WAYS = ['camera', 'picker', 'share'] as const;

const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest();

function randomNumbers(stream: string) {
  let count = 0;
  return () => sha256(`${SEED} ${stream} ${count++}`).readUInt32BE() / 2 ** 32;
}

test('every accepted file arrives exactly once, whatever fails @phone', async ({
  context,
  request,
  server,
  user,
}) => {
  test.setTimeout(240_000);
  console.log(`HOLDFAST_SEED=${SEED}`);
  const [random, randomReply] = [randomNumbers('steps'), randomNumbers('replies')];
  const line = await startLine(server.url);
  line.losesReply = () => line.commits === 1 || randomReply() < 0.25;
  // The user's first space, to which uploads also go after a start without a network.
  const space = user.name;
  /** The hashes of all files that the space must have. */
  const expected: string[] = [];
  let added = 0;

  // While a photo is lost on its way, another device gives its name to a file of the same size.
  const laptop = new Api(request, server);
  await laptop.signIn(user.name);
  const rivals = new Map<string, Promise<unknown>>();
  line.losesWrite = (path) => {
    if (!path.endsWith('.jpg') || rivals.has(path) || (rivals.size > 0 && randomReply() > 0.15)) return false;
    const data = Buffer.alloc(64, sha256(path));
    const written = laptop.call('PUT', '/content', { params: { space, path }, data });
    // It is refused if an earlier attempt has taken the name.
    rivals.set(
      path,
      written.then(
        () => expected.push(sha256(data).toString('hex')),
        () => undefined,
      ),
    );
    return true;
  };

  let page = await context.newPage();
  await page.goto(line.url + folderUrl(space));
  await waitForServiceWorker(page);

  /** Like a phone that ends an app in the background, this asks no question. */
  async function endPage() {
    await page.close();
    page = await context.newPage();
    await page.goto(line.url + folderUrl(space));
  }

  async function reconnect() {
    await Promise.all(rivals.values());
    line.mend();
    await page.evaluate(() => dispatchEvent(new Event('online')));
  }

  /** Most files have one name and one size, so that only their bytes tell them apart. */
  function newFile(bytes = 64) {
    const content = Buffer.alloc(bytes, sha256(`${SEED} file ${++added}`));
    expected.push(sha256(content).toString('hex'));
    return random() < 0.7 ? photo(content) : { ...photo(content, `${added}.txt`), mimeType: 'text/plain' };
  }

  async function add(way: (typeof WAYS)[number] | undefined, isLarge: boolean) {
    if (way === 'share') {
      await share(page, newFile());
      if (random() < 0.3) await share(page, newFile());
      await field(page, 'Space').selectOption(space);
      await button(page, 'Upload here').click();
      await page.waitForURL(/\/files/);
      return;
    }
    const files = way === 'camera' ? [newFile()] : [newFile(), newFile(), newFile(isLarge ? 9e6 : 64)];
    const input = page.locator(way === 'camera' ? 'input[capture]' : 'input[type=file][multiple]');
    await input.setInputFiles(files);
    await expectAccepted(page);
  }

  try {
    for (let round = 0; round < ROUNDS; round++) {
      const expires = random() < 0.25;
      await expect(button(page, 'Upload')).toBeVisible();
      if (expires || random() < 0.4) line.cut();
      if (expires) await user.api.call('DELETE', '/session');
      await add(WAYS[round % WAYS.length], round === 4);
      await sleep(random() * 200);
      if (random() < 0.3) line.cut();
      if (random() < 0.5) await endPage();
      await reconnect();
      if (expires) await signIn(page, user.name);
      await sleep(random() * 400);
      // A lost reply may have cut the line again, and with it the page's own requests.
      await expect(async () => {
        await reconnect();
        await expect(button(page, 'New folder')).toBeVisible({ timeout: 1000 });
      }).toPass({ timeout: 30_000 });
    }

    line.losesReply = line.losesWrite = () => false;
    await reconnect();
    await expect(button(uploadPanel(page), 'Cancel all uploads')).toBeHidden({ timeout: 60_000 });
    const arrived = async () =>
      [...(await filesOf(user.api, space)).values()].map((bytes) => sha256(bytes).toString('hex')).sort();
    await expect.poll(arrived).toEqual(expected.toSorted());
    // A second write of the same file could hide as a new version.
    expect(line.commits).toBeLessThanOrEqual(added);
  } finally {
    line.stop();
  }
});
