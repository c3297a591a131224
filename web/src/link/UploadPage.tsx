import { CloudUpload, FileUp, FolderUp, Upload, X } from 'lucide-react';
import {
  useCallback,
  useEffect,
  useMemo,
  useRef,
  useState,
  useSyncExternalStore,
  type ChangeEvent,
} from 'react';
import { Form } from 'react-aria-components';
import { queryClient } from '../api';
import type { Picked } from '../features/uploads/item';
import { fromDrop, fromFileList, type Dropped } from '../features/uploads/pick';
import { unreadableText } from '../features/uploads/texts';
import { formatBytes } from '../lib/format';
import { usePageTitle } from '../lib/hooks';
import { t } from '../lib/i18n';
import { Button, displayName, FileIcon, IconButton, LinkButton, Name, Notice, TextField } from '../ui';
import type { UploadModel } from './model';
import { Facts, Frame } from './parts';
import { folderOf, grouped, isLitter, totalBytes, withPicked, type Group } from './selection';
import { LinkUploader, REFUSAL_TEXTS } from './uploader';
import { UploadStatus } from './UploadStatus';

/** What the visitor entered in the server's form while the app was loading. */
export interface Draft {
  sender: string;
  files: File[];
  drops: Promise<Dropped>[];
}

const SENDER_KEY = 'holdfast.sender';
/** The server cuts longer names. */
const SENDER_CHARS = 60;
const GROUPS_SHOWN = 100;
const FOLDER_PICKER = { webkitdirectory: '' };

function savedSender(): string {
  try {
    return localStorage.getItem(SENDER_KEY) ?? '';
  } catch {
    return '';
  }
}

function saveSender(name: string) {
  try {
    localStorage.setItem(SENDER_KEY, name);
  } catch {
    // Storage is blocked: the next visit asks again.
  }
}

/** Takes drops anywhere on the page. Returns whether files are being dragged over it. */
function usePageDrop(onDrop: (dropped: Dropped) => void): boolean {
  // Entering a child fires before leaving its parent, so the events are counted.
  const [depth, setDepth] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    function handle(event: DragEvent) {
      const data = event.dataTransfer;
      if (!data?.types.includes('Files')) {
        // The browser would open a dropped link.
        if (!(event.target instanceof HTMLInputElement)) event.preventDefault();
        return;
      }
      event.preventDefault();
      if (event.type === 'dragenter') setDepth((count) => count + 1);
      if (event.type === 'dragleave') setDepth((count) => Math.max(0, count - 1));
      if (event.type === 'drop') {
        setDepth(0);
        void fromDrop(data).then(onDrop);
      }
    }
    for (const type of ['dragenter', 'dragleave', 'dragover', 'drop'] as const) {
      addEventListener(type, handle, { signal: controller.signal });
    }
    return () => controller.abort();
  }, [onDrop]);
  return depth > 0;
}

function readyText(items: readonly Picked[]): string {
  const files = items.filter(({ file }) => file).length;
  const folders = new Set(items.map(folderOf).filter((name) => name !== undefined)).size;
  if (folders === 0) return t('{files, plural, one {# file is} other {# files are}} ready', { files });
  if (items.every((item) => folderOf(item) !== undefined)) {
    return t(
      '{folders, plural, one {# folder} other {# folders}} with {files, plural, one {# file} other {# files}} {folders, plural, one {is} other {are}} ready',
      { folders, files },
    );
  }
  return t(
    '{files, plural, one {# file is} other {# files are}} ready, including {folders, plural, one {# folder} other {# folders}}',
    { folders, files },
  );
}

function Chosen({ groups, onRemove }: { groups: Group[]; onRemove: (group: Group) => void }) {
  return (
    <ul className="list link-chosen" aria-label={t('Ready to upload')}>
      {groups.slice(0, GROUPS_SHOWN).map((group, index) => (
        <li key={index} className="list-row">
          <FileIcon name={group.name} kind={group.kind} />
          <Name className="grow">{group.name}</Name>
          <span className="muted small">{formatBytes(totalBytes(group.items))}</span>
          <IconButton
            label={t('Remove {name}', { name: displayName(group.name) })}
            icon={X}
            onPress={() => onRemove(group)}
          />
        </li>
      ))}
      {groups.length > GROUPS_SHOWN && (
        <li className="list-row muted">
          {t('and {count, plural, one {# more item} other {# more items}}', {
            count: groups.length - GROUPS_SHOWN,
          })}
        </li>
      )}
    </ul>
  );
}

interface Props {
  model: UploadModel;
  draft: Draft;
  /** The status with which the server now refuses the link. */
  refusal: number | undefined;
}

