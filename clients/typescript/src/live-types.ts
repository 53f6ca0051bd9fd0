// The options and the states of live stores, and the types that follow from a document's.

import type { Document } from './document.js';
import type { Store } from './store.js';

export interface LiveOptions<Value> {
  /** Shown until the first result arrives, such as what `first` returned on a server. */
  initial?: Value | undefined;
  /** The store does not subscribe, and stays empty. */
  skip?: boolean | undefined;
}

export interface LiveListOptions<Node> extends LiveOptions<ListResult<Node>> {
  /** From 1 to 500. Default: 20. */
  pageSize?: number | undefined;
}

export interface LiveState<Data> {
  /** The newest result. It stays during an outage and after an error. */
  data: Data | undefined;
  error: Error | undefined;
  /** Whether it has neither a result nor an error yet. */
  loading: boolean;
  /** With the option `offline`: true while the result is the one that was stored on the device. */
  stale?: boolean;
  /** Subscribes anew after an error that has ended the subscription. */
  retry(): void;
}

export interface LiveListState<Node> extends ListResult<Node>, Omit<LiveState<never>, 'data'> {
  loadingMore: boolean;
  /** Adds a page. It does nothing if there are no more, or while one is loading. */
  loadMore(): void;
}

export interface LiveStore<State, Value> extends Store<State> {
  /** The state before any result, which a server renders. */
  readonly initial: State;
  /** Subscribes until there is a result, and returns it. It returns a stale one only while the client is offline. */
  first(): Promise<Value>;
}

/** A document, its variables, and a pure function from its result to the expected one. For a live list, of its nodes. */
export type Optimistic<Target> = readonly [
  document: Target,
  variables: Typed<Target>['variables'],
  change: (current: Typed<Target>['value']) => Typed<Target>['value'],
];

/** An entry of the option `optimistic`. Without variables, it changes the results of its document for any variables. */
export type OptimisticEntry<Target> = Optimistic<Target> | readonly [document: Target, change: Optimistic<Target>[2]];

type Typed<Target> = [Target] extends [Document<infer Data, infer Variables>]
  ? IsPaged<keyof Variables> extends true
    ? { variables: ListVariables<Variables>; value: NodeOf<Data>[] }
    : { variables: Variables; value: Data }
  : never;
type IsPaged<Names> = string extends Names ? false : 'first' | 'after' | 'before' extends Names ? true : false;

export interface ListResult<Node> {
  nodes: Node[];
  hasMore: boolean;
}

/** The type of the nodes of the connection in a result. Among several, those count whose edges have a cursor. */
export type NodeOf<Data> = [NodesUnder<Data, { cursor: unknown }>] extends [never]
  ? NodesUnder<Data, unknown>
  : NodesUnder<Data, { cursor: unknown }>;

type NodesUnder<Data, Wanted> = unknown extends Data
  ? unknown
  : Data extends { edges: readonly (infer Edge)[] }
    ? Edge extends Wanted & { node: infer Node }
      ? Node
      : never
    : Data extends readonly unknown[]
      ? never
      : Data extends object
        ? { [Key in keyof Data]-?: NodesUnder<Data[Key], Wanted> }[keyof Data]
        : never;

export type ListVariables<Variables> = Omit<Variables, 'first' | 'after' | 'before'>;
