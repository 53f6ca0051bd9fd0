//! What the Data page sends and reads: filters, edits, values, files.

import { parse, validate } from 'graphql';
import { expect, test } from 'vitest';
import declared from '../../../examples/shop/schema.graphql?raw';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import type { Collection, Field, Input } from '../../src/collection';
import { parseJson } from '../../src/json';
import { mutationOf } from '../../src/pages/data/edits';
import { linkOf, linksOf, newRecord, relationOf } from '../../src/pages/data/linking';
import {
  filterBack,
  filterFault,
  firstFieldOf,
  nameFieldOf,
  pageQuery,
  selectionOf,
  tellScan,
} from '../../src/pages/data/read';
import { defaultsOf, fieldsToFill, hasUnseen, inversesOf, referrersOf, ruleOf } from '../../src/pages/data/rules';
import { nameFilter, searchFilter } from '../../src/pages/data/search';
import { missingIndex, withDirective, withIndex } from '../../src/pages/data/suggest-index';
import { asInput, inWords, patchOf, read, write } from '../../src/pages/data/values';
import * as server from '../../src/state/server';
import { summary } from '../../src/ui/Grid';
import sdl from './shop.api.graphql?raw';

const schema = buildSchema(parseSdl(sdl));
const collections = collectionsOf(schema);
const collection = (name: string) => collections.find(one => one.name === name) as Collection;

test('every collection is read by a query that its schema takes', () => {
  for (const one of collections) {
    const query = pageQuery(one, selectionOf(schema, one, collections), {
      filter: '{ id: { isNull: false } }',
      sort: {
        field: 'id',
        descending: true,
      },
    });
    expect(validate(schema, parse(query))).toEqual([]);
  }
});

test('edits become one mutation that its schema takes', () => {
  const { query, variables } = mutationOf([
    { kind: 'update', collection: collection('Customer'), id: 'a', version: '1', before: {}, data: { name: 'x' } },
    { kind: 'create', collection: collection('Order'), id: 'new', data: { name: 'y' } },
    { kind: 'delete', collection: collection('Customer'), id: 'b', version: '2', before: {} },
  ]);
  expect(validate(schema, parse(query))).toEqual([]);
  expect(variables).toEqual({
    id0: 'a',
    version0: '1',
    data0: { name: 'x' },
    data1: { name: 'y' },
    id2: 'b',
    version2: '2',
  });
});

test('a filter is read, and a wrong one is explained', () => {
  expect(filterFault('')).toBeUndefined();
  expect(filterFault('{ a: { eq: 1 } }')).toBeUndefined();
  expect(filterFault('a = 1')).toContain('Write a filter like');
  expect(filterFault('{ a: ')).toContain('Invalid filter');
  expect(firstFieldOf('{ loyaltyPoints: { gt: 1 } }')).toBe('loyaltyPoints');
});

test('a relation leads back through its other side, and through no other field', () => {
  const sdl = `type Person @collection { written: [Book!]! @relation(inverse: "author") read: [Book!]! }
    type Book @collection { author: Person @relation(inverse: "written") editor: Person }`;
  const inverses = inversesOf(sdl);
  expect([...inverses]).toEqual([
    ['Person.written', 'author'],
    ['Book.author', 'written'],
  ]);
  const shop = inversesOf(declared);
  const back = (type: string, field: string, to: string) =>
    filterBack(collection(to), shop.get(`${type}.${field}`), 'x');
  expect(back('Customer', 'orders', 'Order')).toBe('{ customer: { id: { eq: "x" } } }');
  expect(back('Product', 'categories', 'Category')).toBe('{ products: { some: { id: { eq: "x" } } } }');
  expect(filterBack(collection('Order'), undefined, 'x')).toBeUndefined();
});

test('the rule of a relation is found on either side', () => {
  expect(ruleOf(declared, 'Customer', 'orders')).toBe('RESTRICT');
  expect(ruleOf(declared, 'Customer', 'reviews')).toBe('CASCADE');
  expect(ruleOf(declared, 'Product', 'categories')).toBe('LINK');
});

