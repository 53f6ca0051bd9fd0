// The stores of a client's live queries and lists, and the optimistic writes that change them.
// Invariant: a store holds nothing while nobody listens, and never shows what was read for another user.

import { type Document, textOf } from './document.js';
import type { Progress } from './fetch.js';
import { canonical, parse } from './json.js';
import { PAGE_SIZE, PAGE_SIZE_MAX } from './limits.js';
import { liveQuery, type Snapshot } from './live-query.js';
import { type Change, type LiveResult, liveResult, type Start } from './live-result.js';
import type { ListResult, LiveListOptions, LiveOptions, LiveState, LiveStore, OptimisticEntry } from './live-types.js';
import { withStoredResult } from './offline.js';
import { isPaged, PAGED_FORM, pagedSource } from './paged.js';
import type { Session } from './session.js';
import { isolate } from './store.js';
import { encodeSubscription } from './subscription.js';

const EMPTY: Snapshot = {};

type AnyDocument = Document<unknown, never>;

/** What the stores of one client share. */
export interface Stores {
  session: Session;
  results: Map<string, LiveResult>;
  /** The changes of writes without an outcome, for stores that start meanwhile. */
  pending: Set<Change>;
  /** The generation of the user for whom each `initial` was first given. */
  owners: WeakMap<object, number>;
}

interface Kind<State, Value> {
  /** Names the stores that share a result. */
  key: string;
  /** Names the stores that an optimistic write changes. */
  target: string;
  start: Start;
  /** The members of a state that only this kind has. */
  stateOf(value: Value | undefined, loadingMore: boolean): State;
}

export function keyOf(document: AnyDocument, variables: unknown): string {
  return canonical([textOf(document), variables ?? {}]);
}

export function storesOf(session: Session): Stores {
  const results = new Map<string, LiveResult>();
  const pending = new Set<Change>();
  session.account.onUserChange = () => {
    pending.clear();
    // A listener of one store may read another.
    for (const result of [...results.values()]) result.cell.value = EMPTY;
    for (const result of [...results.values()]) result.reset();
  };
  return { session, results, pending, owners: new WeakMap() };
}

export function queryStore<Data>(
  stores: Stores,
  document: AnyDocument,
  variables: unknown,
  options: LiveOptions<Data>,
) {
  const key = keyOf(document, variables);
  const body = encodeSubscription(document, variables);
  return store(stores, options, {
    key,
    target: key,
    start: onChange => liveQuery(stores.session, body, onChange),
    stateOf: data => ({ data }),
  });
}

export function listStore<Node>(stores: Stores, document: AnyDocument, given: unknown, options: LiveListOptions<Node>) {
  const { pageSize = PAGE_SIZE } = options;
  // A copy, since later pages must not see changes that the app makes to its object.
  const { query, variables } = parse(encodeSubscription(document, given)) as { query: string; variables?: object };
  if (!isPaged(query)) throw new TypeError(PAGED_FORM);
  if (!(pageSize >= 1 && pageSize <= PAGE_SIZE_MAX)) {
    throw new RangeError(`\`pageSize\` must be 1 to ${PAGE_SIZE_MAX}.`);
  }
  const target = `list${keyOf(document, given)}`;
  const key = pageSize + target;
  const loadMore = () => stores.results.get(key)?.source.loadMore?.();
  const bodyOf = (page: object) => encodeSubscription(query, { ...variables, ...page });
  return store(stores, options, {
    key,
    target,
    start: onChange => pagedSource(stores.session, bodyOf, pageSize, onChange),
    stateOf: (value = { nodes: [], hasMore: false }, loadingMore) => ({ ...value, loadingMore, loadMore }),
  });
}

export function changeOf(update: OptimisticEntry<Document>): Change {
  const [document, variables] = update;
  const apply = update.length === 3 ? update[2] : update[1];
  // All keys of a document begin alike.
  const target = update.length === 3 ? keyOf(document, variables) : keyOf(document, {}).slice(0, -'{}]'.length);
  const toNodes = (list: ListResult<unknown>) => ({ ...list, nodes: apply(list.nodes) });
  return isPaged(textOf(document)) ? { target: `list${target}`, apply: toNodes } : { target, apply };
}

export function offer({ results }: Stores, changes: Change[]): void {
  for (const result of [...results.values()]) result.take(changes);
}

/** Shows the changes of a write, until it has failed or the results include it. */
export function showChanges(stores: Stores, updates: readonly OptimisticEntry<Document>[]): Progress {
  const { pending } = stores;
  const changes = updates.map(changeOf);
  for (const change of changes) pending.add(change);
  offer(stores, changes);
  return {
    onSend() {
      for (const change of changes) Object.assign(change, { isInFlight: true, sentAtMs: Date.now() });
    },
    onEnd(version) {
      for (const change of changes) Object.assign(change, { isInFlight: false, version });
      offer(
        stores,
        changes.filter(change => pending.delete(change)),
      );
    },
  };
}

function store<State, Value>(
  stores: Stores,
  { initial, skip }: LiveOptions<Value>,
  kind: Kind<State, Value>,
): LiveStore<State & Omit<LiveState<Value>, 'data'>, Value> {
  const { account, state } = stores.session;
  // A component that is mounted again, or no longer skips, passes the same `initial` to a new store.
  const generation = stores.owners.get(Object(initial)) ?? account.generation;
  stores.owners.set(Object(initial), generation);
  const result = () => stores.results.get(kind.key);
  const retry = () => result()?.source.restart();
  const stateOf = ({ value, error, loadingMore, stale }: Snapshot) => {
    if (initial && !skip && generation === account.generation && (!value || stale)) {
      value = initial;
      stale = false;
    }
    const own = kind.stateOf(value as Value | undefined, !error && !!loadingMore);
    return { ...own, error, loading: !skip && !value && !error, retry, ...(stale && { stale }) };
  };
  let last: [Snapshot, number, ReturnType<typeof stateOf>] = [EMPTY, account.generation, stateOf(EMPTY)];
  const get = () => {
    const snapshot = (!skip && result()?.cell.value) || EMPTY;
    if (snapshot !== last[0] || account.generation !== last[1])
      last = [snapshot, account.generation, stateOf(snapshot)];
    return last[2];
  };
  return {
    initial: last[2],
    get,
    subscribe(listener) {
      const notify = () => listener(get());
      const unwatch = skip ? () => {} : watch(stores, kind, notify);
      isolate(notify);
      return unwatch;
    },
    first: () =>
      new Promise((resolve, reject) => {
        const check = () => {
          const { value, error, stale } = result()?.cell.value ?? EMPTY;
          if (error) reject(error);
          else if (value && (!stale || state.value.status === 'offline')) resolve(value as Value);
          else return;
          unwatch();
          unwatchStatus();
        };
        const unwatchStatus = state.watch(check);
        const unwatch = watch(stores, kind, check);
        check();
      }),
  };
}

function watch(
  { session, results, pending }: Stores,
  { key, target, start }: Kind<unknown, never>,
  listener: () => void,
) {
  const result = results.get(key) ?? liveResult(session, target, withStoredResult(session, key, start));
  if (!results.get(key)) result.take(pending);
  // The cause of an error may be gone when a component is mounted again.
  if (!result.cell.listeners.size && result.cell.value.error) result.source.restart();
  results.set(key, result);
  const unwatch = result.cell.watch(listener);
  return () => {
    unwatch();
    // A component that is mounted again at once, as in React's StrictMode, keeps its result.
    setTimeout(() => {
      if (result.cell.listeners.size || results.get(key) !== result) return;
      result.stop();
      results.delete(key);
    });
  };
}
