//! Rates and latencies, as differences between readings of a node's counters.

import { type Metrics, total } from '../../api/metrics';

/** How many operations took at most so many seconds, by ascending bound. */
export type Histogram = [bound: number, count: number][];

export interface Counters {
  queries: number;
  mutations: number;
  statements: number;
  errors: number;
  /** Entries of the cluster's log. */
  committed: number;
  latency: Histogram;
}

export type Counter = Exclude<keyof Counters, 'latency'>;

export interface Counted {
  time: number;
  /** Absent if the node did not answer. */
  counters?: Counters;
}

export function countersOf(metrics: Metrics): Counters {
  const buckets = new Map<number, number>();
  for (const name of ['request_duration_seconds_bucket', 'sql_statement_duration_seconds_bucket']) {
    for (const { labels, value } of metrics.get(name) ?? []) {
      const bound = Number(/\ble="([^"]+)"/.exec(labels)?.[1]?.replace('Inf', 'Infinity'));
      buckets.set(bound, (buckets.get(bound) ?? 0) + value);
    }
  }
  return {
    queries: total(metrics, 'request_duration_seconds_count', 'operation="query"'),
    mutations: total(metrics, 'request_duration_seconds_count', 'operation="mutation"'),
    statements: total(metrics, 'sql_statement_duration_seconds_count'),
    errors: total(metrics, 'request_errors_total') + total(metrics, 'sql_errors_total'),
    committed: total(metrics, 'node_committed_index'),
    latency: [...buckets].sort(([a], [b]) => a - b),
  };
}

export const requestsOf = ({ queries, mutations, statements }: Counters): number => queries + mutations + statements;

export interface Growth extends Counters {
  seconds: number;
}

/** What happened between two readings. Nothing if either is missing, or the node has restarted and counts anew. */
export function growth(from: Counted | undefined, to: Counted | undefined): Growth | undefined {
  if (!from?.counters || !to?.counters || to.time <= from.time) return undefined;
  const [old, now] = [from.counters, to.counters];
  const grown = {
    seconds: (to.time - from.time) / 1_000,
    queries: now.queries - old.queries,
    mutations: now.mutations - old.mutations,
    statements: now.statements - old.statements,
    errors: now.errors - old.errors,
    committed: now.committed - old.committed,
  };
  if (Object.values(grown).some(value => value < 0)) return undefined;
  return { ...grown, latency: now.latency.map(([bound, count], at) => [bound, count - (old.latency[at]?.[1] ?? 0)]) };
}

/** The growth over the `millis` up to the reading `at`, or as far back as the counters are continuous. */
export function growthWithin(
  readings: readonly Counted[],
  millis: number,
  at = readings.length - 1,
): Growth | undefined {
  const end = readings[at];
  let from = at;
  while (
    end &&
    from > 0 &&
    end.time - (readings[from]?.time ?? 0) < millis &&
    growth(readings[from - 1], readings[from])
  )
    from -= 1;
  return growth(readings[from], end);
}

/** In milliseconds, interpolated within its bucket as Prometheus does. Nothing without operations. */
export function quantile(histogram: Histogram, share: number): number | undefined {
  const rank = share * (histogram.at(-1)?.[1] ?? 0);
  if (rank <= 0) return undefined;
  let [lower, below] = [0, 0];
  for (const [bound, count] of histogram) {
    if (count >= rank && Number.isFinite(bound))
      return (lower + ((bound - lower) * (rank - below)) / (count - below)) * 1_000;
    if (Number.isFinite(bound)) [lower, below] = [bound, count];
  }
  return lower * 1_000;
}

/** Events a second, with the digits that count. */
export const rateText = (rate: number): string =>
  rate.toLocaleString('en', { maximumFractionDigits: rate < 10 ? 1 : 0 });
