//! What clicks in Docs do to the text of an operation.

import { expect, test } from 'vitest';
import { Draft } from '../../src/pages/query/draft';

const draft = (text: string, cursor = 0) => Draft.at(text, cursor) as Draft;

test('the first field makes an operation, and the last one takes it away', () => {
  const one = draft('# mine\n').select(['orders', 'nodes'], ['id']);
  expect(one.text).toBe('# mine\nquery Orders {\n  orders {\n    nodes {\n      id\n    }\n  }\n}\n');
  expect(one.unselect(['orders', 'nodes', 'id']).text).toBe('# mine\n');
});

test('comments and layout stay', () => {
  const text = '{\n  a { # why\n    b # because\n  }\n}';
  const more = draft(text).select(['a', 'c', 'd']);
  expect(more.text).toBe('{\n  a { # why\n    b # because\n    c {\n      d\n    }\n  }\n}');
  expect(more.unselect(['a', 'c', 'd']).text).toBe(text);
  expect(draft('{ a { b } }').select(['a', 'c', 'd']).text).toBe('{ a { b c { d } } }');
  expect(draft('{a{b,c}}').unselect(['a', 'b']).text).toBe('{a{c}}');
  expect(draft('{ a }').select(['a', 'b']).text).toBe('{ a {\n  b\n} }');
});

test('only the operation at the cursor changes, and no aliased field', () => {
  const text = 'query A { a }\nquery B { x: b }';
  expect(draft(text, 20).select(['b']).text).toBe('query A { a }\nquery B { x: b b }');
  expect(draft(text, 20).unselect(['b']).text).toBe(text);
  expect(Draft.at('{ a(', 0)).toBeUndefined();
});

test('arguments are set inside those that are there, and removed with what they leave empty', () => {
  const first = draft('{ a { b } }').set(['a'], ['where', 'b', 'gte'], '1');
  expect(first.text).toBe('{ a(where: { b: { gte: 1 } }) { b } }');
  const second = first.set(['a'], ['where', 'c', 'eq'], '"x"').set(['a'], ['first'], '3');
  expect(second.text).toBe('{ a(where: { b: { gte: 1 }, c: { eq: "x" } }, first: 3) { b } }');
  expect(second.unset(['a'], ['where', 'c']).unset(['a'], ['first']).text).toBe(first.text);
  expect(first.unset(['a'], ['where', 'b', 'gte']).text).toBe('{ a { b } }');
  expect(draft('{ a(where: {}) }').set(['a'], ['where', 'b'], '1').text).toBe('{ a(where: { b: 1 }) }');
  expect(draft('{ a(\n  x: 1\n) }').set(['a'], ['y'], '2').text).toBe('{ a(\n  x: 1\n  y: 2\n) }');
  expect(draft('query ($w: W) { a(where: $w) }').isEditable(['a'], ['where', 'b'])).toBe(false);
});

test('a variable goes with its last use', () => {
  const text = 'query Q($n: Int, $m: Int) { a(first: $n) { b(first: $m) } c(first: $n) }';
  const fewer = draft(text).unselect(['a']);
  expect(fewer.text).toBe('query Q($n: Int) { c(first: $n) }');
  expect(fewer.unset(['c'], ['first']).text).toBe('query Q { c }');
});

test('long arguments get a line each, once', () => {
  const long = draft('{\n  a(where: { name: { contains: "x, y" } }, first: 3) { b }\n}').wrapped(['a']);
  expect(long.text).toBe('{\n  a(\n    where: { name: { contains: "x, y" } }\n    first: 3\n  ) { b }\n}');
  expect(long.wrapped(['a']).text).toBe(long.text);
  expect(draft('{ a(x: 1, y: 2) }').wrapped(['a']).text).toBe('{ a(x: 1, y: 2) }');
});
