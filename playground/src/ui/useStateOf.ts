//! State that belongs to a subject, and ends with it.

import { useMemo, useRef, useState } from 'preact/hooks';

/** Undefined until it is set, and again when the subject changes, also if an earlier subject returns. */
export function useStateOf<T>(subject: unknown): [T | undefined, (value: T | undefined) => void] {
  const owner = useMemo(() => ({}), [subject]);
  const [state, setState] = useState<{ owner: object; value?: T }>();
  const latest = useRef(owner);
  latest.current = owner;

  // A late response about an earlier subject must not replace the state of this one.
  const set = (value: T | undefined) => {
    if (latest.current === owner) setState({ owner, value });
  };
  return [state?.owner === owner ? state.value : undefined, set];
}
