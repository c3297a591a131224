// npm run messages -- [--language CODE] [FILE.json ...]
import { join } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { runnerImport } from 'vite';

const { values, positionals } = parseArgs({
  options: { language: { type: 'string', default: 'de' } },
  allowPositionals: true,
});
// Node.js 20 cannot import TypeScript.
const { module } = await runnerImport(join(import.meta.dirname, 'messages.ts'));
process.exitCode = module.updateCatalogue(values.language, positionals) ? 0 : 1;
