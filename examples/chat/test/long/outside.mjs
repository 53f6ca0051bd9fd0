// What the chat's sign-ins call, on loopback: a real OpenID provider, and stubs of GitHub and of a mail service.

import { createHash, generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import Provider from 'oidc-provider';
import { until } from '../../../test/deployment.mjs';
import { emailOf } from '../project.mjs';

export const SECRET = 'a secret: with+odd/characters';

async function listen(t, handler) {
  const server = createServer(handler).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/** Its ID tokens of the code flow have no address. Its page signs in whoever types a name. */
export async function startProvider(t, site) {
  let provider;
  const url = await listen(t, async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, url);
    if (!pathname.startsWith('/interaction/')) return provider.callback()(request, response);
    const accountId = searchParams.get('name');
    if (!accountId)
      return response.setHeader('content-type', 'text/html').end('<form><input name="name" aria-label="Who">');
    const { params } = await provider.interactionDetails(request, response);
    const grant = new provider.Grant({ accountId, clientId: params.client_id });
    grant.addOIDCScope(params.scope);
    await provider.interactionFinished(request, response, {
      login: { accountId },
      consent: { grantId: await grant.save() },
    });
  });
  const key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' });
  const claimsOf = name => ({ sub: name, name, email: emailOf(name), email_verified: true });
  const ttl = Object.fromEntries(
    ['AccessToken', 'Grant', 'IdToken', 'Interaction', 'Session'].map(name => [name, 600]),
  );
  provider = new Provider(url, {
    clients: [
      { client_id: 'web', client_secret: SECRET, redirect_uris: [`${site}/back/sso`] },
      { client_id: 'phone', token_endpoint_auth_method: 'none', redirect_uris: [`${site}/unused`] },
    ],
    claims: { email: ['email', 'email_verified'], profile: ['name'] },
    cookies: { keys: [SECRET] },
    features: { devInteractions: { enabled: false } },
    findAccount: (_, name) => ({ accountId: name, claims: () => claimsOf(name) }),
    jwks: { keys: [key] },
    pkce: { required: () => true },
    ttl,
  });
  /** What a native dialog returns. */
  async function idToken(name, nonce) {
    const token = new provider.IdToken(claimsOf(name), { client: await provider.Client.find('phone') });
    token.scope = 'openid email profile';
    token.set('nonce', nonce);
    return token.issue({ use: 'idtoken' });
  }
  return { url, idToken };
}

/** After GitHub's documentation of OAuth apps, with the paths of GitHub Enterprise. It has one user, who agrees. */
export function startGithub(t, name) {
  const challenges = new Map();
  return listen(t, async (request, response) => {
    const { pathname, searchParams: query } = new URL(request.url, 'http://stub');
    const reply = (body, status = 200) => response.writeHead(status).end(JSON.stringify(body));
    if (pathname === '/login/oauth/authorize') {
      const code = randomUUID();
      challenges.set(code, query.get('code_challenge'));
      const location = `${query.get('redirect_uri')}?${new URLSearchParams({ code, state: query.get('state') })}`;
      return response.writeHead(302, { location }).end();
    }
    if (pathname === '/login/oauth/access_token' && request.headers.accept === 'application/json') {
      const form = new URLSearchParams(await text(request));
      if (form.get('client_secret') !== SECRET) return reply({ error: 'incorrect_client_credentials' });
      const challenge = createHash('sha256').update(form.get('code_verifier')).digest('base64url');
      const isValid = challenges.get(form.get('code')) === challenge && challenges.delete(form.get('code'));
      return reply(isValid ? { access_token: 'gho_1', token_type: 'bearer' } : { error: 'bad_verification_code' });
    }
    if (request.headers.authorization !== 'Bearer gho_1' || !request.headers['user-agent']) return reply({}, 401);
    if (pathname === '/api/v3/user') return reply({ id: 583231, login: name.toLowerCase(), name, email: null });
    if (pathname === '/api/v3/user/emails') return reply([{ email: emailOf(name), primary: true, verified: true }]);
    reply({ message: 'Not Found' }, 404);
  });
}

/** `take` waits for the next mail to an address. */
export async function startMail(t) {
  const mails = [];
  const url = await listen(t, async (request, response) => {
    mails.push(JSON.parse(await text(request)));
    response.end();
  });
  async function take(address) {
    const mail = await until(`a mail to ${address}`, () => mails.find(({ to }) => to === address));
    mails.splice(mails.indexOf(mail), 1);
    return { ...mail, code: /\b\d{8}\b/.exec(mail.text)?.[0], link: /http:\S+/.exec(mail.text)?.[0] };
  }
  return { url, take };
}
