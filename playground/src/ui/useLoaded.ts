//! A value that a component loads from the server, and loads again after a reconnection.

import { useEffect, useState } from 'preact/hooks';
import { messageOf } from '../api/errors';
import { returned } from '../state/server';

export interface Loaded<T> {
  value?: T;
  error?: string;
  reload(): void;
}

export function useLoaded<T>(load: () => Promise<T>, inputs: readonly unknown[] = []): Loaded<T> {
  const [state, setState] = useState<{ value?: T; error?: string }>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    let isCurrent = true;
    load().then(
      value => isCurrent && setState({ value }),
      error => isCurrent && setState({ error: messageOf(error) }),
    );
    return () => {
      isCurrent = false;
    };
  }, [...inputs, reloads, returned.value]);
  return { ...state, reload: () => setReloads(count => count + 1) };
}
