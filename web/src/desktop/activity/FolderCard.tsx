import { useState } from 'react';
import { asSentence } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, LinkButton, Name, Notice } from '../../ui';
import { call, type Folder } from '../api';
import { Action, FolderRow } from '../parts';
import { routes } from '../routes';
import { MoveDialog } from '../settings/FolderDialogs';
import { countDecisions } from '../status';
import { FileActions, ShowButton } from './FileActions';

/** Up to 100 would push the other folders out of sight. */
const PROBLEMS_AT_FIRST = 5;

const FIXES = {
  start: { text: t('Holdfast is not running in the background.'), label: t('Start syncing') },
  mount: { text: t('Files on demand are not running.'), label: t('Start files on demand') },
  retry: { text: t('This folder cannot be synced at the moment.'), label: t('Try again') },
  'sign-in': { text: t('This computer was signed out.'), label: t('Sign in again') },
  locate: {
    text: t('The folder is missing. Plug in its disk, or choose its new place.'),
    label: t('Locate the folder'),
  },
};

/** A folder, and each of its problems with the button that solves it. */
export function FolderCard({ folder }: { folder: Folder }) {
  const { directory, fix, reason, problems } = folder;
  const decisions = countDecisions([folder]);
  return (
    <div className="card folder" role="group" aria-label={directory}>
      <FolderRow folder={folder}>
        <FileActions directory={directory} path="" isShareable={folder.space !== ''} />
      </FolderRow>
      {(fix ?? (reason && decisions + problems.length === 0)) && (
        <Notice tone="warning">
          <div className="row wrap">
            <div className="grow">
              {fix && <p>{FIXES[fix].text}</p>}
              {reason && <p className="small">{asSentence(reason)}</p>}
            </div>
            {fix && <FixButton folder={folder} fix={fix} />}
          </div>
        </Notice>
      )}
      {decisions > 0 && (
        <Notice tone="warning">
          <div className="row wrap">
            <p className="grow">
              {t(
                '{count, plural, one {# conflict or question needs} other {# conflicts or questions need}} your decision.',
                { count: decisions },
              )}
            </p>
            <LinkButton href={routes.conflicts}>{t('Review')}</LinkButton>
          </div>
        </Notice>
      )}
      {problems.length > 0 && <Problems folder={folder} />}
    </div>
  );
}

function FixButton({ folder, fix }: { folder: Folder; fix: keyof typeof FIXES }) {
  const [isLocating, setIsLocating] = useState(false);
  const { label } = FIXES[fix];
  if (fix === 'sign-in') return <LinkButton href={routes.signIn(folder.account)}>{label}</LinkButton>;
  if (fix !== 'locate')
    return <Action run={() => call('fix', { directory: folder.directory })}>{label}</Action>;
  return (
    <>
      <Button onPress={() => setIsLocating(true)}>{label}</Button>
      {isLocating && <MoveDialog folder={folder} onClose={() => setIsLocating(false)} />}
    </>
  );
}

function Problems({ folder: { directory, problems } }: { folder: Folder }) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? problems : problems.slice(0, PROBLEMS_AT_FIRST);
  return (
    <>
      <div className="row">
        <h3 className="grow">{t('Not synced')}</h3>
        {shown.length < problems.length && (
          <Button variant="ghost" onPress={() => setShowsAll(true)}>
            {t('Show all')}
          </Button>
        )}
        <Action run={() => call('fix', { directory })}>{t('Try again')}</Action>
      </div>
      <ul className="list">
        {shown.map(({ path, reason }) => (
          <li key={path + reason} className="list-row">
            <div className="grow">
              <Name>{path}</Name>
              <p className="small muted">{asSentence(reason)}</p>
            </div>
            <ShowButton directory={directory} path={path} />
          </li>
        ))}
      </ul>
    </>
  );
}
