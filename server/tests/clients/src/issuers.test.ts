// Tokens of well-known issuers under the settings that the manual shows, and of a real OpenID provider on loopback.

import assert from 'node:assert/strict';
import { constants, createHash, generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import Provider, { type JWK } from 'oidc-provider';
import { Server, scratch, vivarium } from './server.js';

const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const pairs = {
  rsa,
  ES256: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  ES384: generateKeyPairSync('ec', { namedCurve: 'P-384' }),
  EdDSA: generateKeyPairSync('ed25519'),
};
const now = Math.floor(Date.now() / 1000);
const hour = { iat: now, exp: now + 3600 };

/** The claims of each issuer's tokens, for a user with the role `editor`. */
const shapes: Record<string, { header?: object; claims: Record<string, unknown> }> = {
  Auth0: {
    claims: {
      iss: 'https://my-tenant.eu.auth0.com/', sub: 'auth0|64f1', azp: 'spa', scope: 'openid', permissions: ['editor'],
      aud: ['https://my-api.example.com', 'https://my-tenant.eu.auth0.com/userinfo'], iat: now, exp: now + 86_400,
    },
  },
  Clerk: {
    header: { cat: 'cl_B7d4PD111AAA' },
    claims: {
      iss: 'https://my-app.clerk.accounts.dev', sub: 'user_2a', azp: 'https://my-app.example.com', sid: 'sess_2b', v: 2,
      o: { id: 'org_2c', rol: 'editor', slg: 'acme' }, nbf: now - 10, ...hour,
    },
  },
  Cognito: {
    claims: {
      iss: 'https://cognito-idp.eu-west-1.amazonaws.com/my-pool-id', sub: randomUUID(), token_use: 'access',
      client_id: 'my-phone-client-id', 'cognito:groups': ['editor'], scope: 'openid', ...hour,
    },
  },
  Entra: {
    claims: {
      iss: 'https://login.microsoftonline.com/my-tenant-id/v2.0', sub: 'HKZpfaHy', aud: 'my-client-id', azp: 'spa',
      roles: ['editor'], groups: Array.from({ length: 200 }, () => randomUUID()), ver: '2.0',
      iat: now - 300, nbf: now - 300, exp: now + 86_400,
    },
  },
  Firebase: {
    claims: {
      iss: 'https://securetoken.google.com/my-project', sub: 'kX3', user_id: 'kX3', aud: 'my-project',
      roles: ['editor'], firebase: { sign_in_provider: 'password' }, auth_time: now - 90_000, ...hour,
    },
  },
  Keycloak: {
    claims: {
      iss: 'https://my-keycloak.example.com/realms/my-realm', sub: randomUUID(), aud: ['my-app', 'account'],
      azp: 'my-app', typ: 'Bearer', realm_access: { roles: ['editor'] }, ...hour,
    },
  },
  Logto: {
    header: { alg: 'ES384', typ: 'at+jwt' },
    claims: {
      iss: 'https://my-tenant.logto.app/oidc', sub: 'x1y2', aud: 'https://my-api.example.com', client_id: 'spa',
      scope: 'read editor', ...hour,
    },
  },
  Supabase: {
    header: { alg: 'ES256' },
    claims: {
      iss: 'https://my-project.supabase.co/auth/v1', sub: randomUUID(), aud: 'authenticated', role: 'authenticated',
      app_metadata: { provider: 'email', roles: ['editor'] }, user_metadata: {}, ...hour,
    },
  },
};

const [config, schema, keys, adminKey] = ['issuers.toml', 'issuers.graphql', 'jwks.json', 'issuers.key'].map(name =>
  join(scratch, name),
) as [string, string, string, string];
const server = new Server('issuers', ['--schema', schema, '--config', config, '--admin-key-file', adminKey]);
const listener = createServer();
const redirect = 'http://127.0.0.1/back';
let issuer: string;

function token(claims: object, header: object = {}): string {
  const { alg } = { alg: 'RS256', ...header };
  const kid = (alg in pairs ? alg : 'rsa') as keyof typeof pairs;
  const text = [{ alg, typ: 'JWT', kid, ...header }, claims]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const padding = alg.startsWith('PS') && {
    padding: constants.RSA_PKCS1_PSS_PADDING,
    saltLength: constants.RSA_PSS_SALTLEN_DIGEST,
  };
  const key = { key: pairs[kid].privateKey, dsaEncoding: 'ieee-p1363' as const, ...padding };
  return `${text}.${sign(alg === 'EdDSA' ? null : `sha${alg.slice(2)}`, Buffer.from(text), key).toString('base64url')}`;
}

/** The settings under an issuer's heading, for a database of its name. The keys come from a file. */
function settingsOf(name: string): string {
  const manual = readFileSync('../../../docs/guide/issuers.md', 'utf8');
  const block = new RegExp(`### ${name}\n[^#]*?\`\`\`toml\n\\[auth.issuer]\n([^\`]*)`).exec(manual)?.[1];
  const settings = (block ?? assert.fail(`the manual lacks ${name}`)).replace(/^keys = .*\n/m, '');
  return `[auth.databases.${name.toLowerCase()}.issuer]\n${settings}keys = ${JSON.stringify(keys)}\n`;
}

async function session(database: string, bearer: string): Promise<{ name?: string; roles?: string[] }> {
  const headers = { authorization: `Bearer ${bearer}` };
  return (await (await fetch(`${server.origin}/db/${database}/auth/session`, { headers })).json()) as object;
}

/** Signs in at the provider as a browser would, and returns the ID token. */
async function signIn(login: string): Promise<string> {
  const [verifier, cookies] = [randomUUID() + randomUUID(), new Map<string, string>()];
  const client = { client_id: 'app', redirect_uri: redirect };
  const challenge = createHash('sha256').update(verifier).digest('base64url');
  const request = { response_type: 'code', scope: 'openid', code_challenge: challenge, code_challenge_method: 'S256' };
  const prompts = ['login', 'consent'];
  let url = new URL(`${issuer}/auth?${new URLSearchParams({ ...client, ...request })}`);
  while (url.origin === issuer) {
    const prompt = url.pathname.startsWith('/interaction') ? (prompts.shift() ?? assert.fail(url.href)) : undefined;
    const response = await fetch(url, {
      ...(prompt && { method: 'POST', body: new URLSearchParams({ prompt, login }) }),
      headers: { cookie: [...cookies.values()].join('; ') },
      redirect: 'manual',
    });
    for (const cookie of response.headers.getSetCookie()) cookies.set(cookie.split('=')[0]!, cookie.split(';')[0]!);
    url = new URL(response.headers.get('location') ?? assert.fail(await response.text()), url);
  }
  const grant = { grant_type: 'authorization_code', code: url.searchParams.get('code')!, code_verifier: verifier };
  const body = new URLSearchParams({ ...client, ...grant });
  const response = await fetch(`${issuer}/token`, { method: 'POST', body });
  return ((await response.json()) as { id_token: string }).id_token;
}

before(async () => {
  await once(listener.listen(0, '127.0.0.1'), 'listening');
  issuer = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const provider = new Provider(issuer, {
    clients: [{ client_id: 'app', redirect_uris: [redirect], token_endpoint_auth_method: 'none' }],
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' }) as JWK] },
  });
  listener.on('request', provider.callback());
  const jwks = Object.entries(pairs).map(([kid, pair]) => ({ kid, ...pair.publicKey.export({ format: 'jwk' }) }));
  writeFileSync(keys, JSON.stringify({ keys: jwks }));
  writeFileSync(
    schema,
    `type User @collection @account(subject: "sub") @access(to: [READ, CREATE], where: { sub: { eq: "$jwt.sub" } }) {
      id: ID!
      sub: String! @unique @default(value: "$jwt.sub") @readOnly
    }`,
  );
  writeFileSync(
    config,
    `[[auth.issuers]]\nissuer = "${issuer}"\naudience = "app"\n
     [[auth.issuers]]\nissuer = "staff"\naudience = "app"\nprefix = "staff:"\nkeys = ${JSON.stringify(keys)}\n
     ${Object.keys(shapes).map(settingsOf).join('')}`,
  );
  await server.start();
  for (const name of Object.keys(shapes)) {
    vivarium('database', 'create', name.toLowerCase(), '--url', server.origin, '--key-file', adminKey);
  }
});

after(async () => {
  await server.stop();
  listener.close().closeAllConnections();
});

for (const [name, { header, claims }] of Object.entries(shapes)) {
  test(`a token of ${name} passes with the settings of the manual, and one for another app does not`, async () => {
    const caller = await session(name.toLowerCase(), token(claims, header));
    assert.equal(caller.name, `jwt:${claims.sub}`);
    assert.ok(caller.roles?.includes('editor'));
    const audience = ['aud', 'azp', 'client_id'].find(claim => claim in claims)!;
    const foreign = token({ ...claims, [audience]: 'other' }, header);
    assert.equal((await session(name.toLowerCase(), foreign)).name, undefined);
  });
}

test('each algorithm is verified', async () => {
  for (const alg of ['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512', 'ES256', 'ES384', 'EdDSA']) {
    const issue = (sub: string) => token({ iss: 'staff', aud: 'app', sub, ...hour }, { alg });
    const [ann, bob] = [issue('ann'), issue('bob')];
    assert.equal((await session('main', ann)).name, 'jwt:staff:ann', alg);
    assert.equal((await session('main', ann.replace(/[^.]*$/, bob.split('.')[2]!))).name, undefined, alg);
  }
});

test('a user of Entra signs in again right after a sign-out', async () => {
  const issue = () => token({ ...shapes.Entra!.claims, sub: 'again', iat: Math.floor(Date.now() / 1000) - 300 });
  const old = issue();
  await server.post('/db/entra/auth/sign-out', {}, { authorization: `Bearer ${old}` });
  assert.equal((await session('entra', issue())).name, 'jwt:again');
  assert.equal((await session('entra', old)).name, undefined);
});

test('a real provider is discovered, and its user is not the same subject of another issuer', async () => {
  const tokens = { ann: await signIn('ann'), 'staff:ann': token({ iss: 'staff', aud: 'app', sub: 'ann', ...hour }) };
  for (const [sub, bearer] of Object.entries(tokens)) {
    const ask = (query: string) => server.post('/graphql', { query }, { authorization: `Bearer ${bearer}` });
    assert.deepEqual(await ask('{ me { sub } }'), { me: null });
    await ask('mutation { createUser(data: {}) { user { id } } }');
    assert.deepEqual(await ask('{ me { sub } }'), { me: { sub } });
  }
  assert.equal((await session('main', await signIn('staff:ann'))).name, undefined);
});
