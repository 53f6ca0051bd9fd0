//! Quotas as a form shows and reads them.

import type { Quotas } from '../../api/databases';
import { count, size } from '../../words';

const INT_MAX = 2 ** 31 - 1;

export const QUOTAS = [
  { name: 'bytes', label: 'Size', hint: 'of records and index entries, such as 500 MB or 10 GiB' },
  { name: 'requestsPerSecond', label: 'Requests a second', hint: 'on each node' },
  { name: 'concurrency', label: 'Concurrent operations', hint: 'on each node' },
  { name: 'cost', label: 'Cost of an operation', hint: 'as its plan estimates it' },
  { name: 'sessions', label: 'SQL sessions', hint: 'on each node' },
] as const;

export type QuotaName = keyof Quotas;

const UNITS = { TiB: 2 ** 40, TB: 1e12, GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6, KiB: 2 ** 10, kB: 1e3, B: 1 };

export const quotaText = (name: QuotaName, value: Quotas[QuotaName]): string =>
  value === null ? 'no limit' : name === 'bytes' ? size(Number(value)) : count(value);

/** The text that `parseQuota` reads back as the same value. */
export function quotaInput(name: QuotaName, value: Quotas[QuotaName]): string {
  if (value === null || name !== 'bytes') return String(value ?? '');
  const [unit, factor] = Object.entries(UNITS).find(([, factor]) => Number(value) % factor === 0) ?? ['B', 1];
  return `${Number(value) / factor} ${unit}`;
}

/** An empty text is no limit. Fails with what is expected. */
export function parseQuota(name: QuotaName, input: string): Quotas[QuotaName] {
  const text = input.trim();
  if (!text) return null;
  if (name === 'bytes') {
    const [, amount, unit] = /^(\d+(?:\.\d+)?) *([a-z]+)$/i.exec(text) ?? [];
    const factor = Object.entries(UNITS).find(([known]) => known.toLowerCase() === unit?.toLowerCase())?.[1];
    const bytes = Math.round(Number(amount) * Number(factor));
    if (!Number.isSafeInteger(bytes) || bytes < 1) throw new Error('Write a size with its unit, such as 500 MB.');
    return String(bytes);
  }
  const most = name === 'cost' ? Number.MAX_SAFE_INTEGER : INT_MAX;
  if (!/^[1-9]\d*$/.test(text) || Number(text) > most)
    throw new Error(`Write a whole number from 1 to ${count(most)}, without separators.`);
  return name === 'cost' ? text : Number(text);
}
