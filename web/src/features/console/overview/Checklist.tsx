// What a new server still needs. Each step follows the server's state.
import { Circle, CircleCheck } from 'lucide-react';
import type { ReactNode } from 'react';
import { Link } from 'react-aria-components';
import { rich, t } from '../../../lib/i18n';
import { preference, usePreference } from '../../../lib/preference';
import { routes } from '../../../lib/router';
import { Button, LinkButton } from '../../../ui';
import { ships } from '../backup/backup';
import { useHealth } from '../health/health';
import { AlertGap, alertsArrive } from '../mail/AlertGap';
import { Section, useAdminQuery, useCanChange } from '../shared';

const visibility = preference('checklist', ['shown', 'dismissed']);

interface Step {
  title: string;
  /** Undefined while the state is unknown. */
  isDone: boolean | undefined;
  advice: ReactNode;
  link?: [label: string, href: string];
}

const code = (text: string) => <code className="inline-code">{text}</code>;

/** No steps until all requests have ended. A step whose request failed is left out. */
function useSteps(): Step[] {
  const health = useHealth();
  const durability = useAdminQuery('/v1/durability', {});
  const mail = useAdminQuery('/v1/mail', {});
  const backup = useAdminQuery('/v1/backup', {});
  const users = useAdminQuery('/v1/users', { query: { limit: 2 } });
  const teams = useAdminQuery('/v1/team-spaces', { query: { limit: 1 } });
  if (![health, durability, mail, backup, users, teams].every(({ isFetched }) => isFetched)) return [];
  const steps: Step[] = [
    {
      title: t('Use separate disks'),
      isDone: durability.data && durability.data.most_shards_on_a_disk <= 1,
      advice: rich(
        'Several storage devices share one disk, so its failure can lose files. Give each {device} in the configuration its own disk, and start the server with {command}.',
        { device: code('[[device]]'), command: code('holdfast server --config FILE') },
      ),
      link: [t('Show topology'), routes.topology],
    },
    {
      title: t('Turn on HTTPS'),
      // Only the browser knows whether a reverse proxy provides it.
      isDone:
        location.protocol === 'https:' &&
        !health.data?.reasons.some((reason) => reason.code === 'acme_pending'),
      advice: rich(
        'Without it, passwords and files cross the network unencrypted. Set {setting} in the configuration for a free certificate, or use a reverse proxy. Then open this page over HTTPS.',
        { setting: code('acme_domains') },
      ),
    },
    {
      title: t('Connect a mail server'),
      isDone: mail.data && alertsArrive(mail.data),
      advice: mail.data && <AlertGap mail={mail.data} />,
      link: [t('Set up mail'), routes.mail],
    },
    {
      title: t('Turn on the backup'),
      isDone: backup.data && ships(backup.data),
      advice: t('A copy in another place survives a fire, a theft or ransomware.'),
      link: [t('Show backup'), routes.backup],
    },
    {
      title: t('Add the first people'),
      isDone: users.data && users.data.length > 1,
      advice: t('Each user gets a space for their own files.'),
      link: [t('Show users'), routes.users],
    },
    {
      title: t('Create a team space'),
      isDone: teams.data && teams.data.length > 0,
      advice: rich(
        'It holds the files that a team shares. People from outside can be invited as <link>guests</link>.',
        { link: (text) => <Link href={routes.guests}>{text}</Link> },
      ),
      link: [t('Show team spaces'), routes.teams],
    },
  ];
  return steps.filter(({ isDone }) => isDone !== undefined);
}

function Steps() {
  const steps = useSteps();
  const done = steps.filter(({ isDone }) => isDone).length;
  if (done === steps.length) return null;
  return (
    <Section
      title={t('Set up your server')}
      description={t(
        '{done, number} of {count, number} done. You can already try it out with your own files.',
        {
          done,
          count: steps.length,
        },
      )}
      actions={
        <>
          <LinkButton href={routes.home}>{t('Go to your files')}</LinkButton>
          <Button variant="ghost" onPress={() => visibility.set('dismissed')}>
            {t('Dismiss')}
          </Button>
        </>
      }
    >
      <ul className="list checklist">
        {steps.map(({ title, isDone, advice, link }) => (
          <li key={title} className="reason">
            {isDone ? (
              <CircleCheck className="checklist-done" size={20} role="img" aria-label={t('Done')} />
            ) : (
              <Circle className="muted" size={20} aria-hidden />
            )}
            <div className="reason-text">
              <h3 className={isDone ? 'muted' : undefined}>{title}</h3>
              {!isDone && <p className="muted small">{advice}</p>}
            </div>
            {!isDone && link && (
              <Link href={link[1]} className="small">
                {link[0]}
              </Link>
            )}
          </li>
        ))}
      </ul>
    </Section>
  );
}

export function Checklist() {
  const isShown = usePreference(visibility) === 'shown';
  return useCanChange() && isShown ? <Steps /> : null;
}