test('a file can fill hidden fields and members of embedded values', () => {
  const sdl =
    'type A @collection { id: ID! s: String @hidden p: P bs: [B!]! } type P { c: Int } type B @collection { x: Int }';
  expect(fieldsToFill(sdl, 'A')).toEqual(['id', 's', 'p', 'p.c', 'bs']);
});

test('an index is written at its field', () => {
  expect(withIndex('type A @collection {\n  id: ID!\n  n: Int! @default(value: 1)\n}', 'A', 'n')).toContain(
    'n: Int! @default(value: 1) @index\n',
  );
  expect(withIndex(declared, 'Customer', 'email')).toBeUndefined();
});

test('an index is written at a field of an extension, and not twice', () => {
  const extended = 'type A @collection { id: ID! } extend type A @index(fields: ["m"]) { m: Int n: Int }';
  expect(withIndex(extended, 'A', 'n')).toBe(extended.replace('n: Int', 'n: Int @index'));
  expect(withDirective(extended, 'A', '@index(fields: ["m"])')).toBeUndefined();
});

test('the index that a plan asks for is written at its type', () => {
  const scan = { op: 'Scan', detail: '', collection: 'Customer' };
  const missing = missingIndex({ ...scan, missingIndexes: ['@index(fields: ["loyaltyPoints"])'] });
  expect(missing).toEqual({ type: 'Customer', directive: '@index(fields: ["loyaltyPoints"])' });
  const text = withDirective(declared, 'Customer', '@index(fields: ["loyaltyPoints"])') ?? '';
  expect(text).toContain('@index(fields: ["country", "createdAt"]) @index(fields: ["loyaltyPoints"]) {');
  expect(withDirective(text, 'Customer', '@index(fields: ["loyaltyPoints"])')).toBeUndefined();
  expect(missingIndex(scan)).toBeUndefined();
});

test('a related record is named by a key, or by an object that the API takes', () => {
  const inputs = collectionsOf(buildSchema(parseSdl(sdl))).flatMap(one => one.create ?? []);
  const link = (name: string, value: unknown) => linkOf(inputs.find(one => one.name === name) as Input, value);
  expect(link('customer', '7')).toEqual({ connect: { customerNo: 7 } });
  expect(link('customer', 'a@b.c')).toEqual({ connect: { email: 'a@b.c' } });
  expect(link('orders', '[1, 8]')).toEqual({ connect: [{ number: 1 }, { number: 8 }] });
  expect(link('customer', { customerNo: 7 })).toEqual({ connect: { customerNo: 7 } });
  expect(link('customer', '{ "create": { "customerNo": 9 } }')).toEqual({ create: { customerNo: 9 } });
  expect(link('customer', '')).toBeUndefined();
  expect(link('order', 'x')).toEqual({ connect: { id: 'x' } });
  expect(() => link('order', [1, 2])).toThrow('order is one record: 2 are named');
});

test('links are read from a value of the API, and written back', () => {
  const [a, b] = [{ id: 'a' }, { id: 'b' }];
  const linked = [{ id: 'a', name: 'A' }];
  expect(linksOf(undefined, linked)).toEqual({ connect: [], disconnect: [], create: [] });
  expect(linksOf({ disconnect: true }, linked)).toEqual({ connect: [], disconnect: [a], create: [] });
  expect(linksOf({ connect: b }, linked)).toEqual({ connect: [b], disconnect: [], create: [] });
  expect(relationOf({ connect: [b], disconnect: [a] }, false)).toEqual({ connect: b });
  expect(relationOf({ connect: [], disconnect: [a] }, false)).toEqual({ disconnect: true });
  expect(relationOf({ connect: [b], disconnect: [a] }, true)).toEqual({ connect: [b], disconnect: [a] });
  expect(relationOf({ connect: [], disconnect: [] }, true)).toBeUndefined();
  const create = [{ name: 'C' }];
  expect(relationOf({ disconnect: [a], create }, false)).toEqual({ create: create[0] });
  expect(relationOf({ disconnect: [a], create }, true)).toEqual({ disconnect: [a], create });
  expect(linksOf({ create: create[0] }, linked)).toEqual({ connect: [], disconnect: [], create });
});

