import { useCallback, useState } from 'react';
import type { Space } from '../../api';
import { t } from '../../lib/i18n';
import { Button, Dialog, ErrorNotice, Skeleton } from '../../ui';
import { normalizeNewlines } from '../preview/decode';
import { useLoad } from '../preview/useLoad';
import { baseOf, load, type Base, type Found, type Loaded } from './file';

interface Props {
  space: Space;
  /** The file that is in the way. Undefined if the file is gone. */
  other: Found | undefined;
  isNew: boolean;
  onCopy: () => void;
  onReplace: (base: Base) => void;
  onLoad: (loaded: Loaded) => void;
  onDownload: () => void;
  onClose: () => void;
}

export function ConflictDialog({
  space,
  other,
  isNew,
  onCopy,
  onReplace,
  onLoad,
  onDownload,
  onClose,
}: Props) {
  const [isShown, setShown] = useState(false);
  const isFile = other?.entry.kind === 'file';
  const title = isNew ? t('This name is taken') : t('This file was changed meanwhile');
  return (
    <Dialog
      title={other ? title : t('This file is no longer here')}
      wide={isFile}
      onClose={onClose}
      footer={
        <div className="editor-choices">
          <Button onPress={onClose}>{t('Keep editing')}</Button>
          {isFile ? (
            <Button onPress={() => onReplace(baseOf(other))}>{t('Replace with my text')}</Button>
          ) : (
            <Button onPress={onDownload}>{t('Download my text')}</Button>
          )}
          <Button variant="primary" onPress={onCopy}>
            {other ? t('Save as a copy') : t('Save as a new file')}
          </Button>
        </div>
      }
    >
      <p>
        {other
          ? t('Your text has not been saved. Save it as a copy to keep both.')
          : t('It was deleted or moved while you were editing. Your text has not been saved.')}
      </p>
      {isFile && (
        <div>
          <Button aria-expanded={isShown} onPress={() => setShown(!isShown)}>
            {isShown ? t('Hide the other version') : t('Show the other version')}
          </Button>
        </div>
      )}
      {isFile && isShown && <OtherVersion space={space} other={other} onLoad={onLoad} />}
    </Dialog>
  );
}

function OtherVersion({ space, other, onLoad }: Pick<Props, 'space' | 'onLoad'> & { other: Found }) {
  const { data, error } = useLoad(
    useCallback((signal: AbortSignal) => load(space, baseOf(other), signal), [space, other]),
  );
  if (!data) return error ? <ErrorNotice error={error} /> : <Skeleton rows={3} />;
  return (
    <>
      <textarea
        className="input editor-text editor-other"
        aria-label={t('The other version')}
        readOnly
        value={normalizeNewlines(data.decoded.text)}
      />
      <div>
        <Button variant="danger" onPress={() => onLoad(data)}>
          {t('Discard my text and load this version')}
        </Button>
      </div>
    </>
  );
}
