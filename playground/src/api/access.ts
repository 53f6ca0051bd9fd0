//! The control plane's operations on grants, keys, users and the audit log.

import { admin } from './admin';
import type { ViewAs } from './connection';
import { received, requestOk } from './request';

export interface Privileges {
  clusterAdmin: boolean;
  monitor: boolean;
}

/** For admins only. */
export const loadPrivileges = async () =>
  (await admin<{ caller: Privileges }>('{ caller { clusterAdmin monitor } }')).caller;

/** What one rule allows one role, for one operation. */
export interface Grant {
  role: string;
  collection: string;
  field: string | null;
  operation: string;
  where: string | null;
  check: string | null;
  /** Why the role cannot use it. */
  obstacle: string | null;
}

export const loadGrants = async () =>
  (await admin<{ grants: Grant[] }>('{ grants { role collection field operation where check obstacle } }')).grants;

/** An `@access` rule of a collection, numbered from 1 in the order of the schema. */
export interface Rule {
  number: number;
  roles: string[];
  operations: string[];
  where: string | null;
  /** The view has one of its roles, and all values that it needs. */
  applies: boolean;
}

/** The numbers of the rules that allow each operation on a record. */
export interface Admission {
  id: string;
  exists: boolean;
  read: number[];
  update: number[];
  delete: number[];
}

export interface Admissions {
  /** No rule applies, and everything is allowed. */
  admin: boolean;
  /** Why the real caller has no access, whatever the rules say. */
  lockout: string | null;
  rules: Rule[];
  records: Admission[];
}

async function askAccess<T>(view: ViewAs, question: object): Promise<T> {
  const body = JSON.stringify(question);
  const headers = { 'content-type': 'application/json' };
  return received((await requestOk('/admin/access', { method: 'POST', headers, body, view })).json());
}

/** Which rules admit some records for a view, in the present. */
export const loadAdmissions = (view: ViewAs, collection: string, ids: readonly string[]) =>
  askAccess<Admissions>(view, { collection, ids });

/** The lines that explain what a view may do with one record. */
export const loadExplanation = async (view: ViewAs, id: string) =>
  (await askAccess<{ lines: string[] }>(view, { ids: [id], why: true })).lines;

export interface Key {
  name: string;
  roles: string[];
  /** Null for a cluster key. */
  database: string | null;
  /** The previous token of a rotated key, listed under the same name until it expires. */
  rotated: boolean;
  createdMicros: string;
  expiresMicros: string | null;
  lastUsedMicros: string | null;
}

export interface IssuedKey {
  token: string;
  key: Key;
  first: boolean;
  /** Where the server also wrote it. */
  file: string | null;
}

export interface NewKey {
  name: string;
  roles: string[];
  cluster: boolean;
  expiresInSeconds?: string;
  neverExpires: boolean;
}

const KEY = '{ name roles database rotated createdMicros expiresMicros lastUsedMicros }';
const ISSUED = `{ token first file key ${KEY} }`;

export const loadKeys = async () => (await admin<{ keys: Key[] }>(`{ keys ${KEY} }`)).keys;

export async function createKey(key: NewKey): Promise<IssuedKey> {
  const query = `mutation ($name: String!, $roles: [String!]!, $cluster: Boolean!, $expiresInSeconds: BigInt, $neverExpires: Boolean!) {
    createKey(name: $name, roles: $roles, cluster: $cluster, expiresInSeconds: $expiresInSeconds, neverExpires: $neverExpires) ${ISSUED} }`;
  return (await admin<{ createKey: IssuedKey }>(query, { ...key })).createKey;
}

/** The server goes by the name, which a newer key may have by now. */
async function changeKey<T>(field: string, { name, database, createdMicros }: Key, selection = ''): Promise<T> {
  const now = (await loadKeys()).find(key => key.name === name && key.database === database && !key.rotated);
  if (now?.createdMicros !== createdMicros)
    throw new Error(`Nothing was changed: someone else has revoked or replaced ${name}. Check the list again.`);

  const query = `mutation ($name: String!, $cluster: Boolean!) { result: ${field}(name: $name, cluster: $cluster) ${selection} }`;
  return (await admin<{ result: T }>(query, { name, cluster: database === null })).result;
}

export const rotateKey = (key: Key) => changeKey<IssuedKey>('rotateKey', key, ISSUED);
export const revokeKey = (key: Key) => changeKey<boolean>('revokeKey', key);

export interface User {
  id: string;
  login: string | null;
  /** The `sub` of an outside issuer's tokens. */
  subject: string | null;
  hasPassword: boolean;
  identities: { id: string; provider: string; email: string | null; createdMicros: string }[];
  passkeys: { id: string; name: string | null; createdMicros: string; lastUsedMicros: string | null }[];
  blocked: boolean;
  sessions: number;
}

export interface Page<T> {
  rows: T[];
  /** The cursor of the next page. */
  next: string | null;
}

const PAGE_ROWS = 50;
const USER = `{ id login subject hasPassword blocked sessions
  identities { id provider email createdMicros } passkeys { id name createdMicros lastUsedMicros } }`;

export async function loadUsers(after?: string): Promise<Page<User>> {
  const query = `query ($after: String) { users(first: ${PAGE_ROWS}, after: $after) { rows: users ${USER} next } }`;
  return (await admin<{ users: Page<User> }>(query, { after })).users;
}

/** `user` is an id or a login. */
export const loadUser = async (user: string) =>
  (await admin<{ user: User }>(`query ($user: String!) { user(user: $user) ${USER} }`, { user })).user;

/** Removes an identity or a passkey, and ends the user's sessions. */
export const unlinkCredential = (user: string, id: string) =>
  admin('mutation ($user: String!, $id: String!) { unlinkCredential(user: $user, id: $id) }', { user, id });

export type UserChange = 'blockUser' | 'unblockUser' | 'signOutUser';

/** `user` is an id or a login. */
export const changeUser = (change: UserChange, user: string) =>
  admin(`mutation ($user: String!) { ${change}(user: $user) }`, { user });

export interface AuditRow {
  sequence: string;
  atMicros: string;
  actor: string;
  action: string;
  detail: string;
}

export type AuditLog = 'database' | 'cluster';

/** Newest first. */
export async function loadAudit(log: AuditLog, before?: string): Promise<Page<AuditRow>> {
  const query = `query ($before: BigInt, $cluster: Boolean!) {
    audit(first: ${PAGE_ROWS + 1}, before: $before, cluster: $cluster) { sequence atMicros actor action detail } }`;
  const { audit } = await admin<{ audit: AuditRow[] }>(query, { before, cluster: log === 'cluster' });
  const rows = audit.slice(0, PAGE_ROWS);
  return { rows, next: audit.length > PAGE_ROWS ? (rows.at(-1) as AuditRow).sequence : null };
}

export interface AuditVerification {
  rows: string;
  newestHash: string | null;
  brokenAt: string | null;
}

export async function verifyAudit(log: AuditLog): Promise<AuditVerification> {
  const query = 'query ($cluster: Boolean!) { verifyAudit(cluster: $cluster) { rows newestHash brokenAt } }';
  return (await admin<{ verifyAudit: AuditVerification }>(query, { cluster: log === 'cluster' })).verifyAudit;
}
