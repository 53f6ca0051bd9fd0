//! Functions: what the page reads of them in a schema, an API, a module and a stack, and that its forms keep them.

import { parse, validate } from 'graphql';
import { expect, test } from 'vitest';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import { referrersOf } from '../../src/pages/data/rules';
import { attachmentsOf, placeOfExport } from '../../src/pages/functions/attachments';
import { logsOf } from '../../src/pages/query/Console';
import { ownRootsOf, sampleCall } from '../../src/pages/query/own-roots';
import { changeCollection, collectionValues, removeType } from '../../src/pages/schema/forms/collection-values';
import { spliced } from '../../src/pages/schema/forms/splice';
import { diagramOf } from '../../src/pages/schema/map/diagram';
import { type DeclaredType, type Outline, outlineOf } from '../../src/pages/schema/outline';
import { frameOf } from '../../src/ui/Stack';
import shopApi from './shop.api.graphql?raw';

const SDL = `type User @collection @account(login: "email", mail: "sendMail") {
  id: ID!
  email: Email! @unique
  handle: String! @unique
}

type Order @collection @trigger(run: "audit") @trigger(run: "notify", on: CREATED) {
  id: ID!
  buyer: User!
}

input Item { sku: String! }

type Mutation { checkout(items: [Item!]!): Order! @function(role: ["user", "staff"]) }

extend type Query { latest: Order @function(role: "public") }

extend schema @hook(name: "pay", run: "paid", secret: "key") @schedule(run: "audit", every: "P1D", offset: "PT3H")
extend schema @schedule(run: "bill", cron: "0 3 1 * *", timeZone: "Europe/Berlin")
`;
const outline = outlineOf(SDL) as Outline;
const typeOf = (name: string) => outline.types.get(name) as DeclaredType;

test('every way to call an export is found', () => {
  expect(attachmentsOf(outline)).toEqual([
    { run: 'checkout', kind: 'mutation', signature: '(items: [Item!]!): Order!', roles: ['user', 'staff'] },
    { run: 'latest', kind: 'query', signature: ': Order', roles: ['public'] },
    { run: 'sendMail', kind: 'mail', collection: 'User' },
    { run: 'audit', kind: 'trigger', collection: 'Order', on: ['CREATED', 'UPDATED', 'DELETED'] },
    { run: 'notify', kind: 'trigger', collection: 'Order', on: ['CREATED'] },
    { run: 'paid', kind: 'hook', name: 'pay', methods: ['POST'], secret: 'key' },
    { run: 'audit', kind: 'schedule', every: 'P1D', offset: 'PT3H' },
    { run: 'bill', kind: 'schedule', cron: '0 3 1 * *', timeZone: 'Europe/Berlin' },
  ]);
});

test('an action is found with its roles', () => {
  const acting = outlineOf('type Mutation { pay: String! @action(role: "user") }') as Outline;
  expect(attachmentsOf(acting)).toEqual([
    { run: 'pay', kind: 'mutation', signature: ': String!', roles: ['user'], isAction: true },
  ]);
});

test('a hook is found with its methods', () => {
  const hooked = outlineOf('extend schema @hook(name: "feed", run: "feed", secret: "key", methods: [GET])') as Outline;
  expect(attachmentsOf(hooked)).toEqual([{ run: 'feed', kind: 'hook', name: 'feed', methods: ['GET'], secret: 'key' }]);
});

test('root types and inputs hold no data', () => {
  expect([...outline.types.keys()]).toEqual(['User', 'Order']);
  expect(diagramOf(outline, outline, []).relations).toHaveLength(1);
  expect(referrersOf(SDL)('Order')).toEqual([]);
});

test('forms keep what belongs to functions', () => {
  const changed = (name: string, values: object) =>
    spliced(SDL, changeCollection(outline, typeOf(name), { ...collectionValues(typeOf(name)), ...values }, undefined));
  expect(changed('Order', { name: 'Purchase' })).toBe(SDL.replaceAll('Order', 'Purchase'));
  expect(changed('User', { login: 'handle' })).toBe(SDL.replace('login: "email"', 'login: "handle"'));
  // The server then says that the function returns an unknown type.
  expect(spliced(SDL, removeType(outline, typeOf('Order')))).toContain('checkout(items: [Item!]!): Order! @function');
});

const api = buildSchema(
  parseSdl(`${shopApi}
    enum Speed { SLOW FAST }
    input Item { sku: String! count: Int! = 1 note: String speed: Speed! parts: [Item!]! }
    type CartPayload { total: Decimal! }
    extend type Query { bestProduct(by: String!): Product count: Int! }
    extend type Mutation { createCart(items: [Item!]!, coupon: String, gift: Boolean! = false): CartPayload! }`),
);

test('the functions of an API are the root fields that the server did not generate', () => {
  expect(ownRootsOf(buildSchema(parseSdl(shopApi)))).toEqual([]);
  expect(ownRootsOf(api).map(root => root.field.name)).toEqual(['bestProduct', 'count', 'createCart']);
  expect(collectionsOf(api)).toEqual(collectionsOf(buildSchema(parseSdl(shopApi))));
});

test('the sample of a function is a valid operation with its required variables', () => {
  const samples = ownRootsOf(api).map(sampleCall);
  for (const { query } of samples) expect(validate(api, parse(query))).toEqual([]);
  expect(samples[1]).toEqual({ query: 'query Count {\n  count\n}\n', variables: '' });
  expect(samples[2]?.query).not.toContain('gift');
  expect(JSON.parse(samples[2]?.variables ?? '')).toEqual({ items: [{ sku: '', speed: 'SLOW', parts: [] }] });
});

test.each([
  ['at checkout (app.js:3:9)', { file: 'app.js', line: 3, column: 9 }],
  ['    at <anonymous> (my app (2).js:12)', { file: 'my app (2).js', line: 12, column: 1 }],
  ['at app.js:7:2', { file: 'app.js', line: 7, column: 2 }],
  ['at map (native)', undefined],
  ['see app.js:3:9', undefined],
])('the frame %j is at %j', (text, frame) => {
  expect(frameOf(text)).toEqual(frame);
});

test.each([
  ['// pay\nexport async function payAll() {}\nexport async function pay() {}', 'pay', { line: 3, column: 1 }],
  ['function a() {\n  const $pay = 1;\n}\nexport const $pay = () => {};', '$pay', { line: 4, column: 1 }],
  ['var x=1;async function n(){}export{n as pay};', 'pay', { line: 1, column: 9 }],
  ['export const { pay } = make();', 'pay', undefined],
])('in %j the export %s is at %j', (text, name, place) => {
  expect(placeOfExport(text, name)).toEqual(place);
});

test('console lines come from the answer and from its errors', () => {
  const errors = [{ message: 'No.', extensions: { logs: ['b'] } }, { message: 'Neither.' }];
  expect(logsOf({ extensions: { logs: ['a'] }, errors })).toEqual(['a', 'b']);
  expect(logsOf(undefined)).toEqual([]);
});
