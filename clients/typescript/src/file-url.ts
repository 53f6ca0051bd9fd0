// `db.fileUrl`: the URL of a file for an element that sends no header.
// Invariant: a token is used only while the client has the credential that it was issued for.

import { errorOf, OutcomeUnknownError } from './errors.js';
import { post } from './fetch.js';
import type { Session } from './session.js';

/** Half the longest life of a token, whatever the local clock says. */
const RENEWAL_MS_MAX = 12 * 60 * 60 * 1000;
/** A clock that is far ahead must not cause a request for each URL. */
const RENEWAL_MS_MIN = 10_000;

interface Issued {
  credential: string;
  token: Promise<string>;
  renewsAt: number;
}

/** URLs stay the same while their token does, so that the browser's cache serves them. */
const issued = new WeakMap<Session, Issued>();

export async function fileUrl(session: Session, { url }: { url: string }): Promise<string> {
  // Any other URL would get the token.
  if (!url.startsWith('/files/')) throw new TypeError(`${url} is not the url of a file.`);
  const credential = await session.token();
  if (!credential) return session.node + url;
  let current = issued.get(session);
  if (current?.credential !== credential || current.renewsAt < Date.now()) current = issue(session, credential);
  const token = await current.token;
  return `${session.node}${url}${url.includes('?') ? '&' : '?'}t=${token}`;
}

function issue(session: Session, credential: string): Issued {
  const request = async () => {
    try {
      const options = { headers: { authorization: `Bearer ${credential}` }, isRepeatable: true };
      const [response, text] = await post(session, '/auth/file-token', {}, options);
      if (!response.ok) throw errorOf(response, text);
      const { token, expiresAt } = JSON.parse(text);
      const halfLifeMs = (Date.parse(expiresAt) - Date.now()) / 2;
      entry.renewsAt = Date.now() + Math.min(Math.max(halfLifeMs, RENEWAL_MS_MIN), RENEWAL_MS_MAX);
      return token as string;
    } catch (error) {
      entry.renewsAt = 0;
      // Issuing a token changes nothing, so its outcome does not matter.
      throw error instanceof OutcomeUnknownError ? error.cause : error;
    }
  };
  const entry: Issued = { credential, token: request(), renewsAt: Number.POSITIVE_INFINITY };
  issued.set(session, entry);
  return entry;
}
