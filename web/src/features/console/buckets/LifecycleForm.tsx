import { Plus, X } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Button, Checkbox, IconButton, Notice, Select, TextField } from '../../../ui';
import { ChangeDialog, CountField } from '../shared';
import {
  describeRule,
  expiresEverything,
  keeps,
  readRule,
  writeRule,
  type LifecycleRule,
  type Transition,
} from './lifecycle-rule';
import type { RuleFormProps } from './Rules';
import { parseXml } from './xml';

const CLASSES = ['STANDARD_IA', 'INTELLIGENT_TIERING', 'ONEZONE_IA', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'];

const MOVED = [
  { value: 'objects', label: t('Objects') },
  { value: 'versions', label: t('Old versions') },
] as const;

interface FieldsProps {
  rule: LifecycleRule;
  set: (change: Partial<LifecycleRule>) => void;
}

function Fields({ title, children }: { title: string; children: ReactNode }) {
  return (
    <fieldset className="rule-fields">
      <legend>{title}</legend>
      <div className="stack">{children}</div>
    </fieldset>
  );
}

function ScopeFields({ rule, set }: FieldsProps) {
  const { tags, largerThan, smallerThan } = rule;
  const size = (bytes: number | null) => (bytes === null ? t('Any size') : formatBytes(bytes));
  return (
    <Fields title={t('Applies to')}>
      <TextField
        label={t('Prefix')}
        hint={t('Leave it empty for all objects.')}
        value={rule.prefix}
        onChange={(prefix) => set({ prefix })}
      />
      <div className="rule-row">
        <CountField
          label={t('Larger than (bytes)')}
          hint={size(largerThan)}
          value={largerThan}
          onChange={(bytes) => set({ largerThan: bytes })}
        />
        <CountField
          label={t('Smaller than (bytes)')}
          hint={size(smallerThan)}
          min={1}
          value={smallerThan}
          onChange={(bytes) => set({ smallerThan: bytes })}
        />
      </div>
      {tags.map((tag, index) => (
        <div key={index} className="rule-row">
          <TextField
            label={t('Tag key')}
            isRequired
            value={tag.key}
            onChange={(key) => set({ tags: tags.with(index, { ...tag, key }) })}
          />
          <TextField
            label={t('Tag value')}
            value={tag.value}
            onChange={(value) => set({ tags: tags.with(index, { ...tag, value }) })}
          />
          <IconButton
            label={t('Remove tag')}
            icon={X}
            onPress={() => set({ tags: tags.toSpliced(index, 1) })}
          />
        </div>
      ))}
      <div className="row">
        <Button icon={Plus} onPress={() => set({ tags: [...tags, { key: '', value: '' }] })}>
          {t('Add tag')}
        </Button>
      </div>
    </Fields>
  );
}

function DeletionFields({ rule, set }: FieldsProps) {
  return (
    <Fields title={t('Deletion')}>
      {!keeps(rule, 'Expiration') && (
        <>
          <CountField
            label={t('Delete objects after (days)')}
            min={1}
            value={rule.expireDays}
            onChange={(expireDays) => set({ expireDays })}
          />
          {rule.expireDays === null && (
            <Checkbox isSelected={rule.removeMarkers} onChange={(removeMarkers) => set({ removeMarkers })}>
              {t('Remove delete markers that have no versions left')}
            </Checkbox>
          )}
        </>
      )}
      {!keeps(rule, 'NoncurrentVersionExpiration') && (
        <div className="rule-row">
          <CountField
            label={t('Delete old versions after (days)')}
            min={1}
            value={rule.versionDays}
            onChange={(versionDays) => set({ versionDays })}
          />
          {rule.versionDays !== null && (
            <CountField
              label={t('Old versions to keep regardless')}
              min={1}
              value={rule.versionsKept}
              onChange={(versionsKept) => set({ versionsKept })}
            />
          )}
        </div>
      )}
      {!keeps(rule, 'AbortIncompleteMultipartUpload') && (
        <CountField
          label={t('Abort unfinished uploads after (days)')}
          min={1}
          value={rule.uploadDays}
          onChange={(uploadDays) => set({ uploadDays })}
        />
      )}
    </Fields>
  );
}

function TransitionFields({ rule: { transitions }, set }: FieldsProps) {
  const added: Transition = { of: 'objects', days: 30, storageClass: 'STANDARD_IA' };
  return (
    <Fields title={t('Transitions')}>
      {transitions.map((move, index) => {
        const change = (part: Partial<Transition>) =>
          set({ transitions: transitions.with(index, { ...move, ...part }) });
        const classes = [...new Set([...CLASSES, move.storageClass])].map((value) => ({
          value,
          label: value,
        }));
        return (
          <div key={index} className="rule-row">
            <Select label={t('Move')} value={move.of} options={MOVED} onChange={(of) => change({ of })} />
            <CountField label={t('After (days)')} value={move.days} onChange={(days) => change({ days })} />
            <Select
              label={t('Storage class')}
              value={move.storageClass}
              options={classes}
              onChange={(storageClass) => change({ storageClass })}
            />
            <IconButton
              label={t('Remove transition')}
              icon={X}
              onPress={() => set({ transitions: transitions.toSpliced(index, 1) })}
            />
          </div>
        );
      })}
      <div className="row">
        <Button icon={Plus} onPress={() => set({ transitions: [...transitions, added] })}>
          {t('Add transition')}
        </Button>
      </div>
    </Fields>
  );
}

export function LifecycleForm({ bucket, rule: stored, onSave, onClose }: RuleFormProps) {
  const [rule, setRule] = useState(() => readRule(stored));
  const set: FieldsProps['set'] = (change) => setRule({ ...rule, ...change });
  const xml = writeRule(rule);
  const element = parseXml(xml);
  const effects = element ? describeRule(element) : [];
  const deletes =
    rule.isEnabled && (rule.expireDays !== null || rule.versionDays !== null || keeps(rule, 'Expiration'));
  const isIncomplete =
    (effects.length === 0 && rule.kept.length === 0) || rule.transitions.some(({ days }) => days === null);
  return (
    <ChangeDialog
      title={stored ? t('Edit lifecycle rule') : t('New lifecycle rule')}
      wide
      submitLabel={stored ? t('Save') : t('Add rule')}
      danger={deletes}
      isSubmitDisabled={isIncomplete}
      done={stored ? t('Rule saved') : t('Rule added')}
      onSubmit={() => onSave(() => xml)}
      onClose={onClose}
    >
      <TextField
        label={t('Name')}
        isRequired={!stored}
        autoFocus
        value={rule.id}
        onChange={(id) => set({ id })}
      />
      <Checkbox isSelected={rule.isEnabled} onChange={(isEnabled) => set({ isEnabled })}>
        {t('Enabled')}
      </Checkbox>
      {!keeps(rule, 'Filter') && <ScopeFields rule={rule} set={set} />}
      <DeletionFields rule={rule} set={set} />
      <TransitionFields rule={rule} set={set} />
      {rule.kept.length > 0 && (
        <Notice>
          {t('These parts of the rule stay as they are, and can be changed in the XML: {names}.', {
            names: rule.kept.map(({ localName }) => localName).join(', '),
          })}
        </Notice>
      )}
      {effects.length > 0 && (
        <ul className="bullets" aria-label={t('Effect')}>
          {effects.map((effect, index) => (
            <li key={index}>{effect}</li>
          ))}
        </ul>
      )}
      {deletes && (
        <Notice tone="warning">
          {element && expiresEverything(element) && (
            <p>
              <strong>
                {bucket.versioning === 'enabled'
                  ? t(
                      'This rule deletes every object in the bucket. Their versions stay until a rule deletes old versions.',
                    )
                  : t('This rule permanently deletes every object in the bucket.')}
              </strong>
            </p>
          )}
          <p>
            {t(
              'The rule also applies to existing data. What is already old enough is deleted within about an hour.',
            )}
          </p>
        </Notice>
      )}
    </ChangeDialog>
  );
}
