import { expect, test } from 'vitest';
import { describeChange, type Change } from './activity';

test.each<[Partial<Change>, string]>([
  [{ author: 'ada', device: 'laptop' }, 'Saved in work · ada on laptop'],
  [{ author: 'ada', device: 'Chrome on Linux' }, 'Saved in work · ada (Chrome on Linux)'],
  [{ restored: true }, 'Restored in work'],
  [{ kind: 'folder_created', path: 'work', restored: true, files: 2 }, 'Folder restored · 2 files'],
  [{ kind: 'folder_removed', files: 1, author: 'bob' }, 'Folder deleted in work · 1 file · bob'],
  [{ kind: 'moved', from: 'work/old' }, 'Renamed from “old” in work'],
  [{ kind: 'moved', from: 'a' }, 'Moved from Team to work'],
  [{ kind: 'moved', from: 'x/old' }, 'Moved from x to work, and renamed from “old”'],
  [{ kind: 'moved' }, 'Moved or renamed in work'],
  [{ kind: 'moved', from: 'work/\u202eold' }, 'Renamed from “\ufffdold” in work'],
])('%j is described', (fields, text) => {
  expect(describeChange({ id: '1', kind: 'saved', path: 'work/a', ...fields }, 'Team')).toBe(text);
});
