//! The shape of the source's tables. The WAL has rows but no DDL, so a follower compares this after each read.

use super::psql::Psql;
use crate::terminal::{CliError, Exit};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_sql::dump::Name;

/// For each table: schema, name, quoted name, why it cannot be followed, and the members of [`Table`].
const TABLES: &str = "
SELECT n.nspname, c.relname, c.oid::regclass,
  CASE
    WHEN c.relkind = 'm' OR EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
      THEN 'ignored'
    WHEN c.relkind = 'p' THEN ''
    WHEN c.relpersistence = 'u' THEN 'unlogged'
    WHEN k.condeferrable THEN 'deferrable'
    WHEN c.relreplident = 'f' THEN ''
    WHEN k.oid IS NULL OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = k.conrelid AND attnum = ANY (k.conkey) AND attgenerated <> '')
      THEN 'identity'
    WHEN c.relreplident = 'd' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indisreplident) THEN ''
    ELSE 'identity'
  END,
  left(encode(sha256(convert_to(concat_ws(';', c.oid, pg_partition_root(c.oid)::oid, a.columns,
    (SELECT string_agg(pg_get_constraintdef(oid), ',' ORDER BY pg_get_constraintdef(oid)) FROM pg_constraint
     WHERE conrelid = c.oid AND contype IN ('p', 'f'))), 'UTF8')), 'hex'), 16),
  c.relfilenode, a.version
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_constraint k ON k.conrelid = coalesce(pg_partition_root(c.oid)::oid, c.oid) AND k.contype = 'p'
CROSS JOIN LATERAL (
  SELECT sum(a.xmin::text::bigint) AS version, string_agg(concat_ws(' ', a.attnum, a.attname, a.atttypid, a.atttypmod,
    nullif(a.attgenerated::text, ''), (SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_enum
      WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype))), ',' ORDER BY a.attnum) AS columns
  FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped) a
WHERE c.relkind IN ('r', 'p', 'm') AND c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema')";

/// The maximum number of tables listed in a message.
const NAMED_MAX: usize = 20;

/// The tables that a dump includes, by quoted name.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Layout(BTreeMap<String, Table>);

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
struct Table {
    /// A hash of its identity, columns, labels and keys.
    shape: String,
    /// `TRUNCATE`, `VACUUM FULL` and a rewrite change it.
    file: String,
    /// Any `ALTER` of a column changes it. If `file` changes too, the table was rewritten, and the new values are not
    /// in the WAL.
    columns: String,
}

impl Layout {
    /// Reads the tables, and the names of those that dumps exclude: materialized views and extension tables.
    ///
    /// # Errors
    /// When the WAL does not identify a table's changed rows, or psql fails.
    pub fn read(psql: &mut Psql) -> Result<(Layout, BTreeSet<Name>), CliError> {
        let (mut layout, mut ignored, mut obstacles) = (Layout::default(), BTreeSet::new(), Vec::new());
        for [schema, name, written, kind, shape, file, columns] in psql.query(TABLES)? {
            obstacles.extend(match kind.as_str() {
                "ignored" => {
                    ignored.insert(Name { schema, name });
                    continue;
                }
                "unlogged" => Some(format!("  ALTER TABLE {written} SET LOGGED;")),
                "identity" => Some(format!("  ALTER TABLE {written} REPLICA IDENTITY FULL;")),
                "deferrable" => {
                    Some(format!("  -- Replace the primary key of {written} by one that is not deferrable."))
                }
                _ => None,
            });
            layout.0.insert(written, Table { shape, file, columns });
        }
        if obstacles.is_empty() {
            return Ok((layout, ignored));
        }
        obstacles.sort();
        let message = format!(
            "PostgreSQL's log does not identify the changed rows in some tables. Run there:\n{}",
            obstacles.join("\n")
        );
        Err(CliError::new(Exit::Refused, message))
    }

    /// Checks that the tables as they are `now` are still compatible.
    ///
    /// # Errors
    /// Lists the tables that were changed, created or dropped.
    pub fn admit(&self, now: &Layout) -> Result<(), CliError> {
        let is_changed = |name: &&String| match (self.0.get(*name), now.0.get(*name)) {
            (Some(old), Some(new)) => old.shape != new.shape || (old.file != new.file && old.columns != new.columns),
            _ => true,
        };
        let changed: BTreeSet<&String> = self.0.keys().chain(now.0.keys()).filter(is_changed).collect();
        if changed.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(changed.iter().take(NAMED_MAX).map(|name| name.as_str())).join(", ");
        let message = format!(
            "The schema of the source has changed: {names}. No later change was applied.\nChange the schema here to match (--dry-run \
             writes one), then copy all rows again with --follow --restart."
        );
        Err(CliError::new(Exit::Refused, message))
    }
}
