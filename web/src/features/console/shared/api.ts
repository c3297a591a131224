import { useMutation, useQuery } from '@tanstack/react-query';
import { ApiError, CSRF_HEADER, offlineError, queryClient, replyError, useUser } from '../../../api';
import { toast, toastError } from '../../../ui';

type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';

/** A name as one segment of a path. */
export const segment = encodeURIComponent;

function refusal(status: number, body: unknown): ApiError {
  const error =
    typeof body === 'object' && body !== null && 'error' in body
      ? new ApiError(status, status === 503 ? 'busy' : 'refused', String(body.error))
      : replyError(status, body);
  error.message = sentence(error.message);
  return error;
}

/** The server's messages are lower-case phrases. One that starts with a name keeps its case. */
export function sentence(text: string): string {
  const isWord = /^(a|an|the|there|this|that|it|no|not|only|you|your|choose|all|every|nothing) /.test(text);
  return (isWord ? text.charAt(0).toUpperCase() + text.slice(1) : text) + (/[.?!]$/.test(text) ? '' : '.');
}

/** Calls the admin API with the session. `path` is like "/v1/users". Throws an `ApiError`. */
export async function admin<T = unknown>(method: Method, path: string, body?: unknown): Promise<T> {
  const response = await fetch(`/api/admin${path}`, {
    method,
    headers: { ...CSRF_HEADER, 'Content-Type': 'application/json' },
    body: body === undefined ? undefined : JSON.stringify(body),
  }).catch(() => {
    throw offlineError();
  });
  const data: unknown = await response.json().catch(() => undefined);
  if (!response.ok) throw refusal(response.status, data);
  return data as T;
}

/** Reads `path`, and again after every change. */
export function useAdminQuery<T>(path: string, options: { refreshMs?: number; enabled?: boolean } = {}) {
  return useQuery({
    queryKey: ['admin', path],
    queryFn: () => admin<T>('GET', path),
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
