// The calls of `db.auth` that are loaded on demand.

import { parseSession, type SignedIn } from './account.js';
import type { Auth } from './auth-types.js';
import { errorOf, isUnauthenticated, OutcomeUnknownError } from './errors.js';
import { post } from './fetch.js';
import type { Session, Token } from './session.js';

export function callsOf(session: Session): Omit<Auth, 'signOut'> {
  const { account } = session;
  const send = async (action: string, token: Token, form = {}) => {
    // Without a token the header is empty, since the server refuses an ended session on these routes too.
    const headers = { authorization: token ? `Bearer ${token}` : '' };
    // A refresh can be repeated. A session whose new token is lost would end at its next use.
    const options = { headers, isRepeatable: Boolean(token) };
    const [response, text] = await post(session, `/auth/${action}`, form, options).catch(error => {
      // Only after a sign-up does it matter whether the server has acted.
      throw action !== 'sign-up' && error instanceof OutcomeUnknownError ? error.cause : error;
    });
    if (response.ok) return parseSession(text) as SignedIn;
    const error = errorOf(response, text);
    if (isUnauthenticated(error)) account.replace(token);
    throw error;
  };
  const enter = async (action: string, form: object) => {
    const entered = await send(action, null, form);
    if (entered && session.options.token === undefined) account.save(entered);
    return entered ?? null;
  };
  return {
    signUp: form => enter('sign-up', form),
    signIn: form => enter('sign-in', form),
    async refresh() {
      const token = await session.token();
      const refreshed = await send('refresh', token);
      account.replace(token, refreshed);
      return refreshed;
    },
  };
}
