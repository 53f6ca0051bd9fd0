//! Moments, queries in the past, and the differences between versions.

import { afterEach, expect, test, vi } from 'vitest';
import type { Field } from '../../src/collection';
import { localTime, parseMoment } from '../../src/moment';
import { executeAsOf, withAsOf, withoutInvalidFields } from '../../src/pages/past/as-of';
import { differencesOf, labelsOf } from '../../src/ui/FieldDiff';

const VERSION = '1795219826849421';
const AS_OF = `@asOf(version: "${VERSION}")`;
const invalidAt = (column: number) => ({
  message: '',
  locations: [{ line: 1, column }],
  extensions: { code: 'GRAPHQL_VALIDATION_FAILED' },
});

afterEach(() => vi.unstubAllEnvs());

test('a moment is a version, a local time or a time with an offset', () => {
  expect(parseMoment(` ${VERSION} `)).toBe(VERSION);
  expect(localTime(parseMoment('2026-12-01 09:00') ?? '')).toBe('2026-12-01 09:00:00.000000');
  expect(parseMoment('2026-12-01T09:00:00.123456+01:00')).toBe('2026-12-01T08:00:00.123456Z');
  for (const text of ['', 'yesterday', '12', '2026-02-30', '2026-13-01', '2026-12-01 25:00', '") { a }'])
    expect(parseMoment(text)).toBeUndefined();
});

test('a displayed time is read back as the same microsecond, also in the hour that repeats', () => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(localTime(VERSION)).toBe('2026-11-21 01:10:26.849421');
  expect(localTime('2026-12-01T08:00:00.1234Z')).toBe('2026-12-01 09:00:00.123400');
  for (const time of ['2026-10-25T00:30:00.000001Z', '2026-10-25T01:30:00.000001Z', '9999-12-31T23:59:59.999999Z'])
    expect(parseMoment(localTime(time))).toBe(time);
});

test('a time without a date, as in the Live log, is on the day that is shown', () => {
  vi.stubEnv('TZ', 'Europe/Berlin');
  expect(parseMoment('00:30:00.000001', VERSION)).toBe('2026-11-20T23:30:00.000001Z');
  expect(parseMoment('25:00', VERSION)).toBeUndefined();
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
  expect(without('floor')?.replace(/\s+/g, ' ')).toBe('{ notes(where: { tag: 1 }) { id } }');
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

test('related records differ by id and are shown by name; JSON with an id is shown whole', () => {
  const [a, b] = ['a'.repeat(27), 'b'.repeat(27)];
  const labels = (before: object, after: object, kind = 'reference') =>
    differencesOf({ value: before }, { value: after }, () => ({ kind }) as Field).flatMap(labelsOf);
  expect(labels({ id: a, name: 'home' }, { id: b, name: 'work' })).toEqual(['home', 'work']);
  expect(labels({ id: a, name: 'home' }, { id: a, name: 'house' })).toEqual([]);
  expect(labels({ id: a, name: 'home' }, { id: b, name: 'home' })).toEqual([`home (${a})`, `home (${b})`]);
  expect(labels({ id: 1, x: 2 }, { id: 1, x: 3 }, 'scalar')).toEqual(['{"id":1,"x":2}', '{"id":1,"x":3}']);
  expect(labels({ id: a, x: 2 }, { id: a, x: 3 }, 'scalar')).toHaveLength(2);
});
