import { CloudUpload } from 'lucide-react';
import { useEffect, useState, type DragEvent, type ReactNode } from 'react';
import { spaceName, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { Name, toast } from '../../ui';
import { acceptFiles } from './accept';
import { fromDrop } from './pick';
import { unreadableText } from './texts';
import './uploads.css';

interface Props {
  space: Space;
  path: string;
  id: string | undefined;
  disabled?: boolean;
  children: ReactNode;
}

/** Whether a drag brings files from outside, as opposed to moving the app's own rows. */
const bringsFiles = (data: DataTransfer | null) =>
  data !== null && data.types.includes('Files') && !data.types.includes('application/x-holdfast-entries');

/** A browser opens a file that is dropped beside the zone, which would leave the app. */
function refuseStrayDrop(event: globalThis.DragEvent) {
  if (event.defaultPrevented || !event.dataTransfer || !bringsFiles(event.dataTransfer)) return;
  event.preventDefault();
  event.dataTransfer.dropEffect = 'none';
}

export function UploadDropZone({ space, path, id, disabled, children }: Props) {
  // Entering a child fires before leaving its parent, so the events are counted.
  const [depth, setDepth] = useState(0);

  useEffect(() => {
    addEventListener('dragover', refuseStrayDrop);
    return () => removeEventListener('dragover', refuseStrayDrop);
  }, []);

  const forFiles = (handle: (event: DragEvent) => void) => (event: DragEvent) => {
    if (disabled || !bringsFiles(event.dataTransfer)) return;
    event.preventDefault();
    handle(event);
  };

  async function drop(data: DataTransfer) {
    setDepth(0);
    const { picked, unreadable } = await fromDrop(data);
    void acceptFiles({ space: space.id, folder: path, folderId: id }, picked);
    if (unreadable.length > 0) toast(unreadableText(unreadable), { isError: true });
  }

  return (
    <div
      className="upload-zone"
      onDragEnter={forFiles(() => setDepth((count) => count + 1))}
      onDragLeave={forFiles(() => setDepth((count) => Math.max(0, count - 1)))}
      onDragOver={forFiles((event) => (event.dataTransfer.dropEffect = 'copy'))}
      onDrop={forFiles((event) => void drop(event.dataTransfer))}
    >
      {children}
      {depth > 0 && (
        <div className="upload-zone-hint">
          <CloudUpload size={40} aria-hidden />
          <Name>{t('Drop to upload to {folder}', { folder: baseName(path) || spaceName(space) })}</Name>
        </div>
      )}
    </div>
  );
}
