import type { Entry } from '../../api';

/** The same names as `is_system_litter` in core/src/file_names.rs. */
const LITTER = /^(?:\.DS_Store|Thumbs\.db|desktop\.ini|__MACOSX)$/i;
const LITTER_PATTERN = /^(?:\._.|~\$.|\.~lock\..*#$)/s;

/** Whether an operating system or an office program left this file or folder behind. */
export function isSystemLitter({ name }: Pick<Entry, 'name'>): boolean {
  return LITTER.test(name) || LITTER_PATTERN.test(name);
}
