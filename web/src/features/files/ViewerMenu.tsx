import { useQuery } from '@tanstack/react-query';
import { Ellipsis, FolderOpen } from 'lucide-react';
import { Suspense, useState } from 'react';
import type { Entry, Space } from '../../api';
import { t } from '../../lib/i18n';
import { parentPath } from '../../lib/paths';
import { routes, useLocation } from '../../lib/router';
import { IconButton, Menu, MenuItem, toastError } from '../../ui';
import { commandsFor, type CommandId } from './commands';
import { FileDialogs, type OpenDialog } from './FileDialogs';
import { NO_MARKS } from './marks';
import { removeOrAsk } from './operations';
import { showInFolder } from './position';
import { folderAccessQuery, withAccess } from './restricted';

const OFFERED: CommandId[] = ['address', 'send', 'rename', 'move', 'versions', 'delete'];

interface ViewerMenuProps {
  space: Space;
  /** The path of the file itself, in any folder. */
  path: string;
  entry: Entry;
  /** Runs the commands that do not change the file. */
  onCommand: (id: CommandId) => void;
  /** Called when the file has been moved or deleted. */
  onGone: () => void;
}

/** The actions that have no button in the viewer. */
export function ViewerMenu({ space, path, entry, onCommand, onGone }: ViewerMenuProps) {
  const folder = parentPath(path);
  const access = useQuery({ ...folderAccessQuery(space.id, folder), enabled: space.role !== 'owner' }).data;
  const place = { space: withAccess(space, access), path: folder };
  const isInFolder = useLocation().pathname === routes.filesPath;
  const [asked, setAsked] = useState<Omit<Parameters<typeof FileDialogs>[0], 'onClose'>>();

  function run(id: CommandId) {
    const { href } = location;
    // The user may have gone elsewhere while the request was under way.
    const goOn = () => {
      if (location.href === href) onGone();
    };
    const ask = (dialog: OpenDialog) => setAsked({ dialog, place, onGone: goOn });
    if (id === 'rename') ask({ type: id, entry });
    else if (id === 'move') ask({ type: id, entries: [entry] });
    else if (id === 'delete')
      removeOrAsk(place, [entry]).then((question) => (question ? ask(question) : goOn()), toastError);
    else onCommand(id);
  }

  return (
    <>
      <Menu trigger={<IconButton label={t('More actions')} icon={Ellipsis} />}>
        {!isInFolder && (
          <MenuItem icon={FolderOpen} onAction={() => showInFolder(space, path)}>
            {t('Show in folder')}
          </MenuItem>
        )}
        {commandsFor(place.space, [entry], NO_MARKS, false)
          .filter(({ id }) => OFFERED.includes(id))
          .map(({ id, label, icon }) => (
            <MenuItem key={id} icon={icon} danger={id === 'delete'} onAction={() => run(id)}>
              {label}
            </MenuItem>
          ))}
      </Menu>
      <Suspense>{asked && <FileDialogs {...asked} onClose={() => setAsked(undefined)} />}</Suspense>
    </>
  );
}
