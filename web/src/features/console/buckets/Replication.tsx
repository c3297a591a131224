import { useState } from 'react';
import { Checkbox, displayName, Name, Notice, Select, TextField } from '../../../ui';
import { ChangeDialog, Loaded, useAdminQuery } from '../shared';
import type { Bucket } from './bucket';
import { RULE_COLUMNS, Rules, type RuleFormProps, type RuleKind } from './Rules';
import { textOf, toXml } from './xml';

const destinationOf = (rule: Element) =>
  (textOf(rule, 'Destination > Bucket') ?? '').replace(/^arn:aws:s3:(.+)::(.+)$/, '$2 on $1');

const KIND: RuleKind = {
  setting: 'replication',
  title: 'Replication rules',
  description: 'Copy new versions to a bucket in another Holdfast cluster. Both buckets need versioning.',
  root: 'ReplicationConfiguration',
  preamble: toXml({ Role: 'holdfast' }),
  columns: [
    ...RULE_COLUMNS,
    { title: 'Destination', cell: (rule) => <Name>{destinationOf(rule)}</Name> },
    {
      title: 'Delete markers',
      desktopOnly: true,
      cell: (rule) =>
        textOf(rule, 'DeleteMarkerReplication > Status') === 'Disabled' ? 'Not copied' : 'Copied',
    },
  ],
  removal: 'New versions are no longer copied. The copies at the destination stay.',
};

function ReplicationForm({ bucket, onAdd, onClose }: RuleFormProps) {
  const remotes = useAdminQuery('/v1/remotes', {});
  const [id, setId] = useState('');
  const [prefix, setPrefix] = useState('');
  const [chosen, setChosen] = useState<string>();
  const [target, setTarget] = useState(bucket.name);
  const [markers, setMarkers] = useState(false);
  const remote = chosen ?? remotes.data?.[0]?.name ?? '';
  const write = (rules: Element[]) =>
    toXml({
      Rule: {
        ID: id,
        Priority: String(1 + Math.max(0, ...rules.map((rule) => Number(textOf(rule, 'Priority') ?? 0)))),
        Status: 'Enabled',
        Filter: { Prefix: prefix },
        DeleteMarkerReplication: { Status: markers ? 'Enabled' : 'Disabled' },
        Destination: { Bucket: `arn:aws:s3:${remote}::${target.trim()}` },
      },
    });
  return (
    <ChangeDialog
      title="New replication rule"
      submitLabel="Add rule"
      isSubmitDisabled={!remote}
      done="Rule added"
      onSubmit={() => onAdd(write)}
      onClose={onClose}
    >
      <Loaded query={remotes}>
        {(all) =>
          all.length === 0 ? (
            <Notice>
              No other cluster is registered. Register one with{' '}
              <code className="inline-code">holdfast remote create</code> first.
            </Notice>
          ) : (
            <>
              <TextField label="Name" isRequired value={id} onChange={setId} />
              <TextField
                label="Prefix"
                hint="Leave it empty for all objects. Existing objects are not copied."
                value={prefix}
                onChange={setPrefix}
              />
              <Select
                label="Remote"
                value={remote}
                options={all.map(({ name, url }) => ({
                  value: name,
                  label: displayName(`${name} (${url})`),
                }))}
                onChange={setChosen}
              />
              <TextField label="Destination bucket" isRequired value={target} onChange={setTarget} />
              <Checkbox isSelected={markers} onChange={setMarkers}>
                Also copy delete markers
              </Checkbox>
            </>
          )
        }
      </Loaded>
    </ChangeDialog>
  );
}

export function Replication({ bucket }: { bucket: Bucket }) {
  return <Rules bucket={bucket} kind={KIND} form={ReplicationForm} />;
}
