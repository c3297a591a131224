// The mail settings as the form holds them, and as the admin API takes them.
import type { AdminSchemas } from '../../../api';

export type Settings = AdminSchemas['MailSettingsShown'];
export type Security = AdminSchemas['MailSecurity'];

export interface Draft {
  host: string;
  port: number | null;
  security: Security;
  username: string;
  password: string;
  signIn: 'password' | 'oauth';
  token_url: string;
  client_id: string;
  scope: string;
  ca_pem: string;
  from: string;
  web_url: string;
  bundle_seconds: number | null;
}

export const USUAL_PORTS: Record<Security, number> = { starttls: 587, tls: 465, none: 25 };

export function toDraft(saved: Settings | undefined, appUrl: string): Draft {
  return {
    host: saved?.host ?? '',
    port: saved?.port ?? USUAL_PORTS.starttls,
    security: saved?.security ?? 'starttls',
    username: saved?.username ?? '',
    password: '',
    signIn: saved?.oauth ? 'oauth' : 'password',
    token_url: saved?.oauth?.token_url ?? '',
    client_id: saved?.oauth?.client_id ?? '',
    scope: saved?.oauth?.scope ?? '',
    ca_pem: saved?.ca_pem ?? '',
    from: saved?.from ?? '',
    web_url: saved?.web_url ?? appUrl,
    bundle_seconds: saved?.bundle_seconds ?? null,
  };
}

/** A usual port follows the security mode. Any other port stays. */
export function withSecurity(draft: Draft, security: Security): Draft {
  const follows = draft.port === null || Object.values(USUAL_PORTS).includes(draft.port);
  return { ...draft, security, port: follows ? USUAL_PORTS[security] : draft.port };
}

export function toOrder(draft: Draft): AdminSchemas['MailOrder'] {
  // The server never sends a password without TLS.
  const username = draft.security === 'none' ? '' : draft.username.trim();
  return {
    host: draft.host.trim(),
    port: draft.port ?? USUAL_PORTS[draft.security],
    security: draft.security,
    username: username || null,
    password: (username && draft.password) || null,
    oauth:
      username && draft.signIn === 'oauth'
        ? {
            token_url: draft.token_url.trim(),
            client_id: draft.client_id.trim(),
            scope: draft.scope.trim() || null,
          }
        : null,
    ca_pem: draft.security !== 'none' && draft.ca_pem.trim() ? draft.ca_pem : null,
    from: draft.from.trim(),
    web_url: draft.web_url.trim(),
    bundle_seconds: draft.bundle_seconds,
  };
}

/** The server keeps the stored password only for the same account on the same mail server. */
export function keepsPassword(saved: Settings | undefined, draft: Draft): boolean {
  if (!saved?.has_password) return false;
  const order = toOrder(draft);
  const keys = ['host', 'port', 'username', 'ca_pem'] as const;
  return (
    order.oauth?.token_url === saved.oauth?.token_url &&
    keys.every((key) => order[key] === (saved[key] ?? null))
  );
}
