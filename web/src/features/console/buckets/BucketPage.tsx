import { ArrowLeft } from 'lucide-react';
import { t } from '../../../lib/i18n';
import { navigate, routes, useLocation } from '../../../lib/router';
import { displayName, LinkButton, Page, Tabs } from '../../../ui';
import { Loaded, useAdminQuery } from '../shared';
import { Access } from './Access';
import { Events } from './Events';
import { HoldMark } from './LegalHold';
import { Lifecycle } from './Lifecycle';
import { ObjectBrowser } from './ObjectBrowser';
import { Alias, Features, PublicMark } from './parts';
import { Protection } from './Protection';
import { Replication } from './Replication';
import { Sharing } from './Sharing';
import { Summary } from './Summary';
import './buckets.css';

const TABS = [
  ['summary', t('Summary'), Summary],
  ['objects', t('Objects'), ObjectBrowser],
  ['access', t('Access'), Access],
  ['sharing', t('Sharing'), Sharing],
  ['protection', t('Protection'), Protection],
  ['lifecycle', t('Lifecycle'), Lifecycle],
  ['replication', t('Replication'), Replication],
  ['events', t('Events'), Events],
] as const;

export function BucketPage({ name }: { name: string }) {
  const query = useAdminQuery('/v1/buckets/{bucket}', { path: { bucket: name } });
  const wanted = useLocation().searchParams.get('tab');
  // A closed tab must unmount at once, or the object browser would list the new address's folder.
  const selected = TABS.find(([id]) => id === wanted)?.[0] ?? 'summary';
  const marks = query.data && (
    <span className="row wrap">
      <Alias bucket={query.data} />
      <PublicMark bucket={query.data} />
      <HoldMark bucket={query.data} />
      <Features bucket={query.data} />
    </span>
  );
  return (
    <Page
      title={displayName(name)}
      description={marks}
      actions={
        <LinkButton href={routes.buckets} icon={ArrowLeft}>
          {t('All buckets')}
        </LinkButton>
      }
    >
      <Loaded query={query} rows={6}>
        {(bucket) => (
          <Tabs
            label={t('Bucket')}
            tabs={TABS.map(([id, label, Content]) => ({
              id,
              label,
              content: id === selected && <Content bucket={bucket} />,
            }))}
            selected={selected}
            onChange={(tab) => navigate(routes.bucket(name, { tab }), { replace: true })}
          />
        )}
      </Loaded>
    </Page>
  );
}
