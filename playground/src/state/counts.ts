//! How many records each collection has. Counting bypasses the rules, so only an admin without a view has counts.

import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { admin, type Size } from '../api/admin';
import { count } from '../words';
import { returned, schema } from './server';
import { isUnrestricted } from './session';

export type Count = Pick<Size, 'rows' | 'whole'>;

const INTERVAL_MS_MIN = 10_000;
/** The server scans to count: it rests this many times as long as a count took. */
const REST_FACTOR = 50;

const counts = signal<ReadonlyMap<string, Count>>(new Map());
const refreshes = signal(0);

export const countText = (size: Count | undefined): string => (size ? count(size.rows) + (size.whole ? '' : '+') : '');

/** Counts again now: after a write. */
export function refreshCounts(): void {
  refreshes.value += 1;
}

/** Counts again and again while the page is in sight. Returns the function that stops it. */
export function keepCounting<T>(load: () => Promise<T>, take: (found: T | undefined) => void): () => void {
  let isCurrent = true;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const poll = async () => {
    const began = performance.now();
    if (!document.hidden) {
      // No count is better than an old one, and the top bar says what is wrong.
      const found = await load().catch(() => undefined);
      if (!isCurrent) return;
      take(found);
    }
    if (isCurrent) timer = setTimeout(poll, Math.max(INTERVAL_MS_MIN, (performance.now() - began) * REST_FACTOR));
  };
  void poll();
  return () => {
    isCurrent = false;
    clearTimeout(timer);
  };
}

/** The counts by the name of the collection, kept fresh while the component is shown. */
export function useCounts(): ReadonlyMap<string, Count> {
  useEffect(() => {
    if (!isUnrestricted.value || !schema.value) return;
    return keepCounting(load, found => {
      counts.value = found ?? new Map();
    });
  }, [isUnrestricted.value, schema.value, returned.value, refreshes.value]);
  return counts.value;
}

async function load(): Promise<Map<string, Count>> {
  const { collections } = await admin<{ collections: { name: string; size: Count }[] }>(
    '{ collections { name size { rows whole } } }',
  );
  return new Map(collections.map(({ name, size }) => [name, size]));
}
