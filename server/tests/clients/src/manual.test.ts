// The manual's snippets for graphql-ws, as they are printed.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, type TestContext, test } from 'node:test';
import { type Client, type ClientOptions, createClient } from 'graphql-ws';
import { Server, until, vivarium } from './server.js';

const server = new Server('manual', ['--schema', 'schema.graphql']);
let admin: { authorization: string };

before(async () => {
  await server.start();
  const key = /vivk_\w+/.exec(vivarium('key', 'create', 'tests', '--role', 'admin', '--url', server.origin));
  admin = { authorization: `Bearer ${key}` };
});
after(() => server.stop());

/** Runs the page's block of JavaScript that declares `name`, with the variables of `scope`, and returns that value. */
function declared<T>(page: string, name: string, scope: Record<string, unknown>): T {
  const blocks = readFileSync(`../../../docs/${page}`, 'utf8').matchAll(/^```js\n(.*?)^```/gms);
  const code = [...blocks].find(([block]) => new RegExp(`(const|function) ${name}\\b`).test(block))?.[1];
  assert.ok(code, `${page} declares ${name}`);
  return new Function(...Object.keys(scope), `${code}; return ${name};`)(...Object.values(scope));
}

function manualClient(context: TestContext, currentToken: () => string): Client {
  const url = `${server.origin.replace('http', 'ws')}/graphql`;
  const client = declared<Client>('reference/http.md', 'client', {
    createClient: (options: ClientOptions) => createClient({ ...options, url }),
    currentToken,
  });
  context.after(() => client.dispose());
  return client;
}

async function createKey(name: string): Promise<string> {
  const query = `mutation { createKey(name: "${name}", roles: ["admin"]) { token } }`;
  return (await server.post<{ createKey: { token: string } }>('/admin/graphql', { query }, admin)).createKey.token;
}

const revokeKey = (name: string) =>
  server.post('/admin/graphql', { query: `mutation { revokeKey(name: "${name}") }` }, admin);

async function write(owner: string, texts: string[]): Promise<void> {
  const query = 'mutation ($owner: String!, $text: String!) { createNote(data: { owner: $owner, text: $text }) { note { id } } }';
  for (const text of texts) await server.post('/graphql', { query, variables: { owner, text } }, admin);
}

/** Follows the number of an owner's notes. */
function count(client: Client, owner: string): { value?: number; failure?: unknown } {
  const seen: ReturnType<typeof count> = {};
  client.subscribe<{ notes: { totalCount: number } }>(
    { query: `subscription { notes(where: { owner: { eq: "${owner}" } }) { totalCount } }` },
    {
      next: ({ data }) => Object.assign(seen, { value: data?.notes.totalCount }),
      error: failure => Object.assign(seen, { failure }),
      complete() {},
    },
  );
  return seen;
}

test('a live list of several pages loses no record to new ones', async context => {
  const token = await createKey('pages');
  const written = Array.from({ length: 38 }, (_, index) => `m${index}`);
  let shown: string[] = [];
  const loadPage = declared<() => Promise<void>>('guide/live.md', 'loadPage', {
    client: manualClient(context, () => token),
    show: (nodes: { text: string }[]) => {
      shown = nodes.map(node => node.text);
    },
  });
  const shows = (from: number, to: number) =>
    until(`m${from} to m${to - 1}`, () => shown.join() === written.slice(from, to).reverse().join());

  await write('pages', written.slice(0, 25));
  await loadPage();
  await loadPage();
  await shows(5, 25);
  await write('pages', written.slice(25, 28));
  await shows(5, 28);
  await loadPage();
  await loadPage();
  await write('pages', written.slice(28));
  await shows(0, 38);
});

test('the client outlasts refused connections while the server restarts', async context => {
  const token = await createKey('restart');
  const client = manualClient(context, () => token);
  const seen = count(client, 'restart');
  await until('the first result', () => seen.value === 0);

  let refusals = 0;
  client.on('error', () => refusals++);
  const { host } = new URL(server.origin);
  await server.stop('SIGTERM');
  await until('a refused connection', () => refusals);
  await server.start(host);
  await write('restart', ['after']);
  await until('the next result', () => seen.value === 1 || seen.failure);
  assert.deepEqual({ ...seen }, { value: 1 });
});

test('the client goes on with a newer token, and gives up without one', async context => {
  let token = await createKey('older');
  const client = manualClient(context, () => token);
  const seen = count(client, 'tokens');
  await until('the first result', () => seen.value === 0);

  token = await createKey('newer');
  await revokeKey('older');
  await write('tokens', ['after']);
  await until('the next result', () => seen.value === 1 || seen.failure);
  assert.deepEqual({ ...seen }, { value: 1 });

  await revokeKey('newer');
  assert.equal(((await until('the end', () => seen.failure)) as { code: number }).code, 4403);
});
