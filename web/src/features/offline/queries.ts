import { queryOptions } from '@tanstack/react-query';
import { api, errorMessage, isApiError, queryClient, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { keyOf, listOfflineFiles, saveOfflineFile } from './store';

export const offlineFilesQuery = queryOptions({ queryKey: ['offline-files'], queryFn: listOfflineFiles });

export const offlineFilesChanged = () => queryClient.invalidateQueries(offlineFilesQuery);

/** Downloads the files that changed on the server. Its data maps a file's key to why that failed. */
export const refreshQuery = queryOptions({ queryKey: ['offline-refresh'], queryFn: refresh, retry: false });

async function refresh(): Promise<Record<string, string>> {
  const problems: Record<string, string> = {};
  for (const file of await listOfflineFiles()) {
    try {
      const query = { space: file.space, path: file.path };
      const entry = await unwrap(api.GET('/api/v1/files/entry', { params: { query } }));
      const { version, bytes, modified_ms } = file.entry;
      if (entry.version === version && entry.bytes === bytes && entry.modified_ms === modified_ms) continue;
      await saveOfflineFile({ ...file, entry });
      await offlineFilesChanged();
    } catch (error) {
      if (isApiError(error, 'offline')) throw error;
      const gone = isApiError(error, 'not_found') || isApiError(error, 'denied');
      problems[keyOf(file)] = gone ? t('It was moved, deleted or unshared.') : errorMessage(error);
    }
  }
  return problems;
}
