//! The search for the newest commits of a stream, and the marks of rows that differ.

import { expect, test } from 'vitest';
import type { Collection } from '../../src/collection';
import { COMMITS_LISTED_MAX, type Commit, type ReadMessage, readNewest, TooOld } from '../../src/pages/past/commits';
import { compareRow, withDeleted } from '../../src/pages/past/row-marks';

const NOW = 1_800_000_000_000_000;
const SECOND = 1_000_000;
const OLDEST = NOW - 900 * SECOND;

/** `count` commits of `size` changes, the last of them `age` seconds old. */
function burst(count: number, size: number, age: number, apartMicros: number): Commit[] {
  const changes = Array.from({ length: size }, (_, at) => ({ kind: 'CREATED', id: String(at) }));
  return Array.from({ length: count }, (_, at) => ({
    version: NOW - age * SECOND - (count - 1 - at) * apartMicros,
    changes,
  }));
}

/** As the server does, it ends a message with the commit that reaches 1,000 changes. */
function streamOf(all: readonly Commit[]) {
  const stream = {
    requests: 0,
    read: (async after => {
      stream.requests += 1;
      if (after < OLDEST) throw new TooOld('too old', OLDEST);
      const commits: Commit[] = [];
      let changes = 0;
      for (let at = all.findIndex(one => one.version > after); all[at] && changes < 1_000; at += 1) {
        commits.push(all[at] as Commit);
        changes += all[at]?.changes.length ?? 0;
      }
      return { commits, after, through: changes < 1_000 ? NOW : (commits.at(-1)?.version ?? NOW) };
    }) as ReadMessage,
  };
  return stream;
}

test.each([
  { name: 'a quiet collection', all: burst(5, 1, 10, SECOND), least: 5, requests: 2 },
  { name: 'exactly one message', all: burst(1, 1_000, 10, SECOND), least: 1, requests: 3 },
  { name: '1,000 commits a second', all: burst(800_000, 1, 0, 1_000), least: COMMITS_LISTED_MAX, requests: 8 },
  { name: 'an import, long ago', all: burst(1_000, 1_000, 600, 50_000), least: 1, requests: 60 },
  {
    name: 'edits after an import',
    all: [...burst(1_000, 1_000, 600, 50_000), ...burst(3, 1, 540, SECOND)],
    least: 3,
    requests: 30,
  },
])('of $name, the newest commits are listed without a gap', async ({ all, least, requests }) => {
  const stream = streamOf(all);
  const { commits, after, through, hasEarlier } = await readNewest(stream.read, NOW);
  expect(commits.length).toBeGreaterThanOrEqual(least);
  expect(commits.length).toBeLessThanOrEqual(COMMITS_LISTED_MAX);
  expect(commits.map(one => one.version)).toEqual(all.filter(one => one.version > after).map(one => one.version));
  expect([through, hasEarlier]).toEqual([NOW, commits.length < all.length]);
  expect(stream.requests).toBeLessThanOrEqual(requests);
});

test('before the oldest version there is no commit', async () => {
  const found = await readNewest(streamOf(burst(2, 1, 10, SECOND)).read, OLDEST - SECOND);
  expect(found).toEqual({ commits: [], after: OLDEST, through: OLDEST, hasEarlier: false });
});

test('a row differs by its values, counts and references, and not by a name or a newer field', () => {
  const fields = [
    { name: 'owner', kind: 'reference' },
    { name: 'notes', kind: 'many' },
  ];
  const collection = { fields, derived: [] as unknown[] } as Collection;
  const row = { id: 'a', stock: 3, owner: { id: 'u', name: 'Ann' }, notes: { totalCount: 2 } };
  const titles = (other: object) =>
    [...(compareRow(collection, 'now', row, { ...row, ...other })?.cells ?? [])].map(([name, mark]) => [
      name,
      mark.title,
    ]);
  expect(titles({ owner: { id: 'u', name: 'Anna' }, colour: 'red' })).toEqual([]);
  expect(titles({ stock: null, owner: { id: 'v', name: 'Bob' }, notes: { totalCount: 0 } })).toEqual([
    ['stock', 'Now: null'],
    ['owner', 'Now: Bob'],
    ['notes', 'Now: 0'],
  ]);
  expect(compareRow(collection, 'now', row, undefined)?.mark.kind).toBe('deleted');
  expect(compareRow(collection, 'before', row, undefined)?.mark.kind).toBe('added');
});

test('deleted rows stand where they stood, or first in another order', () => {
  const ids = (isSorted: boolean) =>
    withDeleted([{ id: 'a' }, { id: '0' }], [{ id: 'b' }], isSorted).map(row => row.id);
  expect([ids(false).join(''), ids(true).join('')]).toEqual(['ab0', 'ba0']);
});
