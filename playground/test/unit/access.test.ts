//! The table of grants, what a view hides, and completion of access rules.

import { CompletionContext } from '@codemirror/autocomplete';
import { EditorState } from '@codemirror/state';
import { buildSchema } from 'graphql';
import { expect, test, vi } from 'vitest';
import type { Grant } from '../../src/api/access';
import { hiddenOf } from '../../src/hidden';
import { conditionsOf, matrixOf, merged, operationsOf } from '../../src/pages/access/matrix';
import { defaultCollection, defaultViews, parseView, textOfView } from '../../src/pages/compare/views';

vi.stubGlobal('document', { querySelector: () => null });
const { completeSdl } = await import('../../src/editor/sdl');

const grant = (given: Partial<Grant>): Grant => ({
  role: 'user',
  collection: 'Post',
  field: null,
  operation: 'READ',
  where: null,
  check: null,
  obstacle: null,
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

test('equal neighbours are one cell, and roles with equal rights one row', () => {
  const own = ['READ', 'CREATE', 'DELETE'].map(operation => grant({ operation, where: 'a' }));
  const grants = [...own, grant({ role: 'a' }), grant({ role: 'b' })];
  const lines = merged(matrixOf(grants, ['Post']), operationsOf(grants));
  expect(lines.map(line => [line.roles.join(), line.permissions.map(one => one.operations.join('+'))])).toEqual([
    ['a,b', ['READ', 'CREATE', 'UPDATE', 'DELETE']],
    ['user', ['READ+CREATE', 'UPDATE', 'DELETE']],
  ]);
});

test('a comparison begins with views and a collection that differ', () => {
  const grants = [
    grant({ collection: 'Account', where: '{id: {eq: "$user.id"}}' }),
    grant({ where: 'a' }),
    grant({ role: 'editor' }),
  ];
  expect(defaultCollection(['Account', 'Closed', 'Post'], grants)).toBe('Post');
  expect(defaultViews(['ann', 'bob', 'cy'], grants).map(textOfView)).toEqual(['user:ann', 'user:bob']);
  expect(defaultViews([], grants).map(textOfView)).toEqual(['role:editor', 'role:public']);
  expect(defaultViews([], []).map(textOfView)).toEqual(['role:public', 'role:admin']);
  expect(parseView('user:a:ü')).toEqual({ kind: 'user', name: 'a:ü' });
  expect(['role:ü', 'role:', 'ann', null].map(parseView)).toEqual([undefined, undefined, undefined, undefined]);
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

test('a grant that its role cannot use is not shown as always allowed', () => {
  const [row] = matrixOf([grant({ operation: 'DELETE', obstacle: 'it also needs READ of Post' })], ['Post']);
  expect(row && conditionsOf(row, 'DELETE')).toEqual(['no effect: it also needs READ of Post']);
});
