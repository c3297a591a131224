import { useState } from 'react';
import { Checkbox, displayName, Name, Notice, Select, TextField } from '../../../ui';
import { ChangeDialog, Loaded, useAdminQuery, useCanChange } from '../shared';
import { Backlogs } from './Backlogs';
import type { Bucket } from './bucket';
import { Rules, type RuleFormProps, type RuleKind } from './Rules';
import { textOf, textsOf, toXml } from './xml';

const EVENTS: Record<string, string> = {
  's3:ObjectCreated:*': 'Object created',
  's3:ObjectRemoved:*': 'Object deleted',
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
  return pattern === '*' ? 'All objects' : pattern;
}

const KIND: RuleKind = {
  setting: 'notification',
  title: 'Event notifications',
  description: 'Send changes to a webhook, NATS or Kafka.',
  root: 'NotificationConfiguration',
  columns: [
    {
      title: 'Target',
      cell: (rule) => (
        <Name>{textOf(rule, 'Queue, Topic, CloudFunction')?.split(':').at(-1) ?? rule.localName}</Name>
      ),
    },
    { title: 'Applies to', cell: (rule) => <Name>{scopeOf(rule)}</Name> },
    {
      title: 'Events',
      cell: (rule) =>
        textsOf(rule, 'Event')
          .map((event) => EVENTS[event] ?? event)
          .join(', '),
    },
  ],
  removal: 'The target gets no more of these events. Events that it has not received yet are dropped.',
};

function EventForm({ onAdd, onClose }: RuleFormProps) {
  const targets = useAdminQuery('/v1/webhooks', {});
  const [chosen, setChosen] = useState<string>();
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
  return (
    <ChangeDialog
      title="New event rule"
      submitLabel="Add rule"
      isSubmitDisabled={!arn || events.length === 0}
      done="Rule added"
      onSubmit={() => onAdd(() => rule)}
      onClose={onClose}
    >
      <Loaded query={targets}>
        {(all) =>
          all.length === 0 ? (
            <Notice>
              No target is registered. Register one with{' '}
              <code className="inline-code">holdfast webhook create</code> first.
            </Notice>
          ) : (
            <>
              <Select
                label="Target"
                value={arn}
                options={all.map((target) => ({ value: target.arn, label: displayName(target.name) }))}
                onChange={setChosen}
              />
              <div role="group" aria-label="Events">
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
                label="Prefix"
                hint="Optional, such as photos/"
                value={prefix}
                onChange={setPrefix}
              />
              <TextField label="Suffix" hint="Optional, such as .jpg" value={suffix} onChange={setSuffix} />
            </>
          )
        }
      </Loaded>
    </ChangeDialog>
  );
}

function EventRules({ bucket }: { bucket: Bucket }) {
  if (!useCanChange()) {
    const state = bucket.events ? 'sends events' : 'sends no events';
    return (
      <Notice>
        This bucket {state}. A read-only administrator cannot see the rules, because targets can hold
        credentials.
      </Notice>
    );
  }
  return <Rules bucket={bucket} kind={KIND} form={EventForm} />;
}

export function Events({ bucket }: { bucket: Bucket }) {
  return (
    <>
      <Backlogs bucket={bucket} kind="events" />
      <EventRules bucket={bucket} />
    </>
  );
}
