import { useQuery } from '@tanstack/react-query';
import type { Space } from '../../api';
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
    <Dialog title="Copy address" onClose={onClose}>
      <p>
        This address works only for people who already have access and are signed in. It keeps working after a
        rename, or a move within the space.
      </p>
      {lookup.isLoading ? (
        <Skeleton rows={1} />
      ) : (
        <CopyField
          label="Address"
          value={location.origin + (id !== undefined && lookup.isSuccess ? routes.byId(id) : url)}
          hint={`It is not a public link.${space.role === 'owner' ? ' To give access or to create one, use Share.' : ''}`}
        />
      )}
    </Dialog>
  );
}
