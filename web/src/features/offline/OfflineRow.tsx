import { Trash2 } from 'lucide-react';
import { Button as AriaButton } from 'react-aria-components';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { displayName, FileIcon, IconButton, Name, ProgressBar } from '../../ui';
import { removeOffline } from './actions';
import { bytesOf, filesOf, incomplete, partKey, readable, type Kept, type Node } from './kept';
import type { Row } from './rows';
import type { Status } from './status';

/** What is not on this device yet, if anything. */
function shortfall(kept: Kept, node: Node): string | undefined {
  const missing = incomplete(kept, node).length;
  if (missing === 0) return undefined;
  if (node.children) {
    const total = filesOf(node).length;
    return t('{saved, number} of {total, plural, one {# file} other {# files}} saved', {
      saved: total - missing,
      total,
    });
  }
  const state = readable(kept, node);
  if (!state) return t('Not saved yet');
  return partKey(state, 'original') === partKey(node.entry, 'original')
    ? t('Saved without its preview')
    : t('An earlier version is saved');
}

interface Props {
  row: Row;
  status: Status | undefined;
  showsPlace: boolean;
  onOpen: (() => void) | undefined;
}

export function OfflineRow({ row: { name, kind, path, kept, node }, status, showsPlace, onOpen }: Props) {
  const isRoot = node === kept.root;
  const { progress, problem } = (isRoot ? status : undefined) ?? {};
  const lacking = node && shortfall(kept, node);
  const facts = [
    node && formatBytes(bytesOf(filesOf(node))),
    showsPlace && path && joinPath(kept.spaceName, parentPath(path)),
  ].filter(Boolean);
  return (
    <li className="list-row">
      <div className="grow">
        <AriaButton className="offline-open" isDisabled={!onOpen} onPress={onOpen}>
          <FileIcon name={name} kind={kind} />
          <span className="grow">
            <Name>{name}</Name>
            <Name className="muted small">{facts.join(' · ')}</Name>
            {lacking && <span className="small offline-problem">{lacking}</span>}
            {problem && (
              <span className="small offline-problem">{t('Not updated. {problem}', { problem })}</span>
            )}
          </span>
        </AriaButton>
        {progress !== undefined && (
          <ProgressBar
            label={t('Saving “{name}” on this device…', { name: displayName(name) })}
            value={progress}
          />
        )}
      </div>
      {isRoot && (
        <IconButton
          label={t('Remove {name} from this device', { name: displayName(name) })}
          icon={Trash2}
          onPress={() => removeOffline(kept)}
        />
      )}
    </li>
  );
}
