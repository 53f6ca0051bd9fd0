// Vivarium as a subgraph: composed with another one, and queried through a gateway in both directions.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { getStitchedSchemaFromSupergraphSdl } from '@graphql-tools/federation';
import { composeServices } from '@theguild/federation-composition';
import { buildSchema, graphql, parse, print } from 'graphql';
import { Server, scratch } from './server.js';

const SCHEMA = `
type Product @collection @access(to: [READ], role: "public", where: { listed: { eq: true } }) {
  id: ID! name: String! listed: Boolean! maker: Maker @relation(inverse: "products")
}
type Maker @collection { id: ID! name: String! products: [Product!]! @relation(inverse: "maker") }`;

const REVIEWS = `
extend schema @link(url: "https://specs.apollo.dev/federation/v2.3", import: ["@key", "@shareable"])
type Query { reviews: [Review!]! page: PageInfo }
type Review { stars: Int! product: Product }
type Product @key(fields: "id") { id: ID! stars: Int }
type PageInfo @shareable { hasNextPage: Boolean! hasPreviousPage: Boolean! startCursor: String endCursor: String }`;

const REVIEWS_EXECUTABLE = `
scalar _Any
union _Entity = Product
type Query { reviews: [Review!]! _entities(representations: [_Any!]!): [_Entity]! }
type Review { stars: Int! product: Product }
type Product { id: ID! stars: Int }`;

const schemaFile = join(scratch, 'federation.graphql');
// Requests without a key are an admin's, although the schema has a rule.
const server = new Server('federation', ['--schema', schemaFile, '--dev-access']);
const asPublic = { 'vivarium-as': 'role=public' };
let ids: string[];

before(async () => {
  writeFileSync(schemaFile, SCHEMA);
  await server.start();
  const query = `mutation { createProducts(data: [
    { name: "Fern", listed: true, maker: { create: { name: "Moss & Co" } } }, { name: "Draft", listed: false }
  ]) { products { id } } }`;
  const { createProducts } = await server.post<{ createProducts: { products: { id: string }[] } }>('/graphql', { query });
  ids = createProducts.products.map(product => product.id);
});
after(() => server.stop());

async function subgraphSdl(headers: Record<string, string>): Promise<string> {
  return (await server.post<{ _service: { sdl: string } }>('/graphql', { query: '{ _service { sdl } }' }, headers))._service.sdl;
}

/** A gateway that sends these headers to Vivarium, and runs the other subgraph itself. */
async function gateway(headers: Record<string, string>): Promise<(source: string) => Promise<unknown>> {
  const { supergraphSdl, errors } = composeServices([
    { name: 'vivarium', url: `${server.origin}/graphql`, typeDefs: parse(await subgraphSdl(headers)) },
    { name: 'reviews', url: 'local', typeDefs: parse(REVIEWS) },
  ]);
  assert.ok(supergraphSdl, String(errors));
  const rootValue = {
    reviews: ids.map(id => ({ stars: 4, product: { id } })),
    _entities: ({ representations }: { representations: object[] }) => representations.map(each => ({ ...each, stars: 5 })),
  };
  const schema = getStitchedSchemaFromSupergraphSdl({
    supergraphSdl,
    httpExecutorOpts: { headers },
    onSubschemaConfig(subgraph) {
      if (subgraph.endpoint !== 'local') return;
      subgraph.executor = ({ document, variables }) =>
        graphql({ schema: buildSchema(REVIEWS_EXECUTABLE), source: print(document), variableValues: variables, rootValue }) as never;
    },
  });
  return async source => JSON.parse(JSON.stringify(await graphql({ schema, source })));
}

test('a gateway joins records with the fields of another subgraph, both ways', async () => {
  const ask = await gateway({});
  assert.deepEqual(await ask('{ products(first: 1) { nodes { name stars } } }'), {
    data: { products: { nodes: [{ name: 'Fern', stars: 5 }] } },
  });
  assert.deepEqual(await ask('{ reviews { product { name maker { name } } } }'), {
    data: { reviews: [{ product: { name: 'Fern', maker: { name: 'Moss & Co' } } }, { product: { name: 'Draft', maker: null } }] },
  });
});

test('the subgraph and its entities are those of the caller', async () => {
  assert.doesNotMatch(await subgraphSdl(asPublic), /maker/i);
  await gateway(asPublic);
  const query = 'query ($of: [_Any!]!) { _entities(representations: $of) { ... on _Entity { __typename } ... on Product { name } } }';
  const of = [...ids.map(id => ({ __typename: 'Product', id })), { __typename: 'Maker', id: ids[0] }, { __typename: 'Product' }];
  assert.deepEqual(await server.post('/graphql', { query, variables: { of } }, asPublic), {
    _entities: [{ __typename: 'Product', name: 'Fern' }, null, null, null],
  });
});

test('the served SDL declares @oneOf, and lacks the fields of gateways', async () => {
  const sdl = await (await fetch(`${server.origin}/schema.graphql`)).text();
  assert.match(sdl, /^directive @oneOf on INPUT_OBJECT$/m);
  assert.doesNotMatch(sdl, /_service|_entities/);
  const query = '{ _service { __typename } __schema { queryType { name } } }';
  assert.deepEqual(await server.post('/graphql', { query }), {
    _service: { __typename: '_Service' },
    __schema: { queryType: { name: 'Query' } },
  });
});
