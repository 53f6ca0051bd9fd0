//! The directives that the schema editor offers: they are the server's, each where it can stand.

import { CompletionContext } from '@codemirror/autocomplete';
import { EditorState } from '@codemirror/state';
import { expect, test, vi } from 'vitest';
import columnTypes from '../../../schema/catalog/src/catalog/column_type.rs?raw';
import rules from '../../../schema/catalog/src/sdl/directive.rs?raw';

vi.stubGlobal('document', { querySelector: () => null });
const { completeSdl, DIRECTIVES } = await import('../../src/editor/sdl');

const PLACES: Record<string, string> = {
  Schema: 'schema',
  Object: 'type',
  AbstractType: 'abstract',
  Field: 'field',
  RootField: 'root',
  Enum: 'enum',
  EnumValue: 'value',
};
const NOT_OFFERED = [
  // The server rejects it as not supported yet.
  'default.expr',
  // It has no effect, and is accepted for the schemas that have it.
  'account.pendingSignUps',
  // Only DDL is meant to write these.
  'table.foreignKeysDisabled',
  'foreignKey.fields',
  'foreignKey.parts',
];

const captures = (text: string, pattern: RegExp) => [...text.matchAll(pattern)].map(match => match[1] as string);

function offered(doc: string): string[] {
  const found = completeSdl(new CompletionContext(EditorState.create({ doc }), doc.length, true));
  return found?.options.map(option => option.label) ?? [];
}

/** The entries of the server's `RULES`, without those that are reserved for a later release. */
function serverDirectives() {
  const table = /^const RULES: .*\n([\s\S]*?)^\];/m.exec(rules)?.[1] ?? '';
  const entries = table.split(/^ {4}(?=\w)/m).filter(entry => entry && !entry.startsWith('later('));
  return entries.map(entry => {
    const name = /"(\w+)"/.exec(entry)?.[1];
    const on = captures(entry, /Location::(\w+)/g).map(location => PLACES[location] ?? location);
    const args = captures(entry, /"(\w+)",\s*ArgumentType::/g);
    return [name, { on: on.sort(), args: args.filter(one => !NOT_OFFERED.includes(`${name}.${one}`)).sort() }];
  });
}

test('the editor has the directives of the server, with their places and arguments', () => {
  const editor = DIRECTIVES.map(({ name, on, args }) => [name, { on: on.toSorted(), args: args.toSorted() }]);
  expect(Object.fromEntries(editor)).toEqual(Object.fromEntries(serverDirectives()));
});

test('the types of a column are those of the server', () => {
  const types = captures(columnTypes, /\(ColumnType::\w+, "(\w+)"/g);
  expect(types).toContain('smallint');
  expect(offered('  age: Int @column(type: "')).toEqual(types);
  expect(offered('  at: DateTime @column(default: "now()", type: "ti')).toEqual(types);
});

test.each([
  ['type A @collection @', ['@table']],
  ['enum E { A }\ntype A @check(expr: { n: { gt: 0 } })\n  @', ['@table']],
  ['type A {\n  id: ID!\n  name: String @', ['@table', '@column']],
  ['type A { id: ID! name: String @', ['@table', '@column']],
  ['type A {\n  type: String\n    @', ['@table', '@column']],
  ['type A {\n  "An enum }" # enum }\n  name: String @', ['@table', '@column']],
  ['type A { id: ID! }\nenum Rating @', ['@sql']],
  ['enum Rating {\n  G @sql(name: "}")\n  PG_13 @', ['@sql']],
  ['interface Named @', []],
  ['union Media @', []],
  ['type A { id: ID! }\nextend schema @', []],
])('after %j the directives of SQL are %j', (doc, expected) => {
  const labels = offered(doc);
  expect(labels).not.toEqual([]);
  expect(labels.filter(label => ['@table', '@column', '@sql'].includes(label))).toEqual(expected);
});

test('arguments are offered after a string with parentheses', () => {
  expect(offered('  key: UUID @column(default: "gen_random_uuid()", ')).toContain('name');
});

test.each([
  ['type Query {\n  total(of: [ID!]! = []): Int @', ['@deprecated', '@function', '@action']],
  ['type A { id: ID! }\nextend type Mutation { pay(id: ID!): A! @', ['@deprecated', '@function', '@action']],
  ['type Mutation @', []],
  ['type A { name: String @search(', ['language', 'weight', 'per', 'analyzer']],
  ['input Item {\n  sku: String! @', []],
  ['type Query { a: Int @function(role: ["user", "', ['user', 'public', 'admin']],
  ['type A @collection @trigger(run: "a", on: [CREATED, ', ['CREATED', 'UPDATED', 'DELETED']],
  ['extend schema @hook(name: "a", ', ['name', 'run', 'secret', 'methods']],
])('after %j the editor offers %j', (doc, expected) => {
  expect(offered(doc)).toEqual(expected);
});

test('a field can have an input as its type, but no root type, and only a root field is a function', () => {
  const types = offered('input Item { a: Int }\ntype Query {\n  f(item: ');
  expect(types).toContain('Item');
  expect(types).not.toContain('Query');
  expect(offered('type QueryLog @collection {\n  input: String @')).toContain('@index');
  expect(offered('type QueryLog @collection {\n  input: String @')).not.toContain('@function');
});
