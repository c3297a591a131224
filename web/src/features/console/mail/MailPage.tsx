import { Mail, Send } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatDuration, formatNumber, formatWhen } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { EmptyState, Notice, Page, TextField } from '../../../ui';
import {
  admin,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Facts,
  Loaded,
  Section,
  ServerMessage,
  useAdminQuery,
} from '../shared';
import { AlertGap, alertsArrive } from './AlertGap';
import type { Settings } from './settings';
import { SECURITY_OPTIONS, SettingsDialog } from './SettingsDialog';
import './mail.css';

const REFRESH_MS = 5000;

/** The server counts no further. */
const WAITING_MAX = 1000;

export function MailPage() {
  const query = useAdminQuery('/v1/mail', {}, { refreshMs: REFRESH_MS });
  return (
    <Page
      title={t('Mail')}
      description={t('For invitations, forgotten passwords, notifications and health alerts.')}
    >
      <Loaded query={query} rows={6}>
        {(mail) => (
          <>
            {!alertsArrive(mail) && (
              <Notice tone="warning">
                <AlertGap mail={mail} />
              </Notice>
            )}
            {mail.settings ? (
              <Server settings={mail.settings} recipients={mail.alert_recipients} />
            ) : (
              <NotSetUp />
            )}
            {(!!mail.settings || mail.queue.waiting > 0) && <Queue queue={mail.queue} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function NotSetUp() {
  const setUp = (
    <DialogButton variant="primary" dialog={(onClose) => <SettingsDialog onClose={onClose} />}>
      {t('Set up mail')}
    </DialogButton>
  );
  return (
    <EmptyState icon={Mail} title={t('No mail server is set up')} actions={setUp}>
      {t('Without one, you pass on invitation links yourself, and notifications appear only in the app.')}
    </EmptyState>
  );
}

function Server({ settings, recipients }: { settings: Settings; recipients: string[] }) {
  return (
    <Section
      title={t('Mail server')}
      actions={
        <>
          <DialogButton icon={Send} dialog={(onClose) => <TestDialog onClose={onClose} />}>
            {t('Send a test message')}
          </DialogButton>
          <DialogButton dialog={(onClose) => <SettingsDialog saved={settings} onClose={onClose} />}>
            {t('Change settings')}
          </DialogButton>
          <DialogButton dialog={(onClose) => <TurnOffDialog onClose={onClose} />}>
            {t('Turn off')}
          </DialogButton>
        </>
      }
    >
      <div className="mail-text">
        <Facts
          facts={[
            [t('SMTP server'), settings.host],
            [t('Port'), String(settings.port)],
            [t('Security'), SECURITY_OPTIONS.find(({ value }) => value === settings.security)?.label],
            [t('User name'), settings.username],
            [t('Token URL'), settings.oauth?.token_url],
            [t('Sender'), settings.from],
            [t('Address of this web app'), settings.web_url],
            [t('Alerts go to'), recipients.length > 0 && recipients.join(', ')],
            [t('Bundling time'), formatDuration(settings.bundle_seconds)],
          ]}
        />
      </div>
    </Section>
  );
}

function Queue({ queue }: { queue: AdminSchemas['MailQueueShown'] }) {
  const { waiting, oldest_ms, last_error, last_error_ms, last_sent_ms, failed } = queue;
  // The server keeps the last error after a later success.
  const isCurrent = (last_error_ms ?? 0) > (last_sent_ms ?? 0);
  const error = last_error && <ServerMessage>{last_error}</ServerMessage>;
  return (
    <Section title={t('Queue')} description={t('Mail waits here while the mail server is unreachable.')}>
      <div className="stack mail-text">
        {error && isCurrent && <Notice tone="warning">{error}</Notice>}
        <Facts
          facts={[
            [t('Waiting'), formatNumber(waiting) + (waiting >= WAITING_MAX ? '+' : '')],
            [t('Waiting since'), oldest_ms != null && formatWhen(oldest_ms)],
            [t('Last sent'), last_sent_ms == null ? t('Never') : formatWhen(last_sent_ms)],
            [t('Undeliverable'), formatNumber(failed)],
            [t('Last failure'), last_error_ms != null && formatWhen(last_error_ms)],
            [t('Last error'), !isCurrent && error],
          ]}
        />
      </div>
    </Section>
  );
}

function TestDialog({ onClose }: { onClose: () => void }) {
  const [text, setText] = useState('');
  const address = text.trim();
  return (
    <ChangeDialog
      title={t('Send a test message')}
      submitLabel={t('Send')}
      onSubmit={() => admin.POST('/v1/mail/test', { body: { to: address } })}
      done={t('The mail server accepted the message to {address}.', { address })}
      onClose={onClose}
    >
      <TextField
        label={t('Recipient')}
        type="email"
        autoComplete="email"
        value={text}
        onChange={setText}
        isRequired
        autoFocus
      />
    </ChangeDialog>
  );
}

function TurnOffDialog({ onClose }: { onClose: () => void }) {
  return (
    <ConfirmChange
      title={t('Turn off mail?')}
      confirmLabel={t('Turn off')}
      onConfirm={() => admin.DELETE('/v1/mail')}
      done={t('Mail is turned off.')}
      onClose={onClose}
    >
      {t(
        'The settings are deleted, and users can no longer reset their own passwords. Queued mail waits until mail is set up again.',
      )}
    </ConfirmChange>
  );
}
