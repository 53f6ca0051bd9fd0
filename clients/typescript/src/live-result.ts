// The result that all equal stores share: that of their source, under the changes of optimistic writes.
// Invariant: a change is applied only to results that cannot include its write, so nothing shows twice.

import { CONFIRMATION_MS } from './limits.js';
import type { Snapshot, Source } from './live-query.js';
import type { Session } from './session.js';
import { Cell, isolate } from './store.js';

/** What an optimistic write does to the results of one document. */
export interface Change {
  /** The target of the results that it changes, or the beginning that their targets share. */
  target: string;
  apply(value: unknown): unknown;
  isInFlight?: boolean;
  /** When the write was first sent. Absent for a stored write, which no stored result includes while it is in flight. */
  sentAtMs?: number;
  /** Set when the write has ended: the version of its commit, or 0 if it has failed. */
  version?: bigint;
}

export type Start = (onChange: () => void) => Source;

export interface LiveResult {
  cell: Cell<Snapshot>;
  source: Source;
  /** Starts over for another user. */
  reset(): void;
  /** Takes up those of these changes that are meant for it, or their ends. */
  take(changes: Iterable<Change>): void;
  stop(): void;
}

export function liveResult(session: Session, target: string, start: Start): LiveResult {
  const cell = new Cell<Snapshot>({});
  const changes = new Set<Change>();
  let shown: Snapshot = {};
  /** The newest version known at the last restart, which the next result includes. */
  let requested = 0n;

  const publish = () => {
    const { snapshot } = result.source;
    // While a write is in flight, nothing tells whether a result of the server includes it.
    if (snapshot.stale || ![...changes].some(change => change.isInFlight)) shown = snapshot;
    let { value, version = 0n } = shown;
    for (const change of changes) {
      if (change.version !== undefined && change.version <= version) changes.delete(change);
      else if (value && !mayInclude(shown, change)) {
        isolate(() => {
          value = change.apply(value);
        });
      }
    }
    cell.set({ ...shown, value, error: snapshot.error });
  };
  const confirm = (change: Change, version: bigint) => {
    if (!changes.has(change) || version <= requested) return;
    requested = session.version ?? version;
    result.source.restart();
  };
  const result: LiveResult = {
    cell,
    source: start(publish),
    stop() {
      result.source.stop();
      changes.clear();
    },
    reset() {
      result.stop();
      result.source = start(publish);
      publish();
    },
    take(offered) {
      const own = [...offered].filter(change => target.startsWith(change.target));
      for (const change of own) {
        const { version } = change;
        changes.add(change);
        if (version) setTimeout(() => confirm(change, version), CONFIRMATION_MS);
      }
      if (own.length) publish();
    },
  };
  return result;
}

/** Whether it is a stored result that some tab received after the write in flight was sent. */
function mayInclude({ receivedAtMs = 0 }: Snapshot, { isInFlight, sentAtMs = Infinity }: Change): boolean {
  return Boolean(isInFlight) && receivedAtMs > sentAtMs;
}
