import { useMutation, useQuery } from '@tanstack/react-query';
import type { Schemas, Space } from '../../api';
import { t } from '../../lib/i18n';
import { ErrorNotice, Select, toast, toastError } from '../../ui';
import { changeSharingRule } from './queries';
import { sharingRuleQuery } from './rule';

const RULES = [
  { value: 'personal', label: t('Managers share in their own name') },
  { value: 'team', label: t('Shares and links belong to the team') },
  { value: 'editors', label: t('Editors may share too') },
] as const;

const EFFECTS: Record<Schemas['Sharing'], string> = {
  personal: t('A share or a link stops working when the manager who gave it leaves.'),
  team: t('New shares and links keep working when the manager who gave them leaves.'),
  editors: t('Editors can share files and folders. New shares and links belong to the team.'),
};

/** Who may share in a team space. Only managers can change it. */
export function SharingRule({ space }: { space: Space }) {
  const { data, error } = useQuery(sharingRuleQuery(space));
  const change = useMutation({
    mutationFn: (next: Schemas['Sharing']) => changeSharingRule(space, next),
    onSuccess: () => toast(t('The sharing rule is saved.')),
    onError: toastError,
  });
  if (!data?.sharing) return <ErrorNotice error={error} />;
  const rule = change.isPending ? change.variables : data.sharing;
  return (
    <div className="field">
      {space.role === 'owner' && (
        <Select label={t('Sharing rule')} value={rule} options={RULES} onChange={change.mutate} />
      )}
      <p className="field-hint">{EFFECTS[rule]}</p>
    </div>
  );
}
