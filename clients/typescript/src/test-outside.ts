// What one test's database has sent to the outside, and how the test answers it.

import { until } from './test-platform.js';

/** A request of `tx.send` or `ctx.fetch`. */
export interface SentRequest {
  method: string;
  /** The path and the query that the function has given. */
  path: string;
  /** By names in lower case. */
  headers: Record<string, string>;
  /** The body. */
  bytes: Uint8Array;
  text: string;
  /** The parsed body, if its type is JSON. */
  // biome-ignore lint/suspicious/noExplicitAny: a test reads its members, as those of `Response.json()`
  json: any;
}

/** Answers the requests to one destination. If it returns nothing, the response is 200 with `{}`. */
// biome-ignore lint/suspicious/noConfusingVoidType: a handler may have no `return`
export type Handler = (request: SentRequest) => Response | void | Promise<Response | void>;

/** An email about an account, as the mail hook gets it. */
export interface Mail {
  to: string;
  /** Such as `SIGN_IN`, `VERIFY` or `RESET`. */
  kind: string;
  token: string;
  code?: string;
}

/** A status after which no request is sent again. */
const REFUSED = 400;

export class Outside {
  readonly handlers = new Map<string, Handler>();
  readonly mails: Mail[] = [];
  readonly #requests = new Map<string, SentRequest[]>();
  /** The mails and requests that a test has waited for. */
  readonly #taken = new Set<object>();
  readonly #failures: unknown[] = [];

  sent(destination: string): SentRequest[] {
    return this.#requests.get(destination) ?? [];
  }

  receiveMail(mail: Mail): void {
    this.mails.push(mail);
  }

  async receive(destination: string, request: SentRequest): Promise<Response> {
    this.#requests.set(destination, [...this.sent(destination), request]);
    try {
      const handler = this.handlers.get(destination);
      if (!handler) throw unanswered(destination, request);
      return (await handler(request)) ?? Response.json({});
    } catch (error) {
      this.#failures.push(error);
      return new Response('The test has failed.', { status: REFUSED });
    }
  }

  /** Waits for the first item of a list that no earlier call has returned. */
  next<Item extends object>(what: string, list: () => Item[]): Promise<Item> {
    return until(what, () => {
      this.throwFailure();
      const item = list().find(each => !this.#taken.has(each));
      if (item) this.#taken.add(item);
      return item;
    });
  }

  /** Throws the first failure that has not been thrown yet. */
  throwFailure(): void {
    if (this.#failures.length > 0) throw this.#failures.shift();
  }
}

function unanswered(destination: string, { method, path }: SentRequest): Error {
  return new Error(
    `The test has no mock for the destination ${destination}, which received ${method} ${path || '/'}. ` +
      `Call app.destination('${destination}') before that request is sent.`,
  );
}
