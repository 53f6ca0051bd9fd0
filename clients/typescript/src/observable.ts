// A subscription as an observable, the form in which urql and Apollo Client take one.

import type { Document } from './document.js';
import { NetworkError, type ResponseError, VivariumError } from './errors.js';
import type { Session } from './session.js';
import { encodeSubscription, subscribe } from './subscription.js';

export interface Operation {
  query?: Document<unknown, never> | undefined;
  variables?: object | undefined;
  operationName?: string | undefined;
}

export interface OperationResult {
  data?: Record<string, unknown>;
  errors?: ResponseError[];
  extensions?: { version: string; token: string };
}

export interface Observer {
  next(result: OperationResult): void;
  error(error: unknown): void;
  complete(): void;
}

export interface Observable {
  subscribe(observer: Observer): { unsubscribe(): void };
}

export function observable(session: Session, { query = '', variables, operationName }: Operation): Observable {
  const run = async (observer: Observer, signal: AbortSignal) => {
    // Neither library subscribes again, so a page that was opened offline would stay empty.
    const onStall = (error: Error) => {
      if (!(error instanceof NetworkError)) throw error;
    };
    const body = encodeSubscription(query, variables, operationName);
    for await (const message of subscribe<Record<string, unknown>>(session, body, { signal, onStall })) {
      const { data, errors, ...extensions } = message;
      observer.next({ data, ...(errors && { errors }), extensions });
    }
  };
  return {
    subscribe(observer) {
      const controller = new AbortController();
      run(observer, controller.signal).catch(error => {
        if (controller.signal.aborted) return;
        if (!(error instanceof VivariumError)) return observer.error(error);
        // As a result, they reach the app with their codes.
        observer.next({ errors: error.errors });
        observer.complete();
      });
      return { unsubscribe: () => controller.abort() };
    },
  };
}
