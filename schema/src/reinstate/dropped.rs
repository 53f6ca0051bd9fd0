//! The dropped collections and fields whose history is retained, read from the catalogs that were served.

use super::job::undropped;
use super::{Restores, refusal};
use crate::auth::Scope;
use crate::catalog::{Catalog, Conversion, Field, FieldKind, KeyDirection, Owner, TypeId};
use crate::database::schema_change::{Archived, index_ids};
use crate::database::transact::Attempt;
use crate::{Code, Session, TransactionError};
use vivarium_catalog::reinstate::{FieldKey, Object};
use vivarium_consensus::{HISTORY, Result as NodeResult, Transaction};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DatabaseId, IndexId, Version};

/// Maximum catalogs to read, newest first.
const CATALOGS_MAX: usize = 2_000;

/// A collection or a field that can be undropped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dropped {
    /// As it was called then: `Tag`, `Post.title`.
    pub name: String,
    /// For a collection: the fields of other types that referred to it, and come back with it.
    pub fields: Vec<String>,
    /// The schema version that dropped it.
    pub schema_version: u32,
    /// The commit that dropped it.
    pub dropped: Version,
    /// Its history is retained at least until this time, in microseconds.
    pub until_micros: u64,
}

impl<'f> Restores<'f> {
    /// What [`Restores::undrop`] can bring back, newest first.
    ///
    /// # Errors
    /// The caller is no admin; node errors.
    pub fn dropped(self, session: &'f Session) -> BoxFuture<'f, Result<Vec<Dropped>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_admin_read(session, Scope::Database).await?;
            attempt.transaction.read_only();
            Ok(list(&mut attempt).await?)
        })
    }
}

/// The last version at which all the names existed.
pub(super) async fn locate(
    attempt: &mut Attempt<'_>,
    names: &[String],
    schema_version: Option<u32>,
) -> Result<Version, TransactionError> {
    let (all, mut version) = (list(attempt).await?, None);
    for name in names {
        let drops = all.iter().filter(|each| schema_version.is_none_or(|version| version == each.schema_version));
        let drops = Vec::from_iter(drops.filter(|each| each.name == *name || each.fields.contains(name)));
        let dropped = match drops.as_slice() {
            [only] => only.dropped,
            [] => {
                let reason = format!(
                    "{name} is not among the dropped collections and fields whose history is retained. `vivarium \
                     undrop` lists those; `vivarium restore --collection` reads a backup."
                );
                return Err(refusal(Code::NotFound, &reason));
            }
            several => {
                let versions = Vec::from_iter(several.iter().map(|each| each.schema_version.to_string())).join(", ");
                let reason =
                    format!("{name} was dropped by the schema versions {versions}: choose one with --schema-version.");
                return Err(refusal(Code::BadUserInput, &reason));
            }
        };
        if version.replace(dropped).is_some_and(|other| other != dropped) {
            let reason = "They were dropped by different schema changes: undrop them one by one, the last one first.";
            return Err(refusal(Code::BadUserInput, reason));
        }
    }
    version
        .map(|dropped| Version(dropped.0 - 1))
        .ok_or_else(|| refusal(Code::BadUserInput, "Name a collection or a field."))
}

/// Raises the next numbers of dropped types to the last that they had. A backup may be older than their drop, and a
/// new field must not get the number of one that old versions of the records still hold.
pub(super) async fn reserve_numbers(attempt: &mut Attempt<'_>, dropped: &mut Catalog) -> NodeResult<()> {
    let mut past = PastCatalogs::of(attempt);
    while let Some((_, catalog, _)) = past.next(&mut attempt.transaction).await? {
        for each in &mut dropped.collections {
            each.next_field = catalog.collection(each.id).map_or(0, |later| later.next_field).max(each.next_field);
        }
        for each in &mut dropped.embedded {
            each.next_field = catalog.embedded(each.id).map_or(0, |later| later.next_field).max(each.next_field);
        }
        for each in &mut dropped.enums {
            each.next_value = catalog.enum_type(each.id).map_or(0, |later| later.next_value).max(each.next_value);
        }
    }
    Ok(())
}

