//! The control plane, typed: one function for each thing that a page asks of it.

import { AdminFault, type GraphQLFault } from './errors';
import { parseResponse, received, request } from './request';

export async function admin<T>(
  query: string,
  variables?: Record<string, unknown>,
  signal?: AbortSignal,
  database?: string,
): Promise<T> {
  const response = await request('/admin/graphql', {
    database,
    method: 'POST',
    signal,
    headers: { 'content-type': 'application/json', accept: 'application/json' },
    body: JSON.stringify({ query, variables }),
  });
  const raw = await received(response.text());
  const { data, errors } = parseResponse<{ data: T; errors?: GraphQLFault[] }>(response.status, raw);
  if (errors?.length) throw new AdminFault(errors);
  return data;
}

export interface Health {
  /** Not shown to the admin of a single database. */
  status?: { release: string; node: string; role: string; voters: string[]; learners: string[]; documents: string };
  schema: { version: number };
}

/** What the top bar shows. */
export const health = ({ monitor }: { monitor: boolean }) =>
  admin<Health>(`{ ${monitor ? 'status { release node role voters learners documents }' : ''} schema { version } }`);

export interface Outage {
  /** Shards that no node serves. */
  unavailable: number[];
  nodes: { reachable: boolean }[];
}

/** The server asks every node for this, and waits for those that are silent. */
export const outage = async () =>
  (await admin<{ shards: Outage }>('{ shards { unavailable nodes { reachable } } }')).shards;

export type Safety = 'SAFE' | 'WARNING' | 'NEEDS_BACKFILL' | 'ACCESS' | 'BREAKING';

export interface Change {
  coordinate: string;
  description: string;
  safety: Safety;
  /** Of something that goes: what came in its place, and may be the same under another name. */
  successor: string | null;
  mayLoseData: boolean;
  /** Whether `force` sets the values that do not fit to null. */
  forceCanDiscard: boolean;
}

export interface SchemaFault {
  message: string;
  line: number;
  column: number;
  rule: string;
}

/** Its line and column are in the module, not in the schema. */
export const isOfModule = ({ rule }: SchemaFault): boolean => rule === 'module';

export interface DeclaredSchema {
  sdl: string;
  version: number;
}

export interface PastSchema extends DeclaredSchema {
  appliedMicros: string;
}

/** The schema that is applied. */
export const declaredSchema = async () =>
  (await admin<{ schema: DeclaredSchema }>('{ schema { sdl version } }')).schema;

/** When the selected database was created; null for `main`. */
export const databaseCreation = async () =>
  (await admin<{ database: { createdMicros: string | null } }>('{ database { createdMicros } }')).database
    .createdMicros;

/** Schemas applied so far, newest first. */
export const schemaHistory = async () =>
  (await admin<{ schemaHistory: PastSchema[] }>('{ schemaHistory(limit: 100) { version appliedMicros sdl } }'))
    .schemaHistory;

export type Difference =
  { __typename: 'SchemaDiff'; changes: Change[] } | { __typename: 'InvalidSchema'; errors: SchemaFault[] };

/** What applying a schema would change. */
export const diffSchema = async (sdl: string) =>
  (
    await admin<{ diffSchema: Difference }>(
      `query ($sdl: String!) { diffSchema(sdl: $sdl) { __typename
        ... on SchemaDiff { changes { coordinate description safety successor mayLoseData forceCanDiscard } }
        ... on InvalidSchema { errors { message line column rule } } } }`,
      { sdl },
    )
  ).diffSchema;

/** The admin key that a server without keys creates with its first access rule. */
export interface FirstKey {
  token: string;
  file: string | null;
}

export type Applied =
  | { __typename: 'AppliedSchema'; version: number; backfilled: string; lostValues: string; firstKey: FirstKey | null }
  | { __typename: 'InvalidSchema'; errors: SchemaFault[] }
  | { __typename: 'RefusedChange'; reason: string }
  | { __typename: 'VersionMismatch'; expected: number; found: number };

export interface ApplyOptions {
  dryRun: boolean;
  /** Make all breaking changes, and let go of values that do not fit. */
  force: boolean;
  /** The coordinates of breaking changes that are meant. */
  accept: readonly string[];
  expectedVersion: number;
}

