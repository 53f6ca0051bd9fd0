//! A value that is loaded again and again while its page is in sight. After a failure the last value stays.

import { useEffect, useState } from 'preact/hooks';
import { hasCode, messageOf, NoAnswer } from '../../api/errors';
import type { Loaded } from '../../ui/useLoaded';

const INTERVAL_MS = 2_000;
const TIMEOUT_MS = 10_000;

export function usePolled<T>(load: (signal: AbortSignal) => Promise<T>): Loaded<T> {
  const [state, setState] = useState<{ value?: T; error?: string }>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const poll = async () => {
      try {
        const value = document.hidden ? undefined : await load(AbortSignal.timeout(TIMEOUT_MS));
        if (isCurrent && value) setState({ value });
      } catch (failure) {
        const error = failure instanceof NoAnswer ? 'The server does not respond.' : messageOf(failure);
        if (isCurrent) setState(({ value }) => ({ value, error }));
        // A rejected credential is not sent again: the server limits the failed attempts of an address.
        if (hasCode(failure, 'UNAUTHENTICATED')) return;
      }
      if (isCurrent) timer = setTimeout(poll, INTERVAL_MS);
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [reloads]);
  return { ...state, reload: () => setReloads(count => count + 1) };
}
