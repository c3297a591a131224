// Limits the request bodies in flight. Over HTTP/1.1 a browser opens six connections to a host,
// and the app needs the others for live changes and for browsing.

export const CONNECTIONS = 4;

let free = CONNECTIONS;
const waiting: (() => void)[] = [];

export async function withConnection<T>(send: () => Promise<T>): Promise<T> {
  if (free > 0) free -= 1;
  else await new Promise<void>((resolve) => waiting.push(resolve));
  try {
    return await send();
  } finally {
    const next = waiting.shift();
    if (next) next();
    else free += 1;
  }
}
