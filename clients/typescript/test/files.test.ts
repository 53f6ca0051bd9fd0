import assert from 'node:assert/strict';
import http2 from 'node:http2';
import { json } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { ApolloClient, gql, InMemoryCache } from '@apollo/client';
import { fetchExchange, Client as Urql } from '@urql/core';
import { type Client, connect, type Options, type ResponseError, VivariumError } from '@vivarium-db/client';
import UploadHttpLink from 'apollo-upload-client/UploadHttpLink.mjs';
import { vivarium } from '../../../server/tests/clients/src/server.js';
import { startServer } from './notes.js';
import { newUser } from './posts.js';
import { FaultyProxy } from './proxy.js';

type Stored = { url: string; name: string; type: string };
type Added = { createDocs: { docs: { file: Stored }[]; commit: { version: string } } };

const Add = `mutation ($docs: [DocCreate!]!) {
  createDocs(data: $docs) { docs { file { url name type } } commit { version } }
}`;

const ME = JSON.stringify({ query: '{ me { id } }' });

const server = await startServer(undefined, 'test/files.graphql');
after(() => server.stop());
vivarium('key', 'create', 'root', '--role', 'admin', '--url', server.origin);

async function signedIn(options: Partial<Options> = {}): Promise<Client> {
  const db = connect({ url: server.origin, ...options });
  await db.auth.signUp(newUser());
  return db;
}

const note = (text: string) => new File([text], `${text} "é".txt`, { type: 'text/plain' });
const storedOf = (added: Added | null | undefined) => added?.createDocs.docs.map(doc => doc.file) ?? [];
const download = async (db: Client, file: Stored) => (await fetch(await db.fileUrl(file))).text();

test('the client, urql and Apollo upload the files in their variables', async () => {
  const db = await signedIn();
  const urql = new Urql({ url: db.graphql, fetch: db.fetch, exchanges: [fetchExchange] });
  const link = new UploadHttpLink({ uri: db.graphql, fetch: db.fetch });
  const apollo = new ApolloClient({ link, cache: new InMemoryCache() });
  const variables = () => ({ docs: [{ file: note('one') }, { file: note('two') }] });
  for (const added of [
    await db.request<Added>(Add, variables()),
    (await urql.mutation<Added>(Add, variables())).data,
    (await apollo.mutate<Added>({ mutation: gql(Add), variables: variables() })).data,
  ]) {
    const files = storedOf(added);
    assert.deepEqual(await Promise.all(files.map(file => download(db, file))), ['one', 'two']);
    assert.deepEqual([files[0]?.name, files[0]?.type], ['one "é".txt', 'text/plain']);
  }
});

test('an upload whose response is lost commits once, and keeps its place among ordered writes', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const db = await signedIn({ url: proxy.url, ordered: true });
  proxy.faults.push('lose');
  const inline = { name: 'second', type: 'text/plain', base64: 'Yg==' };
  await Promise.all([new Blob(['a']), inline].map(file => db.request(Add, { docs: [{ file }] })));
  const { docs } = await db.request<{ docs: { nodes: { file: Stored }[] } }>('{ docs { nodes { file { name } } } }');
  assert.deepEqual(
    docs.nodes.map(doc => doc.file.name),
    ['blob', 'second'],
  );
});

test('URLs share one token, which is that of the current user', async t => {
  const proxy = await FaultyProxy.start(t, server);
  const db = await signedIn({ url: proxy.url });
  const added = await db.request<Added>(Add, { docs: [{ file: note('mine') }] });
  const file = storedOf(added)[0] ?? assert.fail();
  proxy.faults.push({ status: 400 });
  await assert.rejects(db.fileUrl(file));
  const before = proxy.requests.length;
  const [url, again] = await Promise.all([db.fileUrl(file), db.fileUrl(file)]);
  assert.deepEqual([again, await db.fileUrl(file), proxy.requests.length - before], [url, url, 1]);
  assert.equal(await download(db, { ...file, url: `${file.url}?at=${added.createDocs.commit.version}` }), 'mine');
  assert.equal(await (await db.fetch(db.url + file.url)).text(), 'mine');
  await assert.rejects(db.fileUrl({ url: '@other.example/files/' }), TypeError);

  await db.auth.signOut();
  assert.equal((await fetch(url)).status, 401);
  assert.equal(await db.fileUrl(file), db.url + file.url);
  await db.auth.signUp(newUser());
  assert.equal((await fetch(await db.fileUrl(file))).status, 404);
  await assert.rejects(connect({ url: server.origin, token: 'wrong' }).fileUrl(file), VivariumError);
});

test('over HTTP/2, six small uploads arrive at once, but not six of any size', async t => {
  const { token } = (await connect({ url: server.origin }).auth.signUp(newUser())) as { token: string };
  const connection = http2.connect(server.origin);
  t.after(() => connection.destroy());
  const form = new FormData();
  form.set('operations', JSON.stringify({ query: Add, variables: { docs: [{ file: null }] } }));
  form.set('map', '{ "0": ["variables.docs.0.file"] }');
  form.set('0', note('a'));
  const encoded = new Response(form);
  const body = Buffer.from(await encoded.arrayBuffer());
  const headers = { ':method': 'POST', ':path': '/graphql', authorization: `Bearer ${token}` };
  const type = encoded.headers.get('content-type') ?? '';
  const codes = async (length: object) => {
    const uploads = Array.from({ length: 6 }, () =>
      connection.request({ ...headers, ...length, 'content-type': type }),
    );
    // The server begins those before it answers a later request.
    await json(connection.request({ ...headers, 'content-type': 'application/json' }).end(ME));
    const results = await Promise.all(uploads.map(upload => json(upload.end(body))));
    return new Set((results as { errors?: ResponseError[] }[]).map(({ errors }) => errors?.[0]?.extensions.code));
  };
  assert.deepEqual(await codes({ 'content-length': body.length }), new Set([undefined]));
  // An upload of unknown length counts as the largest.
  assert.deepEqual(await codes({}), new Set([undefined, 'RATE_LIMITED']));
});
