//! The slowest operations of a history, each once.

import { languageOf, type Run } from '../../state/history';

const SHOWN_MAX = 30;

export interface SlowRun {
  /** Its slowest run. */
  run: Run;
  calls: number;
}

/** GraphQL operations that succeeded, slowest first; runs with the same text and name count as one. */
export function slowest(runs: readonly Run[]): SlowRun[] {
  const found = new Map<string, SlowRun>();
  for (const run of runs) {
    if (!run.ok || languageOf(run) !== 'graphql') continue;
    const key = `${run.name} ${run.query}`;
    const before = found.get(key);
    const slower = before && before.run.millis >= run.millis ? before.run : run;
    found.set(key, { run: slower, calls: (before?.calls ?? 0) + 1 });
  }
  return [...found.values()].sort((a, b) => b.run.millis - a.run.millis).slice(0, SHOWN_MAX);
}
