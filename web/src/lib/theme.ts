import { preference } from './preference';

export const theme = preference('theme', ['system', 'light', 'dark']);

/** Keeps `data-theme` on the root element up to date; tokens.css reads it. */
export function applyTheme(): void {
  const apply = () => {
    document.documentElement.dataset.theme = theme.get();
  };
  apply();
  theme.subscribe(apply);
}
