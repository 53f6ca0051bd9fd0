//! The shape of the source's tables. The WAL has rows but no DDL, so a follower compares this after each read.

use super::psql::Psql;
use crate::terminal::{CliError, Exit};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_sql::dump::{Name, Selection};

/// For each table: its id, schema, name and quoted name; the last three of its partitioned table, or its own again; why
/// it cannot be followed; what kind of partition it is; the shape as earlier releases hashed it; the ids of its
/// constraints, defaults and indexes; the members of [`Table`].
const TABLES: &str = "
SELECT c.oid, n.nspname, c.relname, c.oid::regclass, rn.nspname, r.relname,
  CASE WHEN r.relkind = 'p' THEN '' ELSE 'ONLY ' END || r.oid::regclass,
  CASE
    WHEN c.relkind = 'm' OR EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
      THEN 'ignored'
    WHEN c.relkind = 'p' THEN ''
    WHEN c.relpersistence = 'u' THEN 'unlogged'
    WHEN k.condeferrable THEN 'deferrable'
    WHEN c.relreplident = 'f' THEN ''
    WHEN k.oid IS NULL OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = k.conrelid AND attnum = ANY (k.conkey) AND attgenerated <> '')
      OR pg_get_constraintdef(k.oid) LIKE '% WITHOUT OVERLAPS)%'
      THEN 'identity'
    WHEN c.relreplident = 'd' OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND indisreplident) THEN ''
    ELSE 'identity'
  END,
  CASE
    WHEN NOT c.relispartition THEN ''
    WHEN c.relfilenode IN (0, c.oid) AND y.xmin = (SELECT xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum = -1)
      THEN 'as created'
    ELSE 'altered'
  END,
  left(encode(sha256(convert_to(concat_ws(';', c.oid, pg_partition_root(c.oid)::oid, a.columns, o.inherited), 'UTF8')), 'hex'), 16),
  concat(ARRAY(SELECT (oid, convalidated) FROM pg_constraint WHERE conrelid = c.oid ORDER BY oid),
    ARRAY(SELECT oid FROM pg_attrdef WHERE adrelid = c.oid ORDER BY 1),
    ARRAY(SELECT indexrelid FROM pg_index WHERE indrelid = c.oid AND indisvalid ORDER BY 1)),
  left(encode(sha256(convert_to(concat_ws(';', c.oid, pg_partition_root(c.oid)::oid, a.columns, o.own), 'UTF8')), 'hex'), 16),
  c.relfilenode, a.version, CASE WHEN c.relkind <> 'p' THEN c.xmin::text END, y.xmin, c.relowner
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN pg_type y ON y.oid = c.reltype
JOIN pg_class r ON r.oid = coalesce(pg_partition_root(c.oid)::oid, c.oid) JOIN pg_namespace rn ON rn.oid = r.relnamespace
LEFT JOIN pg_constraint k ON k.conrelid = r.oid AND k.contype = 'p'
CROSS JOIN LATERAL (
  SELECT string_agg(text, ',' ORDER BY text) AS inherited, string_agg(text, ',' ORDER BY text) FILTER (WHERE conparentid = 0) AS own
  FROM pg_constraint, pg_get_constraintdef(oid) AS text WHERE conrelid = c.oid AND contype IN ('p', 'f')) o
CROSS JOIN LATERAL (
  SELECT sum(a.xmin::text::bigint) AS version, string_agg(concat_ws(' ', a.attnum, a.attname, a.atttypid, a.atttypmod,
    nullif(a.attgenerated::text, ''), (SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_enum
      WHERE enumtypid IN (t.oid, t.typelem, t.typbasetype))), ',' ORDER BY a.attnum) AS columns
  FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped) a
WHERE c.relkind IN ('r', 'p', 'm') AND c.relpersistence <> 't' AND n.nspname NOT IN ('pg_catalog', 'information_schema')";

/// The maximum number of tables listed in a message.
const NAMED_MAX: usize = 20;

/// What a follower stores about the tables. Members that earlier releases lack are omitted while they are empty, because
/// an entry is replaced only if it equals what was read.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Layout {
    /// The ids of the tables that are not selected. One that becomes a partition brings rows that the WAL lacks.
    #[serde(rename = "other tables", default, skip_serializing_if = "BTreeSet::is_empty")]
    others: BTreeSet<String>,
    /// The followed tables, by quoted name.
    #[serde(flatten)]
    tables: BTreeMap<String, Table>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Table {
    /// A hash of its identity, columns, labels and keys.
    shape: String,
    /// `TRUNCATE`, `VACUUM FULL`, `SET LOGGED` and a rewrite change it.
    file: String,
    /// Any `ALTER` of a column changes it. If `file` changes too, the table was rewritten, and the new values are not
    /// in the WAL.
    columns: String,
    /// Any `ALTER` of the table itself changes it, as of its replica identity.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    row: String,
    /// With a selection: a version that a new name or owner changes, and the owner. Changes under another name are skipped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    name: Option<[String; 2]>,
    /// It may have changed without a trace in the WAL, and its rows have not been counted since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_suspect: bool,
}

/// The source's tables at one moment.
#[derive(Default)]
pub struct Survey {
    /// The followed ones.
    pub layout: Layout,
    /// Those whose changes are skipped: they are not selected, or are materialized views, or an extension's.
    pub ignored: BTreeSet<Name>,
    facts: BTreeMap<String, Facts>,
}

