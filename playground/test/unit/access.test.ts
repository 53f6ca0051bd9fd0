//! The table of grants, what a view hides, and completion of access rules.

import { CompletionContext } from '@codemirror/autocomplete';
import { EditorState } from '@codemirror/state';
import { buildSchema } from 'graphql';
import { expect, test, vi } from 'vitest';
import type { Grant } from '../../src/api/access';
import { hiddenOf } from '../../src/hidden';
import { conditionsOf, matrixOf, operationsOf } from '../../src/pages/access/matrix';

vi.stubGlobal('document', { querySelector: () => null });
const { completeSdl } = await import('../../src/editor/sdl');

const grant = (given: Partial<Grant>): Grant => ({
  role: 'user',
  collection: 'Post',
  field: null,
  operation: 'READ',
  where: null,
  check: null,
  ...given,
});

test('the table has closed collections too, and field rules after those of their collection', () => {
  const grants = [grant({ field: 'note' }), grant({ role: 'EDITOR', operation: 'LINK' }), grant({ role: 'public' })];
  expect(matrixOf(grants, ['Post', 'Invoice']).map(row => [row.collection, row.field, row.role])).toEqual([
    ['Invoice', null, null],
    ['Post', null, 'public'],
    ['Post', null, 'EDITOR'],
    ['Post', 'note', 'user'],
  ]);
  expect(operationsOf(grants)).toEqual(['READ', 'CREATE', 'UPDATE', 'DELETE', 'LINK']);
});

test('rules are alternatives, and one without a condition outweighs the others', () => {
  const conditions = (...given: Partial<Grant>[]) => conditionsOf({ ...grant({}), grants: given.map(grant) }, 'READ');
  expect(conditions({ operation: 'DELETE' })).toEqual([]);
  expect(conditions({ where: 'a' }, {})).toBe('always');
  expect(conditions({ where: 'a', check: 'a' }, { where: 'b', check: 'c' }, { check: 'd' })).toEqual([
    'where a',
    'where b\ncheck c',
    'check d',
  ]);
});

test('a view hides collections, fields, and values on some records', () => {
  const collection = (name: string, fields: string) =>
    `type ${name} { ${fields} } type ${name}Connection { nodes: [${name}!]! }`;
  const whole = buildSchema(`type Query { posts: PostConnection! bills: BillConnection! }
    ${collection('Post', 'fee: Int email: String! note: String title: String')} ${collection('Bill', 'id: ID!')}`);
  const view = buildSchema(`type Query { posts: PostConnection! }
    ${collection('Post', 'email: String note: String title: String')}`);
  const grants = [grant({ field: 'note', where: 'a' }), grant({ field: 'note', role: 'EDITOR' })];
  const hidden = hiddenOf(whole, view, grants, ['user']);
  expect(hidden.collections).toEqual(['Bill']);
  expect(Object.fromEntries(hidden.fields)).toEqual({ Query: ['bills'], Post: ['fee'] });
  expect(Object.fromEntries(hidden.nulls)).toEqual({ 'Post.email': 'hidden', 'Post.note': 'null or hidden' });
  expect(hiddenOf(whole, view, grants, ['user', 'EDITOR']).nulls.has('Post.note')).toBe(false);
});

test.each([
  ['type A @acc', '@account'],
  ['  name: String @', '@access'],
  ['type A @account(', 'login'],
  ['type A @access(to: [READ, ', 'UPDATE'],
  ['type A @access(to: [READ], ', 'where'],
  ['type A @access(to: [READ], role: ["EDITOR", "', 'user'],
  ['  owner: User @default(value: "$us', '$user.id'],
  ['type A { id: ID! }\nextend schema\n  @', '@bucket'],
  ['extend schema @bucket(owner: "$', '$user.id'],
  ['type A @hi', '@history'],
  ['type A @history(retain: "P', 'P30D'],
  ['type A @ttl(field: "at", ', 'after'],
])('after %s the schema editor offers %s', (doc, label) => {
  const found = completeSdl(new CompletionContext(EditorState.create({ doc }), doc.length, true));
  expect(found?.options.map(option => option.label)).toContain(label);
});
