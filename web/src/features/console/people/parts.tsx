// The pieces that the pages of users and groups share.
import { Link } from 'react-aria-components';
import { Name } from '../../../ui';
import { userUrl } from './model';

export interface DialogProps {
  onClose: () => void;
}

export function UserLink({ user }: { user: { name: string; display_name: string } }) {
  return (
    <>
      <Link href={userUrl(user.name)}>
        <Name>{user.name}</Name>
      </Link>
      {user.display_name && user.display_name !== user.name && (
        <Name className="muted small">{user.display_name}</Name>
      )}
    </>
  );
}
