//! Reads the serving node's metrics and its view of the cluster, and keeps the last minutes: the server keeps no series.
//! It goes on slowly for a while after its page was left or hidden, so that one can cause something and come back.

import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import { type Leadership, loadLeadership } from '../../api/cluster';
import { hasCode, isRefusal, messageOf, NoAnswer } from '../../api/errors';
import { loadMetrics, type Metrics } from '../../api/metrics';
import { type Counted, countersOf } from './traffic';

const INTERVAL_MS = 1_000;
/** An election takes about a second. */
const CLUSTER_INTERVAL_MS = 500;
const UNSEEN_INTERVAL_MS = 3_000;
const TIMEOUT_MS = 5_000;
const SPAN_MS_MIN = 30_000;
const SPAN_MS_MAX = 300_000;

export interface Reading extends Counted {
  /** Absent if the node did not answer. */
  cluster?: Leadership;
}

interface Recording {
  /** The oldest first. */
  readings: readonly Reading[];
  /** Of the last reading, unless it failed. */
  metrics?: Metrics;
  error?: string;
}

export const recording = signal<Recording>({ readings: [] });

/** The period that charts show: it grows with the recording. */
export function periodOf(readings: readonly Counted[]): [from: number, to: number] {
  const to = readings.at(-1)?.time ?? Date.now();
  return [Math.min(readings[0]?.time ?? to, to - SPAN_MS_MIN), to];
}

let viewers = 0;
let lastSeen = 0;
let isReading = false;
let timer: ReturnType<typeof setTimeout> | undefined;

/** Records while the component is shown. */
export function useRecording(): Recording {
  useEffect(() => {
    viewers += 1;
    const wake = () => document.hidden || void record();
    document.addEventListener('visibilitychange', wake);
    void record();
    return () => {
      viewers -= 1;
      document.removeEventListener('visibilitychange', wake);
    };
  }, []);
  return recording.value;
}

async function record(): Promise<void> {
  if (isReading) return;
  isReading = true;
  clearTimeout(timer);
  let interval = INTERVAL_MS;
  let isRefused = false;
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const metrics = await loadMetrics(signal);
    const time = Date.now();
    const cluster = await loadLeadership(signal);
    if (cluster.members.length > 1) interval = CLUSTER_INTERVAL_MS;
    append({ time, counters: countersOf(metrics), cluster }, { metrics });
  } catch (failure) {
    const error = failure instanceof NoAnswer ? 'The node that serves this page does not respond.' : messageOf(failure);
    append({ time: Date.now() }, { error });
    // A rejected credential is not sent again: the server limits the failed attempts of an address.
    isRefused = isRefusal(failure) || hasCode(failure, 'UNAUTHENTICATED');
  }
  isReading = false;
  const isSeen = viewers > 0 && !document.hidden;
  if (isSeen) lastSeen = Date.now();
  if (!isRefused && Date.now() - lastSeen < SPAN_MS_MAX)
    timer = setTimeout(record, isSeen ? interval : UNSEEN_INTERVAL_MS);
}

function append(reading: Reading, rest: Omit<Recording, 'readings'>): void {
  const kept = recording.value.readings.filter(({ time }) => time < reading.time && reading.time - time <= SPAN_MS_MAX);
  recording.value = { readings: [...kept, reading], ...rest };
}
