//! The preview of the mutation that a component would send now. It never returns that of an earlier one.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { messageOf } from '../../api/errors';
import { bodyOf, type Operation } from '../../api/http';
import { returned } from '../../state/server';
import { isAdmin } from '../../state/session';
import { loadPreview, type Shown } from './shown';

export interface Previewed {
  preview?: Shown;
  error?: string;
  isLoading: boolean;
}

interface Options {
  /** The time for which the mutation must stay the same. */
  delayMs?: number;
  /** Another number previews the same mutation again. */
  round?: number;
}

/** Empty without a mutation, and for callers other than admins, whom the server gives no preview. */
export function usePreview(wanted: Operation | undefined, { delayMs = 0, round = 0 }: Options = {}): Previewed {
  const operation = isAdmin.value ? wanted : undefined;
  const key = useMemo(() => operation && `${round} ${bodyOf(operation)}`, [operation, round]);
  const [state, setState] = useState<{ key?: string; preview?: Shown; error?: string }>({});
  useEffect(() => {
    if (!operation) return;
    const controller = new AbortController();
    const { signal } = controller;
    const load = () =>
      loadPreview(operation, signal).then(
        preview => signal.aborted || setState({ key, preview }),
        error => signal.aborted || setState({ key, error: messageOf(error) }),
      );
    const timer = setTimeout(load, delayMs);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [key, returned.value]);
  if (key === undefined || state.key !== key) return { isLoading: key !== undefined };
  return { preview: state.preview, error: state.error, isLoading: false };
}
