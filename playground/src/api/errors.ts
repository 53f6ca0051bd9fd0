//! What can go wrong between the page and the server, in words that say what to do.

export interface Place {
  line: number;
  column: number;
}

/** An error of an answer, as the server writes it. */
export interface GraphQLFault {
  message: string;
  locations?: Place[];
  path?: (string | number)[];
  extensions?: {
    code?: string;
    /** Tells an error from others with its code. */
    kind?: string;
    /** Of `INVALID_VARIABLE`: the variable's path, and the rest of the message. */
    variable?: string;
    problem?: string;
    retryable?: boolean;
    requestId?: string;
    inputPath?: (string | number)[];
    /** The fields of the record that it is about. */
    fields?: string[];
    /** Of `INVALID_CURSOR`: the collection whose history is too short. */
    collection?: string;
    /** Of `INVALID_CURSOR`: the oldest version that can be read. */
    oldest?: string;
    /** Of `REJECTED`: the first argument of `tx.fail`. */
    reason?: string;
    /** Of `FUNCTION_FAILED`, for admins and under --dev. */
    stack?: string[];
    /** What the function wrote to the console before it failed. */
    logs?: string[];
  };
}

/** No answer came: the message is a sentence for the person in front of the page. */
export class NoAnswer extends Error {
  constructor(cause?: unknown) {
    super('The server did not respond. Your text is kept. Try again when the connection is back.', { cause });
  }
}

let notice = () => {};

/** Calls `listener` whenever a request gets no answer. */
export const whenUnanswered = (listener: () => void): void => {
  notice = listener;
};

/** The error of a request that got no answer. */
export function unanswered(cause: unknown): NoAnswer {
  notice();
  return new NoAnswer(cause);
}

/** An answer came that is not one of Vivarium's. */
export class StrangeAnswer extends Error {
  constructor(status: number, text: string) {
    const begin = text.trim().slice(0, 120);
    super(`The response (status ${status}) did not come from Vivarium${begin ? `: ${begin}` : '.'}`);
  }
}

/** A request was not sent: a browser reads a chosen file only while it is unchanged. */
export class UnreadableFile extends Error {
  constructor(name: string) {
    super(`${name} has changed or moved since you chose it. Choose it again.`);
  }
}

/** The server answered with an error status and its own message. */
export class Refusal extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

/** Whether the server refused a request for a reason that a retry does not change. */
export const isRefusal = (error: unknown): error is Refusal =>
  error instanceof Refusal && [400, 401, 403, 404].includes(error.status);

/** Whether the server answered that it cannot serve now: it has no leader, for instance. */
export const isUnavailable = (error: unknown): boolean =>
  error instanceof Refusal ? error.status === 503 : hasCode(error, 'UNAVAILABLE');

export const hasCode = (error: unknown, code: string): boolean =>
  error instanceof AdminFault && error.faults.some(fault => fault.extensions?.code === code);

/** The control plane refused a request. */
export class AdminFault extends Error {
  constructor(readonly faults: GraphQLFault[]) {
    super(faults.map(fault => fault.message).join(' '));
  }
}

/** Whether a request ended because somebody cancelled it. */
export const isCancelled = (error: unknown): boolean => error instanceof DOMException && error.name === 'AbortError';

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Whether a request that failed may have been carried out: the connection broke, or a proxy gave up. */
export const isUnanswered = (error: unknown): boolean => error instanceof NoAnswer || error instanceof StrangeAnswer;

/** What went wrong, without the advice to try again. */
export const reasonOf = (error: unknown): string =>
  error instanceof NoAnswer ? 'The server did not respond.' : messageOf(error);

/** Like `messageOf`, for a request that writes. */
export const messageOfWrite = (error: unknown): string =>
  isUnanswered(error)
    ? `${reasonOf(error)} The change may or may not have been made. Check before you try again.`
    : messageOf(error);
