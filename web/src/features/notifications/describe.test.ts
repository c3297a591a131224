import { expect, test } from 'vitest';
import { describe, destination, type Notification } from './describe';

const base = { id: 1, at_ms: 0, read: false };
const file = { id: '7', name: 'plan.md', is_folder: false };
const space = { space: 'design', name: 'Design', is_folder: true };
const usage = { used_bytes: 95_000, quota_bytes: 100_000 };

const CASES: [item: Notification, text: string, url: string][] = [
  [
    { ...base, kind: 'shared', by: 'ada', by_name: 'Ada {x}', target: space, can_edit: true },
    'Ada {x} shared “Design” with you. You can edit it.',
    '/files?space=design',
  ],
  [
    { ...base, kind: 'mentioned', by: 'ada', target: file, comment: 'c1' },
    'ada mentioned you in a comment on “plan.md”.',
    '/files?id=7&comment=c1',
  ],
  [
    { ...base, kind: 'uploaded', target: space, sender: 'Eve\u202e', files: 2 },
    'A visitor who gave the name “Eve\ufffd” uploaded 2 files to “Design”.',
    '/files?space=design',
  ],
  [
    { ...base, ...usage, kind: 'quota', target: space },
    'The space “Design” is nearly full: 95 kB of 100 kB used.',
    '/storage?space=design',
  ],
  [{ ...base, ...usage, kind: 'quota' }, 'Your storage is nearly full: 95 kB of 100 kB used.', '/account'],
];

test.each(CASES)('a notification has a sentence and a destination (%#)', (item, text, url) => {
  expect(describe(item)).toBe(text);
  expect(destination(item)).toBe(url);
});
