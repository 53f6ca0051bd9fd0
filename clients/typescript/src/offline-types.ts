// The option `offline`, and the types of stored writes.

import type { StorageError } from './errors.js';
import type { Optimistic } from './live-types.js';

export interface OfflineOptions {
  /** How much the results and the writes of one user may take. Default: 50,000,000. */
  bytesMax?: number | undefined;
}

/** A write that is stored on this device. Its functions do not use `this`. */
export interface StoredWrite<Data = unknown, Variables = Record<string, unknown>> {
  /** Its idempotency key. */
  readonly id: string;
  /** The name that `db.write` was given. */
  readonly name: string;
  readonly variables: Variables;
  /** Waits for its commit, and returns its `data`. It throws if the write fails, or if the user changes first. */
  result(): Promise<Data>;
  /** Deletes it if it has failed. */
  dismiss(): Promise<void>;
}

export interface FailedWrite extends StoredWrite {
  /** An `OutcomeUnknownError` if it may have committed, a `StorageError` if the browser has lost it, or a `VivariumError`. */
  readonly error: Error;
}

/** The stored writes of the current user, from all tabs, in the order in which they were stored. */
export interface OutboxState {
  /** Whether they have not been read yet. */
  loading: boolean;
  waiting: readonly StoredWrite[];
  /** They stay until they are dismissed. */
  failed: readonly FailedWrite[];
  /** Why the client cannot store a result, or cannot read or update the stored writes, until that succeeds. */
  error?: StorageError | undefined;
}

/** What the optimistic function of a stored write gets beside its variables. */
export interface Draft {
  /** That of the stored write. It suits a record that has no id yet. */
  id: string;
  /** Takes what an entry of the option `optimistic` has. */
  change: {
    <Target>(...entry: Optimistic<Target>): void;
    <Target>(document: Target, change: Optimistic<Target>[2]): void;
  };
}

/** Makes the optimistic changes of a stored write. It is called again after a reload, and in other tabs. */
export type Drafter<Variables> = (variables: Variables, draft: Draft) => void;

/** Stores a write, and resolves as soon as it is stored. If it throws, the write is not sent. */
export type Writer<Data, Variables> = (variables: Variables) => Promise<StoredWrite<Data, Variables>>;
