// The script of public link pages.
import '../styles/index.css';
import { loadCatalogue } from '../lib/i18n';

void loadCatalogue('app');
