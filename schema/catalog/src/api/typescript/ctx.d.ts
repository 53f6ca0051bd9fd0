/** What an action has in place of a transaction. */
export interface Ctx extends Pick<Tx, "user" | "now" | "token" | "env" | "secret" | "sign" | "signUrl"> {
  /** Sends a request once to a destination of the node's configuration. Throws a `FetchError` if no answer comes. */
  fetch(destination: string, request?: Omit<Request, "then" | "context" | "attempts" | "onGiveUp">): Promise<FetchResponse>;
  /** Runs an export in a transaction of its own, as the same caller. Gives its result, or throws an {@link OperationError}. */
  call<Result = any>(name: string, argument?: unknown): Promise<Result>;
  /** Ends the action, even if it is caught. The client gets the code `REJECTED`. Earlier calls stay committed. */
  fail(reason: string, message?: string): never;
}

/** The answer to `ctx.fetch`. Its body can be read several times. */
export interface FetchResponse {
  readonly status: number;
  /** Whether the status is 2xx. */
  readonly ok: boolean;
  readonly headers: { get(name: string): string | null; has(name: string): boolean } & Iterable<[string, string]>;
  text(): Promise<string>;
  json(): Promise<any>;
  bytes(): Promise<Uint8Array>;
  arrayBuffer(): Promise<ArrayBuffer>;
}

/** The export of a field with `@action`. */
export type Action<Argument, Result = any> = (argument: Argument, ctx: Ctx) => Result | Promise<Result>;
