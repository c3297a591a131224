import { Fragment, memo, useState, type ReactNode } from 'react';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Badge, Button, displayName, FileIcon } from '../../ui';
import { AttachmentView, type Attachment } from './AttachmentView';
import type { PreviewData } from './converted';
import { Marked, revealMark } from './Marked';
import type { Source } from './source';
import { Omission, Region } from './states';

type Mail = Extract<PreviewData, { kind: 'mail' }>;

interface MessageProps {
  message: Mail['messages'][number];
  pattern: RegExp | undefined;
  /** One for each of the message's attachments. */
  attachments: ReactNode[];
}

function Message({ message, pattern, attachments }: MessageProps) {
  const fields: [label: string, values: string[]][] = [
    [t('From'), message.from],
    [t('To'), message.to],
    [t('Cc'), message.cc],
    [t('Bcc'), message.bcc],
    [t('Date'), typeof message.date_ms === 'number' ? [formatDateTime(message.date_ms)] : []],
  ];
  return (
    <article className="preview-sheet preview-mail stack">
      {message.is_attached && <Badge>{t('Attached message')}</Badge>}
      <h2 dir="auto">
        <Marked text={displayName(message.subject) || t('No subject')} pattern={pattern} />
      </h2>
      <dl className="small">
        {fields
          .filter(([, values]) => values.length > 0)
          .map(([label, values]) => (
            <Fragment key={label}>
              <dt className="muted">{label}</dt>
              {values.map((value, index) => (
                <dd key={index}>
                  <Marked text={displayName(value)} pattern={pattern} />
                </dd>
              ))}
            </Fragment>
          ))}
        {attachments.length > 0 && <dt className="muted">{t('Attachments')}</dt>}
        {attachments.map((attachment, index) => (
          <dd key={index}>{attachment}</dd>
        ))}
      </dl>
      <p className="preview-text">
        <Marked text={message.text.trim()} pattern={pattern} />
      </p>
    </article>
  );
}

export const MailView = memo(function MailView({
  mail,
  pattern,
  attachmentUrl,
}: {
  mail: Mail;
  pattern: RegExp | undefined;
  attachmentUrl: Source['attachmentUrl'];
}) {
  // The last one stays known after it is closed, so that its button gets the focus back.
  const [last, setLast] = useState<Attachment & { isOpen: boolean }>();
  if (last?.isOpen) return <AttachmentView {...last} onBack={() => setLast({ ...last, isOpen: false })} />;

  const attachmentsOf = (message: MessageProps['message'], position: number) =>
    message.attachments.map((name, index) => {
      const label = <Marked text={displayName(name)} pattern={pattern} />;
      const bytes = message.attachment_bytes?.[index];
      const url = attachmentUrl?.(position, index);
      if (url === undefined || typeof bytes !== 'number') return label;
      return (
        <Button key={url} autoFocus={url === last?.url} onPress={() => setLast({ name, url, isOpen: true })}>
          <FileIcon name={name} size={20} />
          <span>{label}</span> <span className="muted">{formatBytes(bytes)}</span>
        </Button>
      );
    });
  return (
    <>
      <Omission>{t('Pictures and formatting are left out of the text.')}</Omission>
      {mail.is_cut && (
        <Omission>{t('This is only the beginning. Download the file to read all of it.')}</Omission>
      )}
      <Region>
        <div ref={revealMark} className="stack">
          {mail.messages.map((message, index) => (
            <Message
              key={index}
              message={message}
              pattern={pattern}
              attachments={attachmentsOf(message, index)}
            />
          ))}
        </div>
      </Region>
    </>
  );
});