/// The [`converted_keys`] of all retained changes after a schema version.
pub(super) async fn converted_since(attempt: &mut Attempt<'_>, schema_version: u32) -> NodeResult<Vec<FieldKey>> {
    let (mut past, mut after, mut all) = (PastCatalogs::of(attempt), Catalog::clone(&attempt.catalog), Vec::new());
    while after.version > schema_version {
        let Some((_, before, conversions)) = past.next(&mut attempt.transaction).await? else { break };
        all.extend(converted_keys(&conversions, &after));
        after = before;
    }
    Ok(all)
}

/// The references that a change has made plain values, and the reverse, unless it has dropped those too.
fn converted_keys(conversions: &[Conversion], after: &Catalog) -> Vec<FieldKey> {
    let (mut keys, mut values) = (Vec::<FieldKey>::new(), Vec::<FieldKey>::new());
    for conversion in conversions.iter().rev() {
        let is_kept = |key: FieldKey| {
            keys.contains(&key)
                || values.contains(&key)
                || Object::of(after, key.0).is_some_and(|object| object.field(key.1).is_some())
        };
        match conversion {
            Conversion::Values { owner, from, to, .. } if is_kept((*owner, *to)) => values.push((*owner, *from)),
            Conversion::Keys(each) => {
                let owner = Owner::Collection(each.holder);
                if each.new_fields().iter().all(|id| is_kept((owner, *id))) {
                    match each.direction {
                        KeyDirection::ToValues => keys.push((owner, each.reference)),
                        KeyDirection::ToReference => keys.extend(each.values.iter().map(|id| (owner, *id))),
                    }
                }
            }
            _ => {}
        }
    }
    keys
}

/// Whether a catalog has the relation whose links are kept under this ID.
pub(super) fn has_links(catalog: &Catalog, links: IndexId) -> bool {
    catalog.collections.iter().flat_map(index_ids).any(|id| id == links)
}

/// Walks back through the catalogs whose records can still be read.
struct PastCatalogs {
    database: DatabaseId,
    until: Version,
    left: usize,
}

impl PastCatalogs {
    fn of(attempt: &Attempt<'_>) -> PastCatalogs {
        PastCatalogs { database: attempt.database.id(), until: attempt.schema.version, left: CATALOGS_MAX }
    }

    /// The next older catalog, with the commit that replaced it and the conversions of that change.
    async fn next(&mut self, transaction: &mut Transaction) -> NodeResult<Option<(Version, Catalog, Vec<Conversion>)>> {
        if self.left == 0 || self.until <= transaction.oldest_database_version(self.database) {
            return Ok(None);
        }
        tokio::task::yield_now().await;
        let Some(archived) = Archived::at(transaction, self.database, Version(self.until.0 - 1)).await? else {
            return Ok(None);
        };
        (self.until, self.left) = (archived.served.start, self.left - 1);
        let (catalog, migrations) = (archived.catalog()?, archived.migrations()?);
        let online = catalog.pending.iter().map(|pending| &pending.target);
        let targets = online.chain(migrations.iter().map(|migration| &migration.target));
        let conversions = targets.flat_map(|target| target.conversions.clone()).collect();
        Ok(Some((archived.served.end, catalog, conversions)))
    }
}

async fn list(attempt: &mut Attempt<'_>) -> NodeResult<Vec<Dropped>> {
    let (database, today, mut past) = (attempt.database.id(), attempt.catalog.clone(), PastCatalogs::of(attempt));
    let undropped = undropped(&mut attempt.transaction, database)?;
    let (mut all, mut seen, mut after) = (Vec::new(), Vec::new(), Catalog::clone(&today));
    while let Some((dropped, before, conversions)) = past.next(&mut attempt.transaction).await? {
        let converted = converted_keys(&conversions, &after);
        let change = Change { before: &before, after: &after, today: &today, conversions: &conversions, converted };
        let last = Version(dropped.0 - 1);
        let is_retained = |id: &CollectionId| attempt.transaction.oldest_version(database, *id) <= last;
        let mut add = |name: String, fields: Vec<String>, retain_micros: u64| {
            let until_micros = dropped.0 + u64::try_from(HISTORY.as_micros()).unwrap_or(0) + retain_micros;
            all.push(Dropped { name, fields, schema_version: after.version, dropped, until_micros });
        };
        for collection in before.collections.iter().filter(|each| after.collection(each.id).is_none()) {
            if today.collection(collection.id).is_none()
                && !seen.contains(&collection.id)
                && is_retained(&collection.id)
            {
                let retain_micros = collection.history.map_or(0, |history| history.retain_micros);
                add(collection.name.clone(), change.fields_to(collection.id), retain_micros);
            }
            seen.push(collection.id);
        }
        for object in Object::all(&before) {
            for field in object.fields.iter().filter(|field| change.drops(object, field)) {
                let holders = holders(&before, object.owner, field);
                if !undropped.contains(&(last, (object.owner, field.id))) && holders.iter().any(is_retained) {
                    let retained = holders.iter().filter_map(|id| today.collection(*id)?.history);
                    add(
                        object.coordinate(field),
                        Vec::new(),
                        retained.map(|each| each.retain_micros).max().unwrap_or(0),
                    );
                }
            }
        }
        after = before;
    }
    Ok(all)
}

