import { useMutation, useQuery } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { useState } from 'react';
import { accountQuery, unwrap, type AdminSchemas } from '../../../api';
import { formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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
  { value: '300', label: t('5 minutes') },
  { value: '3600', label: t('1 hour') },
  { value: '86400', label: t('1 day') },
  { value: '604800', label: t('7 days') },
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
        {t('Download')}
      </LinkButton>
      <Button variant="primary" onPress={onClose}>
        {t('Done')}
      </Button>
    </>
  ) : (
    <>
      <Button onPress={onClose}>{t('Cancel')}</Button>
      <Button
        variant="primary"
        isDisabled={!endpoint}
        isPending={sign.isPending}
        onPress={() => sign.mutate()}
      >
        {t('Create link')}
      </Button>
    </>
  );
  return (
    <Dialog title={t('Presigned link')} footer={footer} onClose={onClose}>
      <strong>
        <Name>{key}</Name>
      </strong>
      {sign.data ? (
        <CopyField
          label={t('Link')}
          value={sign.data.url}
          hint={t('It expires on {time}.', { time: formatDateTime(sign.data.expires_ms) })}
        />
      ) : (
        <>
          <Select label={t('Expires after')} value={seconds} options={LIFETIMES} onChange={setSeconds} />
          <TextField
            label={t('S3 address')}
            hint={t('As the recipient reaches it.')}
            value={endpoint}
            onChange={setTyped}
          />
          <Notice tone="warning">
            {t(
              'Anybody with the link can download the object. Only rotating the root key ends the link early.',
            )}
          </Notice>
        </>
      )}
      <ErrorNotice error={sign.error} />
    </Dialog>
  );
}
