import { useMutation } from '@tanstack/react-query';
import { LogOut } from 'lucide-react';
import { api, queryClient, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { Button, displayName, Notice, Select, toastError } from '../../ui';
import { describeAuthor } from '../history/author';
import type { AuthorFilter, Timeline } from './changes';

type Authors = Timeline['authors'];

/** The server's name for all of a user's S3 keys. */
const S3_DEVICE = 'S3';

const nameOf = (authors: Authors, user: string) =>
  displayName(authors.find((author) => author.user === user)?.name ?? user);

const keyOf = ({ user, device }: AuthorFilter) => JSON.stringify({ user, device });

interface AuthorSelectProps {
  authors: Authors;
  value: AuthorFilter;
  onChange: (value: AuthorFilter) => void;
}

export function AuthorSelect({ authors, value, onChange }: AuthorSelectProps) {
  const labels = new Map([[keyOf({}), t('Everyone')]]);
  // A link can name an author who is no longer listed.
  for (const { user, device } of [...authors, value]) {
    if (!user) continue;
    const author = nameOf(authors, user);
    labels.set(keyOf({ user }), t('{author} on any device', { author }));
    if (device) labels.set(keyOf({ user, device }), describeAuthor({ author, device }));
  }
  return (
    <Select
      label={t('Whose changes')}
      value={keyOf(value)}
      options={[...labels].map(([value, label]) => ({ value, label }))}
      onChange={(key) => onChange(JSON.parse(key) as AuthorFilter)}
    />
  );
}

/** The first step of a recovery: a device that stays signed in can damage the files again. */
export function SignOutDevice({ authors, user = '', device = '' }: { authors: Authors } & AuthorFilter) {
  const signOut = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/account/sign-out-device', { body: { user, device } })),
    // The device may have changed more files since the preview.
    onSuccess: () => void queryClient.invalidateQueries({ queryKey: ['rewind'] }),
    onError: toastError,
  });
  if (!device) return null;
  const values = { person: nameOf(authors, user), device: displayName(device) };
  if (signOut.isSuccess) return <Notice tone="accent">{t('“{device}” is signed out.', values)}</Notice>;
  if (!authors.some((author) => author.user === user && author.device === device && author.can_sign_out)) {
    return (
      <Notice>
        {device === S3_DEVICE
          ? t(
              'These changes were made with an S3 key. To stop them, {person} or an administrator must delete the key.',
              values,
            )
          : t(
              'If “{device}” is still signed in, {person} or an administrator should sign it out first.',
              values,
            )}
      </Notice>
    );
  }
  return (
    <Notice tone="warning">
      <p>
        {t(
          'If these changes were not intended, first sign “{device}” out, so that it cannot make more.',
          values,
        )}
      </p>
      <Button
        className="rewind-sign-out"
        icon={LogOut}
        isPending={signOut.isPending}
        onPress={() => signOut.mutate()}
      >
        {t('Sign this device out')}
      </Button>
    </Notice>
  );
}
