// What a rewind would do, and what it did.
import type { Schemas } from '../../api';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { displayName, LinkButton, Notice } from '../../ui';

type Rewound = Schemas['Rewound'];

/** The server lists at most so many changes in a preview. */
const CHANGES_LISTED = 200;

const ACTIONS = { restore: t('Restore'), move: t('Move back'), remove: t('Remove') };

const REASONS = {
  erased: t('An administrator erased the version of that time.'),
  thinned: t('It was saved very often, so its version is from up to ten minutes earlier.'),
  changed_meanwhile: t('It changed during the restore, and was left alone.'),
  edited_by_others: t('Someone else saved it afterwards. Their version stays.'),
  name_taken: t('It gets this name, because something else has its earlier one.'),
  refused: t('It is locked, or you may not change it. An administrator can restore it.'),
  before_period: t('It was purged, and returns only for a time within the protection period.'),
  unencrypted: t('It is restored, but is not encrypted until it is saved again.'),
  out_of_reach: t('Files of that time were purged or moved out of your share. The owner can restore them.'),
  would_reveal: t(
    'It stays as it is, because people would otherwise read what was written outside their share or in a restricted folder.',
  ),
  restricted: t('It is or was in a restricted folder that you cannot open. A manager can restore it.'),
  pruned: t('The version of that time is no longer kept.'),
};

export function Preview({ result }: { result: Rewound }) {
  const { files, removed, names, changes } = result;
  const rows = changes.map(({ path, action, from }) => ({
    path,
    note: from
      ? t('{action} (now “{path}”)', { action: ACTIONS[action], path: displayName(from) })
      : ACTIONS[action],
  }));
  return (
    <section className="card stack" aria-label={t('Preview')}>
      <h2>{t('Preview')}</h2>
      <div role="status">
        {files > removed && (
          <p>
            {t('{count, plural, one {# file} other {# files}} will be restored.', { count: files - removed })}
          </p>
        )}
        {removed > 0 && (
          <p>
            {t('{count, plural, one {# newer file} other {# newer files}} will move to the trash.', {
              count: removed,
            })}
          </p>
        )}
        {names > 0 && (
          <p>
            {t('{count, plural, one {# change} other {# changes}} to names and folders will be undone.', {
              count: names,
            })}
          </p>
        )}
        {files + names === 0 && t('No file will change.')}
      </div>
      <Failures result={result} />
      {rows.length > 0 && (
        <Paths label={t('Planned changes')} rows={rows} isCut={rows.length >= CHANGES_LISTED} />
      )}
    </section>
  );
}

/** The report replaces the button that had the focus. */
const focus = (heading: HTMLElement | null) => heading?.focus();

export function Report({
  request,
  result,
  backUrl,
}: {
  request: Schemas['Rewind'];
  result: Rewound;
  backUrl: string;
}) {
  const { files, removed, names } = result;
  const time = formatDateTime(request.at_ms);
  const success = request.user
    ? t('The chosen changes since {time} are undone', { time })
    : t('Restored to {time}', { time });
  return (
    <section className="card stack">
      <h2 tabIndex={-1} ref={focus}>
        {result.complete ? success : t('The restore is incomplete')}
      </h2>
      <Failures result={result} />
      <div>
        {files > removed && (
          <p>{t('{count, plural, one {# file} other {# files}} restored.', { count: files - removed })}</p>
        )}
        {removed > 0 && (
          <p>
            {t('{count, plural, one {# newer file} other {# newer files}} moved to the trash.', {
              count: removed,
            })}
          </p>
        )}
        {names > 0 && (
          <p>
            {t('{count, plural, one {# change} other {# changes}} to names and folders undone.', {
              count: names,
            })}
          </p>
        )}
        {files + names === 0 && t('No file was changed.')}
      </div>
      <div className="row wrap">
        <LinkButton variant="primary" href={backUrl}>
          {t('Go to your files')}
        </LinkButton>
        {files + names > 0 && (
          <LinkButton href={routes.rewind({ id: request.space }, request.path, { at: result.started_ms })}>
            {t('Undo this restore')}
          </LinkButton>
        )}
      </div>
    </section>
  );
}

function Failures({ result: { failed, failures, renames_incomplete } }: { result: Rewound }) {
  const title = t('{count, plural, one {# item} other {# items}} cannot be restored exactly:', {
    count: failed,
  });
  const rows = failures.map(({ path, reason }) => ({ path, note: REASONS[reason] }));
  return (
    <>
      {failed > 0 && (
        <Notice tone="warning">
          <strong>{title}</strong>
          <Paths label={title} rows={rows} isCut={failed > rows.length} />
        </Notice>
      )}
      {renames_incomplete && (
        <Notice tone="warning">
          {t(
            'The history of renames may not reach back to that time. Some files and folders may still have their later names.',
          )}
        </Notice>
      )}
    </>
  );
}

function Paths({
  label,
  rows,
  isCut,
}: {
  label: string;
  rows: { path: string; note: string }[];
  isCut: boolean;
}) {
  return (
    <ul className="list rewind-paths" aria-label={label} tabIndex={0}>
      {rows.map(({ path, note }, index) => (
        <li key={index} className="row wrap rewind-ends">
          <bdi>{displayName(path)}</bdi>
          <span className="muted small">{note}</span>
        </li>
      ))}
      {isCut && <li>{t('Only the first {count, number} are listed.', { count: rows.length })}</li>}
    </ul>
  );
}
