import { ArrowUp } from 'lucide-react';
import { useRef, useState } from 'react';
import { spaceLabel, spaceName, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { Button, Dialog, displayName, FormDialog, IconButton, Name, Select, TextField } from '../../ui';
import type { Place } from '../files/operations';
import { Folders } from '../files/TransferDialog';
import { changeParams, type SearchParams } from './params';

interface Props {
  params: SearchParams;
  onClose: () => void;
}

function apply(change: SearchParams): Promise<void> {
  changeParams(change);
  return Promise.resolve();
}

export function DatesDialog({ params, onClose }: Props) {
  const [since, setSince] = useState(params.since ?? '');
  const [until, setUntil] = useState(params.until ?? '');
  return (
    <FormDialog
      title={t('Choose dates')}
      submitLabel={t('Apply')}
      onSubmit={() => apply({ modified: undefined, since: since || undefined, until: until || undefined })}
      onClose={onClose}
    >
      <TextField label={t('First day')} type="date" autoFocus value={since} onChange={setSince} />
      <TextField label={t('Last day')} type="date" min={since} value={until} onChange={setUntil} />
    </FormDialog>
  );
}

export function PersonDialog({ params, onClose }: Props) {
  const [person, setPerson] = useState(params.person === 'me' ? '' : (params.person ?? ''));
  return (
    <FormDialog
      title={t('Choose a person')}
      submitLabel={t('Apply')}
      onSubmit={() => apply({ person: person.trim() || undefined })}
      onClose={onClose}
    >
      <TextField
        label={t('Last saved by')}
        hint={t('A name, a user name or an email address.')}
        autoFocus
        autoComplete="off"
        value={person}
        onChange={setPerson}
      />
    </FormDialog>
  );
}

interface FolderDialogProps {
  spaces: Space[];
  start: Place;
  onClose: () => void;
}

export function FolderDialog({ spaces, start, onClose }: FolderDialogProps) {
  const [place, setPlace] = useState(start);
  const list = useRef<HTMLDivElement>(null);
  const { space, path } = place;
  const go = (to: string) => {
    // The button that has the focus is about to go away.
    list.current?.focus();
    setPlace({ space, path: to });
  };
  const footer = (
    <>
      <Button onPress={onClose}>{t('Cancel')}</Button>
      <Button
        variant="primary"
        onPress={() => {
          onClose();
          changeParams({ space: space.id, folder: path || undefined });
        }}
      >
        {t('Search here')}
      </Button>
    </>
  );
  return (
    <Dialog title={t('Choose a folder')} footer={footer} onClose={onClose}>
      <Select
        label={t('Space')}
        value={space.id}
        options={spaces.map((one) => ({ value: one.id, label: displayName(spaceLabel(one)) }))}
        onChange={(id) => setPlace({ space: spaces.find((one) => one.id === id) ?? space, path: '' })}
      />
      <div className="picker">
        <div className="picker-header row">
          <IconButton
            label={t('Parent folder')}
            icon={ArrowUp}
            isDisabled={!path}
            onPress={() => go(parentPath(path))}
          />
          <Name className="grow">{joinPath(spaceName(space), path)}</Name>
        </div>
        <div className="picker-list" role="group" aria-label={t('Folders')} tabIndex={-1} ref={list}>
          <Folders
            key={`${space.id}:${path}`}
            place={place}
            excluded={[]}
            onEnter={(name) => go(joinPath(path, name))}
          />
        </div>
      </div>
    </Dialog>
  );
}
