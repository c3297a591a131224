// A setting that is a list of rules. Rules that the forms cannot express are kept as they are.
import { Code, Plus, Trash2 } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { Button, displayName, IconButton } from '../../../ui';
import {
  ChangeButton,
  ChangeDialog,
  CodeField,
  ConfirmChange,
  Loaded,
  Section,
  Status,
  Table,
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
}

export interface RuleFormProps {
  bucket: Bucket;
  /** Adds the rule's XML, which may depend on the rules that exist. */
  onAdd: (write: (rules: Element[]) => string) => Promise<unknown>;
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

/** The first columns of lifecycle and replication rules. */
export const RULE_COLUMNS: Column<Element>[] = [
  {
    title: 'Rule',
    cell: (rule) => (
      <div className="row wrap rule-text">
        {displayName(textOf(rule, 'ID') ?? 'Unnamed')}
        {textOf(rule, ':scope > Status') === 'Disabled' && <Status tone="neutral">Disabled</Status>}
      </div>
    ),
  },
  { title: 'Applies to', cell: (rule) => <span className="rule-text">{scopeOf(rule)}</span> },
];

function scopeOf(rule: Element): string {
  const prefix = textOf(rule, 'Prefix');
  const conditions = [
    prefix && `${prefix}*`,
    ...Array.from(
      rule.querySelectorAll('Tag'),
      (tag) => `tag ${textOf(tag, 'Key') ?? ''}=${textOf(tag, 'Value') ?? ''}`,
    ),
    ...Array.from(rule.querySelectorAll('ObjectSizeGreaterThan'), (size) => `over ${size.textContent} bytes`),
    ...Array.from(rule.querySelectorAll('ObjectSizeLessThan'), (size) => `under ${size.textContent} bytes`),
  ];
  return displayName(conditions.filter(Boolean).join(', ')) || 'All objects';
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
      title={`${kind.title} as XML`}
      wide
      submitLabel="Save"
      done="Rules saved"
      onSubmit={() => saveSetting(bucket, kind.setting, text.trim() || null)}
      onClose={onClose}
    >
      <CodeField label={kind.root} isReadOnly={!useCanChange()} value={text} onChange={setText}>
        S3's document. Saving replaces all rules, and an empty document removes them.
      </CodeField>
    </ChangeDialog>
  );
}

export function Rules({ bucket, kind, form: Form }: RulesProps) {
  const query = useSetting(bucket, kind.setting);
  const canChange = useCanChange();
  const [dialog, setDialog] = useState<'add' | 'xml' | Element>();
  const onClose = () => setDialog(undefined);
  const add: RuleFormProps['onAdd'] = (write) =>
    changeRules(bucket, kind, (rules) => [...rules.map((rule) => formatXml(rule)), write(rules)]);
  const remove = (gone: Element) =>
    changeRules(bucket, kind, (rules) =>
      rules.map((rule) => formatXml(rule)).filter((rule) => rule !== formatXml(gone)),
    );
  const actions = (
    <>
      <Button icon={Code} isDisabled={!query.data} onPress={() => setDialog('xml')}>
        XML
      </Button>
      <ChangeButton variant="primary" icon={Plus} onPress={() => setDialog('add')}>
        Add rule
      </ChangeButton>
    </>
  );
  const removeColumn: Column<Element> = {
    title: 'Actions',
    kind: 'actions',
    cell: (rule) => (
      <IconButton label="Remove rule" icon={Trash2} isDisabled={!canChange} onPress={() => setDialog(rule)} />
    ),
  };
  return (
    <Section title={kind.title} description={kind.description} actions={actions}>
      <Loaded query={query} rows={2}>
        {({ document }) => (
          <Table
            label={kind.title}
            columns={[...kind.columns, removeColumn]}
            rows={childrenOf(document).filter(isRule)}
            rowKey={(_, index) => String(index)}
            empty="There are no rules."
          />
        )}
      </Loaded>
      {dialog === 'add' && <Form bucket={bucket} onAdd={add} onClose={onClose} />}
      {dialog === 'xml' && query.data && (
        <XmlDialog bucket={bucket} kind={kind} document={query.data.document ?? null} onClose={onClose} />
      )}
      {typeof dialog === 'object' && (
        <ConfirmChange
          title="Remove this rule?"
          confirmLabel="Remove"
          done="Rule removed"
          onConfirm={() => remove(dialog)}
          onClose={onClose}
        >
          <p>{kind.removal}</p>
        </ConfirmChange>
      )}
    </Section>
  );
}