/// What is known of a followed table besides its [`Table`].
struct Facts {
    id: String,
    /// Its partitioned table or itself, and how to write that after `FROM`.
    root: (Name, String),
    /// For a partition: whether it has had one name and one file.
    is_as_created: Option<bool>,
    earlier_shape: String,
    declarations: String,
}

impl Survey {
    /// Reads the tables.
    ///
    /// # Errors
    /// When the WAL does not identify a followed table's changed rows, or psql fails.
    pub fn read(psql: &mut Psql, selection: &Selection) -> Result<Survey, CliError> {
        let (mut survey, mut obstacles) = (Survey::default(), Vec::new());
        for [id, schema, name, written, root_schema, root_name, from, kind, partition, rest @ ..] in
            psql.query::<17>(TABLES)?
        {
            let root = Name { schema: root_schema, name: root_name };
            if kind == "ignored" || !selection.includes(&root) {
                survey.layout.others.extend((kind != "ignored").then_some(id));
                survey.ignored.insert(Name { schema, name });
                continue;
            }
            obstacles.extend(match kind.as_str() {
                "unlogged" => Some(format!("  ALTER TABLE {written} SET LOGGED;")),
                "identity" => Some(format!("  ALTER TABLE {written} REPLICA IDENTITY FULL;")),
                "deferrable" => {
                    Some(format!("  -- Replace the primary key of {written} by one that is not deferrable."))
                }
                _ => None,
            });
            let [earlier_shape, declarations, shape, file, columns, row, version, owner] = rest;
            let name = (!selection.is_all()).then_some([version, owner]);
            survey.layout.tables.insert(written.clone(), Table { shape, file, columns, row, name, is_suspect: false });
            let is_as_created = (!partition.is_empty()).then(|| partition == "as created");
            survey.facts.insert(written, Facts { id, root: (root, from), is_as_created, earlier_shape, declarations });
        }
        if obstacles.is_empty() {
            return Ok(survey);
        }
        obstacles.sort();
        let message = format!(
            "PostgreSQL's log does not identify the changed rows in some tables. Leave them out with --exclude-table, or run \
             there:\n{}",
            obstacles.join("\n")
        );
        Err(CliError::new(Exit::Refused, message))
    }

    /// Checks that the tables are still compatible with an earlier layout, and marks those that are suspect.
    ///
    /// # Errors
    /// Lists the tables that were changed, created or dropped. A new partition is none of these.
    pub fn admit(&mut self, earlier: &Layout) -> Result<(), CliError> {
        let mut changed = BTreeSet::from_iter(earlier.tables.keys().filter(|name| !self.facts.contains_key(*name)));
        for ((name, new), facts) in self.layout.tables.iter_mut().zip(self.facts.values()) {
            match (earlier.tables.get(name), facts.is_as_created) {
                (Some(old), _) if old.continues_as(new, facts) => {
                    new.is_suspect =
                        old.is_suspect || old.file != new.file || (!old.row.is_empty() && old.row != new.row);
                }
                (None, Some(is_as_created)) => new.is_suspect = !is_as_created || earlier.others.contains(&facts.id),
                _ => {
                    changed.insert(name);
                }
            }
        }
        if changed.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(changed.iter().take(NAMED_MAX).map(|name| name.as_str())).join(", ");
        let message = format!(
            "The schema of the source has changed: {names}. No later change was applied.\n--follow --restart adds new tables, columns and \
             labels here, and copies all rows again. Make other changes of the schema first: --dry-run writes one."
        );
        Err(CliError::new(Exit::Refused, message))
    }

    /// A value that changes with the number of tables, and with any constraint, default or index.
    pub fn declarations(&self) -> Vec<[&str; 2]> {
        let tables = self.layout.tables.values().zip(self.facts.values());
        tables.map(|(table, facts)| [table.columns.as_str(), facts.declarations.as_str()]).collect()
    }

    /// The suspect tables, each with how to write it after `FROM`. A partition counts as its table.
    pub fn suspects(&self) -> BTreeMap<Name, String> {
        let tables = self.layout.tables.values().zip(self.facts.values());
        tables.filter(|(table, _)| table.is_suspect).map(|(_, facts)| facts.root.clone()).collect()
    }

    /// A value that changes when a table or one of its partitions is altered.
    pub fn versions(&self, root: &Name) -> Vec<[String; 2]> {
        let tables = self.layout.tables.values().zip(self.facts.values()).filter(|(_, facts)| facts.root.0 == *root);
        tables.map(|(table, _)| [table.file.clone(), table.row.clone()]).collect()
    }

    /// Notes that a table has the same rows here.
    pub fn acquit(&mut self, root: &Name) {
        let tables = self.layout.tables.values_mut().zip(self.facts.values());
        tables.filter(|(_, facts)| facts.root.0 == *root).for_each(|(table, _)| table.is_suspect = false);
    }

    /// Marks every table as suspect.
    pub fn suspect_all(&mut self) {
        self.layout.tables.values_mut().for_each(|table| table.is_suspect = true);
    }
}

impl Table {
    fn continues_as(&self, new: &Table, facts: &Facts) -> bool {
        let names = self.name.as_ref().zip(new.name.as_ref());
        let was_renamed = names.is_some_and(|([old, old_owner], [new, owner])| old != new && old_owner == owner);
        let was_rewritten = self.file != new.file && self.columns != new.columns;
        (self.shape == new.shape || self.shape == facts.earlier_shape) && !was_renamed && !was_rewritten
    }
}
