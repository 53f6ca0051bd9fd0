// Revokes the sessions that a user has left, by signing out or by signing in again.
// Invariant: with the option `session`, the storage keeps the token of such a session until the server has revoked it.
// That token is sent only to `/auth/sign-out`.

import { errorOf, OutcomeUnknownError } from './errors.js';
import { post } from './fetch.js';
import type { Session } from './session.js';

/** Throws if the server has not confirmed it. */
export async function revoke(session: Session, token: string): Promise<void> {
  const options = { headers: { authorization: `Bearer ${token}` }, isRepeatable: true };
  const others = () => unrevoked(session).filter(other => other !== token);
  setUnrevoked(session, [...others(), token]);

  const [response, text] = await post(session, '/auth/sign-out', {}, options).catch(error => {
    // A sign-out can be repeated, so its outcome does not matter.
    throw error instanceof OutcomeUnknownError ? error.cause : error;
  });
  if (!response.ok && !text.includes('"UNAUTHENTICATED"')) throw errorOf(response, text);
  setUnrevoked(session, others());
}

/** Repeats the unconfirmed revocations of all tabs and of earlier pages: now, and whenever the server is back. */
export function resumeRevocations(session: Session): void {
  session.onReturn = () => void Promise.allSettled(unrevoked(session).map(token => revoke(session, token)));
  session.onReturn();
}

function unrevoked(session: Session): string[] {
  return session.options.session?.getItem(keyOf(session))?.split(' ') ?? [];
}

function setUnrevoked(session: Session, tokens: string[]): void {
  const storage = session.options.session;
  try {
    if (tokens.length) storage?.setItem(keyOf(session), tokens.join(' '));
    else storage?.removeItem(keyOf(session));
  } catch {
    // A full storage must not prevent the request.
  }
}

function keyOf(session: Session): string {
  return `vivarium-unrevoked:${session.nodes[0]}`;
}
