import { useState } from 'react';
import { formatBytes, formatDateTime } from '../../lib/format';
import { baseName } from '../../lib/paths';
import { Button, Checkbox, Dialog, displayName } from '../../ui';
import type { Item, Resolution } from './item';
import { uploadQueue } from './queue';

const describe = (bytes: number, modifiedMs: number | undefined) =>
  formatBytes(bytes) + (modifiedMs === undefined ? '' : `, ${formatDateTime(modifiedMs)}`);

/** Asks what to do with an upload whose name is taken. Closing it skips the file. */
export function ConflictDialog({ item }: { item: Item }) {
  const [applyToAll, setApplyToAll] = useState(false);
  const choose = (resolution: Resolution) => () => uploadQueue.resolve(item, resolution, applyToAll);
  const { existing, file } = item;
  const isFile = existing?.kind === 'file';
  return (
    <Dialog
      title="This name is already in use"
      onClose={choose('skip')}
      footer={
        <>
          <Button onPress={choose('skip')}>Skip</Button>
          <Button onPress={choose('keep_both')}>Keep both</Button>
          {isFile && (
            <Button variant="primary" onPress={choose('replace')}>
              Replace
            </Button>
          )}
        </>
      }
    >
      <p>
        A {isFile ? 'file' : 'folder'} named <strong>{displayName(baseName(item.path))}</strong> already
        exists.
        {isFile && ' Replacing it saves your upload as its newest version.'}
      </p>
      {isFile && file && (
        <dl className="upload-compare small">
          <dt className="muted">Existing</dt>
          <dd>{describe(existing.bytes, existing.modified_ms)}</dd>
          <dt className="muted">Your upload</dt>
          <dd>{describe(file.size, file.lastModified)}</dd>
        </dl>
      )}
      {item.batch.size > 1 && (
        <Checkbox isSelected={applyToAll} onChange={setApplyToAll}>
          Apply to all files in this upload
        </Checkbox>
      )}
    </Dialog>
  );
}
