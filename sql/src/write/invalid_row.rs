//! The error for an existing row that violates a constraint which DDL adds, in PostgreSQL's words.

use super::violation::{dangling, key_text, named};
use crate::scan::TableSource;
use crate::tables::{Table, Tables};
use vivarium_schema::database::interactive::Violation;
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
    let mut next = sdl::declare(text, Some(&previous)).ok()?;
    next.collections.iter_mut().flat_map(|each| &mut each.indexes).for_each(|index| index.ready = true);
    // A migration's message begins with the type and the id of the record.
    let record = GlobalId::parse(sentence.split(' ').nth(1)?)?;
    let (before, after) = (Tables::of(&previous), Tables::of(&next));
    let (old, new) = (before.of_collection(record.collection)?, after.of_collection(record.collection)?);
    let found = source.wait(async |open| open.get(record.collection, &[record.document]).await).ok()?.pop()??;
    let row = source.rows(old, &Vec::from_iter(0..old.columns.len()), &[found]).ok()?.pop()?;
    match violation {
        Violation::Unique => duplicate(&next, (old, new), &row, sentence),
        Violation::Reference => {
            let key = new.foreign_keys.iter().find(|key| old.foreign_keys.iter().all(|each| each.name != key.name))?;
            let values = key.columns.iter().map(|at| Some(row[old.position(&new.columns[*at].sql.name)?].clone()));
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

fn duplicate(catalog: &Catalog, (old, new): (&Table, &Table), row: &Row, sentence: &str) -> Option<Error> {
    let stored = &catalog.collection(new.collection)?.indexes;
    let stored =
        stored.iter().find(|index| index.unique && sentence.contains(&format!(" the same {},", index.name)))?;
    let index = new.indexes.iter().find(|index| index.is_unique() && index.id == Some(stored.id))?;
    let error = Error::new(SqlState::UNIQUE_VIOLATION, format!("could not create unique index \"{}\"", index.name));
    let detail = key_text(old, index, row).map(|key| format!("{key} is duplicated."));
    Some(named(Error { detail, ..error }, new, &index.name))
}
