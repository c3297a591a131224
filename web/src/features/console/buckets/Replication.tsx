import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { Button, Checkbox, displayName, Name, Notice, Select, TextField } from '../../../ui';
import { RemoteDialog } from '../integrations/Remotes';
import { ChangeDialog, Loaded, useAdminQuery } from '../shared';
import { Backlogs } from './Backlogs';
import { ROOT_OWNER, type Bucket } from './bucket';
import { Destinations } from './Destinations';
import { RULE_COLUMNS, Rules, type RuleFormProps, type RuleKind } from './Rules';
import { textOf, toXml } from './xml';

function destinationOf(rule: Element): string {
  const arn = textOf(rule, 'Destination > Bucket') ?? '';
  const [, remote, bucket] = /^arn:aws:s3:(.+)::(.+)$/.exec(arn) ?? [];
  return remote && bucket ? t('{bucket} on {remote}', { bucket, remote }) : arn;
}

const KIND: RuleKind = {
  setting: 'replication',
  title: t('Replication rules'),
  description: t(
    'Copy new versions to a bucket in another cluster or S3 store. This bucket needs versioning, and so does a destination in Holdfast.',
  ),
  root: 'ReplicationConfiguration',
  preamble: toXml({ Role: 'holdfast' }),
  columns: [
    ...RULE_COLUMNS,
    { title: t('Destination'), cell: (rule) => <Name>{destinationOf(rule)}</Name> },
    {
      title: t('Delete markers'),
      desktopOnly: true,
      cell: (rule) =>
        textOf(rule, 'DeleteMarkerReplication > Status') === 'Disabled' ? t('Not copied') : t('Copied'),
    },
  ],
  removal: t('New versions are no longer copied. The copies at the destination stay.'),
};

function ReplicationForm({ bucket, onSave, onClose }: RuleFormProps) {
  const remotes = useAdminQuery('/v1/remotes', {});
  const [id, setId] = useState('');
  const [prefix, setPrefix] = useState('');
  const [chosen, setChosen] = useState<string>();
  const [isCreating, setCreating] = useState(false);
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
  if (isCreating) {
    const user = bucket.owner === ROOT_OWNER ? undefined : bucket.owner;
    return <RemoteDialog user={user} onCreated={setChosen} onClose={() => setCreating(false)} />;
  }
  return (
    <ChangeDialog
      title={t('New replication rule')}
      submitLabel={t('Add rule')}
      isSubmitDisabled={!remote}
      done={t('Rule added')}
      onSubmit={() => onSave(write)}
      onClose={onClose}
    >
      <Loaded query={remotes}>
        {(all) =>
          all.length === 0 ? (
            <Notice>{t('There is no remote yet.')}</Notice>
          ) : (
            <>
              <TextField label={t('Name')} isRequired value={id} onChange={setId} />
              <TextField
                label={t('Prefix')}
                hint={t('Leave it empty for all objects.')}
                value={prefix}
                onChange={setPrefix}
              />
              <Select
                label={t('Remote')}
                value={remote}
                options={all.map(({ name, url }) => ({
                  value: name,
                  label: displayName(`${name} (${url})`),
                }))}
                onChange={setChosen}
              />
              <TextField label={t('Destination bucket')} isRequired value={target} onChange={setTarget} />
              <Checkbox isSelected={existing} onChange={setExisting}>
                {t('Also copy existing objects')}
              </Checkbox>
              <Checkbox isSelected={markers} onChange={setMarkers}>
                {t('Also copy delete markers')}
              </Checkbox>
              {markers && (
                <Notice tone="warning">
                  {t('If the destination has no versioning, a copied deletion is permanent.')}
                </Notice>
              )}
            </>
          )
        }
      </Loaded>
      <div className="row">
        <Button onPress={() => setCreating(true)}>{t('New remote')}</Button>
      </div>
    </ChangeDialog>
  );
}

export function Replication({ bucket }: { bucket: Bucket }) {
  return (
    <>
      <Rules bucket={bucket} kind={KIND} form={ReplicationForm} />
      {bucket.replication_rules > 0 && <Backlogs bucket={bucket} kind="replication" />}
      {bucket.replication_rules > 0 && <Destinations bucket={bucket} />}
    </>
  );
}
