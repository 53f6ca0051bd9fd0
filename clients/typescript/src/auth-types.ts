// The types of `db.auth`.

import type { SignedIn, User } from './account.js';

export interface Credentials {
  /** The login, whatever its field is called. */
  email: string;
  password: string;
}

export interface NewUser {
  /** The other fields of the user's record, if the user is new. */
  data?: object | undefined;
}

/** A session of a user who may be new. */
export interface Entered extends SignedIn {
  created: boolean;
}

/** How the flow of a provider has ended. After a link it has no `token`. */
export interface ProviderResult extends Partial<SignedIn> {
  user: User;
  created: boolean;
  /** What the provider says about the user. The server stores none of it. */
  profile: { name: string | null; picture: string | null };
}

export interface ProviderOptions extends NewUser {
  /** The page to which the provider returns. Default: `/back/PROVIDER` at this page's origin. */
  redirect?: string | undefined;
  /** What the provider's page must ask the user. `select_account` lets the user choose an account. */
  prompt?: string | undefined;
  /** The account that the provider's page proposes. */
  loginHint?: string | undefined;
  /** In place of leaving the page: shows the provider's URL, and returns the URL to which that has led. */
  browse?: ((url: string) => Promise<string>) | undefined;
  /** In place of a redirect: shows a native dialog, and returns its ID token. */
  idToken?: ((nonce: string) => Promise<string>) | undefined;
}

/** The ways in that the database has, and those of the signed-in user. */
export interface Methods {
  methods: ('PASSWORD' | 'CODE' | 'PROVIDER' | 'PASSKEY')[];
  providers: string[];
  hasPassword: boolean;
  identities: { id: string; provider: string; email: string | null; createdAt: string }[];
  passkeys: { id: string; name: string | null; createdAt: string; lastUsedAt: string | null }[];
}

/**
 * A client with the option `token` remains that caller: it returns a new session, and does not keep it. A call that
 * needs a fresh session throws `FORBIDDEN` ten minutes after the sign-in.
 */
export interface Auth {
  /** Returns null if the user must verify the address first. */
  signUp(form: Credentials & NewUser): Promise<SignedIn | null>;
  /** With the code or the token of `sendCode`. A new address signs up. */
  signIn(form: ({ email: string; code: string } | { token: string }) & NewUser): Promise<Entered>;
  signIn(form: Credentials): Promise<SignedIn>;
  /**
   * Forgets the session at once, in all tabs, and revokes it. It throws if the server could not be reached. With the
   * option `session`, the client then revokes it when the server is back, also after a reload.
   */
  signOut(): Promise<void>;
  /**
   * With the option `offline`, a sign-out first deletes what is stored for the user. If a stored write waits or has
   * failed, that needs `discard`: without it the call throws `PRECONDITION_FAILED`, and the user stays signed in.
   */
  signOut(options?: { discard?: boolean | undefined }): Promise<void>;
  /** Replaces the session's token, in all tabs. A session stays valid without this. */
  refresh(): Promise<SignedIn>;
  /** Has a code and a link mailed, for `signIn`. */
  sendCode(form: { email: string }): Promise<void>;
  /** Has a token mailed, for `verify` or `setPassword`. */
  sendMail(form: { email: string; kind: 'VERIFY' | 'RESET' }): Promise<void>;
  /** Verifies an address. It needs the `password` of the sign-up, or else a JWT in the option `token`. */
  verify(form: { token: string; password?: string | undefined }): Promise<void>;
  /** With a mailed `token` it signs in, and returns the session. A first password needs a fresh session, and no `old`. */
  setPassword(
    form:
      | { new: string; old?: string }
      | { new: string; token: string }
      | { new: string; token: string; data: object | undefined },
  ): Promise<SignedIn | null>;
  /**
   * If the schema verifies addresses, `email` has a token sent there, in a fresh session, and that `token` changes the
   * address. Otherwise `email` and `password` change the login at once.
   */
  changeEmail(form: { email: string; password?: string | undefined } | { token: string }): Promise<void>;
  /** Leaves for the provider, and returns null; `finish` goes on. With `browse` or `idToken` it returns the result. */
  withProvider(provider: string, options?: ProviderOptions): Promise<ProviderResult | null>;
  /** The same in a fresh session, whose user gets the identity. */
  linkProvider(provider: string, options?: ProviderOptions): Promise<ProviderResult | null>;
  /** Ends the flow with which this tab has returned from a provider. On any other page it returns null. */
  finish(): Promise<ProviderResult | null>;
  /** Asks the browser for a passkey, and signs in with it. */
  withPasskey(options?: { mediation?: 'conditional'; signal?: AbortSignal }): Promise<SignedIn>;
  /** Has the browser make a passkey, in a fresh session. Its name has at most 100 characters. */
  addPasskey(passkey?: { name?: string | undefined }): Promise<void>;
  methods(): Promise<Methods>;
  /** Removes an identity or a passkey, in a fresh session, and ends the user's other sessions. */
  unlink(id: string): Promise<void>;
}
