/** The transaction of one call. */
export interface Tx {
  /** Runs an operation under the caller's rules. Gives its `data`, or throws an {@link OperationError}. */
  run<Document extends string>(document: Document, ...variables: Variables<Document>): Promise<Data<Document>>;
  /** As `run`, under no rules. */
  admin<Document extends string>(document: Document, ...variables: Variables<Document>): Promise<Data<Document>>;
  /** The caller; null without a credential, and in jobs and hooks. */
  readonly user: User | null;
  /** The transaction's time, as a `DateTime`. Not in a query. */
  readonly now: string;
  /** 128 random bits in hexadecimal, fit for a secret. Not in a query. */
  token(): string;
  /** Rolls the transaction back, even if it is caught. The client gets the code `REJECTED`. */
  fail(reason: string, message?: string): never;
  /** Calls an export once, in a transaction of its own, after a delay like "PT30M". */
  later(name: string, argument?: unknown, delay?: string): void;
  /** Sends a request after the commit, at least once, to a destination of the node's configuration. */
  send(destination: string, request?: Request): void;
  /** In a hook: whether `signature`, in hexadecimal or base64, is the HMAC-SHA256 of `text` under its secret. */
  verify(text: string, signature: string | undefined): boolean;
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
  headers?: Record<string, string>;
  json?: unknown;
  form?: Record<string, string | number | boolean | (string | number | boolean)[]>;
  /** The export that gets the {@link Reply}. */
  then?: string;
  /** Passed on to `then`, and not sent. */
  context?: unknown;
}

/** The argument of a `then`. */
export interface Reply<Context = any> {
  status: number;
  /** Null if it is not UTF-8, or longer than 256 KiB. */
  body: string | null;
  context: Context;
}

/** The argument of a hook. The names of headers are in lower case. */
export interface HookRequest {
  headers: Record<string, string | undefined>;
  body: string;
}

/** The argument of `@account(mail:)`. */
export interface Mail {
  to: string;
  kind: "VERIFY" | "RESET";
  token: string;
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
