import { useMutation } from '@tanstack/react-query';
import { Link2 } from 'lucide-react';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { api, unwrap, type EntryKind, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { Button, ErrorNotice, Notice, Select } from '../../ui';
import { draftOf, newSettings } from './link-draft';
import { LinkFields } from './LinkFields';
import { describeRules, isRestricted } from './LinkRules';
import { reloadLinks } from './queries';

const KINDS = [
  { value: 'download', label: t('View and download') },
  { value: 'upload', label: t('Upload only') },
] as const;

interface Props {
  space: Space;
  path: string;
  kind: EntryKind;
  rules: Schemas['LinkRules'];
  /** The folder is restricted, so download links do not work. */
  isUploadOnly: boolean;
  onCreated: (link: Schemas['CreatedLink']) => void;
}

export function NewLinkForm({ space, path, kind: entryKind, rules, isUploadOnly, onCreated }: Props) {
  const [chosenKind, setKind] = useState<Schemas['LinkKind']>('download');
  const kind = isUploadOnly ? 'upload' : chosenKind;
  const [draft, setDraft] = useState(() => draftOf());
  const create = useMutation({
    mutationFn: () =>
      unwrap(
        api.POST('/api/v1/links', { body: { space: space.id, path, kind, ...newSettings(draft, kind) } }),
      ),
    onSuccess: async (link) => {
      await reloadLinks(space);
      onCreated(link);
    },
  });

  return (
    <Form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (!create.isPending) create.mutate();
      }}
    >
      <p className="muted">
        {kind === 'upload'
          ? t('Anyone with the link can add files to this folder, but cannot see what is in it.')
          : entryKind === 'folder'
            ? t('Anyone with the link can download this folder, without an account.')
            : t('Anyone with the link can download this file, without an account.')}
      </p>
      {isRestricted(rules) && <Notice>{describeRules(rules)}</Notice>}
      <div className="sharing-options">
        {entryKind === 'folder' && !isUploadOnly && (
          <Select label={t('Access')} value={kind} options={KINDS} onChange={setKind} />
        )}
        <LinkFields kind={kind} rules={rules} draft={draft} onChange={setDraft} />
      </div>
      <ErrorNotice error={create.error} />
      <div>
        <Button type="submit" variant="primary" icon={Link2} isPending={create.isPending}>
          {t('Create link')}
        </Button>
      </div>
    </Form>
  );
}
