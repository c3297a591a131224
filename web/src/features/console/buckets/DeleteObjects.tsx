import { useEffect, useRef, useState } from 'react';
import { errorMessage } from '../../../api';
import { t } from '../../../lib/i18n';
import { displayName, Notice, toast } from '../../../ui';
import { admin, ConfirmChange } from '../shared';
import type { Bucket } from './bucket';
import { expandFolders, idOf, objectsChanged, paramsOf, type StoredObject } from './objects';

const PARALLEL = 4;
const NAMES_SHOWN = 5;

function effectOf(bucket: Bucket, objects: StoredObject[]): { isPermanent: boolean; text: string } {
  if (objects.every((object) => object.delete_marker)) {
    return {
      isPermanent: false,
      text: t('Deleting the latest delete marker of an object makes its previous version current again.'),
    };
  }
  if (objects.some((object) => object.version_id != null)) {
    return {
      isPermanent: true,
      text: t(
        'Without a protection period, a deleted version cannot be restored. If it was the latest, the previous version becomes current.',
      ),
    };
  }
  if (bucket.versioning === 'enabled') {
    return {
      isPermanent: false,
      text: t(
        'This is not permanent: all versions are kept behind a delete marker. To restore an object, show the versions and delete its marker.',
      ),
    };
  }
  return {
    isPermanent: true,
    text:
      bucket.versioning === 'suspended'
        ? t(
            'Versioning is suspended. Data that was written without versioning is deleted permanently; other versions are kept.',
          )
        : t('This bucket keeps no versions, so deleted objects cannot be restored.'),
  };
}

interface DeleteObjectsProps {
  bucket: Bucket;
  objects: StoredObject[];
  onClose: () => void;
}

export function DeleteObjects({ bucket, objects, onClose }: DeleteObjectsProps) {
  const [count, setCount] = useState(0);
  // A second attempt must not add another delete marker to these.
  const deleted = useRef(new Set<string>());
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);
  const { isPermanent, text } = effectOf(bucket, objects);

  async function removeAll() {
    running.current = new AbortController();
    const { signal } = running.current;
    const failure = { count: 0, name: '', reason: '' };
    async function remove(object: StoredObject) {
      const body = { key: object.key, version_id: object.version_id };
      try {
        await admin.POST('/v1/buckets/{bucket}/delete-object', { params: paramsOf(bucket.name), body });
        setCount(deleted.current.add(idOf(object)).size);
      } catch (error) {
        failure.count += 1;
        failure.name ||= displayName(object.key);
        failure.reason ||= errorMessage(error);
      }
    }
    for await (const page of expandFolders(bucket.name, objects)) {
      const left = page.filter((object) => !deleted.current.has(idOf(object)));
      while (left.length > 0 && !signal.aborted) await Promise.all(left.splice(0, PARALLEL).map(remove));
      if (signal.aborted) break;
    }
    if (failure.count > 0) {
      throw new Error(
        t(
          '{count, plural, one {“{name}” was not deleted.} other {# objects were not deleted, starting with “{name}”.}} {reason}',
          { ...failure },
        ),
      );
    }
    toast(t('{count, plural, one {# item} other {# items}} deleted', { count: deleted.current.size }));
  }

  return (
    <ConfirmChange
      title={t('Delete {count, plural, one {# item} other {# items}}?', { count: objects.length })}
      confirmLabel={isPermanent ? t('Delete permanently') : t('Delete')}
      onConfirm={() => removeAll().finally(() => objectsChanged(bucket.name))}
      onClose={onClose}
    >
      <ul className="bullets">
        {objects.slice(0, NAMES_SHOWN).map((object) => (
          <li key={idOf(object)} className="rule-text">
            {displayName(object.key)} {object.version_id != null && <code>{object.version_id}</code>}
          </li>
        ))}
        {objects.length > NAMES_SHOWN && (
          <li>{t('and {count, number} more', { count: objects.length - NAMES_SHOWN })}</li>
        )}
      </ul>
      {objects.some((object) => object.folder) && <p>{t('A folder is deleted with all objects in it.')}</p>}
      <Notice tone={isPermanent ? 'warning' : 'neutral'}>{text}</Notice>
      {count > 0 && (
        <p className="muted">{t('{count, plural, one {# item} other {# items}} deleted', { count })}</p>
      )}
    </ConfirmChange>
  );
}
