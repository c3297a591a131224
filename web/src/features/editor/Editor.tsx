import { useMutation } from '@tanstack/react-query';
import { useEffect, useEffectEvent, useRef, useState } from 'react';
import { ApiError, errorMessage, isApiError, startDownload, type Space } from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { Button, Dialog, displayName, Notice, Tabs, toast, toastError } from '../../ui';
import { decodeText, normalizeNewlines } from '../preview/decode';
import { encodingName, EncodingSelect } from '../preview/EncodingSelect';
import { EDITABLE_BYTES, MARKDOWN_BYTES, previewKind } from '../preview/kind';
import { MarkdownView } from '../preview/MarkdownView';
import { spaceTree } from '../preview/server-source';
import { ConflictDialog } from './ConflictDialog';
import { draftKey, dropDraft, keepDraft, type Draft } from './drafts';
import { EditorFrame } from './EditorFrame';
import { encodeLike, encodeText, isLegacy, unicodeFormat } from './encode';
import { baseOf, save, saveCopy, type Base, type Found, type Loaded } from './file';

/** Each failed save that may have arrived is remembered with its content. */
const UNCONFIRMED_MAX = 20;

interface Props {
  space: Space;
  user: string;
  loaded: Loaded;
  /** Unsaved text from an earlier editor for this file. */
  draft: Draft | undefined;
  onClose: () => void;
}

