import { expect, test } from 'vitest';
import { isSystemLitter } from './litter';

test.each(['.DS_Store', '._a.jpg', 'thumbs.db', 'Desktop.ini', '__MACOSX', '~$a.docx', '.~lock.a.odt#'])(
  '%s is hidden',
  (name) => expect(isSystemLitter({ name })).toBe(true),
);

test.each(['._', '~$', '4913', '.gitignore', '~plan', 'my desktop.ini', '.~lock.a.odt'])(
  '%s is shown',
  (name) => expect(isSystemLitter({ name })).toBe(false),
);
