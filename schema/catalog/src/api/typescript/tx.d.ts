/** The transaction of one call. */
export interface Tx {
  /** Runs an operation under the caller's rules. Gives its `data`, or throws an {@link OperationError}. */
  run<Document extends string>(document: Document, ...variables: Variables<Document>): Promise<Data<Document>>;
  /** As `run`, under no rules. */
  admin<Document extends string>(document: Document, ...variables: Variables<Document>): Promise<Data<Document>>;
  /** The caller; null without a credential, and in jobs and hooks. */
  readonly user: User | null;
  /** The transaction's time, as a `DateTime`. In a query only with `@function(clock:)`, and rounded down to it. */
  readonly now: string;
  /** 128 random bits in hexadecimal, fit for a secret. Not in a query. */
  token(): string;
  /** Rolls the transaction back, even if it is caught. The client gets the code `REJECTED`. */
  fail(reason: string, message?: string): never;
  /** Calls an export once, in a transaction of its own, after a delay like "PT30M" or at a time. A past one is now. */
  later(name: string, argument?: unknown, when?: string | Date | JobOptions): void;
  /** Deletes the job of this key, unless it has run. */
  cancel(key: string): void;
  /** Sends a request after the commit, at least once, to a destination of the node's configuration. */
  send(destination: string, request?: Request): void;
  /** The public values of the node's configuration. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Stands for a secret in the `json`, `form`, `multipart`, `query` or `headers` of a request. The sender puts it in. */
  secret(name: string, options?: { prefix?: string }): Secret;
  /** The HMAC of a text under a secret. The defaults are SHA-256 and hexadecimal. */
  sign(name: string, text: string, options?: { algorithm?: Hash; encoding?: "hex" | "base64" | "base64url" }): string;
  /** A URL for one request to a destination with `s3`. A PUT needs its `length`. In a query only with `@function(clock:)`. */
  signUrl(destination: string, request: { method?: "GET" | "HEAD" | "PUT" | "DELETE"; path: string; length?: number; type?: string; query?: Record<string, string>; expires?: string }): string;
  /** Whether a signature, in hexadecimal or base64, is that of `text`. The defaults are HMAC-SHA256 and the hook's secret. */
  verify(text: string, signature: string | undefined | (string | undefined)[], options?: { algorithm?: Hash | "Ed25519"; secret?: string }): boolean;
  /** Whether `token` is the secret. */
  verifyToken(token: string | undefined, options?: { secret?: string }): boolean;
  /** In a hook: whether the header `Authorization` is the secret, or has it after `Bearer` or `Basic`. */
  verifyAuthorization(options?: { secret?: string }): boolean;
  /** In a hook: gives a secret of `readable_secrets` to a package's check. Throws unless that returns a true value. */
  verifyWith<Result>(check: (secret: string) => Result | Promise<Result>, options?: { secret?: string }): Promise<Result>;
  /** In a hook: chooses the response that follows the commit. Without `body`, it has the result as JSON. */
  respond(response: { status?: number; headers?: Fields<string | Jsonable>; body?: string | SearchParams }): void;
}

type Hash = "SHA-1" | "SHA-256" | "SHA-512";

declare const isSecret: unique symbol;
/** The result of `tx.secret`. It has no text. */
export interface Secret {
  readonly [isSecret]: true;
}

/** An object, or pairs in which a name may repeat: `Headers`, `URLSearchParams`, a `Map` or a list. */
type Fields<Value> = Record<string, Value> | Iterable<readonly [string, Value]>;
/** A `URL` or a `Date`. */
type Jsonable = { toJSON(): string };
/** `URLSearchParams`. */
type SearchParams = Iterable<[string, string]> & { getAll(name: string): string[] };
type FormValue = string | number | boolean | null | undefined | Secret | Jsonable | readonly FormValue[] | { [name: string]: FormValue };

export interface JobOptions {
  /** A Date, or the text of a `DateTime`. Not together with `delay`. */
  at?: Date | string;
  /** A duration like "PT30M". */
  delay?: string;
  /** The job replaces an earlier one of this key. Up to 256 bytes. */
  key?: string;
}

