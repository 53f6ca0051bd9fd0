//! A value that a component loads from the server, and loads again after a reconnection.

import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import { messageOf } from '../api/errors';
import { returned } from '../state/server';

export interface Loaded<T> {
  value?: T;
  error?: string;
  reload(): void;
}

const generation = signal(0);

/** Loads every value again, after a change whose own dialog is gone. */
export function reloadAll(): void {
  generation.value += 1;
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
  }, [...inputs, reloads, returned.value, generation.value]);
  return { ...state, reload: () => setReloads(count => count + 1) };
}
