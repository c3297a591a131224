import { X } from 'lucide-react';
import { useState, type KeyboardEvent } from 'react';
import { spaceName, type Entry, type Space } from '../../api';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { Dialog, displayName, FileIcon, IconButton, Name, Tabs } from '../../ui';
import { ActivityList } from '../history/ActivityPage';
import { VersionList } from '../history/VersionsDialog';
import { Comments } from './Comments';
import { Overview } from './Overview';
import './details.css';

export type DetailsTab = 'details' | 'versions' | 'activity' | 'comments';

interface Props {
  space: Space;
  /** The path of the entry itself. */
  path: string;
  entry: Entry;
  tab?: DetailsTab;
  /** A comment to scroll to. */
  commentId?: string;
  onClose: () => void;
}

/** A column for a flex row on a desktop, and a sheet on a phone. */
export function DetailsPanel({ space, path, entry, tab, commentId, onClose }: Props) {
  const isPhone = useIsPhone();
  const requested = tab ?? (commentId ? 'comments' : undefined);
  const [selected, setSelected] = useState<DetailsTab>(requested ?? 'details');
  const [seen, setSeen] = useState({ requested, commentId });
  if (seen.requested !== requested || seen.commentId !== commentId) {
    setSeen({ requested, commentId });
    if (requested) setSelected(requested);
  }

  const name = path === '' ? spaceName(space) : entry.name;
  const isFile = entry.kind === 'file';
  const item = { space, path };
  const tabs = (
    [
      { id: 'details', label: t('Details'), content: <Overview {...item} entry={entry} /> },
      isFile && ({ id: 'versions', label: t('Versions'), content: <VersionList {...item} /> } as const),
      space.kind === 'folder' &&
        ({ id: 'activity', label: t('Activity'), content: <ActivityList {...item} /> } as const),
      isFile &&
        ({
          id: 'comments',
          label: t('Comments'),
          content: <Comments {...item} fileId={entry.id} commentId={commentId} />,
        } as const),
    ] as const
  ).filter((one) => one !== false);
  const body = (
    <div className="details-body" key={entry.id}>
      <Tabs<DetailsTab>
        label={t('Details')}
        tabs={tabs}
        selected={tabs.some(({ id }) => id === selected) ? selected : 'details'}
        onChange={setSelected}
      />
    </div>
  );

  // The list or the preview beside the panel must not take its keys as shortcuts.
  function onKeyDown(event: KeyboardEvent<HTMLElement>) {
    if (event.key === 'Tab' || !event.currentTarget.contains(event.target as Node)) return;
    event.stopPropagation();
    if (event.key === 'Escape' && !event.nativeEvent.isComposing) onClose();
  }

  if (isPhone) {
    return (
      <Dialog title={displayName(name)} onClose={onClose}>
        {body}
      </Dialog>
    );
  }
  return (
    <aside
      className="details"
      aria-label={t('Details of {name}', { name: displayName(name) })}
      onKeyDown={onKeyDown}
    >
      <div className="row details-header">
        <FileIcon name={name} kind={entry.kind} />
        <h2 className="grow">
          <Name>{name}</Name>
        </h2>
        <IconButton label={t('Close details')} icon={X} onPress={onClose} />
      </div>
      {body}
    </aside>
  );
}
