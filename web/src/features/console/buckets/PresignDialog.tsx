import { useMutation, useQuery } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { useState } from 'react';
import { accountQuery, unwrap, type AdminSchemas } from '../../../api';
import { formatDateTime } from '../../../lib/format';
import {
  Button,
  CopyField,
  Dialog,
  ErrorNotice,
  LinkButton,
  Name,
  Notice,
  Select,
  TextField,
} from '../../../ui';
import { admin } from '../shared';
import type { Bucket } from './bucket';

const LIFETIMES = [
  { value: '300', label: '5 minutes' },
  { value: '3600', label: '1 hour' },
  { value: '86400', label: '1 day' },
  { value: '604800', label: '7 days' },
];

interface PresignDialogProps {
  bucket: Bucket;
  object: AdminSchemas['ObjectShown'];
  onClose: () => void;
}

export function PresignDialog({ bucket, object: { key, version_id }, onClose }: PresignDialogProps) {
  const account = useQuery(accountQuery).data;
  const [typed, setTyped] = useState<string>();
  const [seconds, setSeconds] = useState('3600');
  const endpoint = typed ?? account?.s3_url ?? '';
  const sign = useMutation({
    mutationFn: () =>
      unwrap(
        admin.POST('/v1/buckets/{bucket}/presign', {
          params: { path: { bucket: bucket.name } },
          body: { endpoint, key, version_id, seconds: Number(seconds) },
        }),
      ),
  });
  const footer = sign.data ? (
    <>
      <LinkButton href={sign.data.url} target="_blank" icon={Download}>
        Download
      </LinkButton>
      <Button variant="primary" onPress={onClose}>
        Done
      </Button>
    </>
  ) : (
    <>
      <Button onPress={onClose}>Cancel</Button>
      <Button
        variant="primary"
        isDisabled={!endpoint}
        isPending={sign.isPending}
        onPress={() => sign.mutate()}
      >
        Create link
      </Button>
    </>
  );
  return (
    <Dialog title="Presigned link" footer={footer} onClose={onClose}>
      <strong>
        <Name>{key}</Name>
      </strong>
      {sign.data ? (
        <CopyField
          label="Link"
          value={sign.data.url}
          hint={`It expires on ${formatDateTime(sign.data.expires_ms)}.`}
        />
      ) : (
        <>
          <Select label="Expires after" value={seconds} options={LIFETIMES} onChange={setSeconds} />
          <TextField
            label="S3 address"
            hint="As the recipient reaches it."
            value={endpoint}
            onChange={setTyped}
          />
          <Notice tone="warning">
            Anybody with the link can download the object. Only rotating the root key ends the link early.
          </Notice>
        </>
      )}
      <ErrorNotice error={sign.error} />
    </Dialog>
  );
}