/// The catalogs around one schema change.
struct Change<'c> {
    before: &'c Catalog,
    after: &'c Catalog,
    today: &'c Catalog,
    conversions: &'c [Conversion],
    converted: Vec<FieldKey>,
}

impl Change<'_> {
    /// Whether it drops a field on its own, and there is something to bring back today.
    fn drops(&self, object: Object<'_>, field: &Field) -> bool {
        let Some((after, today)) = Object::of(self.after, object.owner).zip(Object::of(self.today, object.owner))
        else {
            return false;
        };
        let is_converted = self.conversions.iter().any(|conversion| {
            matches!(conversion, Conversion::Values { owner, from, .. } if (*owner, *from) == (object.owner, field.id))
        });
        // A transaction can convert a field and then drop it, or drop it and then add another of its name.
        let is_value = |field: &Field| field.relation().is_none() && field.computed.is_none();
        let is_kept = object.successor(field, after).is_some_and(|new| {
            let is_replaced = new.id != field.id && is_value(field) && is_value(new);
            // A relation takes nothing from the value that it replaces.
            is_converted || !is_replaced && (new.relation().is_none() || field.relation().is_some())
        }) || is_converted && self.before.pending.is_some();
        let has_data = match field.kind {
            FieldKind::ManyToMany { links, .. } => !has_links(self.after, links),
            _ => field.is_stored() && field.computed.is_none(),
        };
        let goes_with_target = field.relation().is_some_and(|(target, _)| self.after.collection(target).is_none());
        !(is_kept || goes_with_target || self.converts_key(object, field))
            && (has_data || object.counterpart(field, today).is_none())
    }

    /// Whether the field, or the other side of its relation, is among the [`converted_keys`]. A reference by value
    /// leaves its values too.
    fn converts_key(&self, object: Object<'_>, field: &Field) -> bool {
        let inverse = field.relation().and_then(|(target, inverse)| Some((Owner::Collection(target), inverse?)));
        field.is_by_value()
            || self.converted.iter().any(|key| *key == (object.owner, field.id) || Some(*key) == inverse)
    }

    /// The fields of remaining types that referred to a collection, and were lost with it.
    fn fields_to(&self, target: CollectionId) -> Vec<String> {
        let mut fields = Vec::new();
        for object in Object::all(self.before).into_iter().filter(|each| Object::of(self.today, each.owner).is_some()) {
            let referring = object.fields.iter().filter(|field| field.relation().is_some_and(|(to, _)| to == target));
            let lost = referring.filter(|field| !self.converts_key(object, field));
            fields.extend(lost.map(|field| object.coordinate(field)));
        }
        fields
    }
}

/// The collections whose history has the data of a field.
fn holders(catalog: &Catalog, owner: Owner, field: &Field) -> Vec<CollectionId> {
    match (owner, field.relation()) {
        (Owner::Collection(id), Some((target, _))) if !field.is_stored() => vec![id, target],
        (Owner::Collection(id), _) => vec![id],
        (Owner::Embedded(id), _) => {
            let containing = catalog.collections.iter().filter(|each| contains(catalog, &each.fields, id));
            containing.map(|each| each.id).collect()
        }
    }
}

fn contains(catalog: &Catalog, fields: &[Field], embedded: TypeId) -> bool {
    fields.iter().any(|field| match field.kind {
        FieldKind::Embedded(id) => {
            id == embedded || catalog.embedded(id).is_some_and(|each| contains(catalog, &each.fields, embedded))
        }
        _ => false,
    })
}
