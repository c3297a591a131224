import { useState } from 'react';
import { formatBytes, formatDateTime } from '../../lib/format';
import { rich, t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { Button, Checkbox, Dialog, displayName } from '../../ui';
import type { Item, Resolution } from './item';
import { uploadQueue } from './queue';

const describe = (bytes: number, modifiedMs: number | undefined) =>
  formatBytes(bytes) + (modifiedMs === undefined ? '' : `, ${formatDateTime(modifiedMs)}`);

/** Asks what to do with an upload whose name is taken. Closing it leaves the question open. */
export function ConflictDialog({ item, onClose }: { item: Item; onClose: () => void }) {
  const [applyToAll, setApplyToAll] = useState(false);
  const choose = (resolution: Resolution) => () => uploadQueue.resolve(item, resolution, applyToAll);
  const { existing, file } = item;
  const isFile = existing?.kind === 'file';
  const name = <strong>{displayName(baseName(item.path))}</strong>;
  return (
    <Dialog
      title={t('This name is already in use')}
      onClose={onClose}
      footer={
        <>
          <Button onPress={choose('skip')}>{t('Skip')}</Button>
          <Button onPress={choose('keep_both')}>{t('Keep both')}</Button>
          {isFile && (
            <Button variant="primary" onPress={choose('replace')}>
              {t('Replace')}
            </Button>
          )}
        </>
      }
    >
      <p>
        {isFile
          ? rich(
              'A file named {name} already exists. Replacing it saves your upload as its newest version.',
              { name },
            )
          : rich('A folder named {name} already exists.', { name })}
      </p>
      {isFile && file && (
        <dl className="upload-compare small">
          <dt className="muted">{t('Existing')}</dt>
          <dd>{describe(existing.bytes, existing.modified_ms)}</dd>
          <dt className="muted">{t('Your upload')}</dt>
          <dd>{describe(file.size, file.lastModified)}</dd>
        </dl>
      )}
      {item.batch.size > 1 && (
        <Checkbox isSelected={applyToAll} onChange={setApplyToAll}>
          {t('Apply to all files in this upload')}
        </Checkbox>
      )}
    </Dialog>
  );
}
