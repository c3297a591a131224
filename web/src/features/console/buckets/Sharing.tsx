import { t } from '../../../lib/i18n';
import { LinkPolicy } from '../people/LinkPolicy';
import { LinkTable } from '../people/LinksPage';
import { ShareTable } from '../people/shares';
import { Section } from '../shared';
import type { Bucket } from './bucket';

export function Sharing({ bucket: { name } }: { bucket: Bucket }) {
  return (
    <>
      <LinkPolicy bucket={name} />
      <Section title={t('Public links')} description={t('A bucket with an active link is marked as public.')}>
        <LinkTable filter={{ bucket: name }} empty={t('This bucket has no public links.')} />
      </Section>
      <Section
        title={t('Shares')}
        description={t('They apply to the web app, WebDAV and sync, but not to S3.')}
      >
        <ShareTable
          label={t('Shares')}
          filter={{ bucket: name }}
          empty={t('Nothing in this bucket is shared.')}
        />
      </Section>
    </>
  );
}
