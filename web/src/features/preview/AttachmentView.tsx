// One attachment of a mail, in place of the mail. It is shown like a copy on this device.
import { ArrowLeft, Download, EyeOff } from 'lucide-react';
import { useCallback } from 'react';
import { errorMessage } from '../../api/client';
import { startDownload } from '../../api/urls';
import { useBack } from '../../lib/back';
import { t } from '../../lib/i18n';
import { Button, displayName, EmptyState, IconButton, Name } from '../../ui';
import { fetchConverted, isRefused } from './converted';
import { localSource } from './source';
import { Loading, Region } from './states';
import { useLoad } from './useLoad';
import { Viewer } from './Viewer';

export interface Attachment {
  name: string;
  url: string;
}

/** An attachment without a name is listed by its media type. */
function fileName(name: string): string {
  const subtype = /^[a-z]+\/([a-z]+)$/.exec(name)?.[1];
  if (!subtype) return displayName(name);
  return `${t('Attachment')}.${subtype === 'calendar' ? 'ics' : subtype === 'plain' ? 'txt' : subtype}`;
}

export function AttachmentView({ name, url, onBack }: Attachment & { onBack: () => void }) {
  const {
    data: source,
    error,
    retry,
  } = useLoad(
    useCallback(
      async (signal: AbortSignal) => {
        const copy = await localSource(fileName(name), await fetchConverted(url, signal));
        const release = () => URL.revokeObjectURL(copy.url);
        if (signal.aborted) release();
        else signal.addEventListener('abort', release);
        return copy;
      },
      [name, url],
    ),
  );
  useBack(onBack);
  return (
    <>
      <div className="preview-attachment">
        <IconButton label={t('Back to the mail')} icon={ArrowLeft} onPress={onBack} autoFocus />
        <Name className="grow">{name}</Name>
        {source && (
          <IconButton
            label={t('Download attachment')}
            icon={Download}
            onPress={() => startDownload(source.url, source.name)}
          />
        )}
      </div>
      {source ? (
        <Viewer source={source} />
      ) : (
        <Region>
          {error ? (
            <EmptyState
              icon={EyeOff}
              title={t('The attachment cannot be opened')}
              actions={!isRefused(error) && <Button onPress={retry}>{t('Try again')}</Button>}
            >
              {errorMessage(error)}
            </EmptyState>
          ) : (
            <Loading />
          )}
        </Region>
      )}
    </>
  );
}
