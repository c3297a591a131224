import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { LinkButton } from '../../ui';
import { EntryFrame } from './EntryFrame';

/** A page that only says how a request has ended. */
export function Outcome({ title, children }: { title: string; children: string }) {
  return (
    <EntryFrame title={title} description={children}>
      <LinkButton href={routes.home}>{t('Go to your files')}</LinkButton>
    </EntryFrame>
  );
}
