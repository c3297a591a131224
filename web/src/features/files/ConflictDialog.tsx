import { useMutation } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import type { ReactNode } from 'react';
import type { Entry } from '../../api';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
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
            {entry.kind === 'file' ? formatBytes(entry.bytes) : t('Folder')}
            {entry.modified_ms !== undefined && ` · ${formatDateTime(entry.modified_ms)}`}
          </p>
        </div>
        <IconButton
          label={t('Download {name}', { name: displayName(entry.name) })}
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
    <Dialog title={t('Resolve conflict')} wide onClose={onClose}>
      <p className="muted">{t('Two devices made changes at the same time, so both results were kept.')}</p>
      <Side place={place} entry={copy} heading={t('Conflicted copy')}>
        {original?.kind === 'file' &&
          copy.kind === 'file' &&
          choice('copy', t('Keep this copy'), t('It becomes the newest version of the original.'))}
      </Side>
      {original ? (
        <>
          <Side place={place} entry={original} heading={t('Original')}>
            {choice('original', t('Keep the original'), t('The conflicted copy goes to the trash.'))}
          </Side>
          {choice('both', t('Keep both'), t('The conflicted copy gets an ordinary name with a number.'))}
        </>
      ) : (
        <>
          <Notice>
            {t('The original, “{name}”, is no longer in this folder.', { name: displayName(name) })}
          </Notice>
          {choice('both', t('Keep this copy'), t('It gets the name of the original.'))}
        </>
      )}
      <ErrorNotice error={resolve.error} />
    </Dialog>
  );
}
