import { useState } from 'react';
import { formatCount } from '../../../lib/format';
import { Notice, TextField } from '../../../ui';
import { ChangeDialog } from '../shared';
import type { Bucket } from './bucket';
import { RULE_COLUMNS, Rules, type RuleFormProps, type RuleKind } from './Rules';
import { textOf, toXml } from './xml';

function when(action: Element): string {
  const days = textOf(action, 'Days, NoncurrentDays, DaysAfterInitiation');
  const date = textOf(action, 'Date');
  const kept = textOf(action, 'NewerNoncurrentVersions');
  const time = days ? ` after ${formatCount(Number(days), 'day')}` : date ? ` on ${date.slice(0, 10)}` : '';
  return kept ? `${time}, except the newest ${kept}` : time;
}

function describe(action: Element): string | undefined {
  const storageClass = textOf(action, 'StorageClass') ?? '';
  const verb = {
    Expiration: textOf(action, 'Days, Date')
      ? 'Delete objects'
      : textOf(action, 'ExpiredObjectDeleteMarker') === 'true' && 'Remove expired delete markers',
    NoncurrentVersionExpiration: 'Delete old versions',
    Transition: `Move objects to ${storageClass}`,
    NoncurrentVersionTransition: `Move old versions to ${storageClass}`,
    AbortIncompleteMultipartUpload: 'Abort unfinished uploads',
  }[action.localName];
  return verb ? verb + when(action) : undefined;
}

const KIND: RuleKind = {
  setting: 'lifecycle',
  title: 'Lifecycle rules',
  description:
    'Delete objects, old versions and unfinished uploads by age. The rules run every hour, or at least once a day in a large bucket.',
  root: 'LifecycleConfiguration',
  columns: [
    ...RULE_COLUMNS,
    {
      title: 'Effect',
      cell: (rule) =>
        Array.from(rule.children, describe).map((text, index) => text && <p key={index}>{text}</p>),
    },
  ],
  removal: 'What the rule would delete is kept from now on, and keeps its space.',
};

function LifecycleForm({ onAdd, onClose }: RuleFormProps) {
  const [id, setId] = useState('');
  const [prefix, setPrefix] = useState('');
  const [objects, setObjects] = useState('');
  const [versions, setVersions] = useState('');
  const [uploads, setUploads] = useState('');
  const rule = toXml({
    Rule: {
      ID: id,
      Status: 'Enabled',
      Filter: { Prefix: prefix },
      Expiration: objects ? { Days: objects } : undefined,
      NoncurrentVersionExpiration: versions ? { NoncurrentDays: versions } : undefined,
      AbortIncompleteMultipartUpload: uploads ? { DaysAfterInitiation: uploads } : undefined,
    },
  });
  const deletes = Boolean(objects || versions);
  return (
    <ChangeDialog
      title="New lifecycle rule"
      submitLabel="Add rule"
      danger={deletes}
      isSubmitDisabled={!deletes && !uploads}
      done="Rule added"
      onSubmit={() => onAdd(() => rule)}
      onClose={onClose}
    >
      <TextField label="Name" isRequired autoFocus value={id} onChange={setId} />
      <TextField label="Prefix" hint="Leave it empty for all objects." value={prefix} onChange={setPrefix} />
      <TextField
        label="Delete objects after (days)"
        type="number"
        min={1}
        value={objects}
        onChange={setObjects}
      />
      <TextField
        label="Delete old versions after (days)"
        type="number"
        min={1}
        value={versions}
        onChange={setVersions}
      />
      <TextField
        label="Abort unfinished uploads after (days)"
        type="number"
        min={1}
        value={uploads}
        onChange={setUploads}
      />
      {deletes && (
        <Notice tone="warning">
          The rule also applies to existing data. What is already old enough is deleted within about an hour.
        </Notice>
      )}
    </ChangeDialog>
  );
}

export function Lifecycle({ bucket }: { bucket: Bucket }) {
  return <Rules bucket={bucket} kind={KIND} form={LifecycleForm} />;
}
