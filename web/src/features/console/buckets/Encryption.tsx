import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Button, displayName, ErrorNotice, Select } from '../../../ui';
import { KeyDialog, WRAPPERS } from '../integrations/EncryptionKeys';
import { ChangeButton, ChangeDialog, Facts, Section, Status, useAdminQuery } from '../shared';
import type { Bucket } from './bucket';
import { saveSetting, useSetting } from './settings';
import { parseXml, textOf, toXml } from './xml';

/** A choice is NONE, MANAGED, or KMS followed by a key's ID. */
const [NONE, MANAGED, KMS] = ['none', 'AES256', 'aws:kms '];

/** The keys of SSE-S3, and of SSE-KMS without a key ID. */
const [SYSTEM_KEY, DEFAULT_KEY] = ['holdfast/s3', 'aws/s3'];

function choiceOf(document: string | null): string {
  const root = parseXml(document);
  const algorithm = textOf(root, 'SSEAlgorithm') ?? NONE;
  return algorithm.startsWith('aws:kms') ? KMS + (textOf(root, 'KMSMasterKeyID') ?? '') : algorithm;
}

function labelOf(choice: string): string {
  if (choice === NONE) return t('None');
  return choice === MANAGED
    ? t("The cluster's key (SSE-S3)")
    : `${displayName(choice.slice(KMS.length)) || t('Default key')} (SSE-KMS)`;
}

/** Where the key of a choice is wrapped. Undefined if that key does not exist yet. */
function wrapperOf(choice: string, keys: AdminSchemas['KmsKeyShown'][] = []): string | undefined {
  if (choice === NONE) return undefined;
  const name = choice === MANAGED ? SYSTEM_KEY : choice.slice(KMS.length) || DEFAULT_KEY;
  return WRAPPERS[keys.find(({ id, arn }) => id === name || arn === name)?.wrapped_by ?? ''];
}

function documentOf(choice: string): string | null {
  if (choice === NONE) return null;
  const method =
    choice === MANAGED
      ? { SSEAlgorithm: MANAGED }
      : { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: choice.slice(KMS.length) || undefined };
  return toXml({
    ServerSideEncryptionConfiguration: { Rule: { ApplyServerSideEncryptionByDefault: method } },
  });
}

function EncryptionDialog({
  bucket,
  current,
  onClose,
}: {
  bucket: Bucket;
  current: string;
  onClose: () => void;
}) {
  const keys = useAdminQuery('/v1/kms-keys', {});
  const [choice, setChoice] = useState(current);
  const [isCreating, setCreating] = useState(false);
  const usable = (keys.data ?? []).filter((key) => key.enabled).map((key) => KMS + key.id);
  const options = [...new Set([NONE, MANAGED, ...usable, current, choice])].map((value) => ({
    value,
    label: labelOf(value),
  }));
  if (isCreating)
    return <KeyDialog onCreated={(id) => setChoice(KMS + id)} onClose={() => setCreating(false)} />;
  return (
    <ChangeDialog
      title={t('Default encryption')}
      submitLabel={t('Save')}
      isSubmitDisabled={choice === current}
      done={t('Encryption saved')}
      onSubmit={() => saveSetting(bucket, 'encryption', documentOf(choice))}
      onClose={onClose}
    >
      <p>{t('The choice applies to new objects. Existing objects stay as they are.')}</p>
      <Select label={t('Key')} value={choice} options={options} onChange={setChoice} />
      <Facts facts={[[t('Wrapped by'), wrapperOf(choice, keys.data)]]} />
      <div className="row">
        <Button onPress={() => setCreating(true)}>{t('New encryption key')}</Button>
      </div>
      <ErrorNotice error={keys.error} />
    </ChangeDialog>
  );
}

export function Encryption({ bucket }: { bucket: Bucket }) {
  const query = useSetting(bucket, 'encryption');
  const keys = useAdminQuery('/v1/kms-keys', {}, { enabled: bucket.encrypted });
  const [isOpen, setOpen] = useState(false);
  const current = query.data && (bucket.encrypted ? choiceOf(query.data.document ?? null) : NONE);
  return (
    <Section
      title={t('Default encryption')}
      description={t('Encrypts new objects whose client names no key.')}
      actions={
        <Status tone={bucket.encrypted ? 'accent' : 'neutral'}>
          {bucket.encrypted ? t('On') : t('Off')}
        </Status>
      }
    >
      <ErrorNotice error={query.error} />
      {current && current !== NONE && (
        <Facts
          facts={[
            [t('Key'), labelOf(current)],
            [t('Wrapped by'), wrapperOf(current, keys.data)],
          ]}
        />
      )}
      <div className="row card-actions">
        <ChangeButton isDisabled={!current} onPress={() => setOpen(true)}>
          {t('Change')}
        </ChangeButton>
      </div>
      {isOpen && current && (
        <EncryptionDialog bucket={bucket} current={current} onClose={() => setOpen(false)} />
      )}
    </Section>
  );
}
