import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { describeRules, fromDraft, LinkRulesFields, toDraft, type Rules } from '../../sharing/LinkRules';
import { admin, ChangeDialog, DialogButton, Loaded, Section, useAdminQuery } from '../shared';
import type { DialogProps } from './parts';

/** The link rules of a bucket, or without one of the cluster. */
export function LinkPolicy({ bucket }: { bucket?: string }) {
  const query = useAdminQuery('/v1/link-policy', { query: { bucket } });
  const rules = query.data?.configured;
  return (
    <Section
      title={t('Link rules')}
      description={
        bucket
          ? t('The cluster’s rules and the owner’s apply too. The strictest wins.')
          : t('For all spaces and buckets. Each of them can have stricter rules.')
      }
      actions={
        rules && (
          <DialogButton dialog={(onClose) => <RulesDialog bucket={bucket} rules={rules} onClose={onClose} />}>
            {t('Change rules')}
          </DialogButton>
        )
      }
    >
      <Loaded query={query} rows={1}>
        {({ configured, effective }) =>
          describeRules(configured) === describeRules(effective) ? (
            <p>{describeRules(effective)}</p>
          ) : (
            <div>
              <p>{t('In effect: {rules}', { rules: describeRules(effective) })}</p>
              <p className="muted">{t('Set here: {rules}', { rules: describeRules(configured) })}</p>
            </div>
          )
        }
      </Loaded>
    </Section>
  );
}

function RulesDialog({ bucket, rules, onClose }: DialogProps & { bucket?: string; rules: Rules }) {
  const [draft, setDraft] = useState(toDraft(rules));
  return (
    <ChangeDialog
      title={bucket ? t('Link rules of {bucket}', { bucket }) : t('Link rules of the cluster')}
      submitLabel={t('Save')}
      onSubmit={() =>
        admin.PATCH('/v1/link-policy', { params: { query: { bucket } }, body: fromDraft(draft) })
      }
      done={t('The link rules are saved.')}
      onClose={onClose}
    >
      <LinkRulesFields value={draft} onChange={setDraft} />
    </ChangeDialog>
  );
}
