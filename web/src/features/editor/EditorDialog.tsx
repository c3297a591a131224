import { useCallback, useState } from 'react';
import { useUser, type Entry, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { ErrorState } from '../../ui';
import { Loading } from '../preview/states';
import { useLoad } from '../preview/useLoad';
import { draftKey, findDraft } from './drafts';
import { Editor } from './Editor';
import { EditorFrame } from './EditorFrame';
import { NEW_FILE } from './encode';
import { load, type Loaded } from './file';

interface Props {
  space: Space;
  /** The file's path, also for a new file. */
  path: string;
  /** Leave it out for a new file. */
  entry?: Entry;
  onClose: () => void;
}

/** Edits a text file. Later changes of `space`, `path` and `entry` are ignored. */
export function EditorDialog({ onClose, ...props }: Props) {
  const [{ space, path, entry }] = useState(props);
  const [user] = useState(useUser()?.name ?? '');
  const [draft] = useState(() => findDraft(draftKey(user, space.id, { path, id: entry?.id })));
  const { data, error, retry } = useLoad(
    useCallback(
      (signal: AbortSignal): Promise<Loaded> =>
        entry
          ? load(space, { path, id: entry.id }, signal, draft)
          : Promise.resolve({ base: { path }, decoded: NEW_FILE }),
      [space, path, entry, draft],
    ),
  );
  if (data) return <Editor space={space} user={user} loaded={data} draft={draft} onClose={onClose} />;
  return (
    <EditorFrame name={entry?.name ?? baseName(path)} onClose={onClose}>
      {error ? (
        <ErrorState title={t('This file cannot be edited')} error={error} onRetry={retry} />
      ) : (
        <Loading />
      )}
    </EditorFrame>
  );
}
