// What a connection of a subscription yields and returns, on either transport.

import { askedDelayMs, isProxyFailure, isTransient } from './attempt.js';
import { errorOf, type NetworkError, type ResponseError, type Result, VivariumError } from './errors.js';

export interface Message<Data> {
  data: Data;
  /** The errors of fields that are null in `data`. */
  errors: ResponseError[] | undefined;
  /** The snapshot of a live query's result, or the version up to which a change stream is complete. */
  version: string;
  /** The `after` that resumes a change stream. Unlike `version`, it is refused for a caller with other rights. */
  token: string;
}

/** Why a connection ended. */
export interface Interruption {
  error: VivariumError | NetworkError;
  isTransient: boolean;
  askedMs: number;
}

export const NOT_A_SUBSCRIPTION = 'The operation is not a subscription.';

export function messageOf<Data>({ data, errors, extensions }: Result): Message<Data> {
  const version = extensions?.version;
  if (version === undefined) throw new TypeError(NOT_A_SUBSCRIPTION);
  return { data: data as Data, errors, version, token: extensions?.token ?? version };
}

export function interruptionOf(error: VivariumError | NetworkError, response?: Response): Interruption {
  const errors = error instanceof VivariumError ? error.errors : undefined;
  return {
    error,
    isTransient: response || errors ? isTransient(response?.status ?? 200, errors) : true,
    askedMs: askedDelayMs(response?.headers, errors),
  };
}

export function refusalOf(response: Response, text: string): Interruption {
  const interruption = interruptionOf(errorOf(response, text), response);
  interruption.isTransient ||= isProxyFailure(response, text);
  return interruption;
}
