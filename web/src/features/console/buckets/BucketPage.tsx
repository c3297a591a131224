import { ArrowLeft } from 'lucide-react';
import { navigate, routes, useLocation } from '../../../lib/router';
import { displayName, LinkButton, Page, Tabs } from '../../../ui';
import { Loaded, useAdminQuery } from '../shared';
import { Access } from './Access';
import { Events } from './Events';
import { Lifecycle } from './Lifecycle';
import { ObjectBrowser } from './ObjectBrowser';
import { Alias, Features, PublicMark } from './parts';
import { Protection } from './Protection';
import { Replication } from './Replication';
import { Sharing } from './Sharing';
import { Summary } from './Summary';

const TABS = [
  ['summary', 'Summary', Summary],
  ['objects', 'Objects', ObjectBrowser],
  ['access', 'Access', Access],
  ['sharing', 'Sharing', Sharing],
  ['protection', 'Protection', Protection],
  ['lifecycle', 'Lifecycle', Lifecycle],
  ['replication', 'Replication', Replication],
  ['events', 'Events', Events],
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
      <Features bucket={query.data} />
    </span>
  );
  return (
    <Page
      title={displayName(name)}
      description={marks}
      actions={
        <LinkButton href={routes.buckets} icon={ArrowLeft}>
          All buckets
        </LinkButton>
      }
    >
      <Loaded query={query} rows={6}>
        {(bucket) => (
          <Tabs
            label="Bucket"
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
