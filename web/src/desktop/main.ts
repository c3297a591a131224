import '../styles/index.css';
import '../app/shell.css';
import './desktop.css';
import { loadCatalogue } from '../lib/i18n';

// The build leaves only the window's messages in each part.
void Promise.all((['app', 'console', 'desktop'] as const).map(loadCatalogue)).then(() => import('./start'));
