import { useState } from 'react';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { Checkbox, displayName, Notice, TextField } from '../../ui';
import type { Space } from '../api';
import { FolderField } from '../FolderField';
import { SubfolderTree } from '../SubfolderTree';

export interface SpaceChoice extends Space {
  isChosen: boolean;
  without: string[];
  /** Says who would see the files that are in the folder already. */
  warning: string | null;
  confirmed: boolean;
}

interface Props {
  account: string;
  choice: SpaceChoice;
  onChange: (change: Partial<SpaceChoice>) => void;
}

/** An agreement does not carry over to another folder or space. */
const UNCONFIRMED = { warning: null, confirmed: false };

function describe({ audience, owner, role, bytes }: Space): string {
  const who = {
    nobody: t('Your space, not shared'),
    guests: t('Your space, with shares or links'),
    team: t('Team space, visible to everyone in {team}', { team: owner.replace(/^group:/, '') }),
    owner: role === 'viewer' ? t('Shared with you to view') : t('Shared with you to edit'),
    unknown: t('Your space or your team’s'),
  }[audience];
  return bytes === null ? who : `${who} · ${t('{size}, with old versions', { size: formatBytes(bytes) })}`;
}

export function SpaceCard({ account, choice, onChange }: Props) {
  const [showsTree, setShowsTree] = useState(false);
  if (choice.synced_at !== null) {
    return (
      <div className="card" role="group" aria-label={choice.name}>
        <b>{displayName(choice.is_new ? choice.name : choice.title)}</b>
        <p className="muted">{t('Synced with {folder}', { folder: choice.synced_at })}</p>
      </div>
    );
  }
  return (
    <div className="card stack" role="group" aria-label={choice.name}>
      {choice.is_new ? (
        <TextField
          label={t('Name of your first space')}
          hint={t('A space is a top-level folder on the server. Use lowercase letters, digits and hyphens.')}
          isRequired
          spellCheck="false"
          value={choice.name}
          onChange={(name) => onChange({ name, ...UNCONFIRMED })}
        />
      ) : (
        <div>
          <Checkbox isSelected={choice.isChosen} onChange={(isChosen) => onChange({ isChosen })}>
            <b>{displayName(choice.title)}</b>
          </Checkbox>
          <p className="muted">{describe(choice)}</p>
        </div>
      )}
      {choice.isChosen && (
        <FolderField
          label={t('Folder on this computer')}
          value={choice.folder}
          newName={baseName(choice.name)}
          onChange={(folder) => onChange({ folder, ...UNCONFIRMED })}
        />
      )}
      {choice.isChosen && choice.warning && (
        <Notice tone="warning">
          {choice.warning}
          <Checkbox isSelected={choice.confirmed} onChange={(confirmed) => onChange({ confirmed })}>
            {t('Upload these files')}
          </Checkbox>
        </Notice>
      )}
      {choice.isChosen && !choice.is_new && (
        <details open={showsTree} onToggle={(event) => setShowsTree(event.currentTarget.open)}>
          <summary>{t('Choose subfolders')}</summary>
          {showsTree && (
            <SubfolderTree
              source={{ account, space: choice.name }}
              unselected={choice.without}
              onChange={(without) => onChange({ without })}
            />
          )}
        </details>
      )}
    </div>
  );
}
