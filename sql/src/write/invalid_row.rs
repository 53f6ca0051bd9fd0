//! The error for an existing row that violates a constraint which DDL adds, in PostgreSQL's words.

use super::violation::{dangling, key_text, named, read};
use crate::scan::TableSource;
use crate::tables::{Index, Table, Tables};
use vivarium_schema::interactive::Violation;
use vivarium_schema::{Catalog, GlobalId, sdl};
use vivarium_sql_engine::{Error, Row, SqlState};

/// `violation` and `sentence` refuse the change of the transaction's schema to `text`. `None` if it is about no new constraint.
pub(crate) fn of_new_constraint(
    source: &TableSource,
    text: &str,
    violation: Violation,
    sentence: &str,
) -> Option<Error> {
    let previous = source.with(|open| Ok(open.whole_catalog().clone())).ok()?;
    let mut next = sdl::declare_exempt(text, Some(&previous), sdl::Exemption::All).ok()?;
    next.collections.iter_mut().flat_map(|each| &mut each.indexes).for_each(|index| index.ready = true);
    // A migration's message begins with the type and the id of the record.
    let record = GlobalId::parse(sentence.split(' ').nth(1)?)?;
    let (before, after) = (Tables::of(&previous), Tables::of(&next));
    let (old, new) = (before.of_collection(record.collection)?, after.of_collection(record.collection)?);
    let found = read(source, old, record.document)?;
    match violation {
        Violation::Unique => {
            let index = duplicated(&next, new, sentence)?;
            let message = format!("could not create unique index \"{}\"", index.name);
            let values = key_text(source, old, index, &found);
            let detail = values.map(|values| format!("Key ({})=({values}) is duplicated.", index.element_list()));
            Some(named(Error { detail, ..Error::new(SqlState::UNIQUE_VIOLATION, message) }, new, &index.name))
        }
        Violation::Reference => {
            let key = new.all_foreign_keys().find(|key| old.all_foreign_keys().all(|each| each.name != key.name))?;
            let values = key.columns.iter().map(|at| Some(found.1[old.position(&new.columns[*at].sql.name)?].clone()));
            Some(dangling(new, key, &values.collect::<Option<Row>>()?))
        }
        Violation::Check => {
            let added = new.checks.iter().filter(|check| old.checks.iter().all(|each| each.name != check.name));
            let added = Vec::from_iter(added.map(|check| &check.name));
            let said = added.iter().find(|name| sentence.contains(&format!("\"{name}\"")));
            let name = said.or(added.first().filter(|_| added.len() == 1))?;
            let message = format!("check constraint \"{name}\" of relation \"{}\" is violated by some row", new.name);
            Some(named(Error::new(SqlState::CHECK_VIOLATION, message), new, name))
        }
        _ => None,
    }
}

/// The unique index that a migration's message names.
fn duplicated<'t>(catalog: &Catalog, table: &'t Table, sentence: &str) -> Option<&'t Index> {
    let stored = &catalog.collection(table.collection)?.indexes;
    let stored =
        stored.iter().find(|index| index.unique && sentence.contains(&format!(" the same {},", index.name)))?;
    table.indexes.iter().find(|index| index.is_unique() && index.id == Some(stored.id))
}
