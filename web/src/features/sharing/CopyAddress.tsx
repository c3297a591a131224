import { useQuery } from '@tanstack/react-query';
import { Link2, Send } from 'lucide-react';
import { api, unwrap, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { Button, IconButton } from '../../ui';
import { addressOf, copyAddress } from './copy';
import { canSendLinks, sendUrl } from './send';

export function CopyAddress({ space, path }: { space: Space; path: string }) {
  // Loaded beforehand, because Safari allows copying only directly after a click.
  const { data: entry, isError } = useQuery({
    queryKey: ['shared-entry', space.id, path],
    queryFn: () => unwrap(api.GET('/api/v1/files/entry', { params: { query: { space: space.id, path } } })),
    gcTime: 0,
  });
  if (isError) return null;
  return (
    <div className="row sharing-address">
      <Button
        icon={Link2}
        isDisabled={!entry}
        onPress={() => {
          if (entry) void copyAddress(entry, space);
        }}
      >
        {t('Copy link')}
      </Button>
      {canSendLinks && entry && (
        <IconButton
          variant="secondary"
          label={t('Send link')}
          icon={Send}
          onPress={() => sendUrl(addressOf(entry, space))}
        />
      )}
      <p className="muted small grow">{t('This link works only for people who have access.')}</p>
    </div>
  );
}
