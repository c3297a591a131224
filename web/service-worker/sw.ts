// The service worker. It keeps the app shell for use without a network, and receives files from
// the share sheet. Every other request (the API, WebDAV, link pages, the manual) goes straight to the network.
import { UploadStore } from '../src/features/uploads/store';

declare const self: ServiceWorkerGlobalScope;
/** Filled in by build/service-worker.ts. */
declare const BUILD: { id: string; files: string[] };

/** The app's path, without a slash at its end. */
const BASE = self.location.pathname.replace(/\/[^/]*$/, '');
const SHELL_PREFIX = `holdfast-shell${BASE}-`;
const SHELL = SHELL_PREFIX + BUILD.id;
const SERVER_PREFIXES = ['/api/', '/dav/', '/-/', '/index.php/', '/remote.php/', '/ocs/', '/manual/'];
/** How long a page load waits for the server before it uses the cached shell. */
const NAVIGATION_TIMEOUT_MS = 2000;

interface InstallEvent extends ExtendableEvent {
  addRoutes?: (rules: { condition: { urlPattern: string }; source: 'network' }[]) => Promise<void>;
}

self.addEventListener('install', (event: InstallEvent) => {
  // Where the browser supports static routes, these requests do not even wake the worker.
  const rules = SERVER_PREFIXES.map((prefix) => ({
    condition: { urlPattern: `${BASE}${prefix}*` },
    source: 'network' as const,
  }));
  event.addRoutes?.(rules).catch(() => undefined);
  event.waitUntil(install());
});

self.addEventListener('activate', (event) => {
  event.waitUntil(activate());
});

self.addEventListener('fetch', (event) => {
  const { request } = event;
  const url = new URL(request.url);
  if (url.origin !== self.location.origin || !url.pathname.startsWith(`${BASE}/`)) return;
  const pathname = url.pathname.slice(BASE.length);
  if (SERVER_PREFIXES.some((prefix) => `${pathname}/`.startsWith(prefix))) return;
  if (request.method === 'POST' && pathname === '/share-target') {
    event.respondWith(receiveShare(request));
  } else if (request.method === 'GET' && request.mode === 'navigate') {
    event.respondWith(page(request));
  } else if (request.method === 'GET') {
    if (pathname.startsWith('/assets/') || BUILD.files.includes(pathname)) {
      event.respondWith(asset(request));
    }
  }
});

async function install() {
  const cache = await caches.open(SHELL);
  try {
    await cache.addAll(BUILD.files.map((path) => BASE + path));
    await cache.add(new Request(`${BASE}/`, { cache: 'reload' }));
  } catch (error) {
    await caches.delete(SHELL);
    throw error;
  }
  await self.skipWaiting();
}

async function activate() {
  // The previous build stays, because tabs that still run it load its chunks lazily.
  const older = (await caches.keys()).filter((key) => key.startsWith(SHELL_PREFIX) && key !== SHELL);
  await Promise.all(older.slice(0, -1).map((key) => caches.delete(key)));
  await self.clients.claim();
}

const fromShell = (request: RequestInfo) => caches.match(request, { cacheName: SHELL, ignoreVary: true });

/** The network comes first, so that a reload always gets the newest build. */
async function page(request: Request): Promise<Response> {
  const network = fetch(request);
  const timeout = new Promise<undefined>((resolve) => setTimeout(resolve, NAVIGATION_TIMEOUT_MS));
  const response = await Promise.race([network.catch(() => undefined), timeout]);
  if (response && response.status < 500) return response;
  return (await fromShell(`${BASE}/`)) ?? network;
}

async function asset(request: Request): Promise<Response> {
  const cached = (await fromShell(request)) ?? (await caches.match(request, { ignoreVary: true }));
  return cached ?? fetch(request);
}

async function receiveShare(request: Request): Promise<Response> {
  try {
    const form = await request.formData();
    await new UploadStore(BASE).addShared(form.getAll('files').filter((value) => value instanceof File));
    return Response.redirect(`${BASE}/share-target`, 303);
  } catch {
    return Response.redirect(`${BASE}/share-target?failed`, 303);
  }
}
