//! What Amplify writes into a table beside the fields of a model.
//!
//! Invariant: a deleted item becomes a record only if the collection has a field for its mark.

use super::Reason;
use super::columns::Targets;
use super::omissions::Omissions;
use serde_json::{Map, Value};
use vivarium_catalog::Catalog;
use vivarium_catalog::catalog::{Collection, Field, FieldKind, capitalize};

pub const TYPE: &str = "__typename";
/// With conflict detection, a deleted item stays in its table with this mark.
pub const DELETED: &str = "_deleted";
const CHANGED: &str = "_lastChangedAt";
const CONFLICT_DETECTION: [&str; 4] = ["_version", CHANGED, DELETED, "_ttl"];
/// Joins the names of a composite sort key, whose attribute repeats their values.
const COMPOSITE: char = '#';

/// Whether these are the members or the columns of a model with conflict detection.
pub fn is_versioned(titles: &[&str]) -> bool {
    titles.contains(&"_version") && titles.contains(&CHANGED)
}

/// Whether these are the members or the columns of a model's records. The responses of any GraphQL server have a type
/// and times too, so those count only if no field takes the type.
pub fn is_model(titles: &[&str], targets: &Targets) -> bool {
    let is_typed = [TYPE, "createdAt", "updatedAt"].iter().all(|name| titles.contains(name));
    is_versioned(titles) || (is_typed && (targets.skips(TYPE) || !targets.takes(TYPE)))
}

/// As [`is_model`], for an item of DynamoDB.
pub fn is_item(titles: &[&str]) -> bool {
    titles.contains(&TYPE) || is_versioned(titles)
}

/// Whether Amplify writes one of `titles` for its own use.
pub fn is_bookkeeping(title: &str, titles: &[&str]) -> bool {
    let is_composite = title.contains(COMPOSITE) && title.split(COMPOSITE).all(|part| titles.contains(&part));
    title == TYPE || is_composite || (CONFLICT_DETECTION.contains(&title) && titles.contains(&CHANGED))
}

/// The bookkeeping among `titles` that no field of the collection is meant for.
pub fn unclaimed(titles: &[&str], targets: &Targets) -> Vec<String> {
    let own = titles.iter().filter(|title| is_bookkeeping(title, titles) && !targets.claims(title, titles));
    own.map(|title| (*title).to_owned()).collect()
}

/// Amplify stores a one-to-one relation in both tables. Returns the columns that fill the sides that hold no reference
/// here, each with its field. Older tables use the other side's column name on both sides.
pub fn one_to_one_columns(catalog: &Catalog, collection: &Collection) -> Vec<(String, String)> {
    let implied = |owner: &Collection, field: &Field| format!("{}{}Id", owner.singular, capitalize(&field.name));

    let mut columns = Vec::new();
    for field in &collection.fields {
        let FieldKind::OneToOne { target, field: holder, .. } = field.kind else { continue };
        let older = catalog.collection(target).and_then(|other| {
            let holder = other.field(holder)?;
            Some(implied(other, holder)).filter(|title| holder.column_names() == std::slice::from_ref(title))
        });
        let titles = older.into_iter().chain([implied(collection, field)]);
        let titles = titles.filter(|title| collection.field_named(title).is_none());
        columns.extend(titles.map(|title| (title, field.name.clone())));
    }
    columns
}

/// The model whose items a file has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Model {
    /// The first `__typename`.
    name: Option<Value>,
}

impl Model {
    /// An item without its bookkeeping; `None` if it is deleted.
    ///
    /// # Errors
    /// When it belongs to another model, and the record would not tell.
    pub fn record(
        &mut self,
        mut item: Map<String, Value>,
        targets: &Targets,
        omissions: &mut Omissions,
    ) -> Result<Option<Map<String, Value>>, Reason> {
        let left_out = unclaimed(&Vec::from_iter(item.keys().map(String::as_str)), targets);
        let value = |name: &str| item.get(name).filter(|_| left_out.iter().any(|other| other == name));
        if let Some(name) = value(TYPE).filter(|_| !targets.skips(TYPE)) {
            let first = self.name.get_or_insert_with(|| name.clone());
            if first != name {
                return Err(Reason::advised(
                    format_args!(
                        "The file begins with an item of the type {first}, and this one is a {name}. Import each type from \
                     a file of its own"
                    ),
                    format!(", or keep the name with --columns \"{TYPE}=FIELD\"."),
                ));
            }
        }
        if value(DELETED) == Some(&Value::Bool(true)) {
            omissions.deleted += 1;
            return Ok(None);
        }
        left_out.iter().for_each(|name| omissions.remove(&mut item, name));
        Ok(Some(item))
    }
}
