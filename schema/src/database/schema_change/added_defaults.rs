//! Adds required fields with constant defaults to a large collection without rewriting its records. The commit that
//! applies the schema writes a marker, and the store fills the older documents as it reads them.

use super::catalog_store::Build;
use super::transition;
use crate::Catalog;
use crate::catalog::{Collection, Field};
use crate::migrate::{DocumentMigrator, Migration};
use vivarium_consensus::{Error as NodeError, Transaction};
use vivarium_storage::engine::{KeyPrefix, added_defaults_key};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, DocumentBuilder, FieldId, Space};

/// Every read of an older document copies the defaults, so longer ones are stored in the records.
const DEFAULTS_BYTES_MAX: usize = 1 << 10;

/// The fields that the older records of a collection lack.
pub(super) struct AddedDefaults {
    first: FieldId,
    document: Vec<u8>,
}

impl AddedDefaults {
    /// `None` if the migration has to read the collection's records for any other reason.
    pub(super) fn of(migration: Migration<'_>, id: CollectionId) -> Option<AddedDefaults> {
        let Migration { previous, target, .. } = migration;
        let known = previous.collection(id)?;
        let collection = target.collection(id)?;
        let is_plain = known.sealed.is_none() && collection.sealed.is_none();
        if !is_plain || !target.conversions.is_empty() || collection.indexes.iter().any(|index| !index.ready) {
            return None;
        }

        let is_added = |field: &Field| field.required && field.is_stored() && known.field(field.id).is_none();
        let migrator = DocumentMigrator::new(migration, 0);
        let mut builder = DocumentBuilder::new();
        for field in collection.fields.iter().filter(|field| is_added(field)) {
            builder.set(field.id, migrator.constant_default(field)?);
        }
        let first = collection.fields.iter().filter(|field| is_added(field)).map(|field| field.id).min()?;
        let document = builder.finish(target.version, None).ok().filter(|bytes| bytes.len() <= DEFAULTS_BYTES_MAX)?;

        let has_other_work =
            transition::tightened(previous, &with_optional(target, collection, is_added)).contains(&id);
        (!has_other_work).then_some(AddedDefaults { first, document })
    }
}

/// The collections of a backfill that a marker can migrate, and that are large enough for one.
pub(super) async fn markable(
    transaction: &Transaction,
    database: DatabaseId,
    build: &Build,
) -> Result<Vec<CollectionId>, NodeError> {
    let mut markable = Vec::new();
    for id in &build.to_migrate {
        let prefix = KeyPrefix::documents(database, *id);
        if AddedDefaults::of(build.migration(), *id).is_some() && transaction.is_worth_marking(prefix).await? {
            markable.push(*id);
        }
    }
    Ok(markable)
}

/// Writes the markers of a backfill, in the commit that applies its target.
pub(super) fn put_markers(transaction: &mut Transaction, database: DatabaseId, build: &Build) {
    // A planted bug: the older records never get the default.
    for id in build.marked.iter().filter(|_| !mutant("added-default-has-no-marker")) {
        sometimes("a default is added without a backfill");
        let added = AddedDefaults::of(build.migration(), *id).expect("the same catalogs have made it markable");
        transaction.put(Space::Meta, added_defaults_key(database, *id, added.first), added.document);
    }
}

/// A catalog in which some fields of one collection are optional.
fn with_optional(catalog: &Catalog, collection: &Collection, is_optional: impl Fn(&Field) -> bool) -> Catalog {
    let mut loosened = catalog.clone();
    let at = catalog.collections.iter().position(|each| each.id == collection.id).expect("it is of this catalog");
    for field in &mut loosened.collections[at].fields {
        field.required &= !is_optional(field);
    }
    loosened
}
