import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { CircleAlert, Download, Lock } from 'lucide-react';
import { useLayoutEffect } from 'react';
import { ApiError } from '../api';
import { usePageTitle } from '../lib/hooks';
import { t } from '../lib/i18n';
import { Button, EmptyState, ErrorState, LinkButton, ProgressBar, Skeleton } from '../ui';
import { FilePage } from './FilePage';
import { FolderPage } from './FolderPage';
import type { LinkFacts } from './model';
import { pageQuery, restoreScroll, useAddress } from './navigation';
import { Frame } from './parts';
import { UploadPage, type Draft } from './UploadPage';

/** The password is needed, the link or file is gone, or no download is left. */
const REFUSALS = [403, 404, 410];

export function LinkApp({ link, draft }: { link: LinkFacts; draft: Draft }) {
  const address = useAddress();
  const query = useQuery({ ...pageQuery(address), placeholderData: keepPreviousData });
  const { data: model, error, isPlaceholderData } = query;
  const refusal = error instanceof ApiError && REFUSALS.includes(error.status) ? error.status : undefined;

  useLayoutEffect(() => {
    if (!isPlaceholderData) restoreScroll(address);
  }, [address, isPlaceholderData]);

  // An upload's list and receipt stay on the screen when the link ends.
  if (model?.page === 'upload') return <UploadPage model={model} draft={draft} refusal={refusal} />;
  if (refusal) return <Refusal status={refusal} link={link} address={address} />;
  if (!model)
    return <Frame>{error ? <ErrorState error={error} onRetry={query.refetch} /> : <Skeleton />}</Frame>;
  return (
    <>
      {model.page === 'folder' ? <FolderPage key={model.url} model={model} /> : <FilePage model={model} />}
      {isPlaceholderData && (
        <div className="link-loading">
          <ProgressBar label={t('Loading')} />
        </div>
      )}
    </>
  );
}

function Refusal({ status, link, address }: { status: number; link: LinkFacts; address: string }) {
  usePageTitle(link.title);
  const isBelowTop = link.is_folder && address.replace(/\/?(\?.*)?$/, '') !== link.url;
  return (
    <Frame>
      <h1 className="visually-hidden">{link.title}</h1>
      <div role="alert">
        {status === 403 && (
          <EmptyState
            icon={Lock}
            title={t('This link needs its password again')}
            actions={
              <Button variant="primary" onPress={() => location.reload()}>
                {t('Enter the password')}
              </Button>
            }
          />
        )}
        {status === 410 && (
          <EmptyState icon={Download} title={t('This link has no downloads left')}>
            {t('Downloads that have started continue. For more, ask the sender for a new link.')}
          </EmptyState>
        )}
        {status === 404 && (
          <EmptyState
            icon={CircleAlert}
            title={t('This link is not available')}
            actions={isBelowTop && <LinkButton href={link.url}>{t('Open the shared folder')}</LinkButton>}
          >
            {t('The link has expired or was removed, or its file is gone. Ask the sender for a new one.')}
          </EmptyState>
        )}
      </div>
    </Frame>
  );
}