test('a related record is created by its name where it needs no more', () => {
  const input = (name: string, required = false) => ({ name, type: 'String', required, creates: true }) as Input;
  const artist = { ...collection('Customer'), create: [input('name', true), input('bio')] };
  expect(newRecord(artist, input('artist'), 'Nina')).toEqual({ name: 'Nina' });
  expect(newRecord(artist, { ...input('artist'), creates: false }, 'Nina')).toBeUndefined();
  const strict = { ...artist, create: [input('name', true), input('born', true)] };
  expect(newRecord(strict, input('artist'), 'Nina')).toBeUndefined();
});

test('a scan says what reads everything, and how much there is', () => {
  const scan = {
    collection: collection('OrderLine'),
    sorted: true,
    field: 'quantity',
    isIndexed: false,
  };
  expect(tellScan(scan)).toBe('Sorting by quantity has no index and reads all order lines: more than 5,000 records.');
  expect(tellScan({ ...scan, sorted: false, isIndexed: true })).toContain('Filtering by quantity cannot use an index');
});

test('a form says what a field holds that is not given, and only where it is not null', () => {
  expect(Object.fromEntries(defaultsOf(declared, 'Customer'))).toEqual({
    id: 'set by the database',
    customerNo: 'next number',
    country: 'default: DE',
    tags: 'default: []',
    status: 'default: ACTIVE',
    loyaltyPoints: 'default: 0',
    createdAt: 'default: now',
    updatedAt: 'default: now',
  });
  expect(defaultsOf('', 'Customer').get('country')).toBeUndefined();
  const fields = 'a: UUID! @default(uuid: true) b: JSON! @default(json: "[1]") c: A! @default(key: { n: 1 })';
  expect([...defaultsOf(`type A @collection { ${fields} }`, 'A').values()].slice(1)).toEqual([
    'default: a random UUID',
    'default: [1]',
    'default: { n: 1 }',
  ]);
});

test('records are called by the field that names them, else by their first text', () => {
  const text = (name: string): Field => ({ name, kind: 'scalar', type: 'String', list: false, required: false });
  const of = (...fields: Field[]) => nameFieldOf({ ...collection('Order'), fields });
  expect(nameFieldOf(collection('Order'))).toBe('number');
  expect(of({ ...text('id'), type: 'ID' }, { ...text('tags'), list: true }, text('note'), text('slug'))).toBe('slug');
  expect(of({ ...text('id'), type: 'ID' }, { ...text('tags'), list: true }, text('note'))).toBe('note');
  expect(summary({ id: 'a', number: 20001, _meta: {} })).toBe('20001');
  expect(summary({ id: 'a', note: 'May' })).toBe('May');
  expect(summary({ id: 'a', note: null })).toBe('a');
  expect(summary({ street: 'Lane', number: 5 }), 'a value is no record').toBe('{"street":"Lane","number":5}');
});

test('a number is read only in its plain form, and every value as it was written', () => {
  const input = (type: string) => ({ name: 'n', kind: 'scalar', type, list: false }) as Input;
  for (const [type, texts] of Object.entries({
    Int: ['1.000', '1,200', '0x10', '1e3', ''],
    BigInt: ['1.5', '1 200'],
    Float: ['19,99', '0x10', '1e999', 'Infinity'],
    Decimal: ['19,99', '1.2.3'],
  }))
    for (const text of texts) expect(() => read(input(type), text), `${type} ${text}`).toThrow('must be a number');
  for (const [type, values] of Object.entries({
    Int: [-5],
    BigInt: ['9223372036854775807'],
    Float: [1e-7, 1e21, -0.5],
    Decimal: ['19.50'],
    String: ['"a"', '5'],
    JSON: ['123', 123, 'hello', '', 'null', true, ['a']],
  }))
    for (const value of values) expect(read(input(type), write(input(type), value))).toEqual(value);
});

