import { expect, test } from 'vitest';
import { keepsPassword, toDraft, toOrder, withSecurity, type Draft, type Settings } from './settings';

const SAVED: Settings = {
  host: 'smtp.example.org',
  port: 587,
  security: 'starttls',
  username: 'files',
  has_password: true,
  ca_pem: 'PEM\n',
  from: 'files@example.org',
  web_url: 'https://example.org/files',
  bundle_seconds: 60,
};
const DRAFT = toDraft(SAVED, 'https://other.example.org');

test('a usual port follows the security mode, and another one stays', () => {
  const ports = [587, null, 2525].map((port) => withSecurity({ ...DRAFT, port }, 'tls').port);
  expect(ports).toEqual([465, 465, 2525]);
});

test('credentials are left out without TLS', () => {
  const order = toOrder({ ...DRAFT, security: 'none', password: 'secret' });
  expect(order).toMatchObject({ username: null, password: null });
});

test('stored OAuth settings are saved again, and keep their secret only for the same token URL', () => {
  const oauth = { token_url: 'https://login.example.org/token', client_id: 'files', scope: null };
  const saved = { ...SAVED, oauth };
  const draft = toDraft(saved, '');
  expect(toOrder(draft).oauth).toEqual(oauth);
  const changes: Partial<Draft>[] = [{}, { token_url: 'https://example.org' }, { signIn: 'password' }];
  expect(changes.map((change) => keepsPassword(saved, { ...draft, ...change }))).toEqual([
    true,
    false,
    false,
  ]);
});

test.each<[Partial<Draft>, boolean]>([
  [{}, true],
  [{ from: 'other@example.org' }, true],
  [{ host: 'other.example.org' }, false],
  [{ port: 465 }, false],
  [{ username: 'other' }, false],
  [{ ca_pem: '' }, false],
  [{ security: 'none' }, false],
])('the stored password after the change %o is kept: %s', (change, isKept) => {
  expect(keepsPassword(SAVED, { ...DRAFT, ...change })).toBe(isKept);
});
