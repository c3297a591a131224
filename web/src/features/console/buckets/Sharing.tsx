import { LinkPolicy } from '../people/LinkPolicy';
import { LinkTable } from '../people/LinksPage';
import { ShareTable } from '../people/shares';
import { Section } from '../shared';
import type { Bucket } from './bucket';

export function Sharing({ bucket: { name } }: { bucket: Bucket }) {
  return (
    <>
      <LinkPolicy bucket={name} />
      <Section title="Public links" description="A bucket with an active link is marked as public.">
        <LinkTable filter={{ bucket: name }} empty="This bucket has no public links." />
      </Section>
      <Section title="Shares" description="They apply to the web app, WebDAV and sync, but not to S3.">
        <ShareTable label="Shares" filter={{ bucket: name }} empty="Nothing in this bucket is shared." />
      </Section>
    </>
  );
}
