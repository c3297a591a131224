import { t } from '../../../lib/i18n';
import { Status } from '../shared';
import type { Bucket } from './bucket';
import { describeRule, expiresEverything } from './lifecycle-rule';
import { LifecycleForm } from './LifecycleForm';
import { RULE_COLUMNS, Rules, type RuleKind } from './Rules';

const KIND: RuleKind = {
  setting: 'lifecycle',
  title: t('Lifecycle rules'),
  description: t(
    'Delete objects, old versions and unfinished uploads by age. The rules run every hour, or at least once a day in a large bucket.',
  ),
  root: 'LifecycleConfiguration',
  isEditable: true,
  columns: [
    ...RULE_COLUMNS,
    {
      title: t('Effect'),
      cell: (rule) => (
        <>
          {describeRule(rule).map((text, index) => (
            <p key={index} className="cell-sentence">
              {text}
            </p>
          ))}
          {expiresEverything(rule) && <Status tone="warning">{t('Deletes all objects')}</Status>}
        </>
      ),
    },
  ],
  removal: t('What the rule would delete is kept from now on, and keeps its space.'),
};

export function Lifecycle({ bucket }: { bucket: Bucket }) {
  return <Rules bucket={bucket} kind={KIND} form={LifecycleForm} />;
}