test('a word becomes a filter that the schema takes, whatever it looks like', () => {
  server.schema.value = schema;
  server.collections.value = collections;
  for (const word of ['Annika', '20001', '007', '99999999999', '9999999999999999999', '-1.5', 'paid', 'a"\\ } }'])
    for (const one of collections)
      for (const filter of [searchFilter(one, word), nameFilter(one, word, 'eq')])
        expect(validate(schema, parse(pageQuery(one, 'id', { filter }))), filter).toEqual([]);
  const filter = searchFilter(collection('Order'), 'Annika');
  expect(filter).toContain('{ customer: { name: { contains: "Annika", ignoreCase: true } } }');
  expect(filter).toContain('{ shipTo: { city: { contains');
  expect(filter).not.toContain('number');
  expect(searchFilter(collection('Order'), '9999999999999999999')).not.toContain('number');
});

test('the side that stores a reference is found, with the rule of either side', () => {
  const referrers = referrersOf(`
    type User @collection { profile: Profile @relation(inverse: "user", onDelete: CASCADE)
      boxes: [Box!]! @relation(field: "maker", onDelete: SET_NULL) }
    type Profile @collection { user: User! @relation(inverse: "profile") }
    type Box @collection { maker: User } extend type Box { owner: User }`);
  expect(referrers('User').map(one => Object.values(one).join(' '))).toEqual([
    'Profile user CASCADE',
    'Box maker SET_NULL',
    'Box owner RESTRICT',
  ]);
  expect(referrers('Profile')).toEqual([]);
});

test('of two optional sides, the one that the schema names stores the reference', () => {
  const holders = (ofUser: string, ofAvatar: string) => {
    const referrers = referrersOf(`
      type User @collection { avatar: Avatar @relation(inverse: "user" ${ofUser}) }
      type Avatar @collection { user: User @relation(inverse: "avatar" ${ofAvatar}) }`);
    return [...referrers('User'), ...referrers('Avatar')].map(one => one.type);
  };
  expect(holders('', '')).toEqual(['User']);
  expect(holders('', 'holdsReference: true')).toEqual(['Avatar']);
  expect(holders('holdsReference: false', '')).toEqual(['Avatar']);
});

test('an embedded value is told in words', () => {
  expect(inWords({ street: 'Lane 5', city: 'York', zip: null })).toBe('Lane 5, York');
  expect(
    inWords([
      { grams: 5, alive: true },
      { grams: 6, by: { name: 'Ada' } },
    ]),
  ).toBe('grams 5, alive true; grams 6, Ada');
});

test('an embedded value is changed in the members that changed, where the page does not see all of them', () => {
  const built = buildSchema(
    parseSdl('input PartInput { count: Int item: ID meta: JSON } scalar JSON input BoxInput { parts: [PartInput!] }'),
  );
  const read = { parts: [{ count: 2, item: { id: 'a' }, meta: { id: 1 }, made: 'now' }], made: 'now' };
  expect(asInput(built.getType('BoxInput'), read)).toEqual({ parts: [{ count: 2, item: 'a', meta: { id: 1 } }] });

  expect(patchOf({ a: 1, b: { c: 2, d: 3 }, e: null }, { a: 1, b: { c: 4 }, f: [1] })).toEqual({
    b: { c: 4, d: null },
    f: [1],
  });
  expect(patchOf({ a: null, b: '' }, { a: '', b: '' })).toEqual({ a: '' });
  expect(patchOf({ n: parseJson('1.10') }, { n: parseJson('1.10') })).toEqual({});

  const sdl = `type Box @collection { place: Place part: Part } type Place { at: Spot } type Spot { x: Int code: String @hidden }
    type Part { n: Int item: Item } type Item @collection { cost: Int @hidden }`;
  expect(hasUnseen(sdl, 'Place')).toBe(true);
  expect(hasUnseen(sdl, 'Part'), 'a record in it is not a part of it').toBe(false);
  expect(hasUnseen('', 'Part'), 'nothing is known').toBe(true);

  const edit = {
    kind: 'update',
    collection: collection('Customer'),
    id: 'a',
    version: '1',
    before: {},
    data: { name: 'x', address: { city: 'York' } },
    merge: { address: { city: 'York' } },
  } as const;
  const { query, variables } = mutationOf([edit]);
  expect(validate(schema, parse(query))).toEqual([]);
  expect(variables).toMatchObject({ data0: { name: 'x' }, merge0: { address: { city: 'York' } } });
});
