/** What an action has in place of a transaction. */
export interface Ctx extends Pick<Tx, "user" | "now" | "token" | "env" | "secret" | "sign" | "signUrl"> {
  /** Sends a request once to a destination of the node's configuration. Throws a `FetchError` if no answer comes. */
  fetch(destination: string, request?: FetchRequest): Promise<FetchResponse>;
  /** Runs an export in a transaction of its own, as the same caller. Gives its result, or throws an {@link OperationError}. */
  call<Result = any>(name: string, argument?: unknown): Promise<Result>;
  /** The bytes of an upload, or of a stored file that the caller may read. Otherwise throws an {@link OperationError}. */
  readFile(file: FileSource): Promise<Uint8Array>;
  /** Ends the action, even if it is caught. The client gets the code `REJECTED`. Earlier calls stay committed. */
  fail(reason: string, message?: string): never;
}

/** The value of an `Upload` argument, or a `File` with its `url`. */
export type FileSource =
  | { name: string; type?: string; base64?: string; size?: number; sha256?: string }
  | { url: string; name?: string };

type Bytes = ArrayBuffer | ArrayBufferView;
type PartValue = string | number | boolean | null | undefined | Secret | Jsonable | FileSource | Bytes;

/** The options of `ctx.fetch`. */
export interface FetchRequest extends Omit<Request, "body" | "then" | "context" | "attempts" | "onGiveUp"> {
  /** A file is sent with its own type, unless `headers` has a `content-type`. */
  body?: string | SearchParams | FileSource | Bytes;
  /** The fields of a `multipart/form-data` body. A list repeats its name, and null is empty. */
  multipart?: Fields<PartValue | readonly PartValue[]>;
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
