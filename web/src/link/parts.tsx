// The parts that all link pages share.
import { Download } from 'lucide-react';
import type { ReactNode } from 'react';
import { queryClient } from '../api';
import { formatDateTime } from '../lib/format';
import { t } from '../lib/i18n';
import { Logo } from '../ui';
import type { LinkFacts } from './model';

/** By then the server has counted a download. */
const RECOUNT_MS = 2000;

export function Frame({ children }: { children: ReactNode }) {
  return (
    <div className="link-frame">
      <header className="link-brand">
        <Logo />
      </header>
      <main className="link-main">{children}</main>
    </div>
  );
}

/** The owner, the expiry and the remaining downloads. */
export function Facts({ link, isUpload = false }: { link: LinkFacts; isUpload?: boolean }) {
  const { owner, expires_ms: expiry, downloads_left: count } = link;
  const facts = [isUpload ? t('Requested by {owner}', { owner }) : t('Shared by {owner}', { owner })];
  if (expiry !== null) facts.push(t('Expires {date}', { date: formatDateTime(expiry) }));
  if (count !== null && !isUpload) {
    facts.push(t('Can be downloaded {count, plural, one {# more time} other {# more times}}', { count }));
  }
  return <p className="muted small link-facts">{facts.join(' · ')}</p>;
}

interface DownloadLinkProps {
  link: LinkFacts;
  href: string;
  label: string;
  isIcon?: boolean;
}

/** It has no `download` attribute, so that the browser shows the server's page if the download is refused. */
export function DownloadLink({ link, href, label, isIcon = false }: DownloadLinkProps) {
  function recount() {
    if (link.downloads_left === null) return;
    setTimeout(() => void queryClient.invalidateQueries({ queryKey: ['link-page'] }), RECOUNT_MS);
  }
  return (
    <a
      className={`button ${isIcon ? 'button-ghost button-icon' : 'button-primary'}`}
      href={href}
      aria-label={isIcon ? label : undefined}
      title={isIcon ? label : undefined}
      data-part="download"
      onClick={recount}
    >
      <Download size={18} aria-hidden />
      {!isIcon && label}
    </a>
  );
}
