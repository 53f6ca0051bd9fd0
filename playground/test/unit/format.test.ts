//! Formatting changes only the layout.

import { parse, print } from 'graphql';
import { expect, test } from 'vitest';
import shop from '../../../examples/shop/schema.graphql?raw';
import { formatted } from '../../src/editor/format';
import { operationAt } from '../../src/pages/query/operation';

const format = (text: string) => formatted(text, 0).text;

test.each([
  ['# a\n\n# b\nquery{x # c\n# d\ny\n# e\n}\n# f', '# a\n\n# b\n{\n  x # c\n  # d\n  y\n  # e\n}\n# f\n'],
  ['{x(a:1 # a\n# b:2\nc:"#")}', '{\n  x(a: 1, # a\n    # b:2\n    c: "#")\n}\n'],
  ['union U = # a\n| A | B # b\nscalar S', 'union U = # a\n  A | B # b\n\nscalar S\n'],
])('comments stay in their places in %j', (text, expected) => {
  expect(format(text)).toBe(expected);
  expect(format(expected)).toBe(expected);
});

test('a schema with a comment on every line keeps them and its meaning', () => {
  let count = 0;
  const text = shop.replace(/\n|, (?=\w+: )/g, () => ` #${count++}\n`);
  const result = format(text);
  expect(result.match(/#.*/g)).toEqual(text.match(/#.*/g));
  expect(print(parse(result))).toBe(print(parse(shop)));
});

test('the cursor stays in its operation', () => {
  const text = 'mutation A{a}query B{b(s:"""\n x""")} # c\n\nfragment F on T{f} query{c} query D{d}\n';
  for (let cursor = 0; cursor <= text.length; cursor += 1) {
    const result = formatted(text, cursor);
    expect(operationAt(result.text, result.cursor)).toEqual(operationAt(text, cursor));
  }
});
