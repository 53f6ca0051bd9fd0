//! Indexes of words and trigrams: how the Data page searches by them, and how they are proposed.

import { parse, validate } from 'graphql';
import { expect, test } from 'vitest';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import type { Collection } from '../../src/collection';
import { highlightsOf, rangeAfter, withPage, withValues } from '../../src/pages/data/range';
import { isNarrowed, rangeOperation } from '../../src/pages/data/read';
import { withIndex, withSearch } from '../../src/pages/data/suggest-index';
import { viewOf } from '../../src/pages/data/view';
import type { Row } from '../../src/ui/Grid';

const schema = buildSchema(
  parseSdl(`
    type Query {
      posts(search: PostSearch, first: Int, after: String, before: String): PostConnection!
      tags: TagConnection!
    }
    type Post { id: ID! title: String! }
    type PostConnection { nodes: [Post!]! edges: [PostEdge!]! pageInfo: PageInfo! }
    type PostEdge { cursor: String! node: Post! highlights(words: Int): [Highlight!]! }
    input PostSearch { text: String! words: SearchWords prefix: Boolean }
    enum SearchWords { ANY ALL }
    type Highlight { field: String! parts: [HighlightPart!]! }
    type HighlightPart { text: String! match: Boolean! }
    type PageInfo { hasNextPage: Boolean! }
    type Tag { id: ID! }
    type TagConnection { nodes: [Tag!]! }`),
);
const [post, tag] = collectionsOf(schema) as [Collection, Collection];

test('words go to the argument search where a list has it, and an id does not', () => {
  const view = viewOf(post, { where: '', search: ' "shock \\ wa ' });
  expect(view).toMatchObject({ filter: '', search: '"shock \\ wa' });
  expect(isNarrowed(view)).toBe(true);
  expect(validate(schema, parse(`query ${rangeOperation(post, 'id', view, false)}`))).toEqual([]);
  expect(viewOf(tag, { where: '', search: 'wave' }).search).toBeUndefined();
  const id = 'A'.repeat(27);
  expect(viewOf(post, { where: '', search: id }).filter).toBe(`{ id: { eq: "${id}" } }`);
});

test('a row has the highlights of its newest read', () => {
  const pageWith = (text: string) => ({
    edges: [{ cursor: 'c', node: { id: 'a' }, highlights: [{ field: 'title', parts: [{ text, match: true }] }] }],
    pageInfo: { hasNextPage: false },
  });
  const { rows } = withPage(rangeAfter([], 1), pageWith('wave'));
  const marked = ([row]: Row[], field: string) => highlightsOf(row as Row, field)?.[0]?.parts[0]?.text;
  expect([marked(rows, 'title'), marked(rows, 'body')]).toEqual(['wave', undefined]);
  expect(marked(withValues(rows, pageWith('waves')), 'title')).toBe('waves');
});

test('@search is written at the fields that lack it', () => {
  const sdl = 'type A { a: String b: String @search(weight: 2) }\nextend type A { c: String }\ntype B { a: String }';
  const next = withSearch(sdl, 'A', ['a', 'b', 'c']) ?? '';
  expect(next).toBe(sdl.replace('a: String', 'a: String @search').replace('c: String', 'c: String @search'));
  expect(withSearch(next, 'A', ['a', 'b', 'c'])).toBeUndefined();
});

test('trigrams do not stand in for a sorted index', () => {
  expect(withIndex('type A { a: String @index(kind: TRIGRAM) }', 'A', 'a')).toContain('TRIGRAM) @index }');
});
