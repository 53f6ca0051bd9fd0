//! Changing a field in its cell: what can be, what becomes pending, and what becomes of the writes of others.

import { beforeEach, expect, test, vi } from 'vitest';
import shop from '../../../examples/shop/schema.graphql?raw';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import type { Collection, Input } from '../../src/collection';
import { declared, found } from '../../src/pages/data/browse';
import { conflicts, forgetReread, keepMine, keepTheirs, merge } from '../../src/pages/data/conflicts';
import { awaitLookups, cancel, close, draft, openCell, type, typeName } from '../../src/pages/data/draft';
import { asStep, commit, drop, EDITS_MAX, edits, put, putAll, transactionsOf, walk } from '../../src/pages/data/edits';
import { fixed, type Typed } from '../../src/pages/data/typing';
import { read } from '../../src/pages/data/values';
import * as server from '../../src/state/server';
import { withLineEnds } from '../../src/ui/TextArea';
import sdl from './shop.api.graphql?raw';

const schema = buildSchema(parseSdl(sdl));
const collections = collectionsOf(schema);
const customer = collections.find(one => one.name === 'Customer') as Collection;
const row = { id: 'a', name: 'Ada', loyaltyPoints: 3, birthday: '1815-12-10', _meta: { version: '1' } };
const newer = (changes: object) => ({ ...row, ...changes, _meta: { version: '7' } });

/** What the server was asked; its answers are given beforehand, and the last one is given again. */
let asked: { query: string; variables: Record<string, unknown> }[] = [];
function answer(...bodies: object[]): void {
  asked = [];
  vi.stubGlobal('fetch', async (_: string, { body }: { body: string }) => {
    asked.push(JSON.parse(body));
    return new Response(JSON.stringify(bodies[Math.min(asked.length, bodies.length) - 1]));
  });
}
const SAVED = { data: {} };
const STALE = { errors: [{ message: 'no', path: ['e0'], extensions: { code: 'PRECONDITION_FAILED' } }] };
const records = (...nodes: object[]) => ({ data: { records: { nodes } } });

function enter(name: string, text: string): void {
  expect(openCell(customer, name, row)).toBeUndefined();
  type({ text, empty: false });
  close();
}

beforeEach(() => {
  server.schema.value = schema;
  server.collections.value = collections;
  declared.value = shop;
  close();
  drop();
  forgetReread();
  found.value = { of: 'Customer', rows: [row], more: false };
  answer(SAVED);
});

test('every field that can be written is changed in its cell, and the others say why not', () => {
  const writable = customer.fields.filter(field => fixed(customer, field.name) === undefined).map(one => one.name);
  expect(writable).toEqual(expect.arrayContaining(['name', 'status', 'birthday', 'orders', 'tags', 'address']));
  expect(fixed(customer, 'id')).toContain('The database sets');
  expect(fixed(customer, 'updatedAt')).toContain('The database sets');
  expect(fixed({ ...customer, writes: {} }, 'name')).toContain('does not allow');
  put({ kind: 'delete', collection: customer, id: 'a', version: '1', before: row });
  expect(openCell(customer, 'name', row)).toContain('to be deleted');
  expect(draft.value).toBeUndefined();
});

test('cells of a record are one pending change, which only the commit sends', async () => {
  enter('name', 'Grace');
  enter('loyaltyPoints', '4');
  expect(asked).toEqual([]);
  expect(await commit()).toBe(true);
  expect(asked[0]?.variables).toEqual({ id0: 'a', version0: '1', data0: { name: 'Grace', loyaltyPoints: 4 } });
});

test('a text that is no value is kept, and blocks the commit', async () => {
  enter('loyaltyPoints', '1,200');
  expect(await commit()).toBe(false);
  expect(asked).toEqual([]);
  openCell(customer, 'loyaltyPoints', row);
  expect(draft.value?.cell.text).toBe('1,200');
});

test('Escape takes back one cell, and undo one step after the other', () => {
  enter('name', 'Grace');
  openCell(customer, 'loyaltyPoints', row);
  for (const text of ['1', '12']) type({ text, empty: false });
  cancel();
  expect(edits.value).toMatchObject([{ data: { name: 'Grace' } }]);
  expect(edits.value[0]).not.toHaveProperty('data.loyaltyPoints');
  enter('birthday', '2000-01-01');
  walk('undo');
  expect(edits.value[0]).not.toHaveProperty('data.birthday');
  walk('redo');
  expect(edits.value[0]).toHaveProperty('data.birthday', '2000-01-01');
});

test('a button, Escape and each opening of a cell are steps of their own', () => {
  const birthday = () => (edits.value[0] as Typed | undefined)?.data.birthday;
  enter('birthday', '2000-01-01');
  openCell(customer, 'birthday', row);
  type({ text: '2000-01-02', empty: false });
  asStep(() => type({ text: '', empty: true }));
  type({ text: '2000-01-03', empty: false });
  cancel();
  const undone = [birthday()];
  for (let step = 0; step < 5; step += 1) {
    walk('undo');
    undone.push(birthday());
  }
  expect(undone).toEqual(['2000-01-01', '2000-01-03', null, '2000-01-02', '2000-01-01', undefined]);
});

