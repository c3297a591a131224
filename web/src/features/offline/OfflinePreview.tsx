import { useEffect, useState } from 'react';
import type { Entry } from '../../api';
import { t } from '../../lib/i18n';
import { ErrorState } from '../../ui';
import { PreviewFrame, type FrameProps } from '../preview/PreviewFrame';
import { localSource, type Source } from '../preview/source';
import { Loading } from '../preview/states';
import { Viewer } from '../preview/Viewer';
import { partKey, PARTS } from './kept';
import { readPart } from './store';

interface Copy {
  keptKey: string;
  entry: Entry;
}

async function openCopy({ keptKey, entry }: Copy): Promise<Source> {
  const [original, pdf, data, picture] = await Promise.all(
    PARTS.map((part) => readPart(keptKey, entry, part)),
  );
  if (!original) throw new Error(t('This file is no longer saved on this device.'));
  const thumbnailUrl = picture && URL.createObjectURL(picture);
  return { ...(await localSource(entry.name, original)), pdfUrl: pdf, dataUrl: data, thumbnailUrl };
}

function closeCopy({ url, thumbnailUrl }: Source) {
  URL.revokeObjectURL(url);
  if (thumbnailUrl) URL.revokeObjectURL(thumbnailUrl);
}

type Props = Copy & Pick<FrameProps, 'onClose' | 'onPrevious' | 'onNext'>;

export function OfflinePreview({ keptKey, entry, ...frame }: Props) {
  // Each update brings a new `entry`, which must not open the same copy again.
  const id = partKey(entry, 'original');
  const [copy, setCopy] = useState({ id, keptKey, entry });
  if (copy.id !== id) setCopy({ id, keptKey, entry });

  const [loaded, setLoaded] = useState<{ copy: Copy; source?: Source; error?: unknown }>();
  useEffect(() => {
    let current = true;
    const loading = openCopy(copy).then(
      (source) => ({ copy, source }),
      (error: unknown) => ({ copy, source: undefined, error }),
    );
    void loading.then((result) => {
      if (current) setLoaded(result);
    });
    return () => {
      current = false;
      void loading.then(({ source }) => source && closeCopy(source));
    };
  }, [copy]);

  const result = loaded?.copy === copy ? loaded : undefined;
  return (
    <PreviewFrame {...frame} entry={entry} downloadUrl={result?.source?.url}>
      {!result && <Loading />}
      {result && (result.source ? <Viewer source={result.source} /> : <ErrorState error={result.error} />)}
    </PreviewFrame>
  );
}
