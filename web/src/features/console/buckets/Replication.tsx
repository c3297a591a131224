import { useState } from 'react';
import { Checkbox, displayName, Name, Notice, Select, TextField } from '../../../ui';
import { ChangeDialog, Loaded, useAdminQuery } from '../shared';
import { Backlogs } from './Backlogs';
import type { Bucket } from './bucket';
import { Destinations } from './Destinations';
import { RULE_COLUMNS, Rules, type RuleFormProps, type RuleKind } from './Rules';
import { textOf, toXml } from './xml';

const destinationOf = (rule: Element) =>
  (textOf(rule, 'Destination > Bucket') ?? '').replace(/^arn:aws:s3:(.+)::(.+)$/, '$2 on $1');

const KIND: RuleKind = {
  setting: 'replication',
  title: 'Replication rules',
  description:
    'Copy new versions to a bucket in another cluster or S3 store. This bucket needs versioning, and so does a destination in Holdfast.',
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
  const [existing, setExisting] = useState(false);
  const remote = chosen ?? remotes.data?.[0]?.name ?? '';
  const write = (rules: Element[]) =>
    toXml({
      Rule: {
        ID: id,
        Priority: String(1 + Math.max(0, ...rules.map((rule) => Number(textOf(rule, 'Priority') ?? 0)))),
        Status: 'Enabled',
        Filter: { Prefix: prefix },
        DeleteMarkerReplication: { Status: markers ? 'Enabled' : 'Disabled' },
        ExistingObjectReplication: existing ? { Status: 'Enabled' } : undefined,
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
              No remote is registered. Register one with{' '}
              <code className="inline-code">holdfast remote create</code> first.
            </Notice>
          ) : (
            <>
              <TextField label="Name" isRequired value={id} onChange={setId} />
              <TextField
                label="Prefix"
                hint="Leave it empty for all objects."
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
              <Checkbox isSelected={existing} onChange={setExisting}>
                Also copy existing objects
              </Checkbox>
              <Checkbox isSelected={markers} onChange={setMarkers}>
                Also copy delete markers
              </Checkbox>
              {markers && (
                <Notice tone="warning">
                  If the destination has no versioning, a copied deletion is permanent.
                </Notice>
              )}
            </>
          )
        }
      </Loaded>
    </ChangeDialog>
  );
}

export function Replication({ bucket }: { bucket: Bucket }) {
  return (
    <>
      <Backlogs bucket={bucket} kind="replication" />
      <Rules bucket={bucket} kind={KIND} form={ReplicationForm} />
      {bucket.replication_rules > 0 && <Destinations bucket={bucket} />}
    </>
  );
}
