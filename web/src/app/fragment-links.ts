/** The page has `<base href>`, so the browser would follow `href="#name"` to the app's root. This stays on the page. */
export function followFragmentLink(event: MouseEvent): void {
  if (event.defaultPrevented || !(event.target instanceof Element)) return;
  const href = event.target.closest('a')?.getAttribute('href');
  if (!href?.startsWith('#')) return;
  event.preventDefault();
  const target = document.getElementById(decodeFragment(href.slice(1)));
  if (!target) return;
  if (target.tabIndex < 0) target.tabIndex = -1;
  target.focus({ preventScroll: true });
  target.scrollIntoView();
}

function decodeFragment(fragment: string): string {
  try {
    return decodeURIComponent(fragment);
  } catch {
    // A "%" that starts no escape is part of the id.
    return fragment;
  }
}
