import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import type { Plugin } from 'vite';

/** The other standard fonts come from the system. QuickJS would run a PDF's scripts, so it is left out. */
const WANTED = {
  cmaps: /./,
  standard_fonts: /^(FoxitSymbol|FoxitDingbats|LICENSE_FOXIT)/,
  wasm: /^(?!.*quickjs)(.*\.wasm$|LICENSE)/i,
};

/** Copies the character maps, symbol fonts and image decoders that PDF.js loads on demand. */
export function pdfData(): Plugin {
  return {
    name: 'holdfast-pdf-data',
    apply: 'build',
    generateBundle() {
      const manifest = createRequire(import.meta.url).resolve('pdfjs-dist/package.json');
      const { version } = JSON.parse(readFileSync(manifest, 'utf8')) as { version: string };
      for (const [folder, wanted] of Object.entries(WANTED)) {
        const from = join(dirname(manifest), folder);
        for (const name of readdirSync(from).filter((file) => wanted.test(file))) {
          const fileName = `assets/pdfjs-${version}/${folder}/${name}`;
          this.emitFile({ type: 'asset', fileName, source: readFileSync(join(from, name)) });
        }
      }
    },
  };
}
