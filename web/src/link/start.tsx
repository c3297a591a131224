import '../styles/index.css';
import { QueryClientProvider } from '@tanstack/react-query';
import { StrictMode } from 'react';
import { flushSync } from 'react-dom';
import { createRoot } from 'react-dom/client';
import { queryClient } from '../api';
import { applyTheme } from '../lib/theme';
import { LinkApp } from './LinkApp';
import type { Model } from './model';
import { currentAddress, pageQuery } from './navigation';
import type { Draft } from './UploadPage';
import './link.css';

export function start(element: HTMLElement, model: Model, draft: Draft, onFailure: (error: unknown) => void) {
  // With this id present, React Aria adds no <style> element, which the CSP forbids.
  document.head.append(Object.assign(document.createElement('meta'), { id: 'react-aria-pressable-style' }));
  applyTheme();
  queryClient.setQueryData(pageQuery(currentAddress()).queryKey, model);
  const root = createRoot(element, { onUncaughtError: onFailure });
  // At once, so that there is no moment in which a drop leaves the page.
  flushSync(() => {
    root.render(
      <StrictMode>
        <QueryClientProvider client={queryClient}>
          <LinkApp link={model.link} draft={draft} />
        </QueryClientProvider>
      </StrictMode>,
    );
  });
}
