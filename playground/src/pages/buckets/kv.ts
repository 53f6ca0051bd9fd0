//! Buckets and their entries, through GraphQL: unlike a URL it can name every key, and its lists are live.

import { loadGrants } from '../../api/access';
import { admin } from '../../api/admin';
import { ofCaller, scoped } from '../../api/connection';
import { ask, execute, isConclusive, type Operation } from '../../api/http';
import { isAdmin } from '../../state/session';
import { keepSetting, setting } from '../../state/settings';
import { newId } from '../../state/store';

export interface Entry {
  key: string;
  value: unknown;
  version: string;
  expiresAt: string | null;
}

export interface Page {
  entries: Entry[];
  hasMore: boolean;
}

export const PAGE_SIZE = 100;
export const BUCKET_NAME = /^[\w.-]{1,64}$/;
const FIELDS = '{ key value version expiresAt }';

const OPENED = scoped('buckets.opened');
const OPENED_MAX = 20;
const opened = (): string[] => (setting(OPENED) ?? '').split(' ').filter(name => BUCKET_NAME.test(name));

/** Only admins can list buckets; other callers get the names that they have opened before. */
export async function loadBuckets(): Promise<string[]> {
  if (!isAdmin.value) return opened().sort();
  const [{ buckets }, grants] = await Promise.all([admin<{ buckets: string[] }>('{ buckets }'), loadGrants()]);
  const ruled = grants.flatMap(grant => /^bucket (.+)/.exec(grant.collection)?.[1] ?? []);
  return [...new Set([...buckets, ...ruled])].sort();
}

const draftPrefix = (): string => `${ofCaller(scoped('bucket-draft'))}/`;

/** Where sessionStorage keeps what was typed for an entry, or without a key for a new one. */
export const draftSlot = (bucket: string, key = ''): string => `${draftPrefix()}${bucket}/${key}`;

/** The buckets with a new entry that is not saved. They may not exist yet. */
export const draftedBuckets = (): string[] =>
  Object.keys(sessionStorage).flatMap(slot => {
    const [bucket = ''] = slot.slice(draftPrefix().length).split('/');
    return slot === draftSlot(bucket) ? bucket : [];
  });

export const rememberBucket = (name: string): void =>
  keepSetting(OPENED, [...new Set([name, ...opened()])].slice(0, OPENED_MAX).join(' '));

export const pageOperation = (
  kind: 'query' | 'subscription',
  bucket: string,
  prefix: string,
  after?: string,
): Operation => ({
  query: `${kind} Entries($bucket: String!, $prefix: String!, $after: String) {
  kvs(bucket: $bucket, prefix: $prefix, after: $after, first: ${PAGE_SIZE}) {
    entries ${FIELDS}
    hasMore
  }
}`,
  variables: JSON.stringify({ bucket, prefix, after }),
});

/** The entry was written, created or deleted since it was read. */
export class Conflict extends Error {}

export async function loadEntry(bucket: string, key: string): Promise<Entry | null> {
  return (
    await ask(`query ($bucket: String!, $key: String!) { kv(bucket: $bucket, key: $key) ${FIELDS} }`, { bucket, key })
  ).kv;
}

export interface Put {
  bucket: string;
  key: string;
  /** JSON, so that numbers keep their digits. */
  text: string;
  ttl?: string;
  /** The version that it replaces; absent for a new key. */
  version?: string;
}

/** The writes of one form. An idempotency key that outlived the form would replay an old write in place of a new one. */
export class EntryWriter {
  /** A write that got no response. Sent again as it is, it has the same key, and happens once. */
  #unanswered: { variables: string; key: string } | undefined;

  async put({ text, version, ...others }: Put): Promise<Entry> {
    const query = `mutation ($bucket: String!, $key: String!, $value: JSON!, $ttl: Duration,
        $ifAbsent: Boolean @optional, $ifVersion: CommitVersion @optional) {
      putKv(bucket: $bucket, key: $key, value: $value, ttl: $ttl, ifAbsent: $ifAbsent, ifVersion: $ifVersion) { entry ${FIELDS} } }`;
    const variables = JSON.stringify({ ...others, ...(version ? { ifVersion: version } : { ifAbsent: true }) });
    return (await this.#send(query, `{"value":${text},${variables.slice(1)}`)).putKv.entry;
  }

  async delete(bucket: string, { key, version }: Pick<Entry, 'key' | 'version'>): Promise<void> {
    const query = `mutation ($bucket: String!, $key: String!, $version: CommitVersion!) {
      deleteKv(bucket: $bucket, key: $key, ifVersion: $version) { existed } }`;
    await this.#send(query, JSON.stringify({ bucket, key, version }));
  }

  async #send(query: string, variables: string) {
    if (this.#unanswered?.variables !== variables) this.#unanswered = { variables, key: newId() };
    const { body } = await execute({ query, variables, headers: { 'idempotency-key': this.#unanswered.key } });
    const fault = body.errors?.[0];
    if (isConclusive(body)) this.#unanswered = undefined;
    if (fault) throw fault.extensions?.code === 'PRECONDITION_FAILED' ? new Conflict() : new Error(fault.message);
    return body.data;
  }
}