export function Editor({ space, user, loaded, draft, onClose }: Props) {
  // A draft of an older version keeps that version as its base, so that saving it is a conflict.
  const isDraftOlder = draft !== undefined && draft.base.version !== loaded.base.version;
  const [file, setFile] = useState<Loaded>(
    isDraftOlder
      ? {
          base: draft.base,
          decoded: { ...loaded.decoded, encoding: draft.encoding ?? loaded.decoded.encoding },
        }
      : loaded,
  );
  const [savedText, setSavedText] = useState(() => normalizeNewlines(loaded.decoded.text));
  const [text, setText] = useState(draft?.text ?? savedText);
  const [conflict, setConflict] = useState<{ other?: Found }>();
  const [isAsking, setAsking] = useState(false);
  const [tab, setTab] = useState<'write' | 'preview'>('write');
  const unconfirmed = useRef<Uint8Array<ArrayBuffer>[]>([]);
  const isClosing = useRef(false);
  /** "Save and close" was chosen, and the user has not returned to the text since. */
  const wantsClose = useRef(false);
  /** The user has chosen "Save as UTF-8". It lasts through a conflict. */
  const converts = useRef(false);
  const keptKey = useRef(draft && draftKey(user, space.id, draft.base));

  const { base, decoded } = file;
  const name = baseName(base.path);
  const unicode = unicodeFormat(decoded, name);
  const isNew = base.version === undefined;

  const saving = useMutation({
    mutationFn: async (target: Base | 'copy') => {
      const format = converts.current ? unicode : decoded;
      const bytes = encodeLike(text, format, file.bytes);
      if (!bytes) {
        const message = t(
          'This text cannot be stored in {encoding}. Check it before you save it as UTF-8: characters that look wrong now will stay wrong.',
          { encoding: encodingName(format.encoding) },
        );
        throw new ApiError(400, 'encoding', message);
      }
      if (bytes.length > EDITABLE_BYTES) {
        const size = formatBytes(EDITABLE_BYTES);
        throw new ApiError(413, 'too_large', t('Only files up to {size} can be edited here.', { size }));
      }
      const known = file.bytes ? [file.bytes, ...unconfirmed.current] : unconfirmed.current;
      const outcome = await (
        target === 'copy' ? saveCopy(space, base.path, bytes) : save(space, target, bytes, known)
      ).catch((error: unknown) => {
        if (!(error instanceof ApiError) || error.status === 0 || error.status >= 500) {
          unconfirmed.current = [...unconfirmed.current, bytes].slice(-UNCONFIRMED_MAX);
        }
        throw error;
      });
      if (outcome.kind !== 'saved') {
        setConflict({ other: outcome.kind === 'conflict' ? outcome.file : undefined });
        return false;
      }
      unconfirmed.current = [];
      setFile({ base: baseOf(outcome.file), bytes, decoded: format });
      setSavedText(text);
      if (outcome.file.path !== base.path)
        toast(t('Saved as {name}', { name: displayName(outcome.file.path) }));
      return true;
    },
  });
  // After a failed save, the server may hold either text.
  const isDirty = text !== savedText || saving.isError || saving.isPending;

  function forgetText() {
    if (keptKey.current) dropDraft(keptKey.current);
    keptKey.current = undefined;
  }

  function keepText() {
    forgetText();
    keptKey.current = draftKey(user, space.id, base);
    keepDraft(keptKey.current, { base, text, encoding: isLegacy(decoded) ? decoded.encoding : undefined });
  }

  function keepEditing() {
    wantsClose.current = false;
    setAsking(false);
  }

  function saveAndClose() {
    wantsClose.current = true;
    saving.mutate(base, {
      onSettled: (isSaved) => {
        setAsking(false);
        if (isSaved && wantsClose.current) close();
      },
    });
  }

  function close() {
    isClosing.current = true;
    forgetText();
    onClose();
  }

  function requestClose() {
    if (isDirty) setAsking(true);
    else close();
  }

  function start(target: Base | 'copy') {
    setConflict(undefined);
    if (!saving.isPending) saving.mutate(target);
  }

  function submit() {
    if (isDirty || isNew) start(base);
  }

  function convert() {
    converts.current = true;
    start(base);
  }

  function show(next: Loaded) {
    const nextText = normalizeNewlines(next.decoded.text);
    unconfirmed.current = [];
    converts.current = false;
    saving.reset();
    setConflict(undefined);
    setFile(next);
    setSavedText(nextText);
    setText(nextText);
  }

  async function reinterpret(encoding: string) {
    const next = file.bytes && (await decodeText(file.bytes, { encoding }));
    if (next?.isClean && !next.text.includes('\0')) show({ ...file, decoded: next });
    else toastError(new Error(t('The file is not valid in this encoding.')));
  }

  function download() {
    const url = URL.createObjectURL(
      new Blob([encodeLike(text, decoded, file.bytes) ?? encodeText(text, unicode)], {
        type: 'application/octet-stream',
      }),
    );
    startDownload(url, name);
    setTimeout(() => URL.revokeObjectURL(url), 60_000);
  }

  const onKeyDown = useEffectEvent((event: KeyboardEvent) => {
    if (!(event.ctrlKey || event.metaKey) || event.altKey || event.key.toLowerCase() !== 's') return;
    event.preventDefault();
    if (!conflict && !isAsking) submit();
  });
  const onUnload = useEffectEvent((event: Event) => {
    if (isDirty) event.preventDefault();
  });
  // A phone can discard a hidden tab without any further event.
  const onHidden = useEffectEvent(() => {
    if (isDirty && !isClosing.current) keepText();
  });
  const onClean = useEffectEvent(forgetText);
  const onRemoved = useEffectEvent(() => {
    if (!isDirty || isClosing.current) return;
    keepText();
    toast(
      t(
        'Your changes to {name} are not saved, and your access may have ended. Download your text. If you still have access, you can also edit the file again in this tab.',
        { name: displayName(name) },
      ),
      {
        isError: true,
        action: { label: t('Download my text'), onAction: download },
      },
    );
  });
  useEffect(() => {
    if (!isDirty) onClean();
  }, [isDirty]);
  useEffect(() => {
    const controller = new AbortController();
    const options = { signal: controller.signal, capture: true };
    addEventListener('keydown', (event) => onKeyDown(event), options);
    addEventListener('beforeunload', (event) => onUnload(event), options);
    addEventListener('pagehide', () => onHidden(), options);
    document.addEventListener('visibilitychange', () => document.hidden && onHidden(), options);
    return () => {
      controller.abort();
      onRemoved();
    };
  }, []);

  const field = (
    <textarea
      className="input editor-text"
      aria-label={t('Text')}
      autoFocus
      autoCapitalize="none"
      spellCheck={false}
      value={text}
      onChange={(event) => setText(event.target.value)}
    />
  );
  const preview =
    text.length > MARKDOWN_BYTES ? (
      <Notice>{t('This text is too long for a preview.')}</Notice>
    ) : (
      <div className="preview-sheet">
        <MarkdownView text={text} tree={{ ...spaceTree(space, base.path), navigate: openTab }} />
      </div>
    );
  const isMarkdown = previewKind(name) === 'markdown';
  const status = isDirty || isNew ? t('Not saved') : t('Saved');

  return (
    <EditorFrame
      name={name}
      status={saving.isPending ? t('Saving…') : status}
      onClose={requestClose}
      actions={
        <Button variant="primary" isPending={saving.isPending} onPress={submit}>
          {t('Save')}
        </Button>
      }
    >
      {draft && saving.isIdle && isDirty && <Notice>{t('Your unsaved changes were restored.')}</Notice>}
      {isLegacy(decoded) && (
        <Notice tone="warning">
          <div className="row wrap">
            <p className="editor-reason">
              {t(
                'This file seems to use {encoding}. If the text looks wrong, choose another encoding before you edit it.',
                {
                  encoding: encodingName(decoded.encoding),
                },
              )}
            </p>
            <EncodingSelect
              value={decoded.encoding}
              isDisabled={isDirty}
              onChange={(next) => void reinterpret(next)}
            />
          </div>
        </Notice>
      )}
      {saving.error && (
        <Notice tone="danger">
          <div className="row wrap">
            <p className="editor-reason">
              {t('Saving failed. {reason}', { reason: errorMessage(saving.error) })}
            </p>
            {isApiError(saving.error, 'locked') && (
              <Button onPress={() => start('copy')}>{t('Save as a copy')}</Button>
            )}
            {isApiError(saving.error, 'encoding') && <Button onPress={convert}>{t('Save as UTF-8')}</Button>}
            <Button onPress={download}>{t('Download my text')}</Button>
          </div>
        </Notice>
      )}
      {isMarkdown && (
        <div className="editor-tabs" data-tab={tab}>
          <Tabs
            label={t('View mode')}
            selected={tab}
            onChange={setTab}
            tabs={[
              { id: 'write', label: t('Write'), content: null },
              { id: 'preview', label: t('Preview'), content: preview },
            ]}
          />
        </div>
      )}
      {/* The field stays outside the tabs, so that it keeps its undo history and its cursor. */}
      <div className="editor-field" hidden={isMarkdown && tab === 'preview'}>
        {field}
      </div>
      {conflict && (
        <ConflictDialog
          space={space}
          other={conflict.other}
          isNew={isNew}
          onCopy={() => start('copy')}
          onReplace={start}
          onLoad={show}
          onDownload={download}
          onClose={() => setConflict(undefined)}
        />
      )}
      {isAsking && (
        <Dialog
          title={t('Save your changes?')}
          onClose={keepEditing}
          footer={
            <div className="editor-choices">
              <Button onPress={keepEditing}>{t('Keep editing')}</Button>
              <Button onPress={close}>{t('Discard changes')}</Button>
              <Button variant="primary" isPending={saving.isPending} onPress={saveAndClose}>
                {t('Save and close')}
              </Button>
            </div>
          }
        >
          <p>{t('Your changes to {name} are lost unless you save them.', { name: displayName(name) })}</p>
        </Dialog>
      )}
    </EditorFrame>
  );
}

function openTab(url: string) {
  window.open(url, '_blank', 'noopener');
}
