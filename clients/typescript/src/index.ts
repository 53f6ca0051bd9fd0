export type { SessionStorage, SignedIn, User } from './account.js';
export type { Auth, Credentials, Entered, Methods, NewUser, ProviderOptions, ProviderResult } from './auth-types.js';
export { type Client, connect, type RequestOptions } from './client.js';
export type { Document, ResultOf, VariablesOf } from './document.js';
export {
  type ErrorCode,
  NetworkError,
  OutcomeUnknownError,
  type ResponseError,
  StorageError,
  type Violation,
  VivariumError,
} from './errors.js';
export type {
  ListResult,
  LiveListOptions,
  LiveListState,
  LiveOptions,
  LiveState,
  LiveStore,
  NodeOf,
  Optimistic,
  OptimisticEntry,
} from './live-types.js';
export type { Message } from './message.js';
export type { Observable, Observer, Operation, OperationResult } from './observable.js';
export type { Draft, Drafter, FailedWrite, OfflineOptions, OutboxState, StoredWrite, Writer } from './offline-types.js';
export type { Options, SessionState } from './session.js';
export type { Store } from './store.js';
export type { SubscribeOptions } from './subscription.js';
