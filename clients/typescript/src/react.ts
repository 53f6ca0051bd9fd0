// React hooks over the stores of a client.

'use client';

import { useEffect, useMemo, useState, useSyncExternalStore } from 'react';
import type { Arguments, Client } from './client.js';
import type { Document } from './document.js';
import { keyOf } from './live-stores.js';
import type {
  ListVariables,
  LiveListOptions,
  LiveListState,
  LiveOptions,
  LiveState,
  LiveStore,
  NodeOf,
} from './live-types.js';
import { NO_WRITES } from './offline.js';
import type { OutboxState } from './offline-types.js';
import { NO_SESSION, type SessionState } from './session.js';

/** The signed-in user, the status of the connection, and the number of pending writes. A server renders no user. */
export function useSession(db: Client): SessionState {
  return useSyncExternalStore(db.session.subscribe, db.session.get, () => NO_SESSION);
}

/** The user's stored writes that wait or have failed. */
export function useOutbox(db: Client): OutboxState {
  return useSyncExternalStore(db.outbox.subscribe, db.outbox.get, () => NO_WRITES);
}

/** The result of `db.fileUrl`, once it is there. Each render renews a token that has become old. */
export function useFileUrl(db: Client, file: { url: string } | null | undefined): string | undefined {
  const [url, setUrl] = useState<string>();
  // Another user, or the network's return, renders again.
  useSession(db);
  useEffect(() => {
    if (file) db.fileUrl(file).then(setUrl, () => {});
  });
  return file && url?.includes(file.url) ? url : undefined;
}

/** The newest result of a live query. */
export function useLive<Data = unknown, Variables = Record<string, unknown>>(
  db: Client,
  document: Document<Data, Variables>,
  ...[variables, options]: Arguments<NoInfer<Variables>, LiveOptions<NoInfer<Data>>>
): LiveState<Data> {
  return useStore(db.live as Open<LiveState<Data>>, document, variables, options);
}

/** A live list with pages. The connection takes `$first`, `$after` and `$before`, which the hook sets. */
export function useLiveList<Data = unknown, Variables = Record<string, unknown>>(
  db: Client,
  document: Document<Data, Variables>,
  ...[variables, options]: Arguments<ListVariables<NoInfer<Variables>>, LiveListOptions<NodeOf<NoInfer<Data>>>>
): LiveListState<NodeOf<Data>> {
  return useStore(db.liveList as Open<LiveListState<NodeOf<Data>>>, document, variables, options);
}

type Settings = LiveOptions<unknown> & { pageSize?: number | undefined };
type Open<State> = (document: unknown, variables: unknown, options: Settings) => LiveStore<State, unknown>;

function useStore<State>(
  open: Open<State>,
  document: Document<unknown, never>,
  variables: unknown,
  options?: Settings,
) {
  const { initial, skip, pageSize } = options ?? {};
  const key = keyOf(document, variables);
  const [mounted] = useState({ open, key, initial });
  // biome-ignore lint/correctness/useExhaustiveDependencies: the key stands for objects that each render makes anew.
  const store = useMemo(() => {
    // A page that was rendered for one client and some variables must not show that result for others.
    const isOutdated = (open !== mounted.open || key !== mounted.key) && initial === mounted.initial;
    return open(document, variables, { initial: isOutdated ? undefined : initial, skip, pageSize });
  }, [open, key, skip, pageSize]);
  return useSyncExternalStore(store.subscribe, store.get, () => store.initial);
}
