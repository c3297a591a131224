import js from '@eslint/js';
import reactHooks from 'eslint-plugin-react-hooks';
import { defineConfig, globalIgnores } from 'eslint/config';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import ts from 'typescript';
import tseslint from 'typescript-eslint';

const root = import.meta.dirname;
const sha256 = (text) => createHash('sha256').update(text).digest('hex');

/**
 * ESLint's cache watches a file and its settings, but type-aware rules also depend on the files that it imports.
 * This puts a hash of those files, the compiler options and the package versions into each file's settings.
 */
function dependencyHashes() {
  const find = (extensions, include) => ts.sys.readDirectory(root, extensions, ['node_modules'], include);
  const options = { moduleResolution: ts.ModuleResolutionKind.Bundler };
  const sources = new Map(
    find(['.ts', '.tsx']).map((file) => {
      const text = readFileSync(file, 'utf8');
      const imports = ts
        .preProcessFile(text)
        .importedFiles.filter(({ fileName }) => fileName.startsWith('.'))
        .map(
          ({ fileName }) =>
            ts.resolveModuleName(fileName, file, options, ts.sys).resolvedModule?.resolvedFileName,
        );
      return [file, { hash: sha256(text), imports, isGlobal: /^declare (global|module)/m.test(text) }];
    }),
  );
  const globals = [...sources.keys()].filter((file) => sources.get(file).isGlobal);
  const setup = [join(root, 'package-lock.json'), ...find(['.json'], ['**/tsconfig*.json'])];
  const setupHash = sha256(setup.map((file) => readFileSync(file, 'utf8')).join());
  return [...sources.keys()].map((file) => {
    const reached = new Set([file, ...globals]);
    for (const next of reached) for (const path of sources.get(next)?.imports ?? []) reached.add(path);
    const dependencyHash = sha256(setupHash + [...reached].map((path) => sources.get(path)?.hash).join());
    return { files: [relative(root, file)], settings: { dependencyHash } };
  });
}

const rawHtml = {
  selector: 'JSXAttribute[name.name="dangerouslySetInnerHTML"]',
  message: 'Names and file contents must stay text.',
};

const textAttribute = 'JSXAttribute[name.name=/^(title|label|aria-label|placeholder|alt|description)$/]';
const outsideCode = ':not(JSXElement[openingElement.name.name=/^(code|kbd|pre)$/] *)';
const untranslated = [
  'JSXText[value=/[A-Za-z]/]:not([value=/^\\s*Holdfast\\s*$/])',
  `${textAttribute} > Literal[value=/[A-Za-z]/]`,
  `${textAttribute} > JSXExpressionContainer > Literal[raw=/^["'].*[A-Za-z]/]`,
  `${textAttribute} > JSXExpressionContainer > TemplateLiteral > TemplateElement[value.raw=/[A-Za-z]/]`,
].map((selector) => ({ selector: selector + outsideCode, message: 'Use t or rich from lib/i18n.' }));

export default defineConfig(
  globalIgnores(['dist', 'dist-desktop', 'test-results', 'src/api/*schema.d.ts']),
  js.configs.recommended,
  {
    files: ['**/*.{ts,tsx}'],
    extends: [tseslint.configs.strictTypeChecked],
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: root } },
    rules: {
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      '@typescript-eslint/restrict-template-expressions': ['error', { allowNumber: true }],
      'no-restricted-syntax': ['error', rawHtml],
    },
  },
  {
    files: ['src/**/*.{ts,tsx}'],
    extends: [reactHooks.configs.flat.recommended],
    rules: {
      // This rule only reports what React Compiler would skip, and the build does not use the compiler.
      'react-hooks/incompatible-library': 'off',
      'no-restricted-syntax': ['error', rawHtml, ...untranslated],
      'no-restricted-imports': [
        'error',
        {
          name: 'wouter',
          importNames: ['useSearch', 'useSearchParams'],
          message: 'It decodes names twice. Use useLocation from lib/router.',
        },
      ],
    },
  },
  dependencyHashes(),
);
