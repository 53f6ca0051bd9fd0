//! Asks for the cluster's state again and again while the page is in sight, one request at a time.

import { useEffect, useState } from 'preact/hooks';
import { loadCluster } from '../../api/cluster';
import { hasCode, messageOf, NoAnswer } from '../../api/errors';
import { reportOutage } from '../../state/server';
import type { Sample } from './progress';
import { topologyOf } from './topology';

/** Each request makes the server ask every other node. */
const INTERVAL_MS = 1_000;
/** The server waits 1.5 seconds for silent nodes. A longer silence is its own. */
const TIMEOUT_MS = 8_000;
/** Rates are averaged over these. */
const SAMPLES_MAX = 10;

export interface Samples {
  /** The newest last. They stay when a request fails. */
  samples: Sample[];
  isAdmin?: boolean;
  error?: string;
  refresh(): void;
}

export function useSamples(): Samples {
  const [state, setState] = useState<Omit<Samples, 'refresh'>>({ samples: [] });
  const [refreshes, setRefreshes] = useState(0);
  const refresh = () => setRefreshes(count => count + 1);
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      try {
        const report = await loadCluster(AbortSignal.timeout(TIMEOUT_MS));
        const sample = { topology: topologyOf(report), time: Date.now() };
        const isAdmin = report.caller.clusterAdmin;
        if (isCurrent && report.shards.nodes.length > 1) reportOutage(report.shards);
        if (isCurrent) setState(({ samples }) => ({ samples: [...samples, sample].slice(-SAMPLES_MAX), isAdmin }));
      } catch (failure) {
        const error =
          failure instanceof NoAnswer ? 'The node that serves this page does not respond.' : messageOf(failure);
        if (isCurrent) setState(last => ({ ...last, error }));
        // A rejected credential is not sent again: the server limits the failed attempts of an address.
        if (hasCode(failure, 'UNAUTHENTICATED')) return;
      }
      if (isCurrent && !document.hidden) timer = setTimeout(poll, INTERVAL_MS);
    };
    const wake = () => document.hidden || refresh();
    document.addEventListener('visibilitychange', wake);
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
      document.removeEventListener('visibilitychange', wake);
    };
  }, [refreshes]);
  return { ...state, refresh };
}
