import { useBack } from '../../../lib/back';
import { PreviewFrame } from '../../preview/PreviewFrame';
import { Viewer } from '../../preview/Viewer';
import type { Bucket } from './bucket';
import { downloadUrl, fileNameOf, type StoredObject } from './objects';

interface ObjectPreviewProps {
  bucket: Bucket;
  object: StoredObject;
  onClose: () => void;
}

export function ObjectPreview({ bucket, object, onClose }: ObjectPreviewProps) {
  useBack(onClose);
  const url = downloadUrl(bucket.name, object);
  const file = { name: fileNameOf(object) || object.key, bytes: object.size };
  return (
    <PreviewFrame entry={{ ...file, modified_ms: object.modified_ms }} downloadUrl={url} onClose={onClose}>
      <Viewer source={{ ...file, url }} />
    </PreviewFrame>
  );
}
