//! The database, credential and view that this browser tab uses.
//! The database is in the address; credential and view are in sessionStorage and never in an address.
//! Switching any of them loads the page again, so no result, row or schema outlives the identity that read it.

export interface Credential {
  kind: 'key' | 'session';
  token: string;
  /** The address that a user signed in with. */
  login?: string;
}

/** The roles (separated by commas) or the user that an admin views the database as. */
export interface ViewAs {
  kind: 'role' | 'user';
  name: string;
}

export const MAIN = 'main';
export const database = new URLSearchParams(globalThis.location?.search).get('db') || MAIN;

/** The path under which a proxy publishes the server, or nothing. The page's scripts are below it. */
export const prefix = /^https?:\/\/[^/]+(.*)\/playground\/assets\/[^/]+$/.exec(import.meta.url)?.[1] ?? '';

/** The address of the playground for a database. */
export const homeOf = (name: string): string => `${prefix}/${name === MAIN ? '' : `?db=${encodeURIComponent(name)}`}`;

/** A route of the server, within a database: by default the selected one. */
export const pathOf = (route: string, name = database): string =>
  `${prefix}${name === MAIN ? '' : `/db/${encodeURIComponent(name)}`}${route}`;

/** The same as a whole URL. */
export const urlOf = (route: string, name = database): string =>
  (globalThis.location?.origin ?? '') + pathOf(route, name);

/** A name in the browser's storage, within the selected database. */
export const scoped = (name: string): string => (database === MAIN ? name : `${name}@${database}`);

// A cluster key is valid in every database; a session only in its own.
const SLOTS = { key: 'credential.key', session: scoped('credential.session') };
const VIEW_SLOT = scoped('view-as');
const SIGNED_OUT = 'signed-out';

function read<T>(slot: string): T | undefined {
  try {
    return JSON.parse(sessionStorage.getItem(slot) ?? 'null') ?? undefined;
  } catch {
    return undefined;
  }
}

export const credential = (): Credential | undefined => read(SLOTS.session) ?? read(SLOTS.key);

/** Whether a text can be sent as a bearer token. */
export const isToken = (text: string): boolean => /^[\w.~+/=-]{1,8192}$/.test(text);

export function storeCredential(next: Credential): void {
  sessionStorage.removeItem(SLOTS.session);
  sessionStorage.setItem(SLOTS[next.kind], JSON.stringify(next));
}

/** The page is about to reload with another credential, or with none. */
export let isCredentialChanged = false;

export function switchCredential(next: Credential): void {
  isCredentialChanged = true;
  storeCredential(next);
  switchView(undefined);
}

export function switchView(next: ViewAs | undefined): void {
  sessionStorage.setItem(VIEW_SLOT, JSON.stringify(next ?? null));
  location.reload();
}

/** Removes this tab's credentials, typed headers and unsaved records. */
export function forgetCredentials(): void {
  isCredentialChanged = true;
  sessionStorage.clear();
  // Pages store their unsaved records while they unload, so the next load clears the storage again.
  sessionStorage.setItem(SIGNED_OUT, 'true');
  location.reload();
}

/** Moves the key of a `#key=` link out of the address. Returns whether there was one. */
function takeKeyFromAddress(): boolean {
  const token = /^#key=([\w.-]*)/.exec(location.hash)?.[1];
  if (token === undefined) return false;
  history.replaceState(null, '', location.pathname + location.search);
  if (!isToken(token)) return false;
  storeCredential({ kind: 'key', token });
  sessionStorage.removeItem(VIEW_SLOT);
  return true;
}

export let viewAs: ViewAs | undefined;

/** A name in the browser's storage for this caller: what was typed as one user or view is never offered to another. */
export function ofCaller(name: string): string {
  const caller = viewAs ?? credential()?.login;
  return caller ? `${name}:${JSON.stringify(caller)}` : name;
}

/** Must run before the router reads the address and before the first request. */
export function restoreConnection(): void {
  if (read(SIGNED_OUT)) sessionStorage.clear();
  takeKeyFromAddress();
  viewAs = read(VIEW_SLOT);
  addEventListener('hashchange', () => {
    if (!takeKeyFromAddress()) return;
    isCredentialChanged = true;
    location.reload();
  });
  // A page from the back-forward cache may show the data of a caller that has signed out since.
  addEventListener('pageshow', event => event.persisted && location.reload());
}

/** The credential and the view, as headers. An explicit Authorization header replaces both. */
export function headersFor(explicit: Record<string, string>, view?: ViewAs): Record<string, string> {
  if ('authorization' in explicit) return explicit;
  const token = credential()?.token;
  return {
    ...(token && { authorization: `Bearer ${token}` }),
    ...(view && { 'vivarium-as': `${view.kind}=${view.kind === 'user' ? encodeURIComponent(view.name) : view.name}` }),
    ...explicit,
  };
}
