//! What snippets must not contain. The browser tests run them against a server.

import { expect, test } from 'vitest';
import { buildSchema, collectionsOf, parseSdl } from '../../src/catalog';
import { curl } from '../../src/pages/app/curl';
import { apollo, python, typescript, urql } from '../../src/pages/app/programs';
import { requestOf, type Source } from '../../src/pages/app/request';
import { rest } from '../../src/pages/app/rest';
import sdl from './shop.api.graphql?raw';

const schema = buildSchema(parseSdl(sdl));
const api = { schema, collections: collectionsOf(schema) };
const request = (source: Partial<Source>) =>
  requestOf({ url: 'http://h/db/shop', query: '', variables: '', headers: {}, schema, ...source });

test('no snippet has a secret, wherever it was typed', () => {
  const other = 'vivk_0123456789abcdefghijklmnop';
  const found = request({
    query: `query ($n: String) { customers(where: { name: { in: ["${other}"], eq: $n } }) { totalCount } }`,
    variables: '{ "n": "my-own-credential", "unused": "hunter2" }',
    headers: { authorization: 'Bearer my-own-credential', 'x-api-key': 'hunter2', 'prefer-version': '7' },
  });
  for (const { code } of [...[typescript, python, urql, apollo, curl].map(write => write(found)), rest(found, api)]) {
    expect(code).toContain('VIVARIUM_KEY');
    expect(code).not.toMatch(/vivk_|my-own|hunter2/);
  }
  expect(found.notes.join()).toMatch(/x-api-key is left out.*replaced by SECRET/);
  expect(curl(found).code).toContain("-H 'prefer-version: 7'");
  expect(python(found).notes).toEqual(['The header prefer-version is not sent.']);
});

test('the clients are installed from a checkout, since a registry may give their names to others', () => {
  const found = request({ query: '{ customers { totalCount } }' });
  expect(python(found).setup).toBe('pip install /path/to/vivarium/clients/python');
  expect(typescript(found).setup).toMatch(/^npm install \/path\/to\/vivarium\/clients\/typescript\/\S+\.tgz$/m);
  expect(typescript(found).setup).not.toContain('://');
});

test('a snippet has the chosen operation and its fragments, and no others', () => {
  const query =
    'fragment F on Order { id }\nquery A { customers { totalCount } }\nquery B { orders { nodes { ...F } } }';
  expect(request({ query, operationName: 'B' }).query).toBe(
    'query B { orders { nodes { ...F } } }\n\nfragment F on Order { id }',
  );
  expect(() => request({ query: '{ a(' })).toThrow('does not parse');
  expect(() => request({ query: '{ a }', variables: '[' })).toThrow('not valid JSON');
});

test('numbers keep their digits', () => {
  const found = request({
    query: 'query ($n: BigInt, $d: Decimal, $j: JSON) { a }',
    variables: '{ "n": 9223372036854775807, "d": 1.50, "j": [9223372036854775807, "1 2"] }',
  });
  expect(curl(found).code).toContain('{"n":"9223372036854775807","d":"1.50","j":[9223372036854775807,"1 2"]}');
  expect(typescript(found).notes.join()).toContain('more digits');
});

test('a condition without a value is translated only if its variable is optional', () => {
  const translate = (head: string, where: string) =>
    rest(request({ query: `query ${head} { customers(first: 2, where: ${where}) { nodes { id } } }` }), api).code;
  expect(() => translate('($n: String)', '{ name: { eq: $n } }')).toThrow('@optional');
  expect(() => translate('', '{ name: {} }')).toThrow('null or empty');
  expect(translate('($all: CustomerWhere)', '$all')).toContain('first=2');
  expect(translate('', '{ orders: { some: {} } }')).toContain('some');
});
