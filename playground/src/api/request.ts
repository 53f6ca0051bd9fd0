//! The only caller of `fetch` for a database's routes: it adds the database's prefix and the credential.

import { headersFor, urlOf, type ViewAs } from './connection';
import { type GraphQLFault, isCancelled, Refusal, StrangeAnswer, UnreadableFile, unanswered } from './errors';

export type Warn = (text: string) => void;

interface Options extends Omit<RequestInit, 'headers'> {
  /** With lowercase names. */
  headers?: Record<string, string>;
  view?: ViewAs;
  /** Another database than the selected one. Routes of the whole server belong to `main`. */
  database?: string;
  /** Sends no credential: the server would refuse a sign-in that carries an expired one. */
  anonymous?: boolean;
  /** Gets what the server says that its answer leaves out. */
  warn?: Warn;
}

let onUnauthenticated = () => {};

/** Calls `listener` whenever the server answers 401 to the page's own credential, or to its absence. */
export function whenUnauthenticated(listener: () => void): void {
  onUnauthenticated = listener;
}

/** `fetch` fails for an unreadable file just as it does for a lost response. */
async function requireReadable(file: File): Promise<void> {
  try {
    await file.slice(0, 1).arrayBuffer();
  } catch {
    throw new UnreadableFile(file.name);
  }
}

/** Returns the response, whatever its status. */
export async function request(route: string, options: Options = {}): Promise<Response> {
  const { headers = {}, view, anonymous, database, warn, ...init } = options;
  for (const part of init.body instanceof FormData ? init.body.values() : [init.body])
    if (part instanceof File) await requireReadable(part);

  // Without it, the server takes the page for an app, which runs under the rules.
  const own = { ...headers, 'vivarium-playground': '1' };
  const response = await received(
    fetch(urlOf(route, database), { ...init, headers: anonymous ? own : headersFor(own, view) }),
  );
  if (response.status === 401 && !anonymous && !('authorization' in headers)) onUnauthenticated();
  const warning = response.headers.get('vivarium-warning');
  if (warning) warn?.(warning);
  return response;
}

/** Returns a successful response, and fails with the server's message for any other. */
export async function requestOk(route: string, options?: Options): Promise<Response> {
  const response = await request(route, options);
  if (response.ok) return response;
  const text = await received(response.text());
  let fault: GraphQLFault | undefined;
  try {
    fault = JSON.parse(text).errors?.[0];
  } catch {
    // A proxy may answer in its own format.
  }
  throw fault ? new Refusal(response.status, fault.message) : new StrangeAnswer(response.status, text);
}

/** Parses the body of a GraphQL response. A gateway's error may be JSON too, but has no data, errors or plan. */
export function parseResponse<T>(status: number, raw: string, parse: (text: string) => unknown = JSON.parse): T {
  try {
    const body = parse(raw) as { data?: unknown; errors?: GraphQLFault[]; extensions?: { plan?: unknown } };
    if (body.data || body.errors?.[0]?.message !== undefined || body.extensions?.plan) return body as T;
  } catch {
    // Its text is reported below.
  }
  throw new StrangeAnswer(status, raw);
}

/** Awaits a response or its body, and reports a network failure as `NoAnswer`. */
export const received = <T>(pending: Promise<T>): Promise<T> =>
  pending.catch(error => {
    throw isCancelled(error) ? error : unanswered(error);
  });
