// One HTTP exchange with one node: its time limit, and whether its failure is worth another attempt.

import { NetworkError, type ResponseError } from './errors.js';
import type { Session } from './session.js';

/** 502 comes from a proxy whose node is down. */
const TRANSIENT_STATUSES = [408, 429, 502, 503, 504];

export class Attempt {
  readonly node: string;
  private readonly controller = new AbortController();

  constructor(
    private readonly session: Session,
    private readonly signal: AbortSignal | undefined,
  ) {
    this.node = session.node;
  }

  send(path: string, init: RequestInit): Promise<Response> {
    const signal = AbortSignal.any([this.controller.signal, ...(this.signal ? [this.signal] : [])]);
    return this.session.send(this.node + path, { ...init, signal });
  }

  /** Runs I/O of this attempt under the time limit. Throws a `NetworkError`, or the reason of the caller's abort. */
  async timed<T>(io: () => Promise<T>): Promise<T> {
    const { timeoutMs } = this.session;
    const timer = setTimeout(() => this.controller.abort(new Error(`no answer in ${timeoutMs} ms`)), timeoutMs);
    try {
      return await io();
    } catch (cause) {
      this.signal?.throwIfAborted();
      throw new NetworkError(`The connection to ${this.node} failed: ${innermost(cause).message}`, { cause });
    } finally {
      clearTimeout(timer);
    }
  }

  close(): void {
    this.controller.abort();
  }
}

export function isTransient(status: number, errors: ResponseError[] | undefined): boolean {
  return TRANSIENT_STATUSES.includes(status) || (errors?.every(error => error.extensions.retryable) ?? false);
}

/** How long the server asks a client to wait. `retryAfterMs` is exact, and `Retry-After` rounded up. */
export function askedDelayMs(headers: Headers | undefined, errors: ResponseError[] | undefined): number {
  return errors?.[0]?.extensions.retryAfterMs ?? (Math.max(Number(headers?.get('retry-after')), 0) || 0) * 1000;
}

/** Whether the request cannot have reached a server. Browsers never tell. */
export function wasNotSent(error: NetworkError): boolean {
  const { code } = innermost(error);
  return code === 'ECONNREFUSED' || code === 'ENOTFOUND';
}

function innermost(error: unknown): Error & { code?: unknown } {
  if (!(error instanceof Error)) return new Error(String(error));
  return error.cause instanceof Error ? innermost(error.cause) : error;
}
