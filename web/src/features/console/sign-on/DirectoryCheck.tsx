import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { displayName, ErrorNotice, Notice } from '../../../ui';
import { admin, ChangeButton, ConfirmChange, refreshConsole, Section } from '../shared';

/** More names would push the buttons off the screen. */
const NAMES_MAX = 30;

function names(users: string[]): string {
  const shown = users.slice(0, NAMES_MAX).map(displayName).join(', ');
  return users.length > NAMES_MAX
    ? t('{names} and {count, plural, one {# other} other {# others}}', {
        count: users.length - NAMES_MAX,
        names: shown,
      })
    : shown;
}

export function DirectoryCheck() {
  const [isConfirming, setIsConfirming] = useState(false);
  const [result, setResult] = useState<AdminSchemas['DirectoryCheck']>();
  async function run(force: boolean) {
    setResult(await unwrap(admin.POST('/v1/sign-on/check', { body: { force } })));
  }
  const check = useMutation({
    mutationFn: () => run(false),
    onMutate: () => setResult(undefined),
    onSettled: refreshConsole,
  });
  const heldBack = result?.held_back ?? [];
  return (
    <Section
      title={t('Directory check')}
      description={t(
        'Users who are gone, disabled or no longer mapped lose their access. It uses the saved settings.',
      )}
      actions={
        <ChangeButton isPending={check.isPending} onPress={() => check.mutate()}>
          {t('Check now')}
        </ChangeButton>
      }
    >
      <ErrorNotice error={check.error} />
      {result && (
        <div role="status">
          <Notice tone={heldBack.length > 0 ? 'warning' : 'accent'}>
            <p>
              {t('Checked {count, plural, one {# user} other {# users}}.', { count: result.checked })}{' '}
              {result.removed.length + result.updated.length + heldBack.length === 0 &&
                t('Nothing has changed.')}
            </p>
            {result.removed.length > 0 && (
              <p>{t('Lost access: {names}.', { names: names(result.removed) })}</p>
            )}
            {result.updated.length > 0 && (
              <p>{t('Changed groups or role: {names}.', { names: names(result.updated) })}</p>
            )}
            {heldBack.length > 0 && (
              <p>
                {t(
                  'Held back: {names}. So many would lose their access or all their groups that the settings may be wrong.',
                  { names: names(heldBack) },
                )}
              </p>
            )}
          </Notice>
        </div>
      )}
      {heldBack.length > 0 && (
        <div>
          <ChangeButton onPress={() => setIsConfirming(true)}>{t('Apply anyway')}</ChangeButton>
        </div>
      )}
      {isConfirming && (
        <ConfirmChange
          title={t('Apply the check to {count, plural, one {# user} other {# users}}?', {
            count: heldBack.length,
          })}
          confirmLabel={t('Apply')}
          onConfirm={() => run(true)}
          onClose={() => setIsConfirming(false)}
        >
          <p>
            {t('These users lose their access or all their groups: {names}.', { names: names(heldBack) })}
          </p>
          <p>
            {t(
              'The devices, keys and app passwords of users without access are deleted after seven days, or at once if their directory entry is disabled. Check the base DN, the user filter and the mappings first.',
            )}
          </p>
        </ConfirmChange>
      )}
    </Section>
  );
}
