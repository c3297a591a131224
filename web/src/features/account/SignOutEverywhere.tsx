import { useState } from 'react';
import { api, unwrap } from '../../api';
import { signOut, UnsentNotice } from '../../app/sign-out';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { Button, FormDialog, Notice } from '../../ui';
import { Section } from './parts';

const signOutEverywhere = () =>
  signOut(
    () => location.assign(routes.home),
    () => unwrap(api.POST('/api/v1/account/sign-out-everywhere')),
  );

export function SignOutEverywhere() {
  const [confirming, setConfirming] = useState(false);
  return (
    <Section
      title={t('Lost a device or a key?')}
      description={t('End all your sessions, devices, app passwords and S3 keys at once.')}
      action={
        <Button variant="danger" onPress={() => setConfirming(true)}>
          {t('Sign out everywhere')}
        </Button>
      }
    >
      {confirming && (
        <FormDialog
          title={t('Sign out everywhere?')}
          submitLabel={t('Sign out')}
          danger
          onSubmit={signOutEverywhere}
          onClose={() => setConfirming(false)}
        >
          <p>
            {t(
              'All browsers and devices are signed out, including this one. Your password, files, shares and links stay.',
            )}
          </p>
          <Notice tone="warning">
            {t(
              'Your app passwords and S3 keys are deleted, also those of your IAM users. Backups and other programs that use them stop until you give them new ones.',
            )}
          </Notice>
          <UnsentNotice />
        </FormDialog>
      )}
    </Section>
  );
}
