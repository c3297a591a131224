import { X, type LucideIcon } from 'lucide-react';
import { Link } from 'react-aria-components';
import { t } from '../lib/i18n';
import { routes, useLocation } from '../lib/router';
import { IconButton, Logo, Name } from '../ui';

interface NavLinkProps {
  href: string;
  icon: LucideIcon;
  detail?: string;
  children: string;
}

export function NavLink({ href, icon: Icon, detail, children }: NavLinkProps) {
  const here = useLocation();
  const target = new URL(href, here);
  const isCurrent =
    here.pathname === target.pathname && here.searchParams.get('space') === target.searchParams.get('space');
  return (
    <Link href={href} className="nav-link" aria-current={isCurrent ? 'page' : undefined}>
      <Icon size={18} aria-hidden />
      <Name className="grow">{children}</Name>
      {detail && <Name className="nav-detail">{detail}</Name>}
    </Link>
  );
}

export function SidebarTop({ onClose }: { onClose?: () => void }) {
  return (
    <div className="sidebar-top">
      <Link href={routes.homePage} className="brand">
        <Logo />
      </Link>
      {onClose && <IconButton label={t('Close navigation')} icon={X} onPress={onClose} />}
    </div>
  );
}
