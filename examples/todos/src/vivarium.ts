//! The connection to Vivarium: plain HTTP for accounts, urql for data, graphql-ws for live queries.

import { CloseCode, createClient as createSocket } from 'graphql-ws';
import { Client, type CombinedError, cacheExchange, fetchExchange, mapExchange, subscriptionExchange } from 'urql';

const DATABASE_URL: string = import.meta.env.VITE_VIVARIUM_URL ?? 'http://127.0.0.1:4000/db/todos';
// A browser reports a stopped server and a CORS refusal as the same error.
const UNREACHABLE = `Cannot reach ${DATABASE_URL}. Check that Vivarium is running and allows ${location.origin}.`;
const NORMAL_CLOSURE = 1000;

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

interface Listeners {
  onSessionEnded(): void;
  onOffline(offline: boolean): void;
}

/** Each session has its own client, so that one user's cache is never shown to the next. */
export function createClient(token: string, { onSessionEnded, onOffline }: Listeners): Client {
  const onError = ({ graphQLErrors }: CombinedError) => {
    if (graphQLErrors.some(error => error.extensions.code === 'UNAUTHENTICATED')) onSessionEnded();
  };
  // The socket opens with the first subscription and closes with the last.
  const socket = createSocket({
    url: `${DATABASE_URL.replace(/^http/, 'ws')}/graphql`,
    connectionParams: bearer(token),
    retryAttempts: Number.POSITIVE_INFINITY,
    retryWait: retries =>
      new Promise(resolve => setTimeout(resolve, Math.min(retries + 1, 10) * (500 + 500 * Math.random()))),
    shouldRetry: event => !isForbidden(event),
    on: {
      connected: () => onOffline(false),
      closed: event =>
        isForbidden(event) ? onSessionEnded() : onOffline((event as CloseEvent).code !== NORMAL_CLOSURE),
    },
  });
  const subscriptions = subscriptionExchange({
    forwardSubscription: ({ query = '', variables }) => ({
      subscribe: sink => ({ unsubscribe: socket.subscribe({ query, variables }, sink) }),
    }),
  });
  return new Client({
    url: `${DATABASE_URL}/graphql`,
    fetchOptions: { headers: bearer(token) },
    exchanges: [cacheExchange, mapExchange({ onError }), subscriptions, fetchExchange],
  });
}

export const messageOf = (error: CombinedError): string => error.graphQLErrors[0]?.message ?? UNREACHABLE;

/** Vivarium closes the socket with this code when its session is revoked or expires. */
const isForbidden = (event: unknown) => event instanceof CloseEvent && event.code === CloseCode.Forbidden;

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
