// Views of what the server makes of a file.
import { Printer, Table2 } from 'lucide-react';
import { useCallback, useState, type ReactNode } from 'react';
import { errorMessage, isApiError } from '../../api/client';
import { fileType } from '../../lib/file-types';
import { t } from '../../lib/i18n';
import { Button } from '../../ui';
import { fetchConverted, fetchData, isRefused } from './converted';
import type { Converted, Source } from './source';
import { Loading, NoPreview, Omission, Region } from './states';
import { useLoad } from './useLoad';

/** The server converts no more. */
const CONVERTED_PAGES_MAX = 500;

interface Props {
  source: Source;
  url: Converted;
  /** Another view, for a file that the server cannot convert. */
  fallback?: ReactNode;
}

function Pending({ source, error, retry }: { source: Source; error?: unknown; retry: () => void }) {
  return (
    <Region>
      {error ? (
        <NoPreview
          source={source}
          reason={errorMessage(error)}
          onRetry={isRefused(error) ? undefined : retry}
        />
      ) : (
        <Loading>{t('Preparing the preview…')}</Loading>
      )}
    </Region>
  );
}

function notLoaded(): never {
  throw new Error(t('The viewer could not be loaded.'));
}

/** An Office file or a TIFF, as a PDF. */
export function AsPdf({ source, url, fallback }: Props) {
  const { data, error, retry } = useLoad(
    useCallback(
      (signal: AbortSignal) =>
        Promise.all([fetchConverted(url, signal), import('./PdfView').catch(notLoaded)]),
      [url],
    ),
  );
  if (fallback && isRefused(error)) return fallback;
  if (!data) return <Pending source={source} error={error} retry={retry} />;
  const [blob, { PdfView }] = data;
  return (
    <>
      {fileType(source.name) === 'spreadsheet' && (
        <Omission>
          {t(
            'This is a printout. It leaves out hidden cells and all outside a print area. Download the file to see everything.',
          )}
        </Omission>
      )}
      <PdfView source={{ ...source, blob }} cutAt={CONVERTED_PAGES_MAX} />
    </>
  );
}

/** A spreadsheet, as a grid or as its printout. */
export function AsSheets({ source, url }: Props) {
  const [isPrintout, setPrintout] = useState(false);
  const { data, error, retry } = useLoad(
    useCallback(
      (signal: AbortSignal) => Promise.all([fetchData(url, signal), import('./SheetsView').catch(notLoaded)]),
      [url],
    ),
  );
  const printout = source.pdfUrl && <AsPdf source={source} url={source.pdfUrl} />;
  if (printout && isRefused(error) && !isApiError(error, 'protected')) return printout;
  if (!data) return <Pending source={source} error={error} retry={retry} />;
  const [content, { SheetsView }] = data;
  const sheets = content.kind === 'sheets' ? content.sheets : [];
  return (
    <>
      {isPrintout ? printout : <SheetsView name={source.name} sheets={sheets} pattern={source.highlight} />}
      {printout && (
        <div className="preview-bar">
          <Button
            variant="ghost"
            icon={isPrintout ? Table2 : Printer}
            onPress={() => setPrintout(!isPrintout)}
          >
            {isPrintout ? t('Show as table') : t('Print layout')}
          </Button>
        </div>
      )}
    </>
  );
}

export function AsMail({ source, url, fallback }: Props) {
  const { data, error, retry } = useLoad(
    useCallback(
      (signal: AbortSignal) => Promise.all([fetchData(url, signal), import('./MailView').catch(notLoaded)]),
      [url],
    ),
  );
  if (isRefused(error)) return fallback;
  if (!data) return <Pending source={source} error={error} retry={retry} />;
  const [mail, { MailView }] = data;
  return mail.kind === 'mail' && mail.messages.length > 0 ? (
    <MailView mail={mail} pattern={source.highlight} attachmentUrl={source.attachmentUrl} />
  ) : (
    fallback
  );
}
