import { useQuery } from '@tanstack/react-query';
import { Copy, Inbox, Link2, Pencil, Send, Trash2 } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { ownerLabel, useUser, type Schemas, type Space } from '../../api';
import { formatBytes, formatDate, formatDateTime, formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { isWithin } from '../../lib/paths';
import {
  Badge,
  Button,
  ConfirmDialog,
  ErrorState,
  FormDialog,
  IconButton,
  Name,
  Notice,
  Skeleton,
  toast,
} from '../../ui';
import { copyUrl } from './copy';
import { changedSettings, draftOf } from './link-draft';
import { LinkFields } from './LinkFields';
import { describeRules, isRestricted } from './LinkRules';
import { adoptLink, editLink, linkPolicyQuery, removeLink, restrictionsQuery } from './queries';
import { useSharesAsTeam } from './rule';
import { canSendLinks, sendUrl } from './send';
import './sharing.css';

type Link = Schemas['Link'];

const HIDDEN: Record<Schemas['LinkHidden'], string> = {
  not_stored: t('This link works, but its address was not stored and cannot be shown again.'),
  key_unavailable: t('The address cannot be shown now, because the key service is unavailable.'),
  not_creator: t('Only its creator can copy or edit this link.'),
};

function describeLimits({ expires_ms, has_password, downloads_left, max_file_bytes, max_total_bytes }: Link) {
  return [
    expires_ms === undefined ? t('No expiry') : t('Until {time}', { time: formatDateTime(expires_ms) }),
    has_password && t('Password'),
    downloads_left !== undefined &&
      t('{count, plural, one {# download} other {# downloads}} left', { count: downloads_left }),
    max_file_bytes !== undefined && t('Up to {size} for each file', { size: formatBytes(max_file_bytes) }),
    max_total_bytes !== undefined && t('Up to {size} in total', { size: formatBytes(max_total_bytes) }),
  ];
}

function describeUse({ kind, views, downloads, received_files, received_bytes, last_used_ms }: Link) {
  return [
    t('{count, plural, one {# view} other {# views}}', { count: views }),
    kind === 'upload'
      ? t('{count, plural, one {# file} other {# files}} received ({size})', {
          count: received_files,
          size: formatBytes(received_bytes),
        })
      : t('{count, plural, one {# download} other {# downloads}}', { count: downloads }),
    last_used_ms !== undefined && t('Last used: {time}', { time: formatWhen(last_used_ms) }),
  ];
}

function Facts({ facts }: { facts: (string | false)[] }) {
  return <p className="muted small">{facts.filter(Boolean).join(' · ')}</p>;
}

/** `children` say what is shared, where the list covers several items. */
export function LinkRow({ space, link, children }: { space: Space; link: Link; children?: ReactNode }) {
  const [dialog, setDialog] = useState<'edit' | 'remove' | 'adopt' | 'give'>();
  const close = () => setDialog(undefined);
  const [now] = useState(Date.now);
  const { kind, label, url_path, hidden } = link;
  const creator = ownerLabel(link.creator);
  const asTeam = useSharesAsTeam(space);
  const isManager = space.role === 'owner';
  const isStopped = kind === 'download' && !link.active;
  const restrictions = useQuery({ ...restrictionsQuery(space), enabled: isManager && isStopped }).data;
  const isInRestricted = isStopped && restrictions?.some(({ path }) => isWithin(link.path, path));
  const Icon = kind === 'upload' ? Inbox : Link2;
  const kindName = kind === 'upload' ? t('Upload link') : t('Download link');
  const isMine = useUser()?.name === link.creator;
  const expired = link.expires_ms !== undefined && link.expires_ms <= now;
  const inactive = link.in_trash ? t('In trash') : !link.active && t('Inactive');
  const ended = expired ? t('Expired') : link.downloads_left === 0 ? t('Used up') : inactive;
  const date = formatDate(link.created_ms);
  const created = isMine
    ? t('Created {date}', { date })
    : t('Created by {creator}, {date}', { creator, date });
  return (
    <li className="list-row sharing-link">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        <div className="row">
          <Name>{label ?? kindName}</Name>
          {ended && <Badge tone="warning">{ended}</Badge>}
        </div>
        {children}
        <Facts facts={[label !== undefined && kindName, created, ...describeLimits(link)]} />
        <Facts facts={describeUse(link)} />
        {inactive && !expired && (
          <p className="muted small">
            {link.in_trash
              ? t('It works again if the folder is restored.')
              : isInRestricted
                ? t('It works again if the restriction of its folder is lifted.')
                : !isManager
                  ? t('The link rules have ended it, or it is in a restricted folder.')
                  : link.adoptable
                    ? t('Its creator can no longer share here. Adopt it to make it work again.')
                    : isMine
                      ? t('The link rules have ended it.')
                      : t('The link rules have ended it, or its creator can no longer share here.')}
          </p>
        )}
        {hidden && !ended && <p className="muted small">{HIDDEN[hidden]}</p>}
        {isManager && asTeam && isMine && !ended && (
          <Button className="sharing-raise" onPress={() => setDialog('give')}>
            {t('Give to the team')}
          </Button>
        )}
      </div>
      <div className="sharing-link-actions">
        {isManager && link.adoptable && !isInRestricted && (
          <Button onPress={() => setDialog('adopt')}>{t('Adopt')}</Button>
        )}
        {url_path && !ended && (
          <IconButton
            label={t('Copy link')}
            icon={Copy}
            onPress={() => void copyUrl(url_path, t('Link copied.'))}
          />
        )}
        {url_path && !ended && canSendLinks && (
          <IconButton label={t('Send link')} icon={Send} onPress={() => sendUrl(url_path)} />
        )}
        {link.active && !expired && hidden !== 'not_creator' && (
          <IconButton label={t('Edit link')} icon={Pencil} onPress={() => setDialog('edit')} />
        )}
        <IconButton label={t('Remove link')} icon={Trash2} onPress={() => setDialog('remove')} />
      </div>
      {dialog === 'edit' && <EditDialog space={space} link={link} onClose={close} />}
      {dialog === 'adopt' && (
        <ConfirmDialog
          title={t('Adopt this link?')}
          confirmLabel={t('Adopt')}
          onClose={close}
          onConfirm={() => adoptLink(space, link.id)}
        >
          {asTeam
            ? t(
                'It works again, in the team’s name. It keeps its address, which {creator} knows. To keep {creator} out, create a new link instead.',
                { creator },
              )
            : t(
                'It works again, in your name. It keeps its address, which {creator} knows. To keep {creator} out, create a new link instead.',
                { creator },
              )}
        </ConfirmDialog>
      )}
      {dialog === 'give' && (
        <ConfirmDialog
          title={t('Give this link to the team?')}
          confirmLabel={t('Give to the team')}
          onClose={close}
          onConfirm={() => adoptLink(space, link.id)}
        >
          {t(
            'It keeps its address, and keeps working if you leave. Everyone who may share here can copy and edit it.',
          )}
        </ConfirmDialog>
      )}
      {dialog === 'remove' && (
        <ConfirmDialog
          title={t('Remove this link?')}
          confirmLabel={t('Remove')}
          danger
          onClose={close}
          onConfirm={() => removeLink(space, link.id)}
        >
          {ended
            ? t('It does not work now, and will never work again.')
            : t('It stops working at once, for everyone who has it.')}
        </ConfirmDialog>
      )}
    </li>
  );
}

function EditDialog({ space, link: current, onClose }: { space: Space; link: Link; onClose: () => void }) {
  // The list can reload while the dialog is open. Changes are relative to the link as it was shown.
  const [link] = useState(current);
  const [draft, setDraft] = useState(() => draftOf(link));
  const policy = useQuery(linkPolicyQuery(space));
  const rules = policy.data?.effective;
  async function save() {
    await editLink(space, link.id, changedSettings(draftOf(link), draft));
    toast(t('The link is saved. Its address stays the same.'));
  }
  return (
    <FormDialog
      title={t('Edit link')}
      submitLabel={t('Save')}
      isSubmitDisabled={!rules}
      onSubmit={save}
      onClose={onClose}
      wide
    >
      {rules && isRestricted(rules) && <Notice>{describeRules(rules)}</Notice>}
      {rules ? (
        <div className="sharing-options">
          <LinkFields kind={link.kind} rules={rules} link={link} draft={draft} onChange={setDraft} />
        </div>
      ) : policy.error ? (
        <ErrorState error={policy.error} onRetry={policy.refetch} />
      ) : (
        <Skeleton rows={2} />
      )}
    </FormDialog>
  );
}
