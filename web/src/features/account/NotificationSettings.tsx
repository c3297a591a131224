import { useMutation, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import type { Profile, Schemas } from '../../api';
import { rich, t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { Checkbox, ErrorState, Notice, Skeleton, toastError } from '../../ui';
import { Section } from './parts';
import { changePreferences, preferencesQuery } from './preferences';

type Channels = Schemas['NotificationChannels'];

const KINDS = [
  ['shares', t('Shares with me')],
  ['mentions', t('Mentions of me')],
  ['comments', t('Comments on my files and in my discussions')],
  ['uploads', t('Uploads through my links, and new files in folders that I follow')],
  ['quota', t('Storage that is nearly full')],
  ['health', t('Changes in the health of the cluster')],
] as const;

export function NotificationSettings({ user }: { user: Profile }) {
  const { data, error, refetch } = useQuery(preferencesQuery);
  if (!data) return error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton />;
  return (
    <Section
      title={t('Notifications')}
      description={t('Choose which notifications you get, and where. Changes are saved at once.')}
    >
      {!data.mail_available && (
        <Notice>
          {t(
            'This server sends no email. Your choices for email apply once an administrator sets up a mail server.',
          )}
        </Notice>
      )}
      {data.mail_available && !data.has_address && (
        <Notice tone="warning">
          {user.external
            ? t('You get no email, because your account has no address. Ask your administrator to add one.')
            : rich(
                'You get no email, because your account has no confirmed address. <link>Add an address</link>.',
                {
                  link: (text) => <Link href={routes.account}>{text}</Link>,
                },
              )}
        </Notice>
      )}
      <table className="channels">
        <thead>
          <tr>
            <th scope="col">{t('Notify me of')}</th>
            <th scope="col">{t('In the app')}</th>
            <th scope="col">{t('By email')}</th>
          </tr>
        </thead>
        <tbody>
          {KINDS.filter(
            ([kind]) => (kind !== 'health' || user.role) && (kind !== 'quota' || !user.guest),
          ).map(([kind, label]) => (
            <KindRow key={kind} kind={kind} label={label} stored={data[kind]} />
          ))}
        </tbody>
      </table>
    </Section>
  );
}

function KindRow({
  kind,
  label,
  stored,
}: {
  kind: (typeof KINDS)[number][0];
  label: string;
  stored: Channels;
}) {
  // The choice that is being saved. The boxes show it at once.
  const [draft, setDraft] = useState<Channels>();
  const save = useMutation({
    mutationFn: (channels: Channels) => changePreferences({ [kind]: channels }),
    // Saves run one after the other, so that the last choice wins.
    scope: { id: 'preferences' },
    onError: toastError,
  });
  const shown = draft ?? stored;
  function change(channels: Channels) {
    setDraft(channels);
    save.mutate(channels, { onSettled: () => setDraft(undefined) });
  }
  return (
    <tr>
      <th scope="row">{label}</th>
      <td>
        {kind !== 'health' && (
          <Checkbox
            aria-label={t('{kind}: in the app', { kind: label })}
            isSelected={shown.app}
            onChange={(app) => change({ ...shown, app })}
          />
        )}
      </td>
      <td>
        <Checkbox
          aria-label={t('{kind}: by email', { kind: label })}
          isSelected={shown.mail}
          onChange={(mail) => change({ ...shown, mail })}
        />
      </td>
    </tr>
  );
}
