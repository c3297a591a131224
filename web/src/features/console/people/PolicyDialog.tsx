import { useState } from 'react';
import { displayName, TextField } from '../../../ui';
import { ChangeDialog, PolicyEditor } from '../shared';
import type { DialogProps } from './parts';

export interface Policy {
  name: string;
  document: string;
}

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
  onSave: (policy: Policy) => Promise<unknown>;
}

export function PolicyDialog({ policy, onSave, onClose }: PolicyDialogProps) {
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
