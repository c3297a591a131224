import { useState } from 'react';
import { unwrap } from '../../../api';
import { t } from '../../../lib/i18n';
import { Checkbox, Notice, toast } from '../../../ui';
import {
  admin,
  ChangeButton,
  ChangeDialog,
  ConfirmChange,
  Facts,
  Loaded,
  PolicyEditor,
  Section,
  Status,
  useAdminChange,
} from '../shared';
import type { Bucket } from './bucket';
import { saveSetting, useSetting } from './settings';
import { parseXml, textOf, toXml } from './xml';

const BLOCKS = {
  BlockPublicPolicy: t('Refuse new public policies'),
  RestrictPublicBuckets: t('Ignore a public policy'),
  BlockPublicAcls: t('Refuse new public ACLs'),
  IgnorePublicAcls: t('Ignore public ACLs'),
};

function publicReadPolicy(bucket: string): string {
  const statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::${bucket}/*`,
  };
  return JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, null, 2);
}

function PolicyForm({ bucket, stored }: { bucket: Bucket; stored: string }) {
  const [draft, setDraft] = useState<string>();
  const [asking, setAsking] = useState<'public' | 'remove'>();
  const text = draft ?? stored;
  const store = (document: string | null) =>
    saveSetting(bucket, 'policy', document).then(() => setDraft(undefined));
  const save = useAdminChange(async () => {
    const verdict = await unwrap(
      admin.POST('/v1/policy-check', { body: { document: text, bucket: bucket.name } }),
    );
    if (verdict.public) setAsking('public');
    else await store(text).then(() => toast(t('Policy saved')));
  });
  const onClose = () => setAsking(undefined);
  return (
    <>
      <PolicyEditor bucket={bucket.name} value={text} onChange={setDraft} />
      <div className="row wrap">
        <ChangeButton
          variant="primary"
          isDisabled={text === stored || !text.trim()}
          isPending={save.isPending}
          onPress={() => save.mutate()}
        >
          {t('Save policy')}
        </ChangeButton>
        {stored && <ChangeButton onPress={() => setAsking('remove')}>{t('Remove policy')}</ChangeButton>}
        {!text && (
          <ChangeButton onPress={() => setDraft(publicReadPolicy(bucket.name))}>
            {t('Insert example: public read')}
          </ChangeButton>
        )}
      </div>
      {asking === 'public' && (
        <ConfirmChange
          title={t('Make {name} public?', { name: bucket.name })}
          confirmLabel={t('Make public')}
          done={t('Policy saved')}
          onConfirm={() => store(text)}
          onClose={onClose}
        >
          <p>
            {t(
              'Anybody who can reach this server can do what the policy allows, without a key or a password.',
            )}
          </p>
        </ConfirmChange>
      )}
      {asking === 'remove' && (
        <ConfirmChange
          title={t('Remove the policy?')}
          confirmLabel={t('Remove')}
          done={t('Policy removed')}
          onConfirm={() => store(null)}
          onClose={onClose}
        >
          <p>
            {t(
              'Whoever has access only through this policy loses it. What the policy denies is no longer denied.',
            )}
          </p>
        </ConfirmChange>
      )}
    </>
  );
}

function BlockDialog({
  bucket,
  current,
  onClose,
}: {
  bucket: Bucket;
  current: Record<string, boolean>;
  onClose: () => void;
}) {
  const [blocks, setBlocks] = useState(current);
  const lifts = Object.keys(BLOCKS).some((name) => current[name] && !blocks[name]);
  return (
    <ChangeDialog
      title={t('Public access block')}
      submitLabel={t('Save')}
      danger={lifts}
      done={t('Public access block saved')}
      onSubmit={() =>
        saveSetting(bucket, 'publicAccessBlock', toXml({ PublicAccessBlockConfiguration: blocks }))
      }
      onClose={onClose}
    >
      <div>
        {Object.entries(BLOCKS).map(([name, label]) => (
          <Checkbox
            key={name}
            isSelected={blocks[name] ?? false}
            onChange={(on) => setBlocks({ ...blocks, [name]: on })}
          >
            {label}
          </Checkbox>
        ))}
      </div>
      {lifts && (
        <Notice tone="warning">
          {t('A public policy or ACL can then let in anybody, at once if the bucket already has one.')}
        </Notice>
      )}
    </ChangeDialog>
  );
}

function PublicAccessBlock({ bucket }: { bucket: Bucket }) {
  const query = useSetting(bucket, 'publicAccessBlock');
  const [isOpen, setOpen] = useState(false);
  const root = parseXml(query.data?.document ?? null);
  const current = Object.fromEntries(
    Object.keys(BLOCKS).map((name) => [name, textOf(root, name) === 'true']),
  );
  return (
    <Section
      title={t('Public access block')}
      description={t(
        'Overrides the policy and the ACLs. Public links have their own rules, on the Sharing tab.',
      )}
      actions={
        <ChangeButton isDisabled={!query.data} onPress={() => setOpen(true)}>
          {t('Change')}
        </ChangeButton>
      }
    >
      <Loaded query={query}>
        {() => (
          <Facts
            facts={Object.entries(BLOCKS).map(([name, label]) => [
              label,
              <Status tone={current[name] ? 'accent' : 'neutral'}>
                {current[name] ? t('On') : t('Off')}
              </Status>,
            ])}
          />
        )}
      </Loaded>
      {isOpen && <BlockDialog bucket={bucket} current={current} onClose={() => setOpen(false)} />}
    </Section>
  );
}

export function Access({ bucket }: { bucket: Bucket }) {
  const policy = useSetting(bucket, 'policy');
  return (
    <>
      <Section
        title={t('Bucket policy')}
        description={t('Grants or denies access to other users, or to the public.')}
      >
        <Loaded query={policy}>
          {({ document }) => <PolicyForm bucket={bucket} stored={document ?? ''} />}
        </Loaded>
      </Section>
      <PublicAccessBlock bucket={bucket} />
    </>
  );
}
