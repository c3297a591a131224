import { Fragment, memo } from 'react';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Badge, displayName } from '../../ui';
import type { PreviewData } from './converted';
import { Marked, revealMark } from './Marked';
import { Omission, Region } from './states';

type Mail = Extract<PreviewData, { kind: 'mail' }>;

function Message({ message, pattern }: { message: Mail['messages'][number]; pattern: RegExp | undefined }) {
  const fields: [label: string, values: string[]][] = [
    [t('From'), message.from],
    [t('To'), message.to],
    [t('Cc'), message.cc],
    [t('Bcc'), message.bcc],
    [t('Date'), typeof message.date_ms === 'number' ? [formatDateTime(message.date_ms)] : []],
    [t('Attachments'), message.attachments],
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
}: {
  mail: Mail;
  pattern: RegExp | undefined;
}) {
  return (
    <>
      <Omission>
        {t('Pictures and formatting are left out. Download the file to open its attachments.')}
      </Omission>
      {mail.is_cut && (
        <Omission>{t('This is only the beginning. Download the file to read all of it.')}</Omission>
      )}
      <Region>
        <div ref={revealMark} className="stack">
          {mail.messages.map((message, index) => (
            <Message key={index} message={message} pattern={pattern} />
          ))}
        </div>
      </Region>
    </>
  );
});
