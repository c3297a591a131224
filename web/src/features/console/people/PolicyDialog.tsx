import { useState, type ReactNode } from 'react';
import type { AdminSchemas } from '../../../api';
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
      title={policy ? `Policy “${displayName(name)}”` : 'New policy'}
      submitLabel="Save"
      wide
      onSubmit={() => onSave({ name: name.trim(), document })}
      done="The policy is saved."
      onClose={onClose}
    >
      {warning}
      {!policy && (
        <TextField
          label="Policy name"
          hint="A policy that has this name already is replaced."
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
  const verb = useCanChange() ? 'Edit' : 'View';
  return (
    <>
      <Button aria-label={`${verb} ${displayName(policy.name)}`} onPress={() => setIsOpen(true)}>
        {verb}
      </Button>
      {isOpen && <PolicyDialog policy={policy} onSave={onSave} onClose={() => setIsOpen(false)} />}
    </>
  );
}
