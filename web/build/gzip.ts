import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Plugin } from 'vite';

const COMPRESSIBLE = /\.(html|m?js|css|svg|json|webmanifest|wasm|bcmap|pfb|ttf)$/;

/** Writes NAME.gz beside each compressible file of the build, so the server never compresses at run time. */
export function gzip(): Plugin {
  let outDir = '';
  return {
    name: 'holdfast-gzip',
    apply: 'build',
    configResolved(config) {
      outDir = resolve(config.root, config.build.outDir);
    },
    closeBundle: {
      order: 'post',
      async handler() {
        for (const name of await readdir(outDir, { recursive: true })) {
          if (!COMPRESSIBLE.test(name)) continue;
          const file = join(outDir, name);
          await writeFile(`${file}.gz`, gzipSync(await readFile(file), { level: 9 }));
        }
      },
    },
  };
}
