//! The control plane's operations on databases, for cluster admins.
//! They go through `main`, which stays when the selected database is dropped.

import { admin, type Size } from './admin';
import { MAIN } from './connection';

/** Null: no limit. */
export interface Quotas {
  bytes: string | null;
  requestsPerSecond: number | null;
  concurrency: number | null;
  cost: string | null;
  sessions: number | null;
}

export interface Database {
  name: string;
  /** Null for `main`. */
  createdMicros: string | null;
  droppedMicros: string | null;
  /** Until when a dropped database can be brought back; null once its deletion has begun. */
  purgeMicros: string | null;
  quotas: Quotas;
}

export const isActive = (database: Database): boolean => database.droppedMicros === null;

const ask = <T>(query: string, variables?: Record<string, unknown>) => admin<T>(query, variables, undefined, MAIN);

export async function loadDatabases(): Promise<Database[]> {
  const fields =
    'name createdMicros droppedMicros purgeMicros quotas { bytes requestsPerSecond concurrency cost sessions }';
  return (await ask<{ databases: Database[] }>(`{ databases { ${fields} } }`)).databases;
}

export const changeDatabase = (change: 'create' | 'drop' | 'undrop' | 'purge', name: string) =>
  ask(`mutation ($name: String!) { ${change}Database(name: $name) { name } }`, { name });

/** Quotas that are left out stay. */
export const setQuotas = (name: string, quotas: Partial<Quotas>) =>
  ask('mutation ($name: String!, $quotas: QuotasInput!) { setQuotas(name: $name, quotas: $quotas) { name } }', {
    name,
    quotas,
  });

/** A database's collections. The server scans for their sizes. */
export async function loadCollections(name: string, { withSizes }: { withSizes: boolean }) {
  type Found = { collections: { name: string; size?: Pick<Size, 'rows' | 'whole'> }[] };
  const query = `{ collections { name ${withSizes ? 'size { rows whole }' : ''} } }`;
  return (await admin<Found>(query, undefined, undefined, name)).collections;
}

export interface Contents {
  collections: { size: Pick<Size, 'rows' | 'whole'> }[];
  keys: { database: string | null; rotated: boolean }[];
}

/** What a database holds. The server counts when it is asked. */
export const loadContents = (name: string) =>
  admin<Contents>('{ collections { size { rows whole } } keys { database rotated } }', undefined, undefined, name);