export function UploadPage({ model, draft, refusal }: Props) {
  const { link, file_bytes_max: fileMax, bytes_left: bytesLeft } = model;
  const [uploader] = useState(() => new LinkUploader(link.url));
  const snapshot = useSyncExternalStore(uploader.queue.subscribe, uploader.queue.getSnapshot);
  const [sender, setSender] = useState(() => draft.sender || savedSender());
  const [chosen, setChosen] = useState(() => withPicked([], fromFileList(draft.files)));
  const [leftOut, setLeftOut] = useState({ unreadable: [] as string[], litter: 0 });
  const fileInput = useRef<HTMLInputElement>(null);
  const folderInput = useRef<HTMLInputElement>(null);
  const title = t('Send files to {folder}', { folder: link.title });
  usePageTitle(title);

  const add = useCallback(({ picked, unreadable }: Dropped) => {
    setChosen((before) => withPicked(before, picked));
    setLeftOut({ unreadable, litter: picked.filter(isLitter).length });
  }, []);
  const isDragging = usePageDrop(add);
  useEffect(() => {
    for (const drop of draft.drops) void drop.then(add);
  }, [draft, add]);

  // An upload changes how much the link still accepts.
  const hasEnded = snapshot.items.length > 0 && snapshot.remaining === 0;
  useEffect(() => {
    if (hasEnded) void queryClient.invalidateQueries({ queryKey: ['link-page'] });
  }, [hasEnded]);

  const { ready, groups, tooLarge, neededBytes } = useMemo(() => {
    const fits = (item: Picked) =>
      (item.file?.size ?? 0) <= (fileMax ?? Infinity) || uploader.hasStarted(item);
    const ready = chosen.filter(fits);
    return {
      ready,
      groups: grouped(ready),
      tooLarge: chosen.filter((item) => !fits(item)),
      neededBytes: totalBytes(ready.filter((item) => !uploader.hasStarted(item))),
    };
  }, [chosen, fileMax, uploader]);
  const isOverTotal = bytesLeft !== null && neededBytes > bytesLeft;

  function choose({ target }: ChangeEvent<HTMLInputElement>) {
    add({ picked: fromFileList(target.files ?? []), unreadable: [] });
    // Otherwise picking the same file again fires no event.
    target.value = '';
  }

  function remove(group: Group) {
    const removed = new Set(group.items);
    setChosen(chosen.filter((item) => !removed.has(item)));
  }

  function send() {
    if (ready.length === 0 || isOverTotal) return;
    saveSender(sender.trim());
    uploader.send(sender.trim(), ready);
    // The notice about them stays beside the receipt.
    setChosen(tooLarge);
  }

  return (
    <Frame>
      <div className="stack link-upload">
        <div>
          <h1>{title}</h1>
          <Facts link={link} isUpload />
        </div>
        {refusal !== undefined && (
          <Notice tone="danger">{REFUSAL_TEXTS[refusal === 403 ? 'password_required' : 'link_ended']}</Notice>
        )}
        {refusal === 403 && (
          <LinkButton href={link.url} target="_blank">
            {t('Enter the password')}
          </LinkButton>
        )}
        {snapshot.items.length > 0 && (
          <UploadStatus
            queue={uploader.queue}
            snapshot={snapshot}
            owner={link.owner}
            notSent={tooLarge.length + leftOut.unreadable.length}
          />
        )}
        <Form
          className="stack"
          onSubmit={(event) => {
            event.preventDefault();
            send();
          }}
        >
          <div
            className="link-drop"
            role="group"
            aria-label={t('Files')}
            data-dragging={isDragging || undefined}
          >
            <CloudUpload size={36} aria-hidden />
            <p className="desktop-only">{t('Drop files or folders anywhere on this page')}</p>
            <div className="row wrap">
              <Button icon={FileUp} onPress={() => fileInput.current?.click()}>
                {t('Choose files')}
              </Button>
              <Button icon={FolderUp} onPress={() => folderInput.current?.click()}>
                {t('Choose a folder')}
              </Button>
            </div>
            {fileMax !== null && (
              <p className="muted small">
                {t('Each file can have up to {size}.', { size: formatBytes(fileMax) })}
              </p>
            )}
            {bytesLeft !== null && (
              <p className="muted small">
                {t('This link accepts {size} more.', { size: formatBytes(bytesLeft) })}
              </p>
            )}
            <input ref={fileInput} type="file" hidden multiple onChange={choose} />
            <input ref={folderInput} type="file" hidden {...FOLDER_PICKER} onChange={choose} />
          </div>
          {leftOut.unreadable.length > 0 && (
            <Notice tone="danger">{unreadableText(leftOut.unreadable)}</Notice>
          )}
          {tooLarge[0] && (
            <Notice tone="danger">
              {t(
                '{count, plural, one {“{name}” is too large for this link and is left out.} other {# files are too large for this link and are left out, starting with “{name}”.}}',
                { count: tooLarge.length, name: displayName(tooLarge[0].path) },
              )}
            </Notice>
          )}
          <div role="status" className="link-ready">
            {ready.length > 0 && <h2>{readyText(ready)}</h2>}
            {leftOut.litter > 0 && (
              <p className="muted small">
                {t('{count, plural, one {# system file is} other {# system files are}} left out.', {
                  count: leftOut.litter,
                })}
              </p>
            )}
          </div>
          {ready.length > 0 && <Chosen groups={groups} onRemove={remove} />}
          {isOverTotal && (
            <Notice tone="danger">
              {t('These files have {size}, but this link accepts only {left} more. Remove some of them.', {
                size: formatBytes(neededBytes),
                left: formatBytes(bytesLeft),
              })}
            </Notice>
          )}
          <TextField
            label={t('Your name')}
            autoComplete="name"
            maxLength={SENDER_CHARS}
            isRequired
            validate={(name) =>
              name.trim() ? null : t('Enter your name, so that the recipient knows who sent this.')
            }
            value={sender}
            onChange={setSender}
          />
          <Button
            type="submit"
            variant="primary"
            icon={Upload}
            isDisabled={ready.length === 0 || isOverTotal}
          >
            {t('Upload')}
          </Button>
        </Form>
        <p className="muted small">{t('This link does not show what others have sent.')}</p>
      </div>
    </Frame>
  );
}
