//! The `/auth` routes: the caller's identity, sign-in and sign-out.

import { type Credential, isToken, type ViewAs } from './connection';
import { isUnavailable } from './errors';
import { requestOk } from './request';

export interface Session {
  /** For a key: `key:NAME` or `cluster-key:NAME`. */
  name: string;
  roles: string[];
  admin: boolean;
  user: { id: string } | null;
  /** Local callers need no credential: there is no key yet, or the server is in development mode. */
  open: boolean;
  /** Users can sign in with a password. */
  accounts: boolean;
}

export const loadSession = async (view?: ViewAs): Promise<Session> =>
  (await requestOk('/auth/session', { cache: 'no-store', view })).json();

const POST = { method: 'POST', headers: { 'content-type': 'application/json' } };

/** Fails unless the server accepts the token. */
export async function verifyKey(token: string): Promise<Credential> {
  if (!isToken(token)) throw new Error('This is not a key. A key begins with vivk_ and has no spaces.');
  const headers = { authorization: `Bearer ${token}` };
  await requestOk('/auth/session', { cache: 'no-store', headers }).catch(error => {
    if (!isUnavailable(error)) throw error;
    // Without a leader, the control plane still knows the keys that open the Cluster page.
    const body = JSON.stringify({ query: '{ caller { name } }' });
    return requestOk('/admin/graphql', { ...POST, headers: { ...POST.headers, ...headers }, body });
  });
  return { kind: 'key', token };
}

export async function startSession(email: string, password: string): Promise<Credential> {
  const response = await requestOk('/auth/sign-in', {
    ...POST,
    anonymous: true,
    body: JSON.stringify({ email, password }),
  });
  return { kind: 'session', token: (await response.json()).token, login: email };
}

export const endSession = () => requestOk('/auth/sign-out', { ...POST, body: '{}' });
