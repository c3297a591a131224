import { queryOptions } from '@tanstack/react-query';
import { api, queryClient, unwrap, type Schemas } from '../../api';

export const preferencesQuery = queryOptions({
  queryKey: ['preferences'],
  queryFn: () => unwrap(api.GET('/api/v1/account/preferences')),
});

export async function changePreferences(body: Schemas['PreferencesChange']): Promise<void> {
  const stored = await unwrap(api.PUT('/api/v1/account/preferences', { body }));
  queryClient.setQueryData(preferencesQuery.queryKey, stored);
}
