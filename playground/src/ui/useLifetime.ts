//! Work that a component has begun must not act in its name once it is gone.

import { useLayoutEffect, useMemo } from 'preact/hooks';

/** Aborted when the component goes. */
export function useLifetime(): AbortSignal {
  const controller = useMemo(() => new AbortController(), []);
  useLayoutEffect(() => () => controller.abort(), []);
  return controller.signal;
}
