import { expect, test } from 'vitest';
import { changedSettings, draftOf, newSettings, type LinkDraft } from './link-draft';

const before = { ...draftOf(), label: 'Offer', expiry: 'keep', downloads: '3', fileMegabytes: '5' };

test.each<[Partial<LinkDraft>, object]>([
  [{}, {}],
  [{ label: ' ' }, { label: null }],
  [{ expiry: 'never' }, { expires_ms: null }],
  [{ password: 'new password' }, { password: 'new password' }],
  [{ password: 'new password', removePassword: true }, { password: null }],
  [{ downloads: '' }, { downloads: null }],
  [{ totalMegabytes: '20' }, { max_total_bytes: 20_000_000 }],
])('the edit %j sends only its change', (edit, body) => {
  expect(changedSettings(before, { ...before, ...edit })).toEqual(body);
});

test('a new link takes only the limits of its kind', () => {
  const draft = { ...draftOf(), downloads: '3', fileMegabytes: '5' };
  expect(newSettings(draft, 'download')).toEqual({ downloads: 3 });
  expect(newSettings(draft, 'upload')).toEqual({ max_file_bytes: 5_000_000 });
});
