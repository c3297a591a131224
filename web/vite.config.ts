import react from '@vitejs/plugin-react';
import { defineConfig } from 'vite';
import { ariaLanguages } from './build/aria-languages.ts';
import { gzip } from './build/gzip.ts';
import { packCatalogues } from './build/pack-catalogues.ts';
import { pdfData } from './build/pdf-data.ts';
import { serviceWorker } from './build/service-worker.ts';

// The server compares Origin with Host, so the proxy must keep the Host header.
const server = { target: process.env.HOLDFAST_WEB_URL ?? 'http://127.0.0.1:9003', changeOrigin: false };

export default defineConfig({
  // The server chooses the app's path at run time, and link pages load the same files from another directory.
  base: './',
  plugins: [react(), ariaLanguages(), packCatalogues(/^(?!desktop\/)/), pdfData(), serviceWorker(), gzip()],
  server: { proxy: { '/api/': server, '/dav': server, '/-/': server } },
  build: {
    // The Content-Security-Policy allows no data: scripts or styles.
    assetsInlineLimit: 0,
    // In kB, before compression. The largest chunk is the first page, with React and React Aria.
    chunkSizeWarningLimit: 650,
    emptyOutDir: true,
    // The server finds the files of link pages in it.
    manifest: 'manifest.json',
    reportCompressedSize: false,
    rolldownOptions: { input: { index: 'index.html', link: 'src/link/main.ts' } },
  },
});
