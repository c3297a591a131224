import react from '@vitejs/plugin-react';
import { defineConfig } from 'vite';
import { ariaLanguages } from './build/aria-languages.ts';
import { packCatalogues } from './build/pack-catalogues.ts';

export default defineConfig({
  root: 'src/desktop',
  // hf serves one flat directory, under a secret path.
  base: './',
  logLevel: 'warn',
  plugins: [react(), ariaLanguages(), packCatalogues(/^(desktop|api|app|lib|ui)\//)],
  build: { outDir: '../../dist-desktop', assetsDir: '', emptyOutDir: true, reportCompressedSize: false },
});
