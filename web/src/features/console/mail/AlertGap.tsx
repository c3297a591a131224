import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { rich, t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';

type Mail = AdminSchemas['MailShown'];

export const alertsArrive = (mail: Mail) => Boolean(mail.settings) && mail.alert_recipients.length > 0;

/** Says why alerts would reach nobody. */
export function AlertGap({ mail }: { mail: Mail }) {
  return (
    <>
      {t('Alerts about failed disks and other faults reach nobody.')}{' '}
      {!mail.settings && `${t('No mail server is set up.')} `}
      {mail.alert_recipients.length === 0 &&
        rich(
          'No administrator has an email address and health mail turned on. <link>Give an administrator an address</link>.',
          { link: (text) => <Link href={routes.users}>{text}</Link> },
        )}
    </>
  );
}
