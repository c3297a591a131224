import { useQuery } from '@tanstack/react-query';
import { useEffect } from 'react';
import { Link } from 'react-aria-components';
import { errorMessage, sessionQuery } from '../../../api';
import { formatTime } from '../../../lib/format';
import { rich, t } from '../../../lib/i18n';
import { routes, useLocation } from '../../../lib/router';
import { Notice } from '../../../ui';
import { LIVE } from '../cluster';
import { refreshConsole } from '../shared';
import { useHealth, useOutage } from './health';

/** Warns that the page below may be out of date, and refreshes it when an outage ends. */
export function OutageBanner() {
  const health = useHealth();
  const isOutage = useOutage();
  const isOverview = useLocation().pathname === routes.console;
  useQuery({
    ...sessionQuery,
    refetchInterval: ({ state }) => (state.data?.outage ? LIVE.refreshMs : false),
  });
  useEffect(() => (isOutage ? refreshConsole : undefined), [isOutage]);

  if (health.isError && health.data) {
    return (
      <div className="console-banner">
        <Notice tone="danger">
          {errorMessage(health.error)}{' '}
          {t('This page shows the state at {time}.', { time: formatTime(health.dataUpdatedAt) })}
        </Notice>
      </div>
    );
  }
  if (!isOutage || isOverview) return null;
  return (
    <div className="console-banner">
      <Notice tone="danger">
        {rich(
          'The metadata service is down. This page may be out of date, and changes fail. <link>See the reason and the next step</link>',
          { link: (text) => <Link href={routes.console}>{text}</Link> },
        )}
      </Notice>
    </div>
  );
}
