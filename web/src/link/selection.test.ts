import { expect, test } from 'vitest';
import { grouped, withPicked } from './selection';

const picked = (path: string, content = 'x') => ({
  path,
  file: new File([content], 'name', { lastModified: 1 }),
});

test('litter and repeated files are left out, but another file of the same name is kept', () => {
  const litter = ['a/.DS_Store', 'THUMBS.DB', '__MACOSX/a.txt', 'a/._b', '~$plan.docx', '.~lock.a.odt#'];
  const added = [...litter, 'a.txt', '.env'].map((path) => picked(path));
  const chosen = withPicked([picked('a.txt')], [...added, picked('a.txt', 'longer')]);
  expect(chosen.map(({ path }) => path)).toEqual(['a.txt', '.env', 'a.txt']);
});

test('a folder is one group, also if it is empty', () => {
  const groups = grouped([picked('scans/1'), picked('note'), picked('scans/old/2'), { path: 'empty' }]);
  expect(groups.map(({ name, kind, items }) => [name, kind, items.length])).toEqual([
    ['scans', 'folder', 2],
    ['note', 'file', 1],
    ['empty', 'folder', 1],
  ]);
});
