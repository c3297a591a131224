// A setting that is a list of rules. Rules that the forms cannot express are kept as they are.
import { Code, Pause, Pencil, Play, Plus, Trash2 } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Button, displayName, IconButton } from '../../../ui';
import {
  ChangeButton,
  ChangeDialog,
  CodeField,
  ConfirmChange,
  Facts,
  Loaded,
  Section,
  Status,
  Table,
  useAdminChange,
  useCanChange,
  type Column,
} from '../shared';
import type { Bucket } from './bucket';
import { readSetting, saveSetting, useSetting, type SettingName } from './settings';
import { formatXml, parseXml, textOf } from './xml';

export interface RuleKind {
  setting: SettingName;
  title: string;
  description: string;
  /** The document's root element, and what a new document has before its rules. */
  root: string;
  preamble?: string;
  columns: Column<Element>[];
  /** What removing a rule does. */
  removal: string;
  /** Set if the form can edit a rule, and a rule can be disabled. */
  isEditable?: boolean;
}

export interface RuleFormProps {
  bucket: Bucket;
  /** The rule to edit. Absent for a new rule. */
  rule?: Element;
  /** Saves the rule's XML, which may depend on the rules that exist. */
  onSave: (write: (rules: Element[]) => string) => Promise<unknown>;
  onClose: () => void;
}

const isRule = (element: Element) => element.localName !== 'Role';
const childrenOf = (document?: string | null) => Array.from(parseXml(document ?? null)?.children ?? []);

/** Reads the document again first, so that it keeps what others have changed since the page loaded. */
async function changeRules(bucket: Bucket, kind: RuleKind, change: (rules: Element[]) => string[]) {
  const children = childrenOf((await readSetting(bucket, kind.setting)).document);
  const rules = change(children.filter(isRule));
  const preamble =
    children
      .filter((child) => !isRule(child))
      .map((child) => formatXml(child))
      .join('') ||
    (kind.preamble ?? '');
  return saveSetting(
    bucket,
    kind.setting,
    rules.length > 0 ? `<${kind.root}>${preamble}${rules.join('')}</${kind.root}>` : null,
  );
}

/** Replaces one rule, or removes it if there is no replacement. */
function replaceRule(bucket: Bucket, kind: RuleKind, old: Element, write: (rules: Element[]) => string[]) {
  return changeRules(bucket, kind, (rules) => {
    const texts = rules.map((rule) => formatXml(rule));
    const index = texts.indexOf(formatXml(old));
    if (index < 0) throw new Error(t('This rule was changed or removed in the meantime. Open it again.'));
    return texts.toSpliced(index, 1, ...write(rules));
  });
}

const isEnabled = (rule: Element) => textOf(rule, ':scope > Status') !== 'Disabled';

function toggled(rule: Element): string {
  const copy = rule.cloneNode(true) as Element;
  const status = copy.querySelector(':scope > Status');
  if (status) status.textContent = isEnabled(rule) ? 'Disabled' : 'Enabled';
  return formatXml(copy);
}

/** The first columns of lifecycle and replication rules. */
export const RULE_COLUMNS: Column<Element>[] = [
  {
    title: t('Rule'),
    cell: (rule) => (
      <div className="row wrap rule-text">
        {displayName(textOf(rule, 'ID') ?? t('Unnamed'))}
        {!isEnabled(rule) && <Status tone="neutral">{t('Disabled')}</Status>}
      </div>
    ),
  },
  { title: t('Applies to'), cell: (rule) => <span className="rule-text">{scopeOf(rule)}</span> },
];

function scopeOf(rule: Element): string {
  const prefix = textOf(rule, 'Prefix');
  const conditions = [
    prefix && `${prefix}*`,
    ...Array.from(rule.querySelectorAll('Tag'), (tag) =>
      t('tag {key}={value}', { key: textOf(tag, 'Key') ?? '', value: textOf(tag, 'Value') ?? '' }),
    ),
    ...Array.from(rule.querySelectorAll('ObjectSizeGreaterThan'), (size) =>
      t('over {size}', { size: formatBytes(Number(size.textContent)) }),
    ),
    ...Array.from(rule.querySelectorAll('ObjectSizeLessThan'), (size) =>
      t('under {size}', { size: formatBytes(Number(size.textContent)) }),
    ),
  ];
  return displayName(conditions.filter(Boolean).join(', ')) || t('All objects');
}

interface RulesProps {
  bucket: Bucket;
  kind: RuleKind;
  form: (props: RuleFormProps) => ReactNode;
}

