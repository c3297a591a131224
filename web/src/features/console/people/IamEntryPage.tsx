import { SearchX } from 'lucide-react';
import { Link } from 'react-aria-components';
import { formatDate } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, EmptyState, Name, Notice, Page } from '../../../ui';
import {
  admin,
  BackLink,
  ChangeButton,
  CodeField,
  ConfirmChange,
  DialogButton,
  Facts,
  Loaded,
  Section,
  useAdminChange,
  useAdminQuery,
} from '../shared';
import { KeyTable } from './keys';
import { changeUser, iamUrl, type IAM_KINDS, type IamEntry, type IamKind } from './model';
import { OwnerLink } from './parts';

export function IamEntryPage({ kind, id }: { kind: (typeof IAM_KINDS)[number]; id: string }) {
  const colon = id.indexOf(':');
  const [owner, name] = [id.slice(0, colon), id.slice(colon + 1)];
  const query = useAdminQuery('/v1/iam/{kind}', { path: { kind: kind.id }, query: { owner, search: name } });
  return (
    <Page
      title={displayName(name)}
      description={kind.singular}
      actions={<BackLink href={iamUrl(kind.id)}>{kind.all}</BackLink>}
    >
      <Loaded query={query} rows={6}>
        {(entries) => {
          const entry = entries.find((candidate) => candidate.id === id);
          if (!entry) return <EmptyState icon={SearchX} title={kind.missing} />;
          return (
            <>
              {entry.disabled && (
                <Notice tone="warning">{t('This IAM user is disabled. Its keys do not work.')}</Notice>
              )}
              <Details kind={kind.id} entry={entry} />
              {kind.id === 'users' && <Keys entry={entry} />}
              <Policies kind={kind.id} entry={entry} />
            </>
          );
        }}
      </Loaded>
    </Page>
  );
}

function Details({ kind, entry }: { kind: IamKind; entry: IamEntry }) {
  const links = (to: IamKind, names: string[]) =>
    names.length === 0
      ? t('None')
      : names.map((name, index) => (
          <span key={name}>
            {index > 0 && ', '}
            <Link href={iamUrl(to, `${entry.owner}:${name}`)}>{displayName(name)}</Link>
          </span>
        ));
  return (
    <Section title={t('Details')} actions={kind === 'users' && <UserActions entry={entry} />}>
      <Facts
        facts={[
          [t('Account'), <OwnerLink owner={entry.owner} />],
          [t('Groups'), kind === 'users' && links('groups', entry.groups)],
          [t('Members'), kind === 'groups' && links('users', entry.members)],
          [t('Created'), formatDate(entry.created_ms)],
          [t('ARN'), <code>{displayName(entry.arn)}</code>],
        ]}
      />
    </Section>
  );
}

function UserActions({ entry: { id, name, disabled } }: { entry: IamEntry }) {
  const shown = displayName(name);
  const enable = useAdminChange(
    () => changeUser(id, { disabled: false }),
    t('Enabled {name}.', { name: shown }),
  );
  const disable = (onClose: () => void) => (
    <ConfirmChange
      title={t('Disable {name}?', { name: shown })}
      confirmLabel={t('Disable')}
      onConfirm={() => changeUser(id, { disabled: true })}
      done={t('Disabled {name}.', { name: shown })}
      onClose={onClose}
    >
      {t('Its keys stop working until you enable it again. Its temporary keys end permanently.')}
    </ConfirmChange>
  );
  const signOut = (onClose: () => void) => (
    <ConfirmChange
      title={t('Sign {name} out everywhere?', { name: shown })}
      confirmLabel={t('Sign out')}
      onConfirm={() => admin.POST('/v1/users/{user}/sign-out', { params: { path: { user: id } } })}
      done={t('Signed {name} out everywhere.', { name: shown })}
      onClose={onClose}
    >
      {t(
        'Its keys are deleted, and its temporary keys and presigned URLs stop working. The IAM user and its policies stay. This cannot be undone.',
      )}
    </ConfirmChange>
  );
  return (
    <>
      {disabled ? (
        <ChangeButton isPending={enable.isPending} onPress={() => enable.mutate()}>
          {t('Enable user')}
        </ChangeButton>
      ) : (
        <DialogButton dialog={disable}>{t('Disable user')}</DialogButton>
      )}
      <DialogButton dialog={signOut}>{t('Sign out everywhere')}</DialogButton>
    </>
  );
}

function Keys({ entry }: { entry: IamEntry }) {
  const query = useAdminQuery('/v1/keys', { query: { user: entry.id } });
  return (
    <Section title={t('S3 keys')}>
      <Loaded query={query} rows={1}>
        {(keys) => (
          <KeyTable label={t('S3 keys')} keys={keys} empty={t('This IAM user has no keys.')} showLastUse />
        )}
      </Loaded>
    </Section>
  );
}

function indented(document: string): string {
  try {
    return JSON.stringify(JSON.parse(document), null, 2);
  } catch {
    return document;
  }
}

function Policies({ kind, entry: { policies, attached } }: { kind: IamKind; entry: IamEntry }) {
  const documents = Object.entries(policies);
  return (
    <Section
      title={kind === 'policies' ? t('Document') : t('Policies')}
      description={t('Change policies with the IAM API.')}
    >
      {attached.length > 0 && (
        <div className="tight">
          <h3>{t('Attached')}</h3>
          {attached.map((arn) => (
            <code key={arn}>
              <Name className="people-wrap">{arn}</Name>
            </code>
          ))}
        </div>
      )}
      {documents.map(([name, document]) => (
        <CodeField
          key={name}
          label={displayName(name)}
          value={indented(document)}
          onChange={() => undefined}
          isReadOnly
        />
      ))}
      {attached.length + documents.length === 0 && (
        <p className="table-empty muted">{t('It has no policies of its own.')}</p>
      )}
    </Section>
  );
}
