// The script of public link pages. The server's page stays usable until the app has loaded, and if it fails to.
import { fromDrop, type Dropped } from '../features/uploads/pick';
import { loadCatalogue } from '../lib/i18n';
import type { Model } from './model';

async function takeOver(page: HTMLElement, model: Model) {
  const serverStyle = document.querySelector<HTMLLinkElement>('#link-style');
  const app = document.createElement('div');
  // Both style sheets use the same class names, so only one applies at a time.
  function applyStyles(owner: 'server' | 'app') {
    for (const sheet of document.querySelectorAll<HTMLLinkElement>('link[rel="stylesheet"]')) {
      sheet.media = (sheet === serverStyle) === (owner === 'server') ? 'all' : 'not all';
    }
  }

  // Keeps what is dropped while the app loads.
  const drops: Promise<Dropped>[] = [];
  const loading = new AbortController();
  if (model.page === 'upload') {
    const keep = (event: DragEvent) => {
      if (!event.dataTransfer?.types.includes('Files')) return;
      event.preventDefault();
      if (event.type === 'drop') drops.push(fromDrop(event.dataTransfer));
    };
    addEventListener('dragover', keep, { signal: loading.signal });
    addEventListener('drop', keep, { signal: loading.signal });
  }

  try {
    await loadCatalogue('app');
    const module = import('./start');
    applyStyles('server');
    const { start } = await module;
    const address = location.href;
    const draft = {
      sender: page.querySelector<HTMLInputElement>('#sender')?.value ?? '',
      files: Array.from(page.querySelector<HTMLInputElement>('#files')?.files ?? []),
      drops,
    };
    page.replaceWith(app);
    applyStyles('app');
    start(app, model, draft, (error) => {
      console.error(error);
      app.replaceWith(page);
      applyStyles('server');
      if (location.href !== address) location.reload();
    });
  } catch (error) {
    console.warn('The page stays in its basic form', error);
    app.replaceWith(page);
    applyStyles('server');
  } finally {
    loading.abort();
  }
}

const root = document.getElementById('root');
if (root?.dataset.model) {
  const model = JSON.parse(root.dataset.model) as Model;
  // The receipt of the server's form stays as it is.
  const isReceipt = model.page === 'upload' && (model.received.length > 0 || model.refusal !== null);
  if (!isReceipt) void takeOver(root, model);
}
