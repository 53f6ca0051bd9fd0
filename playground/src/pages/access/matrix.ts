//! Grants as a table: a row for each collection or field and role, a column for each operation.

import type { Grant } from '../../api/access';

/** Begins the condition of a grant that its role cannot use. */
export const NO_EFFECT = 'no effect: ';

export interface MatrixRow {
  collection: string;
  field: string | null;
  /** Null for a collection without rules. */
  role: string | null;
  grants: Grant[];
}

/** The four basic operations, and the others where a rule names them. */
export const operationsOf = (grants: readonly Grant[]): string[] => [
  ...new Set(['READ', 'CREATE', 'UPDATE', 'DELETE', ...grants.map(grant => grant.operation)]),
];

/** Sorted by collection; its own rules come before those of its fields, and `public` before other roles. */
export function matrixOf(grants: readonly Grant[], collections: readonly string[]): MatrixRow[] {
  const rows = new Map<string, MatrixRow>();
  const closed = new Set(collections);
  for (const grant of grants) {
    const { collection, field, role } = grant;
    const key = `${collection} ${field ?? ''} ${role === 'public' ? '' : role}`;
    rows.set(key, { collection, field, role, grants: [...(rows.get(key)?.grants ?? []), grant] });
    if (!field) closed.delete(collection);
  }
  for (const collection of closed) rows.set(collection, { collection, field: null, role: null, grants: [] });
  return [...rows].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, row]) => row);
}

/** Adjacent operations that a row allows under the same conditions. */
export interface Permission {
  operations: string[];
  conditions: string[] | 'always';
}

/** A line of the table: the roles that have the same permissions on a collection or field. */
export interface MergedRow extends Pick<MatrixRow, 'collection' | 'field'> {
  /** Empty for a collection without rules. */
  roles: string[];
  permissions: Permission[];
}

/** Merges equal cells of a row, and equal rows of a collection or field. */
export function merged(rows: readonly MatrixRow[], operations: readonly string[]): MergedRow[] {
  const lines = new Map<string, MergedRow>();
  for (const row of rows) {
    const permissions: Permission[] = [];
    for (const operation of operations) {
      const [conditions, last] = [conditionsOf(row, operation), permissions.at(-1)];
      const isSame = conditions.length > 0 && JSON.stringify(last?.conditions) === JSON.stringify(conditions);
      if (isSame) last?.operations.push(operation);
      else permissions.push({ operations: [operation], conditions });
    }
    const { collection, field, role } = row;
    const key = JSON.stringify([collection, field, permissions]);
    lines.set(key, {
      collection,
      field,
      permissions,
      roles: [...(lines.get(key)?.roles ?? []), ...(role ? [role] : [])],
    });
  }
  return [...lines.values()];
}

/** The alternative conditions under which a row allows an operation: none, some, or `always`. */
export function conditionsOf(row: MatrixRow, operation: string): string[] | 'always' {
  const conditions = row.grants
    .filter(grant => grant.operation === operation)
    .map(({ where, check, obstacle }) =>
      [obstacle && `${NO_EFFECT}${obstacle}`, where && `where ${where}`, check && check !== where && `check ${check}`]
        .filter(Boolean)
        .join('\n'),
    );
  return conditions.includes('') ? 'always' : [...new Set(conditions)];
}
