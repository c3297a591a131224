import type { AdminSchemas } from '../../../api';

/** "3 of 1,000", or "3, no limit". */
export function allowanceText(
  { used, limit }: AdminSchemas['Allowance'],
  format: (value: number) => string,
): string {
  return limit == null ? `${format(used)}, no limit` : `${format(used)} of ${format(limit)}`;
}
