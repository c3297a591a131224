import { CornerLeftUp, Folder } from 'lucide-react';
import { useState } from 'react';
import { t } from '../lib/i18n';
import { Button, Dialog, Name, TextField } from '../ui';
import { useCall } from './api';
import { Loaded } from './parts';

interface Props {
  label: string;
  value: string;
  /** The picker suggests a new folder of this name, so that nobody syncs all of their documents by accident. */
  newName: string;
  onChange: (value: string) => void;
}

/** A folder on this computer, typed or picked. */
export function FolderField({ label, ...props }: Props) {
  const [isPicking, setIsPicking] = useState(false);
  return (
    <div className="row field-row">
      <TextField
        className="grow"
        label={label}
        value={props.value}
        onChange={props.onChange}
        isRequired
        spellCheck="false"
      />
      <Button onPress={() => setIsPicking(true)}>{t('Browse…')}</Button>
      {isPicking && <Picker {...props} onClose={() => setIsPicking(false)} />}
    </div>
  );
}

function Picker({ value, newName, onChange, onClose }: Omit<Props, 'label'> & { onClose: () => void }) {
  const [path, setPath] = useState(value);
  const [name, setName] = useState(newName);
  const query = useCall('local-folders', { path });
  const { path: here = '', separator = '' } = query.data ?? {};
  const inside = (child: string) =>
    !child || here.endsWith(separator) ? here + child : here + separator + child;
  function choose() {
    onChange(inside(name.trim()));
    onClose();
  }
  const footer = (
    <>
      <Button variant="ghost" onPress={() => setPath('')}>
        {t('Home folder')}
      </Button>
      <Button onPress={onClose}>{t('Cancel')}</Button>
      <Button variant="primary" isDisabled={!query.data} onPress={choose}>
        {t('Choose')}
      </Button>
    </>
  );
  return (
    <Dialog title={t('Choose a folder')} footer={footer} onClose={onClose}>
      <b aria-live="polite">{here}</b>
      <div className="picker">
        <Loaded query={query}>
          {({ parent, folders }) => (
            <>
              {parent !== null && (
                <Button variant="ghost" icon={CornerLeftUp} onPress={() => setPath(parent)}>
                  {t('Parent folder')}
                </Button>
              )}
              {folders.map((folder) => (
                <Button key={folder} variant="ghost" icon={Folder} onPress={() => setPath(inside(folder))}>
                  <Name>{folder}</Name>
                </Button>
              ))}
            </>
          )}
        </Loaded>
      </div>
      <TextField
        label={t('New folder in it')}
        hint={t('Leave it empty to choose the open folder itself.')}
        value={name}
        onChange={setName}
      />
    </Dialog>
  );
}
