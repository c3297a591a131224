/** The path under which the server offers the app, without a slash at its end. It is empty at a host's root. */
export const BASE = (document.querySelector('base')?.getAttribute('href') ?? '').replace(/\/$/, '');

/** The URL of one of the server's paths, such as `/api/v1/session`. */
export function withBase(path: string): string {
  return BASE + path;
}

/** The server also answers without the base, such as for an old bookmark. This corrects the address then. */
export function enterBase(): void {
  const { pathname, search, hash } = location;
  if (pathname.startsWith(`${BASE}/`)) return;
  // With the base `/files`, only the query tells the page `/files?id=1` from the app's root.
  const isRoot = pathname === BASE && !(BASE === '/files' && search);
  history.replaceState(history.state, '', withBase(isRoot ? '/' : pathname) + search + hash);
}
