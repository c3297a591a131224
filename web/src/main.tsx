import './styles/index.css';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { App } from './app/App';
import { applyTheme } from './lib/theme';

applyTheme();

const root = document.getElementById('root');
if (root) {
  createRoot(root).render(
    <StrictMode>
      <App />
    </StrictMode>,
  );
}

window.addEventListener('load', () => {
  import('./features/offline')
    .then((offline) => offline.registerServiceWorker())
    .catch((error: unknown) => console.warn('Offline use is not available', error));
});