/** Applies a schema, or tries how that would go. The applied module stays. */
export const applySchema = async (sdl: string, options: ApplyOptions, database?: string) =>
  (
    await admin<{ applySchema: Applied }>(
      `mutation ($sdl: String!, $dryRun: Boolean!, $force: Boolean!, $accept: [String!]!, $expectedVersion: Int) {
        applySchema(sdl: $sdl, dryRun: $dryRun, force: $force, accept: $accept, expectedVersion: $expectedVersion) { __typename
          ... on AppliedSchema { version backfilled lostValues firstKey { token file } }
          ... on InvalidSchema { errors { message line column rule } }
          ... on RefusedChange { reason }
          ... on VersionMismatch { expected found } } }`,
      { sdl, ...options },
      undefined,
      database,
    )
  ).applySchema;

export interface SchemaProgress {
  collection: string;
  step: 'CHECK' | 'FILL';
  records: string;
  of: { rows: number; whole: boolean };
}

/** How far the schema change is that the node makes; nothing when it makes none. */
export const schemaProgress = async () =>
  (
    await admin<{ schemaProgress: SchemaProgress | null }>(
      '{ schemaProgress { collection step records of { rows whole } } }',
    )
  ).schemaProgress ?? undefined;

export interface Index {
  collection: string;
  name: string;
  fields: string[];
  kind: 'VALUE' | 'TRIGRAMS' | 'WORDS' | 'POINT';
  unique: boolean;
  ready: boolean;
  relation: boolean;
}

/** All indexes, those of relations included. */
export const indexes = async () =>
  (await admin<{ indexes: Index[] }>('{ indexes { collection name fields kind unique ready relation } }')).indexes;

/** What was counted of a collection or an index: all of it, or the first hundred thousand rows. */
export interface Size {
  rows: number;
  whole: boolean;
  keyBytes: string;
}

/** How often operations have read an index on the node that answers, since it started. */
export interface Usage {
  operations: string;
  lastMicros: string | null;
  /** In each of the last 60 minutes, the newest last. */
  perMinute: number[];
}

/** How often each index was read, by collection and name. */
export const indexUsages = async () => {
  const query = '{ indexes { collection name usage { operations lastMicros perMinute } } }';
  const { indexes } = await admin<{ indexes: (Pick<Index, 'collection' | 'name'> & { usage: Usage })[] }>(query);
  return new Map(indexes.map(index => [`${index.collection} ${index.name}`, index.usage]));
};

/** How large each index is, by collection and name. The server counts when it is asked. */
export const indexSizes = async () => {
  const query = '{ indexes { collection name size { rows whole keyBytes } } }';
  const { indexes } = await admin<{ indexes: (Pick<Index, 'collection' | 'name'> & { size: Size })[] }>(query);
  return new Map(indexes.map(index => [`${index.collection} ${index.name}`, index.size]));
};

/** What all executions of an operation took the node that answers. */
export interface OperationCost {
  document: string;
  cut: boolean;
  operationName: string | null;
  mutation: boolean;
  calls: string;
  failures: string;
  totalMicros: string;
  p50Micros: string;
  p99Micros: string;
  longestMicros: string;
}

export const COSTLIEST = `costliestOperations(limit: 50) { document cut operationName mutation calls failures
  totalMicros p50Micros p99Micros longestMicros }`;

/** The operations that took it the most time since it started. */
export const costliestOperations = async () =>
  (await admin<{ costliestOperations: OperationCost[] }>(`{ ${COSTLIEST} }`)).costliestOperations;

export interface ErasureCount {
  collection: string;
  records: number;
}

/** What an erasure of these records would erase, with its cascades. Fails as the erasure would. */
export const erasurePreview = async (collection: string, ids: readonly string[]) =>
  (
    await admin<{ erasurePreview: ErasureCount[] }>(
      `query ($collection: String!, $ids: [String!]!) {
        erasurePreview(collection: $collection, ids: $ids) { collection records } }`,
      { collection, ids },
    )
  ).erasurePreview;
