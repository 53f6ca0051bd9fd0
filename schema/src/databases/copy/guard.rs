//! Keeps a copy from exposing data that its source protects. Every way to copy data calls [`guard`].
//!
//! Invariant: a copy is closed from the commit that publishes it. `Database::authenticate` enforces that.

use crate::catalog::Field;
use crate::database::registry::CopyOrigin;
use crate::database::schema_change::copied;
use crate::{Catalog, TransactionError};
use vivarium_consensus::Transaction;
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::mutant;

/// The records that a copy gets.
pub(super) struct Contents<'a> {
    pub source: DatabaseId,
    /// The databases that have replaced the source, or that it has replaced. What they protect counts too.
    pub same_tenant: &'a [DatabaseId],
    /// The catalog that the copy serves them under.
    pub catalog: &'a Catalog,
    /// Whether the records or the catalog may be older than those of the source.
    pub is_past: bool,
}

/// Closes a copy with data, and notes the fields that it leaves unencrypted.
///
/// Equal rules are not enough to leave it open: it keeps the records, roles and accounts that its source later removes.
pub(super) async fn guard(
    transaction: &mut Transaction,
    origin: &mut CopyOrigin,
    contents: Contents<'_>,
) -> Result<(), TransactionError> {
    if contents.is_past {
        origin.unencrypted_fields.clear();
        for database in [&[contents.source][..], contents.same_tenant].concat() {
            let today = copied::served_catalog(transaction, database).await?;
            let mut names = unencrypted_fields(contents.catalog, &today);
            names.retain(|name| !origin.unencrypted_fields.contains(name));
            origin.unencrypted_fields.extend(names);
        }
    }

    origin.is_closed |= !mutant("copy-stays-open");
    Ok(())
}

/// The fields that `today` encrypts and `copied` does not, by their names in `copied`.
fn unencrypted_fields(copied: &Catalog, today: &Catalog) -> Vec<String> {
    let mut names = Vec::new();
    let mut compare = |owner: &str, fields: &[Field], newer: &[Field]| {
        for field in fields.iter().filter(|field| !field.encrypted) {
            // A field whose values were converted has a new ID.
            if newer.iter().any(|new| new.encrypted && (new.id == field.id || new.name == field.name)) {
                names.push(format!("{owner}.{}", field.name));
            }
        }
    };
    for collection in &copied.collections {
        if let Some(newer) = today.collection(collection.id) {
            compare(&collection.name, &collection.fields, &newer.fields);
        }
    }
    for embedded in &copied.embedded {
        if let Some(newer) = today.embedded(embedded.id) {
            compare(&embedded.name, &embedded.fields, &newer.fields);
        }
    }
    names
}
