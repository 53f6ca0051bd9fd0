import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type Document, type ResultOf } from '@vivarium-db/client';
import type { TadaDocumentNode } from 'gql.tada';
import { parse, print } from 'graphql';

/** The text that a document is sent as. */
async function sent(document: Document): Promise<string> {
  const echo: typeof fetch = async (url, init) =>
    Response.json({ data: await new Request(url, init).json() }, { headers: { 'vivarium-version': '1' } });
  const { query } = (await connect({ url: 'http://localhost', fetch: echo }).request(document)) as { query: string };
  return query;
}

test('every kind of node is printed as graphql-js reads it', async () => {
  const document = parse(String.raw`
    query Q($a: [[Int!]]! = [[1], []] @d, $b: E = ON, $c: O = {}) @one @two(x: -1.5e3) {
      alias: f(s: "\"\\ \n\u0000 🌱", block: """ two
        "lines" \""" """, o: { a: $a, n: null, t: true, l: ["", ""] }) @skip(if: false) { ...F @d ... on T @d { g } ... { h } }
    }
    { anonymous }
    mutation { m }
    subscription ($v: ID) { s(v: $v) }
    fragment F on T @d { i }`);
  const plain = (text: string) => JSON.stringify(parse(text, { noLocation: true }), (k, v) => (k === 'block' ? 0 : v));
  assert.equal(plain(await sent(document)), plain(print(document)));
});

test('a fragment that a document holds twice is sent once', async () => {
  const text = await sent(parse('{ ...F } fragment F on Query { a } fragment F on Query { a }'));
  assert.equal(parse(text).definitions.length, 2);
});

test('a typed string of graphql-codegen is sent as it is', async () => {
  class TypedDocumentString extends String {}
  assert.equal(await sent(new TypedDocumentString('{ a }')), '{ a }');
});

test('a definition of a type is refused', async () => {
  await assert.rejects(async () => sent(parse('type T { a: Int }')), TypeError);
});

// The compiler checks that the types of other libraries' documents are read.
({ a: 1 }) satisfies ResultOf<TadaDocumentNode<{ a: number }, { b: string }>>;
// @ts-expect-error: the result has another type
({ a: '' }) satisfies ResultOf<TadaDocumentNode<{ a: number }, { b: string }>>;
