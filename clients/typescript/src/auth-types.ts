// The types of `db.auth`.

import type { SignedIn } from './account.js';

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
