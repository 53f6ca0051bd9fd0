//! The arguments that keep pg_dump away from the tables that are not selected.
//!
//! pg_dump's own `--schema` and `--table` would omit what a table needs: its enums, sequences and partitions.

use super::psql::Psql;
use crate::terminal::CliError;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_sql::dump::{Name, Selection};

/// For each relation: its id, kind, schema and name; those of the table that it goes with; the relations that it needs.
const RELATIONS: &str = "
SELECT c.oid, c.relkind, n.nspname, c.relname, rn.nspname, r.relname, array_to_string(ARRAY(
    SELECT inhparent FROM pg_inherits WHERE inhrelid = c.oid
    UNION SELECT d.refobjid FROM pg_attrdef a JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid
    WHERE a.adrelid = c.oid AND d.refclassid = 'pg_class'::regclass), ' ')
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
LEFT JOIN pg_depend o ON c.relkind = 'S' AND o.classid = 'pg_class'::regclass AND o.objid = c.oid
  AND o.refclassid = 'pg_class'::regclass AND o.deptype IN ('a', 'i')
JOIN pg_class r ON r.oid = coalesce(pg_partition_root(coalesce(o.refobjid, c.oid))::oid, o.refobjid, c.oid)
JOIN pg_namespace rn ON rn.oid = r.relnamespace
WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND c.relpersistence <> 't'
  AND n.nspname NOT IN ('pg_catalog', 'information_schema')";

/// Lists the source's relations, and returns the arguments that exclude the others.
///
/// # Errors
/// When psql fails.
pub fn arguments(psql: &mut Psql, selection: &Selection) -> Result<Vec<String>, CliError> {
    let relations = psql.query::<7>(RELATIONS)?;
    let needs = BTreeMap::from_iter(relations.iter().map(|[id, .., needs]| (id.as_str(), needs.as_str())));
    let is_selected =
        |[.., schema, name, _]: &&[String; 7]| selection.includes(&Name { schema: schema.clone(), name: name.clone() });
    let selected = BTreeSet::from_iter(relations.iter().filter(is_selected).map(|[id, ..]| id.as_str()));
    let (mut needed, mut open) = (selected.clone(), Vec::from_iter(selected.iter().copied()));
    while let Some(id) = open.pop() {
        let others = needs.get(id).copied().unwrap_or_default().split_ascii_whitespace();
        open.extend(others.filter(|other| needed.insert(*other)));
    }
    let used = relations.iter().filter(|[id, ..]| needed.contains(id.as_str()));
    let used = BTreeSet::from_iter(used.map(|[_, _, schema, ..]| schema));
    let argument = |[id, kind, schema, name, ..]: &[String; 7]| match needed.contains(id.as_str()) {
        false if !used.contains(schema) => Some(format!("--exclude-table={}.*", quote(schema))),
        false => Some(format!("--exclude-table={}.{}", quote(schema), quote(name))),
        true if selected.contains(id.as_str()) || kind == "S" => None,
        true => Some(format!("--exclude-table-data={}.{}", quote(schema), quote(name))),
    };
    Ok(Vec::from_iter(BTreeSet::from_iter(relations.iter().filter_map(argument).chain(["--no-blobs".to_owned()]))))
}

fn quote(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}
