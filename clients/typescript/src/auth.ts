// Sign-up, sign-in and sign-out with a password.

import { parseSession, type SignedIn } from './account.js';
import { errorOf, isUnauthenticated, OutcomeUnknownError } from './errors.js';
import { post } from './fetch.js';
import type { Session, Token } from './session.js';

export interface Credentials {
  /** The login, whatever its field is called. */
  email: string;
  password: string;
}

/** A client with the option `token` remains that caller: it returns a new session, and does not keep it. */
export interface Auth {
  /** `data` has the other fields of the user's record. Returns null if the user must verify the address first. */
  signUp(form: Credentials & { data?: object | undefined }): Promise<SignedIn | null>;
  signIn(form: Credentials): Promise<SignedIn>;
  /** Forgets the session at once, in all tabs. It throws if the server could not be told to end it. */
  signOut(): Promise<void>;
  /** Replaces the session's token, in all tabs. A session stays valid without this. */
  refresh(): Promise<SignedIn>;
}

export function authOf(session: Session): Auth {
  const { account } = session;
  const send = async (action: string, token: Token, form = {}) => {
    // Without a token the header is empty, since the server refuses an ended session on these routes too.
    const headers = { authorization: token ? `Bearer ${token}` : '' };
    // A refresh and a sign-out can be repeated. A session whose new token is lost would end at its next use.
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
    async signOut() {
      const own = account.read();
      account.replace(own);
      const token = own ?? (await session.token());
      try {
        if (token) await send('sign-out', token);
      } catch (error) {
        if (!isUnauthenticated(error)) throw error;
      }
    },
    async refresh() {
      const token = await session.token();
      const refreshed = await send('refresh', token);
      account.replace(token, refreshed);
      return refreshed;
    },
  };
}
