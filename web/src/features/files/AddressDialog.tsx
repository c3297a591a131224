import { useQuery } from '@tanstack/react-query';
import type { Space } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { CopyField, Dialog, Skeleton } from '../../ui';
import { addressQuery } from './address';

export interface Address {
  /** Absent for the root of a space. */
  id?: string;
  /** The address with the user's own names for the space and the path. */
  url: string;
}

export function AddressDialog({ space, id, url, onClose }: Address & { space: Space; onClose: () => void }) {
  // The id alone does not reveal the folders above a share. During an upgrade, the server cannot resolve it yet.
  const lookup = useQuery({ ...addressQuery(id ?? ''), enabled: id !== undefined });
  return (
    <Dialog title={t('Copy link')} onClose={onClose}>
      <p>
        {t('This link works only for people who already have access and are signed in. It keeps working after a rename, or a move within the space.')}
      </p>
      {lookup.isLoading ? (
        <Skeleton rows={1} />
      ) : (
        <CopyField
          label={t('Address')}
          value={location.origin + (id !== undefined && lookup.isSuccess ? routes.byId(id) : url)}
          hint={space.role === 'owner' ? t('It is not a public link. To give access or to create one, use Share.') : t('It is not a public link.')}
        />
      )}
    </Dialog>
  );
}
