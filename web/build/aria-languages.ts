import type { Plugin } from 'vite';

const TRANSLATION = /react-(aria|stately)[^/]*\/.*\/intl\/(.+\/)?(?!en-US)[a-z]{2}-[A-Z]{2}\.m?js$/;

/** Leaves out React Aria's translations of its own labels. The app is in English. */
export function englishOnly(): Plugin {
  return {
    name: 'holdfast-english-only',
    apply: 'build',
    enforce: 'pre',
    transform: {
      filter: { id: TRANSLATION },
      handler: () => 'export default undefined;',
    },
  };
}
