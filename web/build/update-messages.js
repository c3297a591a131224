// npm run messages -- [--language CODE] [FILE.json ...]
import process from 'node:process';
import { parseArgs } from 'node:util';
import { updateCatalogue } from './messages.ts';

const { values, positionals } = parseArgs({
  options: { language: { type: 'string', default: 'de' } },
  allowPositionals: true,
});
process.exitCode = updateCatalogue(values.language, positionals) ? 0 : 1;
