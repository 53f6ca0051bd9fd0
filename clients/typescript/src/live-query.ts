// A live query as the source of a store.

import { type ResponseErrors, VivariumError } from './errors.js';
import type { Session } from './session.js';
import { subscribe } from './subscription.js';

/** What a source knows. After a failure it keeps its last value. */
export interface Snapshot<Value = unknown> {
  value?: Value | undefined;
  /** The newest version that the value reflects. */
  version?: bigint | undefined;
  error?: Error | undefined;
  loadingMore?: boolean;
  /** The value was stored on the device. */
  stale?: boolean;
  /** Of a stored value: when it came from the server. */
  receivedAtMs?: number;
}

export interface Source<Value = unknown> {
  snapshot: Snapshot<Value>;
  /** Subscribes anew, which gives a result at the newest version even if it has not changed. */
  restart(): void;
  stop(): void;
  loadMore?(): void;
}

/** `onChange` is never called synchronously. */
export function liveQuery(session: Session, body: string, onChange: () => void): Source {
  let controller: AbortController | undefined;
  const stop = () => controller?.abort();
  const restart = async () => {
    stop();
    controller = new AbortController();
    const { signal } = controller;
    const report = (changed: Snapshot) => {
      if (signal.aborted) return;
      source.snapshot = { ...source.snapshot, ...changed };
      onChange();
    };
    const onStall = (error: Error) => report({ error });
    try {
      // Reading the session can reveal another user, at which all stores start over.
      await undefined;
      for await (const { data, errors, version, token } of subscribe(session, body, {
        signal,
        onStall,
        isLive: true,
      })) {
        if (token !== version) throw new TypeError('Read a change stream with `subscribe`.');
        const error = errors && new VivariumError(errors as ResponseErrors, data);
        report({ value: data, version: BigInt(version), error });
      }
    } catch (error) {
      onStall(error as Error);
    }
  };
  const source: Source = { snapshot: {}, restart, stop };
  restart();
  return source;
}
