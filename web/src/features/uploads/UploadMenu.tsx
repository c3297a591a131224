import { Camera, FileUp, FolderUp, Upload } from 'lucide-react';
import { useRef, type ChangeEvent } from 'react';
import type { Space } from '../../api';
import { t } from '../../lib/i18n';
import { Button, Menu, MenuItem } from '../../ui';
import { acceptFiles } from './accept';
import { fromFileList } from './pick';
import { isTouchDevice } from './queue';

const FOLDER_PICKER = { webkitdirectory: '' };

export function UploadMenu({ space, path, id }: { space: Space; path: string; id: string | undefined }) {
  const files = useRef<HTMLInputElement>(null);
  const folder = useRef<HTMLInputElement>(null);
  const camera = useRef<HTMLInputElement>(null);

  function add({ target }: ChangeEvent<HTMLInputElement>) {
    void acceptFiles({ space: space.id, folder: path, folderId: id }, fromFileList(target.files ?? []));
    // Otherwise picking the same file again fires no event.
    target.value = '';
  }

  return (
    <>
      <Menu
        trigger={
          <Button variant="primary" icon={Upload}>
            {t('Upload')}
          </Button>
        }
      >
        <MenuItem icon={FileUp} onAction={() => files.current?.click()}>
          {t('Files')}
        </MenuItem>
        <MenuItem icon={FolderUp} onAction={() => folder.current?.click()}>
          {t('Folder')}
        </MenuItem>
        {isTouchDevice() && (
          <MenuItem icon={Camera} onAction={() => camera.current?.click()}>
            {t('Take a photo')}
          </MenuItem>
        )}
      </Menu>
      <input ref={files} type="file" hidden multiple onChange={add} />
      <input ref={folder} type="file" hidden {...FOLDER_PICKER} onChange={add} />
      <input ref={camera} type="file" hidden accept="image/*" capture="environment" onChange={add} />
    </>
  );
}
