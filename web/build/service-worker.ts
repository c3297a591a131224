// A Vite plugin that builds service-worker/sw.ts into /sw.js, with the list of this build's files.
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type Plugin } from 'vite';

/** Few PDFs need a character map, and there are many of them. */
const NOT_CACHED = /\.(html|map|bcmap)$|\/LICENSE|^manifest\.json$/;

/** Link pages and the console need the server anyway. */
const ONLINE_ONLY = /\/src\/(link\/|locales\/[^/]+\/console\.json)/;

export function serviceWorker(): Plugin {
  let root = '';
  let publicDir = '';
  return {
    name: 'holdfast-service-worker',
    apply: 'build',
    enforce: 'post',
    configResolved(config) {
      root = config.root;
      publicDir = config.publicDir;
    },
    async generateBundle(_options, bundle) {
      const publicFiles = readdirSync(publicDir).sort();
      const hash = createHash('sha256');
      for (const name of publicFiles) hash.update(readFileSync(join(publicDir, name)));
      for (const output of Object.values(bundle)) {
        hash.update(output.type === 'chunk' ? output.code : output.source);
      }
      const bundled = Object.values(bundle)
        .filter((output) => output.type !== 'chunk' || !ONLINE_ONLY.test(output.facadeModuleId ?? ''))
        .map((output) => output.fileName);
      const files = [...bundled, ...publicFiles]
        .filter((name) => !NOT_CACHED.test(name))
        .map((name) => `/${name}`);

      const result = await build({
        configFile: false,
        publicDir: false,
        logLevel: 'warn',
        define: { BUILD: JSON.stringify({ id: hash.digest('hex').slice(0, 16), files }) },
        build: {
          write: false,
          lib: { entry: join(root, 'service-worker/sw.ts'), formats: ['iife'], name: 'worker' },
        },
      });
      const [built] = [result].flat();
      if (!built || !('output' in built)) this.error('The service worker was not built.');
      this.emitFile({ type: 'asset', fileName: 'sw.js', source: built.output[0].code });
    },
  };
}
