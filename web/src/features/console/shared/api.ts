import { useMutation, useQuery } from '@tanstack/react-query';
import createClient, { type ClientPathsWithMethod, type MethodResponse } from 'openapi-fetch';
import { withBase } from '../../../lib/base';
import { CSRF_HEADER, queryClient, throwApiErrors, unwrap, useUser } from '../../../api';
import type { paths } from '../../../api/admin-schema';
import { toast, toastError } from '../../../ui';

/** The typed client of the admin API. A failed call throws an `ApiError`; `unwrap` returns a reply's data. */
export const admin = createClient<paths>({ baseUrl: withBase('/api/admin'), headers: CSRF_HEADER });
admin.use(throwApiErrors);

type GetPath = ClientPathsWithMethod<typeof admin, 'get'>;
type Params<Path extends GetPath> = paths[Path]['get']['parameters'];
type Reply<Path extends GetPath> = MethodResponse<typeof admin, 'get', Path>;

export interface AdminQuery<T> {
  queryKey: readonly unknown[];
  queryFn: () => Promise<T>;
}

/** The query for a GET route. `refreshConsole` invalidates it. */
export function adminQuery<Path extends GetPath>(path: Path, params: Params<Path>): AdminQuery<Reply<Path>> {
  // TypeScript cannot resolve the client's conditional types while the path is generic.
  const get = admin.GET as (
    path: Path,
    init: { params: Params<Path> },
  ) => Promise<{ data?: Reply<Path>; response: Response }>;
  return { queryKey: ['admin', path, params], queryFn: () => unwrap(get(path, { params })) };
}

/** Reads `path`, and again after every change. */
export function useAdminQuery<Path extends GetPath>(
  path: Path,
  params: Params<Path>,
  options: { refreshMs?: number; enabled?: boolean } = {},
) {
  return useQuery({
    ...adminQuery(path, params),
    refetchInterval: options.refreshMs,
    enabled: options.enabled,
  });
}

export function refreshConsole(): void {
  void queryClient.invalidateQueries({ queryKey: ['admin'] });
}

/** A change without a dialog. It shows `done` or the refusal as a toast, and refreshes the console. */
export function useAdminChange<Input = void, Output = unknown>(
  change: (input: Input) => Promise<Output>,
  done?: string | ((output: Output, input: Input) => string),
) {
  return useMutation({
    mutationFn: change,
    onSuccess: (output, input) => {
      if (done) toast(typeof done === 'string' ? done : done(output, input));
    },
    onError: toastError,
    onSettled: refreshConsole,
  });
}

/** False for a read-only administrator. */
export function useCanChange(): boolean {
  return useUser()?.role === 'administrator';
}
