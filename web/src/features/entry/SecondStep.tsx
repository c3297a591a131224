// The steps of a sign-in that follow the password.
import { lazy, Suspense, useState } from 'react';
import { t } from '../../lib/i18n';
import { Button, Skeleton, TextField } from '../../ui';
import { CodeField } from '../account/CodeField';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';

const AuthenticatorSetup = lazy(async () => ({ default: (await import('../account')).AuthenticatorSetup }));
const RecoveryCodes = lazy(async () => ({ default: (await import('../account')).RecoveryCodes }));

interface StepProps {
  request: { isPending: boolean; error: unknown };
  onSubmit: (code: string) => void;
  onBack: () => void;
}

export function CodeStep({ request, onSubmit, onBack }: StepProps) {
  const [code, setCode] = useState('');
  const [isRecovery, setIsRecovery] = useState(false);
  function toggle() {
    setCode('');
    setIsRecovery(!isRecovery);
  }
  return (
    <EntryFrame
      title={t('Two-step verification')}
      description={
        isRecovery
          ? t('Enter one of the recovery codes that you saved.')
          : t('Enter the code that your authenticator app shows.')
      }
    >
      <EntryForm submitLabel={t('Verify')} request={request} onSubmit={() => onSubmit(code)}>
        {isRecovery ? (
          <TextField
            label={t('Recovery code')}
            hint={t('If you have none left, an administrator can reset two-step verification.')}
            autoComplete="off"
            spellCheck="false"
            autoFocus
            isRequired
            value={code}
            onChange={setCode}
          />
        ) : (
          <CodeField value={code} onChange={setCode} autoFocus />
        )}
      </EntryForm>
      <div className="entry-choices">
        <Button variant="ghost" onPress={onBack}>
          {t('Back')}
        </Button>
        <Button variant="ghost" onPress={toggle}>
          {isRecovery ? t('Use the app') : t('Use a recovery code')}
        </Button>
      </div>
    </EntryFrame>
  );
}

export function EnrollmentStep(props: StepProps & { user: string; secret: string }) {
  const { user, secret, request, onSubmit, onBack } = props;
  const [code, setCode] = useState('');
  return (
    <EntryFrame title={t('Set up two-step verification')} description={t('Your administrator requires it.')}>
      <EntryForm submitLabel={t('Turn on and sign in')} request={request} onSubmit={() => onSubmit(code)}>
        <Suspense fallback={<Skeleton />}>
          <AuthenticatorSetup user={user} secret={secret} />
        </Suspense>
        <CodeField value={code} onChange={setCode} />
      </EntryForm>
      <Button variant="ghost" onPress={onBack}>
        {t('Back')}
      </Button>
    </EntryFrame>
  );
}

export function RecoveryCodesStep({ codes, onDone }: { codes: string[]; onDone: () => void }) {
  return (
    <EntryFrame title={t('Save your recovery codes')} description={t('Two-step verification is on.')}>
      <Suspense fallback={<Skeleton />}>
        <RecoveryCodes codes={codes} />
      </Suspense>
      <Button variant="primary" onPress={onDone}>
        {t('I have saved them')}
      </Button>
    </EntryFrame>
  );
}
