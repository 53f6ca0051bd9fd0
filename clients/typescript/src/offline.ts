// What the option `offline` needs before its code has loaded. That code begins in `device.ts`.

import { StorageError } from './errors.js';
import type { Snapshot, Source } from './live-query.js';
import type { Start } from './live-result.js';
import type { Stores } from './live-stores.js';
import type { Drafter, OutboxState, StoredWrite } from './offline-types.js';
import type { Session } from './session.js';
import { encodeBody } from './upload.js';

export const NO_WRITES: OutboxState = { loading: false, waiting: [], failed: [] };

export function loadDevice(stores: Stores): void {
  const { session } = stores;
  const { account, outbox, writes } = session;
  const user = account.value?.user.id;
  const barrier = writes.joinStored();
  outbox.value = { ...NO_WRITES, loading: true };
  session.device = import('./device.js')
    .then(({ Device }) => new Device(stores, barrier, user))
    .catch(cause => {
      throw new StorageError(cause.message, { cause });
    });
  session.device.catch(error => {
    writes.leave(barrier);
    outbox.set({ ...NO_WRITES, error });
  });
}

export function writer(session: Session, name: string, query: string, drafter: Drafter<never> | undefined) {
  const { account, device, writes } = session;
  // A call of the writer reports the failure.
  device?.then(
    loaded => loaded.define(name, drafter),
    () => {},
  );
  return async (variables: unknown): Promise<StoredWrite> => {
    if (!device) throw new TypeError('A queued mutation needs the `offline` option.');
    account.read();
    const { generation } = account;
    const body = encodeBody({ query, variables });
    const place = writes.join();
    session.countWrites();
    try {
      return await (await device).add({ name, body, generation, place });
    } catch (error) {
      writes.leave(place);
      session.countWrites();
      throw error;
    }
  };
}

/** Makes a source begin with its stored result, and store its later ones. Without a device they pass unchanged. */
export function withStoredResult({ device }: Session, key: string, start: Start): Start {
  if (!device) return start;
  return onChange => {
    let isStopped = false;
    const show = (snapshot: Snapshot) => {
      if (isStopped) return;
      source.snapshot = snapshot;
      onChange();
    };
    const gate = device.then(
      loaded => loaded.gate(key, show),
      () => show,
    );
    const live = start(() => {
      const { snapshot } = live;
      gate.then(pass => isStopped || pass(snapshot));
    });
    const source: Source = {
      snapshot: {},
      restart: () => live.restart(),
      loadMore: () => live.loadMore?.(),
      stop() {
        isStopped = true;
        live.stop();
      },
    };
    return source;
  };
}
