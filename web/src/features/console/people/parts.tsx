// The pieces that the pages of users and groups share.
import { ArrowLeft } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { Link } from 'react-aria-components';
import { LinkButton, Name } from '../../../ui';
import { ChangeButton } from '../shared';
import { userUrl } from './model';

export interface DialogProps {
  onClose: () => void;
}

interface DialogButtonProps extends Omit<Parameters<typeof ChangeButton>[0], 'onPress'> {
  dialog: (onClose: () => void) => ReactNode;
}

/** A button for a change that needs a dialog. */
export function DialogButton({ dialog, ...button }: DialogButtonProps) {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <ChangeButton {...button} onPress={() => setIsOpen(true)} />
      {isOpen && dialog(() => setIsOpen(false))}
    </>
  );
}

export function BackLink({ href, children }: { href: string; children: string }) {
  return (
    <LinkButton variant="ghost" icon={ArrowLeft} href={href}>
      {children}
    </LinkButton>
  );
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
