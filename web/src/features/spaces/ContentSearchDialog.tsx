import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { api, unwrap, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { Checkbox, ErrorNotice, FormDialog, Notice, Skeleton, toast } from '../../ui';

export function ContentSearchDialog({ space, onClose }: { space: Space; onClose: () => void }) {
  const { data: setting, error } = useQuery({
    queryKey: ['content-search', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/content-search', { params: { query: { space: space.id } } })),
    gcTime: 0,
  });
  const [choice, setChoice] = useState<boolean>();
  const enabled = choice ?? setting?.enabled;

  async function save() {
    if (enabled === setting?.enabled) return;
    await unwrap(api.PUT('/api/v1/content-search', { body: { space: space.id, enabled } }));
    toast(enabled ? t('Search inside files is on.') : t('Search inside files is off.'));
  }

  return (
    <FormDialog
      title={t('Search inside files')}
      submitLabel={t('Save')}
      isSubmitDisabled={!setting?.may_change}
      onSubmit={save}
      onClose={onClose}
    >
      <ErrorNotice error={error} />
      {!setting && !error && <Skeleton rows={2} />}
      {setting && (
        <>
          <Checkbox isSelected={enabled === true} isDisabled={!setting.may_change} onChange={setChoice}>
            {t('Find words inside the files of this space')}
          </Checkbox>
          <p className="muted">
            {t('People find only the files that they may open. Names are always searched.')}
          </p>
          {setting.is_encrypted && (
            <Notice tone="warning">
              {t(
                'This space is encrypted. While this is on, the text of its files is stored unencrypted in the search index on the server.',
              )}
            </Notice>
          )}
        </>
      )}
    </FormDialog>
  );
}
