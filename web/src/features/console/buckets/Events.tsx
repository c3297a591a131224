import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { Button, Checkbox, displayName, Name, Notice, Select, TextField } from '../../../ui';
import { WebhookDialog } from '../integrations/Webhooks';
import { ChangeDialog, Loaded, useAdminQuery, useCanChange } from '../shared';
import { Backlogs } from './Backlogs';
import type { Bucket } from './bucket';
import { Rules, type RuleFormProps, type RuleKind } from './Rules';
import { textOf, textsOf, toXml } from './xml';

const EVENTS: Record<string, string> = {
  's3:ObjectCreated:*': t('Object created'),
  's3:ObjectRemoved:*': t('Object deleted'),
};

function scopeOf(rule: Element): string {
  const part = (name: string) =>
    textOf(
      Array.from(rule.querySelectorAll('FilterRule')).find(
        (filter) => textOf(filter, 'Name')?.toLowerCase() === name,
      ),
      'Value',
    ) ?? '';
  const pattern = `${part('prefix')}*${part('suffix')}`;
  return pattern === '*' ? t('All objects') : pattern;
}

const KIND: RuleKind = {
  setting: 'notification',
  title: t('Event notifications'),
  description: t('Send changes to a webhook or a broker.'),
  root: 'NotificationConfiguration',
  columns: [
    {
      title: t('Target'),
      cell: (rule) => (
        <Name>{textOf(rule, 'Queue, Topic, CloudFunction')?.split(':').at(-1) ?? rule.localName}</Name>
      ),
    },
    { title: t('Applies to'), cell: (rule) => <Name>{scopeOf(rule)}</Name> },
    {
      title: t('Events'),
      cell: (rule) =>
        textsOf(rule, 'Event')
          .map((event) => EVENTS[event] ?? event)
          .join(', '),
    },
  ],
  removal: t('The target gets no more of these events. Events that it has not received yet are dropped.'),
};

function EventForm({ onSave, onClose }: RuleFormProps) {
  const targets = useAdminQuery('/v1/webhooks', {});
  const [chosen, setChosen] = useState<string>();
  const [isCreating, setCreating] = useState(false);
  const [events, setEvents] = useState(Object.keys(EVENTS));
  const [prefix, setPrefix] = useState('');
  const [suffix, setSuffix] = useState('');
  const arn = chosen ?? targets.data?.[0]?.arn ?? '';
  const filters = [
    { Name: 'prefix', Value: prefix },
    { Name: 'suffix', Value: suffix },
  ].filter(({ Value }) => Value);
  const rule = toXml({
    QueueConfiguration: {
      Queue: arn,
      Event: events,
      Filter: filters.length > 0 ? { S3Key: { FilterRule: filters } } : undefined,
    },
  });
  if (isCreating) {
    return (
      <WebhookDialog onCreated={(created) => setChosen(created.arn)} onClose={() => setCreating(false)} />
    );
  }
  return (
    <ChangeDialog
      title={t('New event rule')}
      submitLabel={t('Add rule')}
      isSubmitDisabled={!arn || events.length === 0}
      done={t('Rule added')}
      onSubmit={() => onSave(() => rule)}
      onClose={onClose}
    >
      <Loaded query={targets}>
        {(all) =>
          all.length === 0 ? (
            <Notice>{t('There is no webhook or broker yet.')}</Notice>
          ) : (
            <>
              <Select
                label={t('Target')}
                value={arn}
                options={all.map((target) => ({ value: target.arn, label: displayName(target.name) }))}
                onChange={setChosen}
              />
              <div role="group" aria-label={t('Events')}>
                {Object.entries(EVENTS).map(([event, label]) => (
                  <Checkbox
                    key={event}
                    isSelected={events.includes(event)}
                    onChange={(on) =>
                      setEvents(on ? [...events, event] : events.filter((other) => other !== event))
                    }
                  >
                    {label}
                  </Checkbox>
                ))}
              </div>
              <TextField
                label={t('Prefix')}
                hint={t('Optional, such as photos/')}
                value={prefix}
                onChange={setPrefix}
              />
              <TextField
                label={t('Suffix')}
                hint={t('Optional, such as .jpg')}
                value={suffix}
                onChange={setSuffix}
              />
            </>
          )
        }
      </Loaded>
      <div className="row">
        <Button onPress={() => setCreating(true)}>{t('New webhook or broker')}</Button>
      </div>
    </ChangeDialog>
  );
}

function EventRules({ bucket }: { bucket: Bucket }) {
  if (!useCanChange()) {
    return (
      <Notice>
        {bucket.events ? t('This bucket sends events.') : t('This bucket sends no events.')}{' '}
        {t('A read-only administrator cannot see the rules, because targets can hold credentials.')}
      </Notice>
    );
  }
  return <Rules bucket={bucket} kind={KIND} form={EventForm} />;
}

export function Events({ bucket }: { bucket: Bucket }) {
  return (
    <>
      <EventRules bucket={bucket} />
      {bucket.events && <Backlogs bucket={bucket} kind="events" />}
    </>
  );
}
