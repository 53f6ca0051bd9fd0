//! The error for an existing row that violates a constraint which DDL adds, in PostgreSQL's words.

use super::violation::{dangling, key_text, named, read};
use crate::scan::TableSource;
use crate::tables::Tables;
use vivarium_schema::interactive::Violation;
use vivarium_schema::sdl;
use vivarium_sql_engine::{Error, Row, SqlState};

/// `violation` refuses the change of the transaction's schema to `text`. `None` if it is about no new constraint.
pub(crate) fn of_new_constraint(source: &TableSource, text: &str, violation: Violation) -> Option<Error> {
    let (Violation::Unique(record, _) | Violation::Reference(record) | Violation::Check(record, _)) = violation else {
        return None;
    };
    let previous = source.with(|open| Ok(open.whole_catalog().clone())).ok()?;
    let mut next = sdl::declare_exempt(text, Some(&previous), sdl::Exemption::All).ok()?;
    next.collections.iter_mut().flat_map(|each| &mut each.indexes).for_each(|index| index.ready = true);
    let (before, after) = (Tables::of(&previous), Tables::of(&next));
    let (old, new) = (before.of_collection(record.collection)?, after.of_collection(record.collection)?);
    let found = read(source, old, record.document)?;
    match violation {
        Violation::Unique(_, Some(id)) => {
            let index = new.indexes.iter().find(|index| index.is_unique() && index.id == Some(id))?;
            let message = format!("could not create unique index \"{}\"", index.name);
            let values = key_text(source, old, index, &found);
            let detail = values.map(|values| format!("Key ({})=({values}) is duplicated.", index.element_list()));
            Some(named(Error { detail, ..Error::new(SqlState::UNIQUE_VIOLATION, message) }, new, &index.name))
        }
        Violation::Reference(_) => {
            let key = new.all_foreign_keys().find(|key| old.all_foreign_keys().all(|each| each.name != key.name))?;
            let values = key.columns.iter().map(|at| Some(found.1[old.position(&new.columns[*at].sql.name)?].clone()));
            Some(dangling(new, key, &values.collect::<Option<Row>>()?))
        }
        Violation::Check(_, Some(position)) => {
            let name = &new.checks.iter().find(|check| check.declared == Some(position))?.name;
            let message = format!("check constraint \"{name}\" of relation \"{}\" is violated by some row", new.name);
            Some(named(Error::new(SqlState::CHECK_VIOLATION, message), new, name))
        }
        _ => None,
    }
}
