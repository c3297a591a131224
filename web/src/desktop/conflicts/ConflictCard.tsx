import { useMutation } from '@tanstack/react-query';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, displayName, ErrorNotice, FileIcon } from '../../ui';
import { ShowButton } from '../activity/FileActions';
import { call, useCall, type Place, type Version } from '../api';
import { Caption, Loaded } from '../parts';

const SIDES = {
  original: { heading: t('Original'), label: t('Keep the original') },
  copy: { heading: t('Conflicted copy'), label: t('Keep this copy') },
  mine: { heading: t('On this computer'), label: t('Keep my version') },
  theirs: { heading: t('On the server'), label: t('Keep the server’s version') },
};

type Keep = Version['keep'] | 'both';

export function ConflictCard(place: Place) {
  const query = useCall('conflict', place);
  const resolve = useMutation({
    mutationFn: (keep: Keep) => call('resolve', { ...place, keep, tag: query.data?.tag ?? '' }),
    // hf refuses if a version has changed since it was shown.
    onError: () => query.refetch(),
  });
  // The card stays until hf has synced the decision.
  const isDecided = resolve.isPending || resolve.isSuccess;
  const choice = (keep: Keep, label: string) => (
    <Button
      isPending={isDecided && resolve.variables === keep}
      isDisabled={isDecided}
      onPress={() => resolve.mutate(keep)}
    >
      {label}
    </Button>
  );
  return (
    <div className="card stack" role="group" aria-label={place.path}>
      <div className="row">
        <FileIcon name={place.path} />
        <Caption title={place.path}>{place.directory}</Caption>
        <ShowButton {...place} />
      </div>
      <Loaded query={query}>
        {({ versions, can_choose }) => (
          <>
            <div className="sides">
              {versions.map((version) => (
                <div key={version.keep} className="side">
                  <Side version={version} />
                  {can_choose && choice(version.keep, SIDES[version.keep].label)}
                </div>
              ))}
            </div>
            <div className="row wrap">
              <p className="grow small muted">
                {can_choose
                  ? t('The version that you do not keep stays in the trash or in the file’s history.')
                  : t('The conflicted copy gets an ordinary name.')}
              </p>
              {choice('both', versions.length > 1 ? t('Keep both') : t('Keep this copy'))}
            </div>
          </>
        )}
      </Loaded>
      <ErrorNotice error={resolve.error} />
    </div>
  );
}

function Side({ version: { keep, name, bytes, modified_ms, author, is_own, text } }: { version: Version }) {
  const facts = [
    is_own ? t('Your version') : author,
    modified_ms !== null && formatDateTime(modified_ms),
    bytes !== null && formatBytes(bytes),
  ];
  const { heading } = SIDES[keep];
  return (
    <>
      <h2>{heading}</h2>
      <p className="small muted">{displayName(facts.filter(Boolean).join(' · '))}</p>
      {text !== null && <textarea className="input" aria-label={heading} rows={6} readOnly value={text} />}
      <p className="grow small muted">{displayName(name)}</p>
    </>
  );
}
