import { ChevronDown, ChevronRight } from 'lucide-react';
import { useState } from 'react';
import { formatBytes } from '../lib/format';
import { t } from '../lib/i18n';
import { isWithin, joinPath } from '../lib/paths';
import { Checkbox, displayName, IconButton, Name } from '../ui';
import { useCall, type TreeSource } from './api';
import { Loaded } from './parts';

interface Props {
  source: TreeSource;
  /** The paths that stay off this computer. */
  unselected: string[];
  onChange: (unselected: string[]) => void;
}

export function isBelowAny(path: string, folders: string[]): boolean {
  return folders.some((folder) => folder !== path && isWithin(path, folder));
}

/** The folders on the server below `path`. Each level is loaded when it is opened. */
export function SubfolderTree({ path = '', ...props }: Props & { path?: string }) {
  return (
    <Loaded query={useCall('subfolders', { ...props.source, path })}>
      {({ folders, is_cut }) => (
        <ul className="tree">
          {folders.map(({ name, bytes }) => (
            <Branch key={name} {...props} path={joinPath(path, name)} name={name} bytes={bytes} />
          ))}
          {folders.length === 0 && <li className="small muted">{t('No subfolders')}</li>}
          {is_cut && <li className="small muted">{t('There are more folders than this list can show.')}</li>}
        </ul>
      )}
    </Loaded>
  );
}

function Branch({ name, bytes, ...props }: Props & { path: string; name: string; bytes: number | null }) {
  const { path, unselected, onChange } = props;
  const [isOpen, setIsOpen] = useState(false);
  const isDisabled = isBelowAny(path, unselected);
  const isSelected = !isDisabled && !unselected.includes(path);
  return (
    <li>
      <div className="row">
        <IconButton
          label={t('Subfolders of {name}', { name: displayName(name) })}
          icon={isOpen ? ChevronDown : ChevronRight}
          aria-expanded={isOpen}
          onPress={() => setIsOpen(!isOpen)}
        />
        <div className="grow">
          <Checkbox
            isSelected={isSelected}
            isIndeterminate={isSelected && unselected.some((other) => isWithin(other, path))}
            isDisabled={isDisabled}
            onChange={(selects) =>
              onChange(selects ? unselected.filter((other) => other !== path) : [...unselected, path])
            }
          >
            <Name>{name}</Name>
          </Checkbox>
        </div>
        {bytes !== null && <span className="small muted">{formatBytes(bytes)}</span>}
      </div>
      {isOpen && <SubfolderTree {...props} />}
    </li>
  );
}
