import { useQuery } from '@tanstack/react-query';
import { Suspense, useMemo, useState } from 'react';
import { Redirect } from 'wouter';
import { api, unwrap, type Space } from '../../api';
import { goBack } from '../../lib/back';
import { routes } from '../../lib/router';
import { FilePreview } from '../files/FolderPreview';
import { compilePattern } from '../preview/find';
import { highlightSource } from './highlight';
import { changeParams } from './params';
import { spaceOf, type Result } from './results';
import { PUSHED, type Actions } from './useActions';

interface ResultPreviewProps {
  id: string;
  query: string;
  files: Result[];
  spaces: Space[];
  isSearching: boolean;
  onCommand: Actions['run'];
}

function close() {
  if (history.state === PUSHED) goBack();
  else changeParams({ preview: undefined }, { replace: true });
}

/** The viewer, with the other files of the results before and after it. */
export function ResultPreview({ id, query, files, spaces, isSearching, onCommand }: ResultPreviewProps) {
  const index = files.findIndex(({ entry }) => entry.id === id);
  const found = files[index];
  // An edited or renamed file can leave the results. It stays in the viewer.
  const [latest, setLatest] = useState(found);
  if (found && found !== latest) setLatest(found);
  const left = !found && latest?.entry.id === id ? latest : undefined;
  const current = useQuery({
    queryKey: ['search', 'left', id],
    queryFn: () => unwrap(api.GET('/api/v1/files/by-id', { params: { query: { id } } })),
    enabled: left !== undefined,
    gcTime: 0,
  }).data;
  const result = found ?? (left && { ...left, ...current });
  const space = result && spaceOf(result, spaces);
  const source = highlightSource(result?.passage ?? [], query);
  const highlight = useMemo(() => compilePattern(source), [source]);
  // After a reload, the file can be on a page that is not loaded. It then opens in its folder.
  if (!result || !space) return isSearching ? null : <Redirect to={routes.byId(id)} replace />;

  const show = (file?: Result) =>
    file && found
      ? () => changeParams({ preview: file.entry.id }, { replace: true, state: history.state })
      : undefined;
  const target = { space, path: result.path, entry: result.entry };
  return (
    <Suspense>
      <FilePreview
        {...target}
        highlight={highlight}
        onClose={close}
        onPrevious={show(files[index - 1])}
        onNext={show(files[index + 1])}
        onCommand={(command) => onCommand(command, target)}
      />
    </Suspense>
  );
}
