/** The path under which the server offers the app, without a slash at its end. It is empty at a host's root. */
export const BASE = (document.querySelector('base')?.getAttribute('href') ?? '').replace(/\/$/, '');

/** The URL of one of the server's paths, such as `/api/v1/session`. */
export function withBase(path: string): string {
  return BASE + path;
}
