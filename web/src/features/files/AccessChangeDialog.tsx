import type { Schemas } from '../../api';
import { formatList } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, Dialog, Notice } from '../../ui';
import { personLabel } from '../sharing/Suggestions';
import { isAnybody, type AccessQuestion } from './access-change';

function describePeople({ count, people, link }: Schemas['AffectedPeople']): string {
  const names = people.map(personLabel);
  const rest = { count: count - people.length };
  if (rest.count > 0) {
    names.push(
      people.length > 0
        ? t('{count, plural, one {# other person} other {# other people}}', rest)
        : t('{count, plural, one {# person} other {# people}}', rest),
    );
  }
  if (link) names.push(t('anyone with a public link'));
  return formatList(names);
}

export function AccessChangeDialog({ verb, items, folder, gains, loses, answer }: AccessQuestion) {
  const footer = (
    <>
      <Button onPress={() => answer(false)}>{t('Cancel')}</Button>
      <Button variant="primary" onPress={() => answer(true)}>
        {verb === 'move' ? t('Move') : t('Copy')}
      </Button>
    </>
  );
  return (
    <Dialog title={t('Change who has access?')} footer={footer} onClose={() => answer(false)}>
      <p>
        {verb === 'move'
          ? t('Moving {items} to “{folder}” changes who has access.', { items, folder })
          : t('Copying {items} to “{folder}” changes who has access.', { items, folder })}
      </p>
      {isAnybody(gains) && (
        <Notice tone="warning">{t('Will gain access: {names}', { names: describePeople(gains) })}</Notice>
      )}
      {isAnybody(loses) && (
        <Notice>{t('Will lose access: {names}', { names: describePeople(loses) })}</Notice>
      )}
    </Dialog>
  );
}
