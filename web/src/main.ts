import './styles/index.css';
import { enterBase } from './lib/base';
import { loadCatalogue } from './lib/i18n';

enterBase();
void loadCatalogue('app').then(() => import('./start'));
