import { Upload } from 'lucide-react';
import { useState, type DragEvent, type ReactNode } from 'react';
import { FileTrigger } from 'react-aria-components';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Button, displayName, Notice, ProgressBar, toast } from '../../../ui';
import { fromDrop, fromFileList } from '../../uploads/pick';
import { Section } from '../shared';
import type { Bucket } from './bucket';
import { addUploads, isActive, removeUploads, retryUploads, useUploads } from './upload';

/** Further questions and failures appear as these are dealt with. */
const PROBLEMS_SHOWN = 5;

interface Destination {
  bucket: Bucket;
  folder: string;
}

export function UploadButton({ bucket, folder }: Destination) {
  return (
    <FileTrigger
      allowsMultiple
      onSelect={(files) => addUploads(bucket.name, folder, fromFileList(files ?? []))}
    >
      <Button variant="primary" icon={Upload}>
        {t('Upload')}
      </Button>
    </FileTrigger>
  );
}

export function ObjectDropZone({ bucket, folder, children }: Destination & { children: ReactNode }) {
  // Entering a child fires before leaving its parent, so the events are counted.
  const [depth, setDepth] = useState(0);
  const forFiles = (handle?: (event: DragEvent) => void) => (event: DragEvent) => {
    if (!event.dataTransfer.types.includes('Files')) return;
    event.preventDefault();
    handle?.(event);
  };
  async function drop(data: DataTransfer) {
    setDepth(0);
    const { picked, unreadable } = await fromDrop(data);
    addUploads(bucket.name, folder, picked);
    const count = unreadable.length;
    if (count > 0) {
      toast(t('{count, plural, one {# item} other {# items}} could not be read.', { count }), {
        isError: true,
      });
    }
  }
  return (
    <div
      className="stack object-drop"
      data-active={depth > 0 || undefined}
      onDragEnter={forFiles(() => setDepth((count) => count + 1))}
      onDragLeave={forFiles(() => setDepth((count) => Math.max(0, count - 1)))}
      onDragOver={forFiles()}
      onDrop={forFiles((event) => void drop(event.dataTransfer))}
    >
      {children}
    </div>
  );
}

export function ObjectUploads({ bucket }: { bucket: Bucket }) {
  const uploads = useUploads(bucket.name);
  if (uploads.length === 0) return null;
  const isRunning = uploads.some(isActive);
  const conflicts = uploads.filter(({ state }) => state === 'conflict');
  const failures = uploads.filter(({ state }) => state === 'failed');
  const done = uploads.filter(({ state }) => state === 'done');
  const counted = [...done, ...uploads.filter(isActive)];
  const sent = counted.reduce((sum, upload) => sum + upload.sent, 0);
  const total = counted.reduce((sum, upload) => sum + upload.file.size, 0);
  return (
    <Section
      title={t('Uploads')}
      description={
        <span role="status">
          {t('{done, number} of {count, plural, one {# file} other {# files}} uploaded', {
            done: done.length,
            count: uploads.length,
          })}
        </span>
      }
      actions={<Button onPress={() => removeUploads(uploads)}>{isRunning ? t('Cancel') : t('Close')}</Button>}
    >
      {isRunning && (
        <div className="tight">
          <ProgressBar label={t('Upload progress')} value={sent / total} />
          <p className="muted small">
            {t('{sent} of {total}', { sent: formatBytes(sent), total: formatBytes(total) })}
          </p>
        </div>
      )}
      {conflicts.slice(0, PROBLEMS_SHOWN).map((upload, index) => (
        <Notice key={index} tone="warning">
          <div className="row wrap">
            <p className="grow rule-text" role="alert">
              {bucket.versioning === 'enabled'
                ? t('“{name}” exists. Replace it? The current version is kept.', {
                    name: displayName(upload.key),
                  })
                : t('“{name}” exists. Replace it? This cannot be undone.', { name: displayName(upload.key) })}
            </p>
            <Button onPress={() => retryUploads([upload], { replace: true })}>{t('Replace')}</Button>
            <Button onPress={() => removeUploads([upload])}>{t('Skip')}</Button>
          </div>
        </Notice>
      ))}
      {conflicts.length > 1 && (
        <div className="row wrap">
          <Button onPress={() => retryUploads(conflicts, { replace: true })}>
            {t('Replace all {count, number}', { count: conflicts.length })}
          </Button>
          <Button onPress={() => removeUploads(conflicts)}>{t('Skip all')}</Button>
        </div>
      )}
      {failures.slice(0, PROBLEMS_SHOWN).map(({ key, error = '' }, index) => (
        <Notice key={index} tone="danger">
          <p className="rule-text">
            {t('“{name}” was not uploaded. {reason}', { name: displayName(key), reason: error })}
          </p>
        </Notice>
      ))}
      {failures.length > 0 && (
        <div className="row">
          <Button onPress={() => retryUploads(failures, { replace: false })}>
            {t('Retry {count, plural, one {# upload} other {# uploads}}', { count: failures.length })}
          </Button>
        </div>
      )}
    </Section>
  );
}
