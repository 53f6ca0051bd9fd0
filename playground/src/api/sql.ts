//! SQL over HTTP, for admins: statements, and the tables that collections appear as.

import { viewAs } from './connection';
import type { Place } from './errors';
import { received, requestOk } from './request';

export interface SqlColumn {
  name: string;
  type: string;
  nullable: boolean;
  /** `*` omits it. */
  hidden: boolean;
  /** The GraphQL names from the record down to its value: `["address", "city"]`, `["author", "id"]`. */
  path: string[];
  /** Whether SQL and GraphQL agree on which values are equal, and on their order. */
  isQueryable: boolean;
  isOrdered: boolean;
}

export interface SqlTable {
  schema: string;
  name: string;
  collection: string;
  /** The many-to-many field of the collection, if the table holds its links. */
  linkField: string | null;
  columns: SqlColumn[];
}

export interface SqlCatalog {
  /** What the SQL port is bound to; null while it is off. */
  address: string | null;
  tables: SqlTable[];
}

export const loadSqlCatalog = async (): Promise<SqlCatalog> => received((await requestOk('/admin/sql')).json());

export interface SqlResult {
  tag: string;
  /** Null for a statement that returns no rows. */
  columns: { name: string; type: string }[] | null;
  rows: (string | null)[][];
  truncated: boolean;
}

/** An error or a notice. */
export interface SqlMessage {
  severity: string;
  code: string;
  message: string;
  detail: string | null;
  hint: string | null;
  /** From 0. */
  statement: number | null;
  /** The column counts code points. */
  position: Place | null;
}

export interface SqlReply {
  results: SqlResult[];
  notices: SqlMessage[];
  error: SqlMessage | null;
  elapsedMicros: number;
}

export interface SqlRequest {
  sql: string;
  readOnly: boolean;
  /** Finds the statement among the running operations. */
  requestId: string;
  signal: AbortSignal;
}

export async function executeSql({ sql, readOnly, requestId, signal }: SqlRequest): Promise<SqlReply> {
  const response = await requestOk('/admin/sql', {
    method: 'POST',
    view: viewAs,
    signal,
    headers: { 'content-type': 'application/json', 'x-request-id': requestId },
    body: JSON.stringify({ sql, readOnly }),
  });
  return received(response.json());
}
