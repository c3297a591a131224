import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { App } from './app/App';
import { followFragmentLink } from './app/fragment-links';
import { resumeAfterSso } from './features/entry/sso';
import { prepareOfflineStart } from './features/offline/offline-start';
import { applyTheme } from './lib/theme';

applyTheme();
resumeAfterSso();
prepareOfflineStart();
document.addEventListener('click', followFragmentLink);

const root = document.getElementById('root');
if (root) {
  createRoot(root).render(
    <StrictMode>
      <App />
    </StrictMode>,
  );
}

function registerServiceWorker(): void {
  import('./features/offline/lifecycle')
    .then((offline) => offline.registerServiceWorker())
    .catch((error: unknown) => console.warn('Offline use is not available', error));
}

if (document.readyState === 'complete') registerServiceWorker();
else window.addEventListener('load', registerServiceWorker);