export interface User {
  /** The caller's record; null for an API key. */
  id: string | null;
  roles: string[];
  /** The claims of a JWT. */
  jwt: Record<string, any> | null;
}

export interface OperationError extends Error {
  /** That of the first error: "UNIQUE_VIOLATION". */
  code: string;
  extensions: Record<string, any>;
  errors: { message: string; path: (string | number)[]; extensions: Record<string, any> }[];
}

export interface Request {
  /** Default POST. */
  method?: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** Appended to the destination's URL. */
  path?: string;
  query?: Fields<FormValue>;
  /** It may have an `Idempotency-Key`. */
  headers?: Fields<string | Secret | Jsonable>;
  json?: unknown;
  /** Nested values are named as in `a[b][0]`, and null is empty. */
  form?: Fields<FormValue>;
  /** Any text. Give its `content-type` in `headers`, unless it is `URLSearchParams`. */
  body?: string | SearchParams;
  /** How `form` and `query` name the items of an array. The default is "indexed" if they are nested. */
  arrays?: "indexed" | "repeated";
  /** The export that gets the {@link Reply}. */
  then?: string;
  /** It is sent at most so many times. */
  attempts?: number;
  /** The export that gets a {@link GivenUp} if no answer reaches `then`. */
  onGiveUp?: string;
  /** Passed on to `then` and `onGiveUp`, and not sent. */
  context?: unknown;
}

/** The argument of a `then`. The names of headers are in lower case. */
export interface Reply<Context = any> {
  status: number;
  headers: Record<string, string | undefined>;
  /** Null if it is not UTF-8. */
  body: string | null;
  context: Context;
}

/** The argument of an `onGiveUp`. */
export interface GivenUp<Context = any> {
  /** Why its last attempt failed. It is meant for admins. */
  error: string;
  /** False if the destination has refused every attempt with a 4xx. */
  mayHaveSucceeded: boolean;
  context: Context;
}

/** The argument of a hook. The names of headers are in lower case. */
export interface HookRequest {
  method: string;
  /** The path and the query, as they were sent. */
  url: string;
  query: Record<string, string | undefined>;
  headers: Record<string, string | undefined>;
  body: string;
}

/** The argument of `@account(mail:)`. */
export interface Mail {
  to: string;
  /** The last three are notices, which `auth.mail_notices = false` turns off. */
  kind: "VERIFY" | "RESET" | "SIGN_IN" | "NEW_EMAIL" | "EMAIL_CHANGED" | "PASSKEY_ADDED" | "IDENTITY_ADDED" | "USE_PROVIDER";
  /** Empty for EMAIL_CHANGED and the kinds after it. */
  token: string;
  /** Eight digits, for SIGN_IN. */
  code?: string;
  /** The provider's name in the configuration, for IDENTITY_ADDED and USE_PROVIDER. */
  provider?: string;
}

/** What a trigger gets for one record. */
export type Change<Stored, Kind = "CREATED" | "UPDATED" | "DELETED"> = { kind: Kind; id: string; changedFields: string[] } & (
  | { kind: "CREATED"; before: null; after: Stored }
  | { kind: "UPDATED"; before: Stored; after: Stored }
  | { kind: "DELETED"; before: Stored; after: null; erased?: true }
);

/** An export of the module. */
export type Export<Argument, Result = any> = (argument: Argument, tx: Tx) => Result | Promise<Result>;

type Data<Document> = Document extends keyof Operations ? Operations[Document]["data"] : any;
type Variables<Document> = Document extends keyof Operations
  ? {} extends Operations[Document]["variables"]
    ? [variables?: Operations[Document]["variables"]]
    : [variables: Operations[Document]["variables"]]
  : [variables?: Record<string, unknown>];

declare global {
  interface Console {
    log(...values: any[]): void;
    warn(...values: any[]): void;
    error(...values: any[]): void;
  }
  var console: Console;
}
