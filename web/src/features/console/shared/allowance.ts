import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';

/** "3 of 1,000", or "3, no limit". */
export function allowanceText(
  { used, limit }: AdminSchemas['Allowance'],
  format: (value: number) => string,
): string {
  return limit == null
    ? t('{used}, no limit', { used: format(used) })
    : t('{part} of {total}', { part: format(used), total: format(limit) });
}
