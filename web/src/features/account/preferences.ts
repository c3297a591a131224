import { queryOptions } from '@tanstack/react-query';
import { api, queryClient, unwrap, type Schemas } from '../../api';
import { language } from '../../lib/i18n';

export const preferencesQuery = queryOptions({
  queryKey: ['preferences'],
  queryFn: () => unwrap(api.GET('/api/v1/account/preferences')),
});

export async function changePreferences(body: Schemas['PreferencesChange']): Promise<void> {
  const stored = await unwrap(api.PUT('/api/v1/account/preferences', { body }));
  queryClient.setQueryData(preferencesQuery.queryKey, stored);
}

/** Mail is in English while the server knows no language. This stores the page's language in that case. */
export async function reportLanguage(): Promise<void> {
  if (language === 'en') return;
  try {
    const stored = await queryClient.query(preferencesQuery);
    if (stored.language === 'auto') await changePreferences({ language });
  } catch {
    // The next page load tries again.
  }
}