function XmlDialog({
  bucket,
  kind,
  document,
  onClose,
}: Omit<RulesProps, 'form'> & { document: string | null; onClose: () => void }) {
  const [text, setText] = useState(() => {
    const root = parseXml(document);
    return root ? formatXml(root) : '';
  });
  return (
    <ChangeDialog
      title={t('{title} as XML', { title: kind.title })}
      wide
      submitLabel={t('Save')}
      done={t('Rules saved')}
      onSubmit={() => saveSetting(bucket, kind.setting, text.trim() || null)}
      onClose={onClose}
    >
      <CodeField label={kind.root} isReadOnly={!useCanChange()} value={text} onChange={setText}>
        {t("S3's document. Saving replaces all rules, and an empty document removes them.")}
      </CodeField>
    </ChangeDialog>
  );
}

export function Rules({ bucket, kind, form: Form }: RulesProps) {
  const query = useSetting(bucket, kind.setting);
  const canChange = useCanChange();
  const [dialog, setDialog] = useState<
    'add' | 'xml' | { action: 'edit' | 'enable' | 'remove'; rule: Element }
  >();
  const onClose = () => setDialog(undefined);
  const add: RuleFormProps['onSave'] = (write) =>
    changeRules(bucket, kind, (rules) => [...rules.map((rule) => formatXml(rule)), write(rules)]);
  const toggle = (rule: Element) => replaceRule(bucket, kind, rule, () => [toggled(rule)]);
  const disable = useAdminChange(toggle, t('Rule disabled'));
  const chosen = typeof dialog === 'object' ? dialog : undefined;
  const actions = (
    <>
      <Button icon={Code} isDisabled={!query.data} onPress={() => setDialog('xml')}>
        {t('XML')}
      </Button>
      <ChangeButton variant="primary" icon={Plus} onPress={() => setDialog('add')}>
        {t('Add rule')}
      </ChangeButton>
    </>
  );
  const actionColumn: Column<Element> = {
    title: t('Actions'),
    kind: 'actions',
    cell: (rule) => (
      <div className="row">
        {kind.isEditable && (
          <>
            <IconButton
              label={t('Edit rule')}
              icon={Pencil}
              onPress={() => setDialog({ action: 'edit', rule })}
            />
            {isEnabled(rule) ? (
              <IconButton
                label={t('Disable rule')}
                icon={Pause}
                isDisabled={disable.isPending}
                onPress={() => disable.mutate(rule)}
              />
            ) : (
              <IconButton
                label={t('Enable rule')}
                icon={Play}
                onPress={() => setDialog({ action: 'enable', rule })}
              />
            )}
          </>
        )}
        <IconButton
          label={t('Remove rule')}
          icon={Trash2}
          onPress={() => setDialog({ action: 'remove', rule })}
        />
      </div>
    ),
  };
  return (
    <Section title={kind.title} description={kind.description} actions={actions}>
      <Loaded query={query} rows={2}>
        {({ document }) => (
          <Table
            label={kind.title}
            columns={canChange ? [...kind.columns, actionColumn] : kind.columns}
            rows={childrenOf(document).filter(isRule)}
            rowKey={(_, index) => String(index)}
            empty={t('There are no rules.')}
          />
        )}
      </Loaded>
      {dialog === 'add' && <Form bucket={bucket} onSave={add} onClose={onClose} />}
      {dialog === 'xml' && query.data && (
        <XmlDialog bucket={bucket} kind={kind} document={query.data.document ?? null} onClose={onClose} />
      )}
      {chosen?.action === 'edit' && (
        <Form
          bucket={bucket}
          rule={chosen.rule}
          onSave={(write) => replaceRule(bucket, kind, chosen.rule, (rules) => [write(rules)])}
          onClose={onClose}
        />
      )}
      {chosen?.action === 'enable' && (
        <ConfirmChange
          title={t('Enable this rule?')}
          confirmLabel={t('Enable')}
          done={t('Rule enabled')}
          onConfirm={() => toggle(chosen.rule)}
          onClose={onClose}
        >
          <Facts facts={kind.columns.map(({ title, cell }) => [title, cell(chosen.rule)])} />
          <p>{t('The rule also applies to existing data.')}</p>
        </ConfirmChange>
      )}
      {chosen?.action === 'remove' && (
        <ConfirmChange
          title={t('Remove this rule?')}
          confirmLabel={t('Remove')}
          done={t('Rule removed')}
          onConfirm={() => replaceRule(bucket, kind, chosen.rule, () => [])}
          onClose={onClose}
        >
          <p>{kind.removal}</p>
        </ConfirmChange>
      )}
    </Section>
  );
}
