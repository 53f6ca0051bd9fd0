import { expect, test } from 'vitest';
import { Prose } from '../../src/ui/Prose';

const markupOf = (text: string): string =>
  Prose({ text })
    .props.children.map((part: string | { props: { children: string } }) =>
      typeof part === 'string' ? part : `<code>${part.props.children}</code>`,
    )
    .join('');

test('backticks mark code, which may contain quotes', () => {
  expect(markupOf('Add `@index(fields: ["a"])` to `A`.')).toBe(
    'Add <code>@index(fields: ["a"])</code> to <code>A</code>.',
  );
});

test('a quoted value keeps its backticks', () => {
  expect(markupOf('`price` is not "1`2`3".')).toBe('<code>price</code> is not "1`2`3".');
  expect(markupOf('"a\\"`b" is not a `Slug`.')).toBe('"a\\"`b" is not a <code>Slug</code>.');
});
