//! The connection to Vivarium: plain HTTP for accounts, urql for data.

import { Client, type CombinedError, cacheExchange, fetchExchange, mapExchange } from 'urql';

const DATABASE_URL: string = import.meta.env.VITE_VIVARIUM_URL ?? 'http://127.0.0.1:4000/db/todos';
// A browser reports a stopped server and a CORS refusal as the same error.
const UNREACHABLE = `Cannot reach ${DATABASE_URL}. Check that Vivarium is running and allows ${location.origin}.`;

export type Action = 'sign-in' | 'sign-up';

/** Returns the token of a new session. */
export async function startSession(action: Action, email: string, password: string): Promise<string> {
  const response = await post(action, { email, password });
  if (!response.ok) throw await errorOf(response);
  const { token }: { token: string } = await response.json();
  return token;
}

/** Revokes the token. Status 401 means that the session had already ended. */
export async function endSession(token: string): Promise<void> {
  const response = await post('sign-out', {}, bearer(token));
  if (!response.ok && response.status !== 401) throw await errorOf(response);
}

/** Each session has its own client, so that one user's cache is never shown to the next. */
export function createClient(token: string, onSessionEnded: () => void): Client {
  const onError = ({ graphQLErrors }: CombinedError) => {
    if (graphQLErrors.some(error => error.extensions.code === 'UNAUTHENTICATED')) onSessionEnded();
  };
  return new Client({
    url: `${DATABASE_URL}/graphql`,
    fetchOptions: { headers: bearer(token) },
    exchanges: [cacheExchange, mapExchange({ onError }), fetchExchange],
  });
}

export const messageOf = (error: CombinedError): string => error.graphQLErrors[0]?.message ?? UNREACHABLE;

const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

async function post(action: string, body: object, headers?: Record<string, string>): Promise<Response> {
  try {
    return await fetch(`${DATABASE_URL}/auth/${action}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });
  } catch (cause) {
    throw new Error(UNREACHABLE, { cause });
  }
}

async function errorOf(response: Response): Promise<Error> {
  const body: { errors?: { message: string }[] } = await response.json().catch(() => ({}));
  return new Error(body.errors?.[0]?.message ?? `The server answered with status ${response.status}.`);
}
