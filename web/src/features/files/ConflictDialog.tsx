import { useMutation } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import type { ReactNode } from 'react';
import type { Entry } from '../../api';
import { formatBytes, formatDateTime } from '../../lib/format';
import { Button, Dialog, displayName, ErrorNotice, FileIcon, IconButton, Name, Notice } from '../../ui';
import { originalName } from './conflicts';
import { useListing } from './listing';
import { download, remove, rename, type Place } from './operations';

function Side({
  place,
  entry,
  heading,
  children,
}: {
  place: Place;
  entry: Entry;
  heading: string;
  children: ReactNode;
}) {
  return (
    <section className="card stack conflict-side">
      <h3>{heading}</h3>
      <div className="row">
        <FileIcon name={entry.name} kind={entry.kind} />
        <div className="grow">
          <Name>{entry.name}</Name>
          <p className="small muted">
            {entry.kind === 'file' ? formatBytes(entry.bytes) : 'Folder'}
            {entry.modified_ms !== undefined && ` · ${formatDateTime(entry.modified_ms)}`}
          </p>
        </div>
        <IconButton
          label={`Download ${displayName(entry.name)}`}
          icon={Download}
          onPress={() => download(place, [entry], false)}
        />
      </div>
      {children}
    </section>
  );
}

export function ConflictDialog({ place, copy, onClose }: { place: Place; copy: Entry; onClose: () => void }) {
  const name = originalName(copy);
  const original = useListing(place.space, place.path).data?.entries.find((entry) => entry.name === name);
  const resolve = useMutation({
    mutationFn: (keep: 'copy' | 'original' | 'both') =>
      keep === 'original'
        ? remove(place, [copy])
        : rename(place, copy.name, name, keep === 'copy' ? 'replace' : 'keep_both'),
    onSuccess: onClose,
  });
  const choice = (keep: 'copy' | 'original' | 'both', label: string, effect: string) => (
    <div className="row wrap">
      <p className="small muted conflict-effect">{effect}</p>
      <Button isDisabled={resolve.isPending} onPress={() => resolve.mutate(keep)}>
        {label}
      </Button>
    </div>
  );
  return (
    <Dialog title="Resolve conflict" wide onClose={onClose}>
      <p className="muted">Two devices made changes at the same time, so both results were kept.</p>
      <Side place={place} entry={copy} heading="Conflicted copy">
        {original?.kind === 'file' &&
          copy.kind === 'file' &&
          choice('copy', 'Keep this copy', 'It becomes the newest version of the original.')}
      </Side>
      {original ? (
        <>
          <Side place={place} entry={original} heading="Original">
            {choice('original', 'Keep the original', 'The conflicted copy goes to the trash.')}
          </Side>
          {choice('both', 'Keep both', 'The conflicted copy gets an ordinary name with a number.')}
        </>
      ) : (
        <>
          <Notice>The original, “{displayName(name)}”, is no longer in this folder.</Notice>
          {choice('both', 'Keep this copy', 'It gets the name of the original.')}
        </>
      )}
      <ErrorNotice error={resolve.error} />
    </Dialog>
  );
}
