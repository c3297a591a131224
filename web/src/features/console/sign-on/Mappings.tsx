import { Plus, Trash2 } from 'lucide-react';
import { t } from '../../../lib/i18n';
import { Checkbox, Select, TextField } from '../../../ui';
import { ROLE_OPTIONS } from '../people/model';
import { NameField } from '../people/NameField';
import { ChangeButton, Section } from '../shared';
import type { Mapping, Settings } from './settings';

interface MappingsProps {
  settings: Settings;
  onChange: (change: Partial<Settings>) => void;
}

export function Mappings({ settings: { mappings, require_mapping }, onChange }: MappingsProps) {
  const add = () => onChange({ mappings: [...mappings, { external: '', group: null, role: null }] });
  return (
    <Section
      title={t('Mappings')}
      description={t(
        'Members of a provider’s group get a group or a role here, at each sign-in. Enter a value of the groups claim, or the DN of a directory group.',
      )}
      actions={
        <ChangeButton icon={Plus} onPress={add}>
          {t('Add mapping')}
        </ChangeButton>
      }
    >
      {mappings.map((mapping, index) => {
        const change = (part: Partial<Mapping>) =>
          onChange({ mappings: mappings.with(index, { ...mapping, ...part }) });
        return (
          <div
            key={index}
            className="sign-on-mapping"
            role="group"
            aria-label={t('Mapping {number}', { number: index + 1 })}
          >
            <TextField
              label={t('Provider’s group')}
              autoComplete="off"
              value={mapping.external}
              onChange={(external) => change({ external })}
              isRequired
            />
            <NameField
              kind="group"
              label={t('Group here')}
              placeholder={t('None')}
              value={mapping.group ?? ''}
              onChange={(group) => change({ group: group.trim() || null })}
            />
            <Select
              label={t('Role')}
              value={mapping.role ?? ''}
              options={ROLE_OPTIONS}
              onChange={(role) => change({ role: role || null })}
            />
            <ChangeButton
              variant="ghost"
              className="button-icon"
              icon={Trash2}
              aria-label={t('Remove mapping {number}', { number: index + 1 })}
              onPress={() => onChange({ mappings: mappings.toSpliced(index, 1) })}
            />
          </div>
        );
      })}
      <Checkbox isSelected={require_mapping} onChange={(on) => onChange({ require_mapping: on })}>
        {t('Let in only those who match a mapping')}
      </Checkbox>
    </Section>
  );
}
