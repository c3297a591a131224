import { t } from '../../../lib/i18n';
import { Notice, Page } from '../../../ui';
import { admin, ConfirmChange, DialogButton, Loaded, useAdminQuery } from '../shared';
import { GatewayIndex } from './GatewayIndex';
import { UnreadableFiles } from './UnreadableFiles';

function RebuildDialog({ onClose }: { onClose: () => void }) {
  return (
    <ConfirmChange
      title={t('Rebuild the search index?')}
      confirmLabel={t('Rebuild index')}
      done={t('The rebuild was requested')}
      onConfirm={() => admin.POST('/v1/search/rebuild')}
      onClose={onClose}
    >
      <p>{t('All gateways discard the index and read the files again. This can take hours.')}</p>
      <p>{t('Until then, search finds files by name, but misses some contents. No file is changed.')}</p>
    </ConfirmChange>
  );
}

export function SearchPage() {
  const query = useAdminQuery('/v1/search', {}, { refreshMs: 5000 });
  const isUsed = query.data?.gateways.some(({ state }) => state !== 'off' && state !== 'waiting_for_upgrade');
  return (
    <Page
      title={t('Search')}
      description={t('The index of file names and contents, as each gateway last reported it.')}
      actions={
        <DialogButton isDisabled={!isUsed} dialog={(onClose) => <RebuildDialog onClose={onClose} />}>
          {t('Rebuild index')}
        </DialogButton>
      }
    >
      <Loaded query={query} rows={6}>
        {({ gateways, unreadable }) => (
          <div className="stack">
            {gateways.length === 0 && <Notice>{t('No gateway has reported on its index yet.')}</Notice>}
            {gateways.map((gateway) => (
              <GatewayIndex key={gateway.host} gateway={gateway} />
            ))}
            {isUsed && <UnreadableFiles files={unreadable} />}
          </div>
        )}
      </Loaded>
    </Page>
  );
}
