//! Moments, queries in the past, and the differences between versions.

import { expect, test, vi } from 'vitest';
import { localTime, parseMoment } from '../../src/moment';
import { executeAsOf, withAsOf, withoutInvalidFields } from '../../src/pages/past/as-of';
import { differencesOf } from '../../src/ui/FieldDiff';

const VERSION = '1795219826849421';
const AS_OF = `@asOf(version: "${VERSION}")`;
const invalidAt = (column: number) => ({
  message: '',
  locations: [{ line: 1, column }],
  extensions: { code: 'GRAPHQL_VALIDATION_FAILED' },
});

test('a moment is a version, a local time or a time with an offset', () => {
  expect(parseMoment(` ${VERSION} `)).toBe(VERSION);
  expect(localTime(parseMoment('2026-12-01 09:00') ?? '')).toBe('2026-12-01 09:00:00.000');
  expect(parseMoment('2026-12-01T09:00:00.123456+01:00')).toBe('2026-12-01T08:00:00.123456Z');
  for (const text of ['', 'yesterday', '12', '2026-02-30', '2026-13-01', '2026-12-01 25:00', '") { a }'])
    expect(parseMoment(text)).toBeUndefined();
});

test('the directive goes into the query that runs, unless it has one', () => {
  expect(withAsOf({ query: '{ a }' }, VERSION).query).toBe(`query ${AS_OF} { a }`);
  expect(withAsOf({ query: 'query A { a } query B($w: W = {}) { b }', operationName: 'B' }, VERSION).query).toBe(
    `query A { a } query B($w: W = {}) ${AS_OF} { b }`,
  );
  for (const query of ['query @asOf(time: $t) { a }', 'mutation { a }', '{ a('])
    expect(withAsOf({ query }, VERSION).query).toBe(query);
});

test('errors point into the text as the user wrote it', async () => {
  vi.stubGlobal('fetch', async (_: string, { body }: { body: string }) =>
    Response.json({ errors: [invalidAt(JSON.parse(body).query.indexOf('wrong') + 1)] }),
  );
  const { body } = await executeAsOf({ query: '{ wrong }' }, VERSION);
  expect(body.errors?.[0]?.locations).toEqual([{ line: 1, column: 3 }]);
});

test('fields that an old schema lacks are left out, but never a filter or the collection', () => {
  const query = '{ notes(where: { tag: 1 }) { id place { floor } } }';
  const without = (name: string) => withoutInvalidFields(query, [invalidAt(query.indexOf(name) + 1)]);
  expect(without('floor')?.replace(/\s+/g, ' ')).toBe('{ notes(where: {tag: 1}) { id } }');
  expect(without('tag')).toBeUndefined();
  expect(without('notes')).toBeUndefined();
});

test('versions differ by value, without their metadata', () => {
  const before = { id: 'a', tags: ['x'], count: 0, note: null, _meta: { version: '1' } };
  expect(differencesOf(before, { ...before, tags: ['x'], count: null, _meta: {} })).toEqual([
    { name: 'count', before: 0, after: null },
  ]);
  expect(differencesOf(null, before).map(one => one.name)).toEqual(['tags', 'count']);
});
