//! The serving node's metrics, read from Prometheus text. For cluster admins and monitors; needs no leader.

import { MAIN } from './connection';
import { received, requestOk } from './request';

export interface Series {
  labels: string;
  value: number;
}

/** By name, without `vivarium_`. */
export type Metrics = ReadonlyMap<string, Series[]>;

export function parseMetrics(text: string): Metrics {
  const metrics = new Map<string, Series[]>();
  for (const [, name = '', labels = '', value] of text.matchAll(/^vivarium_(\w+)(?:\{(.*)\})? (\S+)$/gm))
    metrics.set(name, [...(metrics.get(name) ?? []), { labels, value: Number(value) }]);
  return metrics;
}

export async function loadMetrics(signal: AbortSignal): Promise<Metrics> {
  const response = await requestOk('/metrics', { database: MAIN, cache: 'no-store', signal });
  return parseMetrics(await received(response.text()));
}

/** The sum of a metric's series, or of those with a label such as `operation="query"`. */
export const total = (metrics: Metrics, name: string, label = ''): number =>
  (metrics.get(name) ?? []).reduce((sum, series) => sum + (series.labels.includes(label) ? series.value : 0), 0);
