import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';

/** A network between the browser and the server. Unlike Playwright's routes, it also carries a service worker's requests. */
export async function startLine(serverUrl: string) {
  const proxy = createServer((incoming, outgoing) => {
    const { method, url = '', headers } = incoming;
    if (!isUp) return void incoming.socket.destroy();
    const isWrite = method === 'PUT' && url.startsWith('/api/v1/content?');
    if (isWrite && line.losesWrite(new URL(url, serverUrl).searchParams.get('path') ?? '')) {
      line.cut();
      return;
    }
    const forwarded = request(serverUrl + url, { method, headers, agent: false }, (reply) => {
      if ((isWrite || url.endsWith('/complete')) && reply.statusCode === 200) {
        line.commits += 1;
        if (line.losesReply()) line.cut();
      }
      if (!incoming.socket.destroyed) reply.pipe(outgoing.writeHead(reply.statusCode ?? 502, reply.headers));
    });
    forwarded.on('error', () => outgoing.destroy());
    outgoing.on('close', () => forwarded.destroy());
    incoming.pipe(forwarded);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');

  let isUp = true;
  const line = {
    url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    /** The uploads that the server has confirmed. */
    commits: 0,
    /** Decides whether the line is cut before the server gets a file. */
    losesWrite: (() => false) as (path: string) => boolean,
    /** Decides whether the line is cut between a commit and its reply. */
    losesReply: (): boolean => false,
    cut() {
      isUp = false;
      proxy.closeAllConnections();
    },
    mend() {
      isUp = true;
    },
    stop() {
      line.cut();
      proxy.close();
    },
  };
  return line;
}
