//! A stream of small writes that shows how a cluster takes a failure: increments of one key that expires.
//! Each answer is the stored number, so a write that was acknowledged and then lost would show.

import { useEffect, useState } from 'preact/hooks';
import { isRefusal, messageOf } from '../../api/errors';
import { received, requestOk } from '../../api/request';

export const BUCKET = 'playground';
const PAUSE_MS = 100;
const TIMEOUT_MS = 5_000;
/** Well within the key's lifetime of an hour. */
const RUN_MS_MAX = 600_000;

export interface Tally {
  acknowledged: number;
  /** Attempts that ended in an error. Some of them may have been written. */
  failed: number;
  lost: number;
  /** The longest time without an acknowledged write. */
  longestMillis: number;
  /** The number that the last answer named. */
  stored: number;
  /** Why the writes have stopped. */
  refusal?: string;
}

export const EMPTY: Tally = { acknowledged: 0, failed: 0, lost: 0, longestMillis: 0, stored: 0 };

/** The tally after an attempt that was answered with `stored`, or failed. */
export function tallied(tally: Tally, stored: number | undefined, waitedMillis: number): Tally {
  const longestMillis = Math.max(tally.longestMillis, waitedMillis);
  if (stored === undefined) return { ...tally, longestMillis, failed: tally.failed + 1 };
  const lost = tally.lost + Math.max(0, tally.stored + 1 - stored);
  return { ...tally, longestMillis, stored, lost, acknowledged: tally.acknowledged + 1 };
}

async function increment(key: string): Promise<number> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const response = await requestOk(`/kv/${BUCKET}/${key}?by=1&ttl=PT1H`, { method: 'POST', signal });
  return received(response.json());
}

/** The writes end when the component goes. */
export function useTestWrites() {
  const [isRunning, setRunning] = useState(false);
  const [tally, setTally] = useState<Tally>();
  useEffect(() => {
    if (!isRunning) return;
    let isCurrent = true;
    const key = `test-writes-${crypto.getRandomValues(new Uint32Array(1))[0]}`;
    const run = async () => {
      let own = EMPTY;
      let waitingSince: number | undefined;
      setTally(own);
      for (const end = Date.now() + RUN_MS_MAX; isCurrent && !own.refusal && Date.now() < end;) {
        waitingSince ??= performance.now();
        const stored = await increment(key).catch(error => {
          if (isRefusal(error)) own = { ...own, refusal: messageOf(error) };
          return undefined;
        });
        own = tallied(own, stored, performance.now() - waitingSince);
        if (stored !== undefined) waitingSince = undefined;
        if (isCurrent) setTally(own);
        await new Promise(resolve => setTimeout(resolve, PAUSE_MS));
      }
      if (isCurrent) setRunning(false);
    };
    void run();
    return () => {
      isCurrent = false;
    };
  }, [isRunning]);
  return { tally, isRunning, setRunning };
}
