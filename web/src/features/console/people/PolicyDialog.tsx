import { useState, type ReactNode } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Button, displayName, TextField } from '../../../ui';
import { ChangeDialog, PolicyEditor, useCanChange } from '../shared';
import type { DialogProps } from './parts';

export type Policy = AdminSchemas['PolicyShown'];

const EXAMPLE = JSON.stringify(
  {
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Action: ['s3:GetObject', 's3:ListBucket'],
        Resource: ['arn:aws:s3:::my-bucket', 'arn:aws:s3:::my-bucket/*'],
      },
    ],
  },
  null,
  2,
);

interface PolicyDialogProps extends DialogProps {
  /** Leave it out for a new policy. */
  policy?: Policy;
  warning?: ReactNode;
  onSave: (policy: Policy) => Promise<unknown>;
}

export function PolicyDialog({ policy, warning, onSave, onClose }: PolicyDialogProps) {
  const [name, setName] = useState(policy?.name ?? '');
  const [document, setDocument] = useState(policy?.document ?? EXAMPLE);
  return (
    <ChangeDialog
      title={policy ? t('Policy “{name}”', { name: displayName(name) }) : t('New policy')}
      submitLabel={t('Save')}
      wide
      onSubmit={() => onSave({ name: name.trim(), document })}
      done={t('The policy is saved.')}
      onClose={onClose}
    >
      {warning}
      {!policy && (
        <TextField
          label={t('Policy name')}
          hint={t('A policy that has this name already is replaced.')}
          autoComplete="off"
          value={name}
          onChange={setName}
          isRequired
          autoFocus
        />
      )}
      <PolicyEditor value={document} onChange={setDocument} />
    </ChangeDialog>
  );
}

/** Opens an existing policy. A read-only administrator can only look at it. */
export function OpenPolicyButton({ policy, onSave }: Required<Pick<PolicyDialogProps, 'policy' | 'onSave'>>) {
  const [isOpen, setIsOpen] = useState(false);
  const canChange = useCanChange();
  const name = displayName(policy.name);
  return (
    <>
      <Button
        aria-label={canChange ? t('Edit {name}', { name }) : t('View {name}', { name })}
        onPress={() => setIsOpen(true)}
      >
        {canChange ? t('Edit') : t('View')}
      </Button>
      {isOpen && <PolicyDialog policy={policy} onSave={onSave} onClose={() => setIsOpen(false)} />}
    </>
  );
}
