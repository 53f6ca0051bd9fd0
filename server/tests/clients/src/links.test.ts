// Apollo's links for batches and persisted queries, and the bounds of both.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { ApolloClient, type ApolloLink, gql, HttpLink, InMemoryCache } from '@apollo/client';
import { BatchHttpLink } from '@apollo/client/link/batch-http';
import { PersistedQueryLink } from '@apollo/client/link/persisted-queries';
import { Server, scratch, vivarium } from './server.js';

interface Result {
  data?: unknown;
  errors?: { extensions: { code: string } }[];
}

const config = join(scratch, 'links.toml');
const server = new Server('links', ['--schema', 'schema.graphql', '--config', config]);
const sha256 = (text: string) => createHash('sha256').update(text).digest('hex');
const count = gql`query Count($owner: String!) { notes(where: { owner: { eq: $owner } }) { totalCount } }`;
const create = 'mutation ($owner: String!, $text: String! = "") { createNote(data: { owner: $owner, text: $text }) { note { owner } } }';
let headers: Record<string, string>;

before(async () => {
  writeFileSync(config, '[rate_limits]\npublic_requests_per_second = 5\n');
  await server.start();
  const key = /vivk_\w+/.exec(vivarium('key', 'create', 'tests', '--role', 'admin', '--url', server.origin));
  headers = { authorization: `Bearer ${key}` };
});
after(() => server.stop());

/** A client on a link that is given `options`, and the requests that it has sent. */
function connect(link: (options: HttpLink.Options) => ApolloLink) {
  const sent: string[] = [];
  const recording: typeof fetch = (url, init) => {
    sent.push(`${init?.method} ${decodeURIComponent(String(url))} ${init?.body ?? ''}`);
    return fetch(url, init);
  };
  const client = new ApolloClient({
    link: link({ uri: `${server.origin}/graphql`, headers, fetch: recording }),
    cache: new InMemoryCache(),
  });
  const notes = async (owner: string) => {
    const options = { query: count, variables: { owner }, fetchPolicy: 'no-cache' } as const;
    return (await client.query<{ notes: { totalCount: number } }>(options)).data?.notes.totalCount;
  };
  return { client, sent, notes };
}

async function post(body: unknown, given = headers): Promise<{ response: Response; codes: string[] }> {
  const init = { method: 'POST', headers: { 'content-type': 'application/json', ...given }, body: JSON.stringify(body) };
  const response = await fetch(`${server.origin}/graphql`, init);
  const results = [(await response.json()) as Result | Result[]].flat();
  return { response, codes: results.map(result => result.errors?.[0]?.extensions.code ?? 'OK') };
}

test('operations share a request, and each fails by itself', async () => {
  const { client, sent, notes } = connect(options => new BatchHttpLink(options));
  const mutate = () => client.mutate({ mutation: gql(create), variables: { owner: 'batch' } });
  const failing = assert.rejects(client.query({ query: gql`{ nothing }` }), /nothing/);
  const [earlier] = await Promise.all([notes('batch'), mutate(), mutate(), failing]);
  assert.deepEqual([sent.length, earlier, await notes('batch')], [1, 0, 2]);
});

test('a batch is bounded, and each operation counts against rate limits', async () => {
  const write = { query: create, variables: { owner: 'bounds' } };
  const read = { query: '{ __typename }' };
  for (const { response } of [
    await post([]),
    await post(Array(51).fill(write)),
    await post([write, write], { ...headers, 'idempotency-key': 'one' }),
  ]) {
    assert.equal(response.status, 400);
  }
  assert.equal(await connect(options => new HttpLink(options)).notes('bounds'), 0);
  const mixed = await post([7, [read], { query: 'subscription { notes { totalCount } }' }, write]);
  assert.deepEqual(mixed.codes, ['BAD_USER_INPUT', 'BAD_USER_INPUT', 'OPERATION_NOT_ALLOWED', 'OK']);
  assert.ok(mixed.response.headers.has('vivarium-version'));

  await post({ query: create, variables: { owner: 'large', text: 'x'.repeat(1_000_000) } });
  const large = await post(Array(20).fill({ query: '{ notes(where: { owner: { eq: "large" } }) { nodes { text } } }' }));
  assert.deepEqual(large.codes, [...Array(17).fill('OK'), ...Array(3).fill('QUERY_TOO_COMPLEX')]);

  const { response, codes } = await post(Array(50).fill(read), {});
  assert.deepEqual([codes[0], codes.includes('RATE_LIMITED'), response.headers.has('retry-after')], ['OK', true, true]);
});

for (const [name, link] of Object.entries({
  POST: (options: HttpLink.Options) => new PersistedQueryLink({ sha256 }).concat(new HttpLink(options)),
  GET: (options: HttpLink.Options) =>
    new PersistedQueryLink({ sha256, useGETForHashedQueries: true }).concat(new HttpLink(options)),
  batches: (options: HttpLink.Options) => new PersistedQueryLink({ sha256 }).concat(new BatchHttpLink(options)),
})) {
  test(`a persisted query is sent once, by ${name}`, async () => {
    const { client, sent } = connect(link);
    for (let round = 0; round < 3; round++) {
      const { data } = await client.query({ query: gql(`{ ${name}: __typename }`), fetchPolicy: 'no-cache' });
      assert.deepEqual(data, { [name]: 'Query' });
    }
    assert.deepEqual(
      sent.map(request => request.includes('__typename')),
      [false, true, false, false],
    );
    assert.equal(sent[3]?.startsWith('GET'), name === 'GET');
  });
}

test('a document is kept only under its own hash, for its roles, and up to a size', async () => {
  const hashed = (query: string) => ({ extensions: { persistedQuery: { version: 1, sha256Hash: sha256(query) } } });
  const code = async (body: object, given = headers) => (await post(body, given)).codes[0];
  const [query, long] = ['{ own: __typename }', `{ __typename ${' '.repeat(70_000)}}`];
  assert.equal(await code({ ...hashed(query), query: '{ other: __typename }' }), 'BAD_USER_INPUT');
  assert.equal(await code(hashed(query)), 'PERSISTED_QUERY_NOT_FOUND');
  assert.deepEqual([await code({ ...hashed(query), query }), await code(hashed(query))], ['OK', 'OK']);
  const createKey = { query: 'mutation { createKey(name: "reader", roles: ["reader"]) { token } }' };
  const { token } = (await server.post<{ createKey: { token: string } }>('/admin/graphql', createKey, headers)).createKey;
  assert.equal(await code(hashed(query), { authorization: `Bearer ${token}` }), 'PERSISTED_QUERY_NOT_FOUND');
  assert.equal(await code({ ...hashed(long), query: long }), 'OK');
  assert.equal(await code(hashed(long)), 'PERSISTED_QUERY_NOT_FOUND');

  await post({ ...hashed(create), query: create, variables: { owner: 'hash' } });
  const extensions = encodeURIComponent(JSON.stringify(hashed(create).extensions));
  assert.equal((await fetch(`${server.origin}/graphql?extensions=${extensions}`, { headers })).status, 405);
});
