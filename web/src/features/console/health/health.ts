import { useQuery } from '@tanstack/react-query';
import { sessionQuery } from '../../../api';
import { t } from '../../../lib/i18n';
import { useAdminQuery } from '../shared';

export const LEVELS = {
  ok: { label: t('Healthy'), tone: 'accent' },
  warning: { label: t('Needs attention'), tone: 'warning' },
  critical: { label: t('Critical'), tone: 'danger' },
} as const;

const OUTAGE_CODES = ['no_quorum', 'metadata_unavailable'];

/** The route returns the host's last assessment, so it is cheap to ask often. */
export const useHealth = () => useAdminQuery('/v1/health', {}, { refreshMs: 1000 });

/** Whether the metadata service is down. Only the health route answers then. */
export function useOutage(): boolean {
  const session = useQuery(sessionQuery).data;
  const reasons = useHealth().data?.reasons ?? [];
  return session?.outage === true || reasons.some(({ code }) => OUTAGE_CODES.includes(code));
}
