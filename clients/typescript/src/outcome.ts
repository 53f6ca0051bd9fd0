// Decides what the response to one attempt says about a write.
// Invariant: only a response of Vivarium confirms a write or rules it out. A proxy may send anything after forwarding.

import { wasNotSent } from './attempt.js';
import { type ErrorCode, NetworkError, type ResponseError } from './errors.js';

/** Errors that only the execution of a write raises. */
const TRANSACTION_CODES: ErrorCode[] = [
  'AFFECTED_LIMIT_EXCEEDED',
  'CHECK_VIOLATION',
  'FUNCTION_FAILED',
  'PRECONDITION_FAILED',
  'REFERENCE_VIOLATION',
  'REJECTED',
  'UNIQUE_VIOLATION',
];

/** The control plane reports an unknown outcome with these codes, and without the member `outcome`. */
const INTERRUPTED_CODES: ErrorCode[] = ['DEADLINE_EXCEEDED', 'INTERNAL_SERVER_ERROR', 'UNAVAILABLE'];

export interface Answer {
  response: Response;
  /** Empty for a stream, which the caller reads. */
  text: string;
  errors: ResponseError[] | undefined;
}

export interface Write {
  path: string;
  /** The idempotency key. Empty on a route that ignores those. */
  key: string;
}

/**
 * - `committed`: this attempt or an earlier one has committed, or has run an action to its end.
 * - `absent`: the server found no commit under the idempotency key, and refused the write.
 * - `refused`: this attempt wrote nothing. That says nothing about earlier ones.
 */
export type Verdict = 'committed' | 'absent' | 'refused' | 'unknown';

interface Body {
  data?: unknown;
  errors?: { extensions?: Members }[];
  extensions?: { cost?: unknown };
}

type Members = Partial<ResponseError['extensions']>;

export function judge(write: Write, outcome: Answer | NetworkError): Verdict {
  if (outcome instanceof NetworkError) return wasNotSent(outcome) ? 'refused' : 'unknown';
  const { response, text } = outcome;
  const { headers } = response;
  const isGraphql = /^(\/admin)?\/graphql/.test(write.path);
  // Some proxies set `X-Request-Id` too, so it counts only where a response has no version.
  const hasServerHeaders = headers.has('vivarium-version') || (!write.key && headers.has('x-request-id'));
  const type = headers.get('content-type') ?? '';
  if (response.ok && /event-stream|ndjson/.test(type) && headers.has('x-request-id')) {
    return hasServerHeaders ? 'committed' : 'refused';
  }
  if (text === '') return response.ok && hasServerHeaders && !isGraphql ? 'committed' : 'unknown';

  let body: Body | null;
  try {
    body = JSON.parse(text);
  } catch {
    return 'unknown';
  }
  // A batch with an idempotency key has one operation.
  if (isGraphql && Array.isArray(body)) body = body[0];
  if (response.ok && !isGraphql) return hasServerHeaders ? 'committed' : 'unknown';
  if (response.ok && !body?.errors) {
    // The cost identifies the server even if a gateway drops its headers.
    return hasServerHeaders || (body?.data && body.extensions?.cost !== undefined) ? 'committed' : 'unknown';
  }
  const isAdmin = write.path.startsWith('/admin/graphql') && response.ok && hasServerHeaders;
  // A problem document of REST has its members at the top.
  const error: Members = (/problem\+json/.test(type) ? (body as Members) : body?.errors?.[0]?.extensions) ?? {};
  // The control plane's errors are the only ones without `retryable`.
  return typeof error.retryable === 'boolean' || isAdmin ? judgeError(write, error) : 'unknown';
}

function judgeError(write: Write, { code, retryable, outcome, key }: Members): Verdict {
  if (outcome) return outcome === 'UNKNOWN' ? 'unknown' : 'committed';
  if (!code) return 'refused';
  const wasRejectedEarly = code === 'UNAVAILABLE' && retryable;
  if (!write.key && INTERRUPTED_CODES.includes(code) && !wasRejectedEarly) return 'unknown';
  return TRANSACTION_CODES.includes(code) || (code === 'NOT_FOUND' && key !== undefined) ? 'absent' : 'refused';
}
