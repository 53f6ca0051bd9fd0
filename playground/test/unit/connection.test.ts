//! Where the credential is kept, and which requests carry it.

import { beforeEach, expect, test, vi } from 'vitest';
import { Shelf } from './shelf';

let sent: { path: string; headers: Record<string, string> }[];
let status: number;

beforeEach(() => {
  sent = [];
  status = 200;
  vi.stubGlobal('sessionStorage', new Shelf());
  vi.stubGlobal('addEventListener', () => undefined);
  vi.stubGlobal('fetch', async (url: string, { headers }: { headers: Record<string, string> }) => {
    sent.push({ path: new URL(url).pathname, headers });
    return Response.json(status === 200 ? { data: {} } : { errors: [{ message: 'Refused.' }] }, { status });
  });
});

/** The modules of a page that is loaded at an address. */
async function load(address: string) {
  const url = Object.assign(new URL(address, 'http://localhost'), { reload: () => undefined });
  vi.stubGlobal('location', url);
  vi.stubGlobal('history', {
    replaceState: (_state: unknown, _title: string, to: string) => {
      url.href = new URL(to, url).href;
    },
  });
  vi.resetModules();
  const connection = await import('../../src/api/connection');
  connection.restoreConnection();
  return {
    ...connection,
    ...(await import('../../src/api/http')),
    ...(await import('../../src/api/admin')),
    ...(await import('../../src/api/auth')),
    ...(await import('../../src/state/session')),
  };
}

test('the key of a link leaves the address and goes with requests to its database', async () => {
  const page = await load('/?db=todos#key=vivk_secret');
  expect(location.href).toBe('http://localhost/?db=todos');
  await page.ask('{ a }');
  expect(sent).toMatchObject([{ path: '/db/todos/graphql', headers: { authorization: 'Bearer vivk_secret' } }]);
});

test('the name of a database cannot add to the path', async () => {
  expect((await load('/?db=a/../b%3F')).pathOf('/graphql')).toBe('/db/a%2F..%2Fb%3F/graphql');
});

test('a session stays in its database, and a key goes to all', async () => {
  (await load('/?db=todos#key=vivk_a')).switchCredential({ kind: 'session', token: 'vivs_b' });
  expect((await load('/?db=todos')).credential()?.token).toBe('vivs_b');
  expect((await load('/')).credential()?.token).toBe('vivk_a');
});

test('a view applies to data only, and neither a typed credential nor a sign-in is mixed with the stored one', async () => {
  (await load('/#key=vivk_a')).switchView({ kind: 'user', name: 'zoë@example.com' });
  const page = await load('/');
  await page.ask('{ a }');
  await page.declaredSchema();
  await page.execute({ query: '{ a }', headers: { authorization: 'Bearer typed' } });
  await page.startSession('a@example.com', 'password');
  expect(sent.map(({ headers }) => [headers.authorization, headers['vivarium-as']])).toEqual([
    ['Bearer vivk_a', 'user=zo%C3%AB%40example.com'],
    ['Bearer vivk_a', undefined],
    ['Bearer typed', undefined],
    [undefined, undefined],
  ]);
});

test('signing out also removes what the page stores while it unloads', async () => {
  (await load('/#key=vivk_a')).forgetCredentials();
  sessionStorage.setItem('unwritten.edits.pending', 'a record');
  await load('/');
  expect(Object.keys(sessionStorage)).toEqual([]);
});

test('an overloaded server does not end the session, and a 401 does', async () => {
  const page = await load('/#key=vivk_a');
  for (status of [429, 503]) await expect(page.refreshSession()).rejects.toThrow('Refused.');
  expect(page.refusal.value).toBeUndefined();
  status = 401;
  await page.refreshSession();
  expect(page.refusal.value?.status).toBe(401);
});
