// A search form whose filters may be left empty, in the libraries that web apps use.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { ApolloClient, gql, HttpLink, InMemoryCache } from '@apollo/client';
import { Client as UrqlClient, cacheExchange, fetchExchange } from '@urql/core';
import Relay from 'relay-runtime';
import { compileForRelay } from './libraries.js';
import { Server } from './server.js';

const server = new Server('search', ['--schema', 'schema.graphql']);

const NOTES = `notes(where: { owner: { eq: $owner }, text: { contains: $word } }, orderBy: { text: ASC }) {
  nodes { id text }
}`;
const queries = {
  NotesOptionalQuery: `query NotesOptionalQuery($owner: String @optional, $word: String @optional) { ${NOTES} }`,
  NotesPlainQuery: `query NotesPlainQuery($owner: String, $word: String) { ${NOTES} }`,
};

/** An empty input of a form is left out, undefined or null. */
type Filters = Partial<Record<'owner' | 'word', string | null | undefined>>;
type Found = { notes: { nodes: { text: string }[] } };
type Search = (name: keyof typeof queries, filters: Filters) => Promise<unknown>;

function apollo(uri: string): Search {
  const client = new ApolloClient({ link: new HttpLink({ uri }), cache: new InMemoryCache() });
  return async (name, variables) => (await client.query({ query: gql(queries[name]), variables })).data;
}

function urql(url: string): Search {
  const client = new UrqlClient({ url, exchanges: [cacheExchange, fetchExchange] });
  return async (name, variables) => {
    const { data, error } = await client.query(queries[name], variables);
    if (error) throw error;
    return data;
  };
}

/** Relay sends null for every variable that has no value. */
async function relay(url: string): Promise<Search> {
  const artifact = await compileForRelay({ url }, Object.values(queries));
  const network = Relay.Network.create(async ({ text }: Relay.RequestParameters, variables: Relay.Variables) => {
    const body = JSON.stringify({ query: text, variables });
    const response = await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    return (await response.json()) as Relay.GraphQLResponse;
  });
  const environment = new Relay.Environment({ network, store: new Relay.Store(new Relay.RecordSource()) });
  return (name, variables) => Relay.fetchQuery(environment, artifact(name), variables).toPromise();
}

before(async () => {
  await server.start();
  const data = '[{ owner: "ann", text: "buy milk" }, { owner: "ann", text: "call" }, { owner: "bob", text: "milk" }]';
  await server.post('/graphql', { query: `mutation { createNotes(data: ${data}) { affectedCount } }` });
});
after(() => server.stop());

for (const [library, connect] of Object.entries({ 'Apollo Client': apollo, urql, Relay: relay })) {
  test(`${library} omits an empty filter that is @optional, and fails on any other`, async () => {
    const search = await connect(`${server.origin}/graphql`);
    const texts = async (...request: Parameters<Search>) =>
      ((await search(...request)) as Found).notes.nodes.map(note => note.text);

    assert.deepEqual(await texts('NotesOptionalQuery', {}), ['buy milk', 'call', 'milk']);
    assert.deepEqual(await texts('NotesOptionalQuery', { owner: 'ann', word: undefined }), ['buy milk', 'call']);
    assert.deepEqual(await texts('NotesOptionalQuery', { owner: null, word: 'milk' }), ['buy milk', 'milk']);
    assert.deepEqual(await texts('NotesOptionalQuery', { owner: 'bob', word: 'milk' }), ['milk']);

    assert.deepEqual(await texts('NotesPlainQuery', { owner: 'ann', word: 'milk' }), ['buy milk']);
    await assert.rejects(search('NotesPlainQuery', { word: 'call' }), /\$owner: String @optional/);
  });
}
