import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatCount } from '../../../lib/format';
import { displayName, ErrorNotice, Notice } from '../../../ui';
import { admin, ChangeButton, ConfirmChange, refreshConsole, Section } from '../shared';

/** More names would push the buttons off the screen. */
const NAMES_MAX = 30;

function names(users: string[]): string {
  const shown = users.slice(0, NAMES_MAX).map(displayName).join(', ');
  return users.length > NAMES_MAX ? `${shown} and ${formatCount(users.length - NAMES_MAX, 'other')}` : shown;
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
      title="Directory check"
      description="Users who are gone, disabled or no longer mapped lose their access. It uses the saved settings."
      actions={
        <ChangeButton isPending={check.isPending} onPress={() => check.mutate()}>
          Check now
        </ChangeButton>
      }
    >
      <ErrorNotice error={check.error} />
      {result && (
        <div role="status">
          <Notice tone={heldBack.length > 0 ? 'warning' : 'accent'}>
            <p>
              Checked {formatCount(result.checked, 'user')}.
              {result.removed.length + result.updated.length + heldBack.length === 0 &&
                ' Nothing has changed.'}
            </p>
            {result.removed.length > 0 && <p>Lost access: {names(result.removed)}.</p>}
            {result.updated.length > 0 && <p>Changed groups or role: {names(result.updated)}.</p>}
            {heldBack.length > 0 && (
              <p>
                Held back: {names(heldBack)}. So many would lose their access or all their groups that the
                settings may be wrong.
              </p>
            )}
          </Notice>
        </div>
      )}
      {heldBack.length > 0 && (
        <div>
          <ChangeButton onPress={() => setIsConfirming(true)}>Apply anyway</ChangeButton>
        </div>
      )}
      {isConfirming && (
        <ConfirmChange
          title={`Apply the check to ${formatCount(heldBack.length, 'user')}?`}
          confirmLabel="Apply"
          onConfirm={() => run(true)}
          onClose={() => setIsConfirming(false)}
        >
          <p>These users lose their access or all their groups: {names(heldBack)}.</p>
          <p>
            The devices, keys and app passwords of users without access are deleted after seven days, or at
            once if their directory entry is disabled. Check the base DN, the user filter and the mappings
            first.
          </p>
        </ConfirmChange>
      )}
    </Section>
  );
}
