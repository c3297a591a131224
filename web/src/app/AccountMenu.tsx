import { CircleQuestionMark, LogOut, Monitor, Moon, Sun, UserRound } from 'lucide-react';
import type { Profile } from '../api';
import { t } from '../lib/i18n';
import { helpUrl } from '../lib/manual';
import { usePreference } from '../lib/preference';
import { routes, useLocation } from '../lib/router';
import { theme } from '../lib/theme';
import { Button, displayName, Menu, MenuChoice, MenuItem, MenuSeparator } from '../ui';
import { useSignOut } from './sign-out';

const THEMES = [
  { value: 'system', label: t('System'), icon: Monitor },
  { value: 'light', label: t('Light'), icon: Sun },
  { value: 'dark', label: t('Dark'), icon: Moon },
] as const;

export function AccountMenu({ user }: { user: Profile }) {
  const name = displayName(user.display_name || user.name);
  const { pathname } = useLocation();
  const signOut = useSignOut(() => location.assign(routes.home));
  const trigger = (
    <Button variant="ghost" className="account-button" aria-label={t('Account menu: {name}', { name })}>
      <span className="avatar tone-accent" data-initial={Array.from(name)[0]?.toUpperCase()} aria-hidden />
      <span className="truncate desktop-only">{name}</span>
    </Button>
  );
  return (
    <>
      <Menu trigger={trigger}>
        <MenuItem icon={UserRound} href={routes.account}>
          {t('Account')}
        </MenuItem>
        <MenuItem icon={CircleQuestionMark} href={helpUrl(pathname)} target="_blank">
          {t('Help')}
        </MenuItem>
        <MenuSeparator />
        <MenuChoice label={t('Theme')} value={usePreference(theme)} options={THEMES} onChange={theme.set} />
        <MenuSeparator />
        <MenuItem icon={LogOut} onAction={signOut.start}>
          {t('Sign out')}
        </MenuItem>
      </Menu>
      {signOut.question}
    </>
  );
}
