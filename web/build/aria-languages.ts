import type { Plugin } from 'vite';

const TRANSLATION = /react-(aria|stately)[^/]*\/.*\/intl\/(.+\/)?(?!en-US|de-DE)[a-z]{2}-[A-Z]{2}\.m?js$/;

/** Keeps React Aria's own labels only in the app's languages. */
export function ariaLanguages(): Plugin {
  return {
    name: 'holdfast-aria-languages',
    apply: 'build',
    enforce: 'pre',
    transform: {
      filter: { id: TRANSLATION },
      handler: () => 'export default undefined;',
    },
  };
}
