import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { isTeamSpace, spaceName, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { Button, displayName, ErrorNotice, FormDialog, Notice, toast } from '../../ui';
import { Section } from '../account/parts';
import { describeRules, fromDraft, isRestricted, LinkRulesFields, toDraft } from './LinkRules';
import { changeLinkRules, linkPolicyQuery } from './queries';

export function SpaceLinkRules({ space }: { space: Space }) {
  const { data: policy, error } = useQuery(linkPolicyQuery(space));
  const [changing, setChanging] = useState(false);
  if (!policy) return <ErrorNotice error={error} />;
  return (
    <Section
      title={t('Link rules')}
      description={
        describeRules(policy.effective) +
        (isTeamSpace(space) ? ` ${t('Administrators set the rules of a team space.')}` : '')
      }
      action={policy.may_change && <Button onPress={() => setChanging(true)}>{t('Change rules')}</Button>}
    >
      {changing && <RulesDialog space={space} policy={policy} onClose={() => setChanging(false)} />}
    </Section>
  );
}

function RulesDialog({
  space,
  policy,
  onClose,
}: {
  space: Space;
  policy: Schemas['LinkPolicy'];
  onClose: () => void;
}) {
  const [draft, setDraft] = useState(toDraft(policy.owner));
  async function save() {
    await changeLinkRules(space, fromDraft(draft));
    toast(t('The link rules are saved.'));
  }
  return (
    <FormDialog
      title={t('Link rules of “{name}”', { name: displayName(spaceName(space)) })}
      submitLabel={t('Save')}
      onSubmit={save}
      onClose={onClose}
    >
      {isRestricted(policy.administrators) && (
        <Notice>
          {t('Your administrator’s rules apply too.')} {describeRules(policy.administrators)}
        </Notice>
      )}
      <LinkRulesFields value={draft} onChange={setDraft} />
    </FormDialog>
  );
}
