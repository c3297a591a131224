import { unwrap } from '../../../api';
import type { paths } from '../../../api/admin-schema';
import { admin } from '../shared';

export type AuditFilter = Omit<
  NonNullable<paths['/v1/audit']['get']['parameters']['query']>,
  'before' | 'limit'
>;

/** Tells spreadsheets that the file is UTF-8. */
const BYTE_ORDER_MARK = '\ufeff';

/** Downloads all entries that match. The server quotes the cells. */
export async function exportCsv(filter: AuditFilter): Promise<void> {
  const read = (before?: number) =>
    unwrap(admin.GET('/v1/audit/export', { params: { query: { ...filter, before, limit: 1000 } } }));
  let page = await read();
  const parts = [BYTE_ORDER_MARK, page.header, page.rows];
  while (page.next != null) {
    page = await read(page.next);
    parts.push(page.rows);
  }
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob(parts, { type: 'text/csv' }));
  link.download = `holdfast-audit-${new Date().toISOString().slice(0, 10)}.csv`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
