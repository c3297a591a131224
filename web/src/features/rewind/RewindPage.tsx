// Administrators use this page for spaces that they cannot open, so it works without a `Space`.
import { useMutation, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import {
  api,
  ApiError,
  errorMessage,
  spaceChanged,
  spaceName,
  unwrap,
  type Schemas,
  type Space,
} from '../../api';
import { formatBytes } from '../../lib/format';
import { useDebounced } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { routes, useLocation } from '../../lib/router';
import { Button, displayName, ErrorNotice, ErrorState, LinkButton, Notice, Page, Skeleton } from '../../ui';
import { AuthorSelect, SignOutDevice } from './authors';
import { changesQuery, DAY_MS, type AuthorFilter, type Timeline } from './changes';
import { ChangesChart } from './ChangesChart';
import { Preview, Report } from './results';
import { TimeField } from './TimeField';
import './rewind.css';

/** Lists every author of the period, whatever the chart shows. */
const ALL_TIME = { start_ms: 0, slot_ms: 365 * DAY_MS };

export function RewindPage({ space }: { space?: Space }) {
  const { search, searchParams: params } = useLocation();
  const place = { space: params.get('space') ?? '', path: params.get('path') ?? '' };
  const { data: timeline, error, refetch } = useQuery(changesQuery({ space: place.space, ...ALL_TIME }));
  if (!timeline) {
    return (
      <Page title={t('Restore to earlier time')}>
        {error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton />}
      </Page>
    );
  }
  const name = displayName(baseName(place.path) || (space ? spaceName(space) : timeline.name));
  return (
    <Page
      title={t('Restore “{name}” to an earlier time', { name })}
      description={
        timeline.protected &&
        t(
          'Changes can be undone for {days, plural, one {# day} other {# days}}. This takes {size} of storage.',
          {
            days: timeline.days,
            size: formatBytes(timeline.held_bytes),
          },
        )
      }
    >
      <RewindForm
        key={search}
        place={place}
        timeline={timeline}
        backUrl={space ? routes.files(space, place.path) : routes.home}
      />
    </Page>
  );
}

interface RewindFormProps {
  place: { space: string; path: string };
  timeline: Timeline;
  backUrl: string;
}

function RewindForm({ place, timeline, backUrl }: RewindFormProps) {
  const params = useLocation().searchParams;
  const [atMs, setAtMs] = useState(new Date(Number(params.get('at'))).getTime() || undefined);
  const [filter, setFilter] = useState<AuthorFilter>({
    user: params.get('user') ?? undefined,
    device: params.get('device') ?? undefined,
  });
  const body = { ...place, ...filter, at_ms: atMs ?? 0 };
  const isTyping = useDebounced(atMs) !== atMs;
  const hasPreview = timeline.protected && atMs !== undefined;
  const preview = useQuery({
    queryKey: ['rewind', 'preview', body],
    queryFn: ({ signal }) => unwrap(api.POST('/api/v1/rewind/preview', { body, signal })),
    enabled: hasPreview && !isTyping,
    refetchOnWindowFocus: false,
    gcTime: 0,
  });
  const rewind = useMutation({
    mutationFn: (body: Schemas['Rewind']) => unwrap(api.POST('/api/v1/rewind', { body })),
    // A failure can leave some of the files restored.
    onSettled: () => spaceChanged({ id: place.space }),
  });
  if (rewind.isSuccess) return <Report request={rewind.variables} result={rewind.data} backUrl={backUrl} />;

  const isOutsidePeriod = preview.error instanceof ApiError && preview.error.status === 400;
  const usesVersions = !filter.user && (!timeline.protected || isOutsidePeriod);
  return (
    <Form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (!rewind.isPending) rewind.mutate(body);
      }}
    >
      <SignOutDevice key={JSON.stringify(filter)} authors={timeline.authors} {...filter} />
      {(timeline.protected || filter.user) && (
        <AuthorSelect authors={timeline.authors} value={filter} onChange={setFilter} />
      )}
      {timeline.protected && (
        <ChangesChart
          space={place.space}
          timeline={timeline}
          filter={filter}
          atMs={atMs}
          onChoose={setAtMs}
        />
      )}
      <TimeField value={atMs} onChange={setAtMs} />
      <p className="muted">
        {filter.user
          ? t('Only the chosen changes since this time are undone. Other changes stay.')
          : t(
              'Changed, renamed and deleted files go back to how they were then. Files created since then go to the trash. The current content stays in the version history.',
            )}
      </p>
      {hasPreview && preview.isPending && <Skeleton rows={2} />}
      {preview.isSuccess && <Preview result={preview.data} />}
      {preview.error && (
        <Notice tone="warning">
          {errorMessage(preview.error)}{' '}
          {usesVersions && t('You can still restore from the version history, without a preview.')}
        </Notice>
      )}
      <ErrorNotice error={rewind.error} />
      <div className="row wrap">
        <Button
          type="submit"
          variant="primary"
          isPending={rewind.isPending}
          isDisabled={hasPreview && !preview.isSuccess && !usesVersions}
        >
          {filter.user ? t('Undo these changes') : t('Restore')}
        </Button>
        {!rewind.isPending && <LinkButton href={backUrl}>{t('Cancel')}</LinkButton>}
      </div>
    </Form>
  );
}
