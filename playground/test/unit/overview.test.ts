import { describe, expect, test } from 'vitest';
import { parseMetrics, total } from '../../src/api/metrics';
import { clockText, timeText } from '../../src/moment';
import { parseQuota, quotaInput } from '../../src/pages/databases/quotas';
import type { Reading } from '../../src/pages/overview/recorder';
import { eventsOf, lanesOf } from '../../src/pages/overview/timeline';
import { countersOf, growth, growthWithin, quantile } from '../../src/pages/overview/traffic';
import { EMPTY, tallied } from '../../src/pages/overview/useTestWrites';
import { matching } from '../../src/search';

const metrics = (fast: number, slow: number) =>
  parseMetrics(`# HELP vivarium_request_duration_seconds Time.
vivarium_request_duration_seconds_count{operation="query"} ${fast + slow}
vivarium_request_duration_seconds_bucket{le="0.001",operation="query"} ${fast}
vivarium_request_duration_seconds_bucket{le="0.002",operation="query"} ${fast + slow}
vivarium_request_duration_seconds_bucket{le="+Inf",operation="query"} ${fast + slow}
vivarium_request_errors_total{code="A"} 1
vivarium_request_errors_total{code="B"} 2.0
vivarium_backup_follow_lag_seconds NaN
`);
const reading = (seconds: number, fast: number, slow = 0) => ({
  time: seconds * 1_000,
  counters: countersOf(metrics(fast, slow)),
});

describe('traffic', () => {
  test('series are added up, and a missing number stays missing', () => {
    expect(total(metrics(0, 0), 'request_errors_total')).toBe(3);
    expect(total(metrics(0, 0), 'backup_follow_lag_seconds')).toBeNaN();
  });

  test('a latency is that of the operations between two readings', () => {
    const grown = growth(reading(0, 1_000), reading(2, 1_000, 10));
    expect(grown).toMatchObject({ queries: 10, seconds: 2 });
    expect(quantile(grown?.latency ?? [], 0.5)).toBeCloseTo(1.5);
    expect(quantile(growth(reading(0, 5), reading(1, 5))?.latency ?? [], 0.5)).toBeUndefined();
  });

  test('what is slower than the last bound counts as that bound', () => {
    expect(
      quantile(
        [
          [2, 0],
          [Number.POSITIVE_INFINITY, 4],
        ],
        0.5,
      ),
    ).toBe(2_000);
  });

  test('a rate does not reach back over a restart or a silence', () => {
    expect(growth(reading(0, 50), reading(1, 2))).toBeUndefined();
    expect(growthWithin([reading(0, 50), reading(1, 2), reading(2, 90)], 60_000)).toMatchObject({ queries: 88 });
    expect(growthWithin([reading(0, 1), { time: 1_000 }, reading(2, 5)], 60_000)).toBeUndefined();
    expect(
      growthWithin(
        [0, 1, 2, 3].map(at => reading(at, at * 10)),
        2_000,
      ),
    ).toMatchObject({ queries: 20 });
  });
});

describe('the timeline', () => {
  const seen = (seconds: number, leader: string | null, term: number, down?: string): Reading => ({
    ...reading(seconds, 0),
    cluster: {
      node: '2',
      leader,
      term: String(term),
      members: ['1', '2', '3'].map(node => ({ node, address: null, role: null, reachable: node !== down })),
    },
  });
  const readings = [
    seen(0, '1', 1),
    seen(1, '1', 1),
    seen(2, '1', 1, '1'),
    seen(3, null, 2, '1'),
    seen(4, null, 2, '1'),
    seen(5, '3', 2, '1'),
    { time: 6_000 },
    { time: 7_000 },
    seen(8, '3', 2),
  ];

  test('tells each change once', () => {
    expect(eventsOf(readings).map(({ time, text }) => (time ? `${time / 1_000} ${text}` : text))).toEqual([
      'Node 1 leads in term 1.',
      '2 Node 1 does not respond.',
      '3 There is no leader.',
      '5 Node 3 is elected in term 2.',
      '6 Node 2, which serves this page, does not respond.',
      '8 Node 2 responds again.',
      '8 Node 1 responds again.',
    ]);
  });

  test('claims nothing of the others while the serving node is silent', () => {
    expect(
      lanesOf(readings).map(([, segments]) => segments.map(one => `${one.state} ${one.to / 1_000}`).join(', ')),
    ).toEqual([
      'leader 1, down 5, unknown 7, follower 8',
      'follower 5, down 7, follower 8',
      'follower 4, leader 5, unknown 7, leader 8',
    ]);
  });
});

test('a test write is lost if the stored number falls back, not if a failed attempt was written', () => {
  const after = (...answers: (number | undefined)[]) => answers.reduce((tally, one) => tallied(tally, one, 1), EMPTY);
  expect(after(1, undefined, 3, undefined, 4)).toMatchObject({ acknowledged: 3, failed: 2, lost: 0 });
  expect(after(1, 2, 3, 2, 3)).toMatchObject({ acknowledged: 5, lost: 2 });
});

test('a quota is read back as it is shown, and an unclear one is refused', () => {
  for (const bytes of ['1', '1234567', '10737418240', '500000000'])
    expect(parseQuota('bytes', quotaInput('bytes', bytes))).toBe(bytes);
  expect([parseQuota('bytes', '1.5gb'), parseQuota('concurrency', '8'), parseQuota('cost', ' ')]).toEqual([
    '1500000000',
    8,
    null,
  ]);
  for (const text of ['500', '1,5 GB', '0 B', '5 pages', '99999999 TB'])
    expect(() => parseQuota('bytes', text)).toThrow();
  for (const text of ['0', '-1', '1,000', '1e3', '2147483648']) expect(() => parseQuota('concurrency', text)).toThrow();
});

test('a version, a time and milliseconds are shown alike', () => {
  const date = new Date(2026, 1, 3, 9, 4, 5, 678);
  for (const when of [date.getTime(), date.toISOString(), `${date.getTime()}123`])
    expect([timeText(when), clockText(when, 'millisecond')]).toEqual([
      '2026-02-03 09:04:05',
      '2026-02-03 09:04:05.678',
    ]);
  expect(clockText(Date.now())).toMatch(/^\d\d:\d\d:\d\d$/);
});

test('the palette prefers names to keywords, and scattered letters come only when nothing else does', () => {
  const all = [
    { name: 'Run the last test' },
    { name: 'OpenAPI', keywords: 'rest swagger' },
    { name: 'Restaurant', detail: 'records' },
    { name: 'Restaurant', detail: 'records' },
    { name: 'OrderLine' },
    { name: 'Order' },
  ].map(one => ({ ...one, act() {} }));
  const found = (text: string) => matching(all, text).map(one => one.name);
  expect(found('rest')).toEqual(['Restaurant', 'OpenAPI']);
  expect(found(' ORDER ')).toEqual(['Order', 'OrderLine']);
  expect([found('line order'), found('odln'), found('xyz')]).toEqual([['OrderLine'], ['OrderLine'], []]);
});