test('a name that is left in the search of a relation is pending at once, and is linked unless it was undone', async () => {
  const leave = () => {
    openCell(customer, 'orders', row);
    typeName('20001');
    close();
    expect(edits.value[0]?.typed?.orders?.name).toBe('20001');
    expect(edits.value[0]?.faults).toHaveProperty('orders');
  };
  answer({ data: { list0: { nodes: [{ id: 'o', number: '20001' }] } } });
  leave();
  walk('undo');
  await awaitLookups();
  expect(edits.value).toEqual([]);
  leave();
  await awaitLookups();
  expect(edits.value).toMatchObject([{ data: { orders: { connect: [{ id: 'o' }] } } }]);
  expect(edits.value[0]?.faults).toEqual({});
});

test('undo does not bring back what was committed', async () => {
  enter('name', 'Grace');
  enter('loyaltyPoints', '4');
  await commit();
  expect(walk('undo')).toContain('no pending change');
  expect(edits.value).toEqual([]);
});

test('a change follows its record where others wrote other fields', async () => {
  enter('name', 'Mine');
  answer(STALE, records(newer({ loyaltyPoints: 9 })), SAVED);
  expect(await commit({ merge })).toBe(true);
  expect(asked[2]?.variables).toEqual({ id0: 'a', version0: '7', data0: { name: 'Mine' } });
});

test('where others wrote the same field, nothing is sent again until the user has chosen', async () => {
  enter('name', 'Mine');
  enter('loyaltyPoints', '4');
  answer(STALE, records(newer({ name: 'Theirs' })));
  expect(await commit({ merge })).toBe(false);
  expect(asked.length).toBe(2);
  const all = [...conflicts.value.values()];
  expect(all).toMatchObject([{ differences: [{ name: 'name', after: 'Theirs' }] }]);
  keepMine(all);
  expect(edits.value).toMatchObject([{ version: '7', data: { name: 'Mine', loyaltyPoints: 4 } }]);
  keepTheirs(all);
  expect(edits.value[0]).toHaveProperty('data', { loyaltyPoints: 4 });
  expect(conflicts.value.size).toBe(0);
});

test('a record that was changed is not deleted unseen, and one that is gone is said to be', async () => {
  put({ kind: 'delete', collection: customer, id: 'a', version: '1', before: row });
  answer(STALE, records(newer({ name: 'Theirs' })));
  expect(await commit({ merge })).toBe(false);
  found.value = { of: 'Customer', rows: [], more: false };
  answer(STALE, records());
  expect(await commit({ merge })).toBe(false);
  expect(conflicts.value.get('a')?.now).toBeNull();
});

test('more changes than a mutation takes are several transactions, and a refusal leaves the rest pending', async () => {
  const creates = (length: number) =>
    Array.from({ length }, (_, at) => ({ kind: 'create', collection: customer, id: `new-${at}`, data: {} }) as const);
  expect(putAll(creates(EDITS_MAX + 1))).toContain('At most 1,000');
  expect(edits.value).toEqual([]);
  putAll(creates(45));
  expect(transactionsOf(edits.value).map(list => list.length)).toEqual([20, 20, 5]);
  answer(SAVED, { errors: [{ message: 'taken', path: ['e3'] }] });
  expect(await commit()).toBe(false);
  expect(edits.value.map(edit => edit.id)).toEqual(
    creates(45)
      .slice(20)
      .map(edit => edit.id),
  );
});

test('places and vectors are typed as JSON', () => {
  const input = (type: string) => ({ ...(customer.update.find(one => one.name === 'email') as Input), type });
  expect(read(input('GeoPoint'), '{"latitude": 1.5, "longitude": 2}')).toEqual({ latitude: 1.5, longitude: 2 });
  expect(read(input('Vector'), '[0.5, 2]')).toEqual([0.5, 2]);
  expect(() => read(input('GeoPoint'), '1.5, 2')).toThrow('"latitude"');
});

test('values are checked by their types, also within lists and embedded values', () => {
  const input = (name: string) => customer.update.find(one => one.name === name) as Input;
  const refusals = {
    loyaltyPoints: ['2147483648', '32 bits'],
    birthday: ['2026-02-30', 'a date'],
    createdAt: ['yesterday', 'a time'],
    status: ['GONE', 'one of ACTIVE'],
    email: ['ada', 'an email address'],
    tags: ['"a"', 'is a list'],
    address: ['{"country":"Germany"}', 'address.country must be'],
  };
  for (const [name, [text = '', message]] of Object.entries(refusals))
    expect(() => read(input(name), text)).toThrow(message);
  expect(read(input('status'), 'blocked')).toBe('BLOCKED');
  expect(read(input('createdAt'), '2026-01-31 09:00')).toBe(new Date(2026, 0, 31, 9).toISOString());
  expect(read(input('createdAt'), '2026-01-31T09:00:00.000001+01:00')).toBe('2026-01-31T09:00:00.000001+01:00');
  enter('address', '{"city":"York"}');
  expect(edits.value[0]?.faults).toEqual({ address: 'address.street is required.' });
});

test('an edit of a text keeps the line breaks that it does not touch', () => {
  expect(withLineEnds('a\r\nb\nc\rd', 'a\nb!\nc\nd')).toBe('a\r\nb!\nc\rd');
  expect(withLineEnds('a\r\nb', 'a\nb\nc')).toBe('a\r\nb\r\nc');
  expect(withLineEnds('a\r\n\nb', 'a\nb')).toBe('a\r\nb');
});
