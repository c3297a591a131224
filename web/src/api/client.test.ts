import createClient from 'openapi-fetch';
import { expect, test } from 'vitest';
import type { paths } from './admin-schema';
import { replyError, throwApiErrors } from './client';

function clientWith(fetch: () => Promise<Response>) {
  const client = createClient<paths>({ baseUrl: location.origin, fetch });
  client.use(throwApiErrors);
  return client;
}

test('a failed admin call throws its code and message', async () => {
  const body = { code: 'not_found', error: 'there is no such pool' };
  const client = clientWith(() => Promise.resolve(Response.json(body, { status: 404 })));
  await expect(client.POST('/v1/scrub')).rejects.toMatchObject({
    status: 404,
    code: 'not_found',
    message: 'There is no such pool.',
    retryable: false,
  });
});

test('a lost connection throws an error that can be retried', async () => {
  const client = clientWith(() => Promise.reject(new TypeError('Failed to fetch')));
  await expect(client.GET('/v1/health')).rejects.toMatchObject({ code: 'offline', retryable: true });
});

test('an unavailable server or proxy can be retried', () => {
  expect(replyError(503, { code: 'unavailable', error: 'no quorum' }).retryable).toBe(true);
  expect(replyError(502, '<html>').retryable).toBe(true);
});

test.each([
  ['disk 3 is down', 'Disk 3 is down.'],
  ['warning: writes stop', 'Warning: writes stop.'],
  ['storage-2 is down', 'storage-2 is down.'],
  ['`holdfast status` shows why', '`holdfast status` shows why.'],
  ['Is it mounted?', 'Is it mounted?'],
])('the message %j is shown as %j', (error, shown) => {
  expect(replyError(400, { error }).message).toBe(shown);
});
