import './styles/index.css';
import { loadCatalogue } from './lib/i18n';

void loadCatalogue('app').then(() => import('./start'));
