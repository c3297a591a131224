import type { Locator } from '@playwright/test';
import { once } from 'node:events';
import { Agent, request, type IncomingMessage } from 'node:http';
import type { Api } from '../tests/fixtures.ts';

export function summary(times: number[]): string {
  const sorted = times.toSorted((a, b) => a - b);
  const at = (share: number) => sorted[Math.ceil(share * sorted.length) - 1]?.toFixed(1) ?? '?';
  return `median ${at(0.5)} ms, p95 ${at(0.95)} ms, max ${at(1)} ms (${sorted.length} samples)`;
}

/** Uploads `count` files to the user's space, 64 at a time. */
export async function putFiles(
  user: { name: string; space: string; api: Api },
  count: number,
  file: (index: number) => { path: string; content?: Buffer },
) {
  const app = await user.api.call('POST', '/account/app-passwords', { data: { name: 'benchmark' } });
  const auth = `${user.name}:${((await app.json()) as { password: string }).password}`;
  const agent = new Agent({ keepAlive: true });
  let created = 0;
  const fill = async () => {
    while (created < count) {
      const { path, content } = file(created++);
      const query = new URLSearchParams({ space: user.space, path }).toString();
      const url = `${user.api.server.url}/api/v1/content?${query}`;
      const sent = request(url, { method: 'PUT', agent, auth }).end(content);
      const [response] = (await once(sent, 'response')) as [IncomingMessage];
      if (response.resume().statusCode !== 200) throw new Error(`${path}: ${response.statusCode}`);
    }
  };
  await Promise.all(Array.from({ length: 64 }, fill));
  agent.destroy();
}

/** Scrolls down for 300 frames, and returns their durations. */
export function scrollFrames(scroller: Locator): Promise<number[]> {
  return scroller.evaluate(async (element) => {
    const times: number[] = [];
    let last = await new Promise(requestAnimationFrame);
    while (times.length < 300) {
      element.scrollTop += 120;
      const now = await new Promise(requestAnimationFrame);
      times.push(now - last);
      last = now;
    }
    return times;
  });
}
