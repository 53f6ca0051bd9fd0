//! The history of runs: its bound, its names and its search.

import { expect, test } from 'vitest';
import { matches } from '../../src/pages/query/shelf';
import { forgetRuns, nameRun, RUNS_MAX, type Run, record, runs } from '../../src/state/history';

const run = (name: string) => ({ name, query: name, variables: '', millis: 1, ok: true });

test('a named run outlasts the bound and a clearing, which leaves the other language alone', async () => {
  await record(run('kept'));
  await nameRun(runs.value[0] as Run, ' Mine ');
  for (let at = 0; at <= RUNS_MAX; at += 1) await record(run(`r${at}`));
  await record({ ...run('SELECT 1'), language: 'sql' });
  expect(runs.value).toHaveLength(RUNS_MAX + 1);
  const back = forgetRuns('graphql');
  expect(runs.value.map(one => one.label ?? one.name)).toEqual(['SELECT 1', 'Mine']);
  await back();
  expect(runs.value).toHaveLength(RUNS_MAX + 1);
});

test('a search needs each of its words, in any text and case', () => {
  expect(matches('mine  ORDERS', ['Mine', undefined, '{ orders }'])).toBe(true);
  expect(matches('mine products', ['Mine', '{ orders }'])).toBe(false);
});
