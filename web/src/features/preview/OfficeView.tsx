// Shows an Office file as the PDF that the server makes of it.
import { useCallback } from 'react';
import { ApiError, errorMessage, offlineError, replyError } from '../../api/client';
import { fetchWithRetry } from '../../api/throttling';
import { fileType } from '../../lib/file-types';
import { t } from '../../lib/i18n';
import type { Source } from './source';
import { Loading, NoPreview, Omission, Region } from './states';
import { useLoad } from './useLoad';

/** The API answers in JSON, and a link with a page. */
async function failure(response: Response): Promise<ApiError> {
  if (response.headers.get('Content-Type')?.startsWith('text/html')) {
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const sentence = page.querySelector('p.muted')?.textContent;
    if (sentence) return new ApiError(response.status, 'refused', sentence);
  }
  return replyError(response.status, await response.json().catch(() => undefined));
}

async function fetchPdf(url: string, signal: AbortSignal): Promise<Blob> {
  try {
    const response = await fetchWithRetry(new Request(url, { signal }));
    if (!response.ok) throw await failure(response);
    return await response.blob();
  } catch (error) {
    throw error instanceof TypeError ? offlineError() : error;
  }
}

export function OfficeView({ source, pdfUrl }: { source: Source; pdfUrl: string }) {
  const { data, error, retry } = useLoad(
    useCallback(
      async (signal: AbortSignal) => {
        const [blob, { PdfView }] = await Promise.all([
          fetchPdf(pdfUrl, signal),
          import('./PdfView').catch(() => {
            throw new Error(t('The PDF viewer could not be loaded.'));
          }),
        ]);
        return { blob, PdfView };
      },
      [pdfUrl],
    ),
  );
  if (data) {
    return (
      <>
        {fileType(source.name) === 'spreadsheet' && (
          <Omission>
            {t(
              'This is a printout. It leaves out hidden cells and all outside a print area. Download the file to see everything.',
            )}
          </Omission>
        )}
        <data.PdfView source={{ ...source, blob: data.blob }} />
      </>
    );
  }
  const isRefused = error instanceof ApiError && error.status === 400;
  return (
    <Region>
      {error ? (
        <NoPreview source={source} reason={errorMessage(error)} onRetry={isRefused ? undefined : retry} />
      ) : (
        <Loading>{t('Preparing the preview…')}</Loading>
      )}
    </Region>
  );
}
