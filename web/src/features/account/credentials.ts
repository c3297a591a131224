import { useQuery } from '@tanstack/react-query';
import { api, queryClient, unwrap, type Schemas } from '../../api';

const queryKey = ['credentials'];

export const credentialsChanged = () => queryClient.invalidateQueries({ queryKey });

export function useCredentials(...kinds: Schemas['CredentialKind'][]) {
  return useQuery({
    queryKey,
    queryFn: () => unwrap(api.GET('/api/v1/account/credentials')),
    select: (all) =>
      all
        .filter(({ kind }) => kinds.includes(kind))
        .sort((a, b) => Number(b.current) - Number(a.current) || b.created_ms - a.created_ms),
  });
}

/** Returns the new password. */
export async function createAppPassword(name: string): Promise<string> {
  const created = await unwrap(api.POST('/api/v1/account/app-passwords', { body: { name: name.trim() } }));
  await credentialsChanged();
  return created.password;
}

export async function revokeCredential(id: string) {
  await unwrap(api.DELETE('/api/v1/account/credentials/{id}', { params: { path: { id } } }));
  await credentialsChanged();
}
