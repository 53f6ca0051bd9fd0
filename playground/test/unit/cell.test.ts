//! Changing a field in its cell: what can be, what is sent, and what becomes of a refusal.

import { beforeEach, expect, test, vi } from 'vitest';
import shop from '../../../examples/shop/schema.graphql?raw';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import type { Collection, Input } from '../../src/collection';
import { declared, found } from '../../src/pages/data/browse';
import { discard, draft, fixed, leave, openCell, save, type } from '../../src/pages/data/draft';
import { edits, put } from '../../src/pages/data/edits';
import { reverseOf } from '../../src/pages/data/undo';
import * as server from '../../src/state/server';
import sdl from './shop.api.graphql?raw';

const collections = collectionsOf(buildSchema(parseSdl(sdl)));
const customer = collections.find(one => one.name === 'Customer') as Collection;
const row = { id: 'a', name: 'Ada', loyaltyPoints: 3, birthday: '1815-12-10', _meta: { version: '1' } };
const record = (name: string, version: string) => ({ ...row, name, _meta: { version } });

/** What the server was asked; its answers are given beforehand, and the last one is given again. */
let asked: { query: string; variables: Record<string, unknown> }[] = [];
function answer(...bodies: object[]): void {
  asked = [];
  vi.stubGlobal('fetch', async (_: string, { body }: { body: string }) => {
    asked.push(JSON.parse(body));
    return new Response(JSON.stringify(bodies[Math.min(asked.length, bodies.length) - 1]));
  });
}
const saved = (name: string) => ({ data: { e0: { customer: record(name, '2') } } });
const CONFLICT = { errors: [{ message: 'no', path: ['e0'], extensions: { code: 'PRECONDITION_FAILED' } }] };

beforeEach(() => {
  draft.value = undefined;
  edits.value = [];
  found.value = { of: 'Customer', rows: [row], more: false };
  answer({});
});

test('scalars, enums and relations that can be written are changed in cells, and everything else says why not', () => {
  const writable = customer.fields.filter(field => fixed(customer, field.name) === undefined).map(one => one.name);
  expect(writable).toEqual(expect.arrayContaining(['name', 'status', 'loyaltyPoints', 'birthday', 'orders']));
  expect(fixed(customer, 'id')).toContain('The database sets');
  expect(fixed(customer, 'updatedAt')).toContain('The database sets');
  expect(fixed(customer, 'tags')).toContain('Open the record');
  expect(fixed({ ...customer, writes: {} }, 'name')).toContain('does not allow');
});

test('a save sends the version that was seen, and shows the record as it is then', async () => {
  answer(saved('Grace'));
  openCell(customer, 'name', row);
  type('Grace');
  expect(await save()).toBe(true);
  expect(asked[0]?.variables).toEqual({ id0: 'a', version0: '1', data0: { name: 'Grace' } });
  expect(found.value.rows[0]).toMatchObject({ name: 'Grace', _meta: { version: '2' } });
  expect(draft.value).toBeUndefined();
});

test('nothing is sent for what nobody changed, for what is no value, or when other changes wait', async () => {
  openCell(customer, 'name', row);
  expect(await save()).toBe(true);
  openCell(customer, 'loyaltyPoints', row);
  type('many');
  expect(await save()).toBe(false);
  expect(draft.value).toMatchObject({
    text: 'many',
    fault: 'loyaltyPoints must be a number without a fraction or separators, like 1200.',
    busy: false,
  });
  type('4');
  expect(draft.value?.fault).toBe('');
  put({ kind: 'update', collection: customer, id: 'a', version: '1', before: row, data: { name: 'x' } });
  expect(await save()).toBe(false);
  expect(draft.value?.fault).toContain('first');
  discard();
  expect(openCell(customer, 'name', row)).toContain('first');
  expect(asked).toEqual([]);
});

test('no text is null where there can be one', async () => {
  answer(saved('Ada'));
  openCell(customer, 'birthday', row);
  type('');
  await save();
  expect(asked[0]?.variables.data0).toEqual({ birthday: null });
});

test('a conflict keeps the text, shows theirs, and a second save writes over what is known then', async () => {
  answer(CONFLICT, { data: { record: record('Theirs', '7') } }, saved('Mine'));
  openCell(customer, 'name', row);
  type('Mine');
  expect(await save()).toBe(false);
  expect(draft.value).toMatchObject({ text: 'Mine', busy: false });
  expect(draft.value?.fault).toContain('name is Theirs now');
  expect(found.value.rows[0]?.name).toBe('Theirs');
  expect(await save()).toBe(true);
  expect(asked[2]?.variables.version0).toBe('7');
});

test('a save whose answer was lost is done when it is tried again', async () => {
  answer(CONFLICT, { data: { record: record('Mine', '7') } });
  openCell(customer, 'name', row);
  type('Mine');
  expect(await save()).toBe(true);
  expect(draft.value).toBeUndefined();
});

test('a record that is gone, and a server that does not answer, leave the text', async () => {
  answer(CONFLICT, { data: { record: null } });
  openCell(customer, 'name', row);
  type('Mine');
  await save();
  expect(draft.value).toMatchObject({ text: 'Mine', fault: 'Someone else deleted this record.' });
  vi.stubGlobal('fetch', () => Promise.reject(new TypeError('no network')));
  await save();
  expect(draft.value).toMatchObject({ text: 'Mine', busy: false });
  expect(draft.value?.fault).toContain('did not answer');
});

test('while a cell is being saved nothing else happens to it', async () => {
  answer(saved('Mine'));
  openCell(customer, 'name', row);
  type('Mine');
  const saving = save();
  discard();
  type('other');
  expect(await save()).toBe(false);
  expect(openCell(customer, 'loyaltyPoints', row)).toContain('unsaved changes');
  expect(draft.value?.text).toBe('Mine');
  expect(await saving).toBe(true);
  expect(asked.length).toBe(1);
});

test('a cell that the focus leaves closes, unless something was typed', () => {
  openCell(customer, 'name', row);
  const opened = draft.value;
  if (opened) leave(opened);
  expect(draft.value).toBeUndefined();
  openCell(customer, 'name', row);
  type('x');
  if (opened) leave(opened);
  expect(draft.value?.text).toBe('x');
  expect(openCell(customer, 'loyaltyPoints', row)).toContain('name of Ada has unsaved changes');
});

test('what a relation was is written again, where nothing else was changed by it', () => {
  const input = customer.update.find(one => one.name === 'orders') as Input;
  const text = '{"connect":[{"id":"1"},{"id":"2"}],"disconnect":[{"id":"3"}]}';
  const open = (totalCount: number) =>
    ({ collection: customer, input, row: { ...row, orders: { totalCount } }, text, busy: false, fault: '' }) as const;
  const now = { ...row, orders: { totalCount: 5 } };
  expect(reverseOf(open(4), now)).toEqual({
    connect: [{ id: '3' }],
    disconnect: [{ id: '1' }, { id: '2' }],
  });
  expect(reverseOf(open(5), now), 'one of them was linked already').toBeUndefined();
  server.collections.value = collections;
  declared.value = shop;
  expect(reverseOf(open(4), now), 'each order was another customer’s').toBeUndefined();
});
