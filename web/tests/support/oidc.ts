import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import Provider from 'oidc-provider';

export const CLIENT = { id: 'holdfast', secret: 'a secret of the test client' };

const LOGIN_FORM =
  '<!doctype html><title>Provider</title><form><label>Account <input name="account"></label><button>Continue</button></form>';

/** Signs in whoever is named, and consents for them. The library's own pages load fonts from another host. */
async function interact(provider: Provider, request: IncomingMessage, response: ServerResponse) {
  const accountId = new URL(request.url ?? '', provider.issuer).searchParams.get('account');
  if (!accountId) {
    response.setHeader('Content-Type', 'text/html').end(LOGIN_FORM);
    return;
  }
  const grant = new provider.Grant({ accountId, clientId: CLIENT.id });
  grant.addOIDCScope('openid profile email');
  await provider.interactionFinished(request, response, {
    login: { accountId },
    consent: { grantId: await grant.save() },
  });
}

/** Starts a real OpenID Connect provider. `groups` has the groups claim of each account. */
export async function startProvider(webUrl: string, groups: Record<string, string[]>) {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = new Provider(issuer, {
    clients: [
      {
        client_id: CLIENT.id,
        client_secret: CLIENT.secret,
        redirect_uris: [`${webUrl}/api/v1/sso/callback`],
      },
    ],
    jwks: {
      keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })],
    },
    cookies: { keys: ['a key for the test cookies'] },
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
    claims: { openid: ['sub'], profile: ['name', 'preferred_username', 'groups'], email: ['email'] },
    renderError: (context, error) => void (context.body = error),
    findAccount: (_, name) => ({
      accountId: name,
      claims: () => ({
        sub: name,
        preferred_username: name,
        name: `<b>${name}</b>`,
        groups: groups[name] ?? [],
      }),
    }),
  });
  const handle = provider.callback();
  server.on('request', (request, response) => {
    void (request.url?.startsWith('/interaction/')
      ? interact(provider, request, response)
      : handle(request, response));
  });
  return {
    issuer,
    stop() {
      server.close();
      server.closeAllConnections();
    },
  };
}
