import { useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { type Entry, type Space } from '../../api';
import { DetailsPanel, EditorDialog, EntryMenu } from '../../app/lazy';
import { parentPath } from '../../lib/paths';
import { navigate, routes } from '../../lib/router';
import { toastError } from '../../ui';
import type { CommandId } from '../files/commands';
import type { MenuRequest } from '../files/EntryGrid';
import { FileDialogs, type OpenDialog } from '../files/FileDialogs';
import type { Marks } from '../files/marks';
import { download, removeOrAsk, type Place } from '../files/operations';
import { folderAccessQuery, withAccess } from '../files/restricted';
import { favouritesQuery, setFavourite } from '../home/queries';
import { copyAddress } from '../sharing/copy';
import { sendFile } from '../sharing/send';
import { changeParams } from './params';

/** Marks a history entry that was pushed by opening the viewer, so that closing it can go back. */
export const PUSHED = 'preview';

/** A result in one of the user's spaces. */
export interface Target {
  space: Space;
  path: string;
  entry: Entry;
}

const placeOf = ({ space, path }: Target): Place => ({ space, path: parentPath(path) });

export function openTarget({ space, path, entry }: Target): void {
  if (entry.kind === 'folder') navigate(routes.entry(space, path, entry));
  else changeParams({ preview: entry.id }, { state: PUSHED });
}

/** The actions of a file row, for results from any space. The caller renders `panel` and `overlays`. */
export function useActions() {
  const [menu, setMenu] = useState<{ target: Target; request: MenuRequest }>();
  const [dialog, setDialog] = useState<{ place: Place; dialog: OpenDialog }>();
  const [editing, setEditing] = useState<Target>();
  const [details, setDetails] = useState<Target & { tab?: 'comments' }>();
  const access = useQuery({
    ...folderAccessQuery(menu?.target.space.id ?? '', parentPath(menu?.target.path ?? '')),
    enabled: menu !== undefined && menu.target.space.role !== 'owner',
  }).data;
  const menuTarget = menu && { ...menu.target, space: withAccess(menu.target.space, access) };
  const favourites = useQuery(favouritesQuery).data;
  const marks: Marks = {
    favourites: new Set(favourites?.items.map(({ entry }) => entry.id)),
    shared: new Set(),
    linked: new Set(),
    comments: new Map(),
  };

  function run(id: CommandId, target: Target) {
    const { path, entry } = target;
    const place = placeOf(target);
    const ask = (opened: OpenDialog) => setDialog({ place, dialog: opened });
    if (id === 'download') download(place, [entry], false);
    else if (id === 'edit') setEditing(target);
    else if (id === 'favourite') void setFavourite(entry, !marks.favourites.has(entry.id));
    else if (id === 'details') setDetails(target);
    else if (id === 'comments') setDetails({ ...target, tab: id });
    else if (id === 'address') void copyAddress(entry);
    else if (id === 'send') void sendFile(place.space, path, entry);
    else if (id === 'rewind') navigate(routes.rewind(place.space, path));
    else if (id === 'versions' || id === 'restrict') ask({ type: id, path });
    else if (id === 'share') ask({ type: id, path, kind: entry.kind });
    else if (id === 'copy') ask({ type: id, entries: [entry] });
    else {
      // The panel would keep a path that is about to change.
      setDetails(undefined);
      if (id === 'delete')
        removeOrAsk(place, [entry]).then((question) => question && ask(question), toastError);
      else if (id === 'move') ask({ type: id, entries: [entry] });
      else ask({ type: id, entry });
    }
  }

  const panel = (
    <Suspense>
      {details && <DetailsPanel key={details.entry.id} {...details} onClose={() => setDetails(undefined)} />}
    </Suspense>
  );
  const overlays = (
    <>
      <Suspense>
        {menu && menuTarget && (
          <EntryMenu
            place={placeOf(menuTarget)}
            request={menu.request}
            marks={marks}
            onOpen={() => openTarget(menu.target)}
            onCommand={(id) => run(id, menuTarget)}
            onClose={() => setMenu(undefined)}
          />
        )}
      </Suspense>
      <Suspense>{dialog && <FileDialogs {...dialog} onClose={() => setDialog(undefined)} />}</Suspense>
      <Suspense>{editing && <EditorDialog {...editing} onClose={() => setEditing(undefined)} />}</Suspense>
    </>
  );
  return { run, openMenu: setMenu, panel, overlays };
}

export type Actions = ReturnType<typeof useActions>;
