// A stored write as IndexedDB holds it: a small state that changes, and large parts that are written once.
// Invariant: a row has all that is needed to send it, so a page of a later deploy sends it as it was made.

import { NetworkError, OutcomeUnknownError, type ResponseErrors, StorageError, VivariumError } from './errors.js';
import { parse } from './json.js';

/** A time by the device's clock, and by the server's if the page may read its header `Date`. */
export interface Moment {
  deviceMs: number;
  serverMs: number | undefined;
}

export interface Commit {
  version: bigint;
  storedAtMs: number;
}

export interface Failure {
  message: string;
  /** The server's, if it has responded. */
  errors: ResponseErrors | undefined;
  mayHaveCommitted: boolean;
  /** Whether the browser has lost the contents. */
  isLost?: boolean;
}

interface StoredFile {
  /** Where the operation has it, as in `variables.pictures.0`. */
  at: string;
  name: string;
  /** WebKit cannot store a `Blob` in a private window. The rows of 0.5.0 have one, which also has the type. */
  blob: ArrayBuffer | Blob;
  type?: string;
}

/** What a row has of the request. */
export interface Content {
  /** The document and the variables as JSON, with null for each file. */
  operation: string;
  files: StoredFile[];
}

export interface Parts extends Content {
  /** Of a committed write. */
  response?: string | undefined;
}

export interface State {
  /** Rises with each row, in all tabs. */
  position: number;
  /** The server, the database and the user. */
  owner: string;
  /** The idempotency key. */
  key: string;
  name: string;
  /** Whether its tab locks the key until earlier writes, which are not stored, have ended. */
  isHeld: boolean;
  /** The size of the parts. */
  bytes: number;
  attempts: number;
  /** When the first attempt began that may have committed. */
  doubtSince?: Moment | undefined;
  /**
   * The last attempt after which the server had no commit of it. Until the next one, it holds back no result.
   * `doubtSince` stays, because an attempt whose response was lost may still have been running.
   */
  absentAtAttempt?: number | undefined;
  commit?: Commit | undefined;
  failure?: Failure | undefined;
}

export type Row = State & Parts;
export type NewRow = Omit<Row, 'position'>;

export const isWaiting = (row: State): boolean => !row.commit && !row.failure;
export const isInDoubt = (row: State): boolean =>
  isWaiting(row) && row.doubtSince !== undefined && row.absentAtAttempt !== row.attempts;
export const bytesOf = (text: string): number => new Blob([text]).size;

/** Takes what `encodeBody` returns. Files are copied, because one on a disk may change before it is sent. */
export async function contentOf(body: string | FormData, bytesMax: number): Promise<Content & { bytes: number }> {
  if (typeof body === 'string') return { operation: body, files: [], bytes: bytesOf(body) };

  const operation = body.get('operations') as string;
  const places: Record<string, [string]> = JSON.parse(body.get('map') as string);
  const files: StoredFile[] = [];
  let bytes = bytesOf(operation);
  for (const [part, [at]] of Object.entries(places)) {
    const file = body.get(part) as File;
    bytes += file.size;
    if (bytes > bytesMax) throw new StorageError(`The write takes more than the ${bytesMax} bytes of the store.`);
    files.push({ at, name: file.name, blob: await file.arrayBuffer(), type: file.type });
  }

  const content = { operation, files, bytes };
  // A row that cannot be read would keep every later page from reading the others.
  operationOf(content);
  return content;
}

/** The operation of a row, with its files in their places. */
export function operationOf(row: Content): { variables?: Record<string, unknown> } {
  const operation = parse(row.operation) as Record<string, unknown>;
  for (const { at, name, blob, type = (blob as Blob).type } of row.files) {
    const names = at.split('.');
    const last = names.pop() as string;
    const parent = names.reduce((value, member) => value?.[member] as typeof value, operation);
    if (parent?.[last] !== null) throw new TypeError(`The file at ${at} is under a name with a dot.`);
    parent[last] = new File([blob], name, { type });
  }
  return operation;
}

/** Stands for a row whose contents cannot be read. If it was waiting, it has failed, so that the later ones go on. */
export function lostRow(state: State): Row {
  const row = { ...state, operation: '{}', files: [] };
  const message = 'The browser has lost the contents of this write. Make the change again.';
  const failure = { message, errors: undefined, mayHaveCommitted: state.doubtSince !== undefined, isLost: true };
  return isWaiting(state) ? { ...row, failure } : row;
}

export function failureOf(error: Error, { mayHaveCommitted }: Pick<Failure, 'mayHaveCommitted'>): Failure {
  const errors = error instanceof VivariumError ? error.errors : undefined;
  return { message: error.message, errors, mayHaveCommitted };
}

export function errorOfFailure(key: string, { message, errors, mayHaveCommitted, isLost }: Failure): Error {
  const error = errors ? new VivariumError(errors) : new (isLost ? StorageError : NetworkError)(message);
  return mayHaveCommitted ? new OutcomeUnknownError(key, error) : error;
}
