//! Names and texts as SQL writes them.

import type { SqlTable } from '../../api/sql';

/** The schema whose tables need no qualifier. */
export const DEFAULT_SCHEMA = 'public';

/** The words that PostgreSQL's `quote_ident` quotes. */
const KEYWORDS = new Set(
  `all analyse analyze and any array as asc asymmetric authorization between bigint binary bit boolean both case cast
  char character check coalesce collate collation column concurrently constraint create cross current_catalog
  current_date current_role current_schema current_time current_timestamp current_user dec decimal default deferrable
  desc distinct do else end except exists extract false fetch float for foreign freeze from full grant greatest group
  grouping having ilike in initially inner inout int integer intersect interval into is isnull join lateral leading
  least left like limit localtime localtimestamp national natural nchar none normalize not notnull null nullif numeric
  offset on only or order out outer overlaps overlay placing position precision primary real references returning right
  row select session_user setof similar smallint some substring symmetric table tablesample then time timestamp to
  trailing treat trim true union unique user using values varchar variadic verbose when where window with`.split(/\s+/),
);

export const identifier = (name: string): string =>
  /^[a-z_][a-z0-9_]*$/.test(name) && !KEYWORDS.has(name) ? name : `"${name.replaceAll('"', '""')}"`;

const pathOf = ({ schema, name }: SqlTable): string[] => (schema === DEFAULT_SCHEMA ? [name] : [schema, name]);

/** A table's name in a statement. */
export const tableName = (table: SqlTable): string => pathOf(table).map(identifier).join('.');

/** A table's name in a list: without quotes. */
export const tableLabel = (table: SqlTable): string => pathOf(table).join('.');

/** The tables of the default schema first, then those of each other schema. */
export function bySchema(tables: readonly SqlTable[]): SqlTable[] {
  const rank = ({ schema }: SqlTable) => (schema === DEFAULT_SCHEMA ? '' : schema);
  return tables.toSorted((a, b) => rank(a).localeCompare(rank(b)));
}

export const sqlText = (text: string): string => `'${text.replaceAll("'", "''")}'`;
