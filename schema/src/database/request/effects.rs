//! What an open transaction has written, as its caller may see it, and the token that identifies those writes.
//!
//! Invariant: the token depends on nothing that the caller cannot see, nor on the ids of new records.

use crate::TransactionError;
use crate::access::Coverage;
use crate::catalog::{Catalog, ChangeKind, Collection, Field};
use crate::database::access::authorize::Authorization;
use crate::database::functions::write_field;
use crate::database::hash::{Fingerprint, hash};
use crate::database::jobs::{self, Work};
use crate::database::{Database, schema_change};
use crate::view::{FOLLOWED_LINKS_MAX, Fork, LinkIndexes, Record, View};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::Transaction;
use vivarium_storage::{CollectionId, DocumentId, Space, ValueRef};

/// Separates the parts of a token: the digest, then each provisional field.
const SEPARATOR: char = '/';

/// The writes of a transaction.
pub(super) struct Effects<'c> {
    pub(super) catalog: &'c Catalog,
    pub(super) records: Vec<Effect<'c>>,
    /// The kind and the name of each job and request, ascending.
    pub(super) jobs: Vec<(&'static str, String)>,
    pub(super) writes_buckets: bool,
    pub(super) warnings: Vec<String>,
}

/// What happens to one record.
pub(super) struct Effect<'c> {
    pub(super) collection: &'c Collection,
    pub(super) id: DocumentId,
    pub(super) kind: ChangeKind,
    /// False if only its links change, from their other end.
    pub(super) is_written: bool,
    /// `None` where it is absent or hidden.
    pub(super) before: Option<Record>,
    pub(super) after: Option<Record>,
    /// The fields of its collection that the caller can read.
    pub(super) fields: Vec<&'c Field>,
    pub(super) links: Vec<Relinking<'c>>,
    /// For each field or relation that gets another value, the hash of the old and the new one.
    pub(super) facts: BTreeMap<&'c str, Fingerprint>,
}

/// The changed links of one record in one relation.
pub(super) struct Relinking<'c> {
    pub(super) field: &'c Field,
    pub(super) target: CollectionId,
    pub(super) added: Vec<DocumentId>,
    pub(super) removed: Vec<DocumentId>,
}

/// The [`Effect::facts`] of each record. They stand for [`Effects`] without holding values.
pub(super) type Facts<'c> = BTreeMap<(CollectionId, DocumentId), BTreeMap<&'c str, Fingerprint>>;

/// The fields, as `Type.field`, whose values only the commit decides.
#[derive(Default)]
pub(super) struct Provisional(pub(super) BTreeSet<String>);

type Relinked<'c> = BTreeMap<DocumentId, Vec<Relinking<'c>>>;

impl Provisional {
    pub(super) fn of_token(token: &str) -> Provisional {
        Provisional(token.split(SEPARATOR).skip(1).map(str::to_owned).collect())
    }

    pub(super) fn name(collection: &Collection, field: &str) -> String {
        format!("{}.{field}", collection.name)
    }
}

impl<'c> Effects<'c> {
    pub(super) async fn read(
        database: &'c Database,
        caller: &'c Authorization,
        transaction: &mut Transaction,
    ) -> Result<Effects<'c>, TransactionError> {
        let catalog: &Catalog = &caller.schema.catalog;
        let mut written = schema_change::written_records(transaction, database.id(), catalog);
        let kind = |work: &Work| if matches!(work, Work::Delivery { .. }) { "DELIVERY" } else { "CALL" };
        let added = jobs::added(transaction, database.id())?;
        let mut jobs = Vec::from_iter(added.iter().map(|work| (kind(work), work.name().to_owned())));
        jobs.sort_unstable();
        let writes_buckets = !transaction.written(Space::KeyValue).is_empty();
        let mut effects = Effects { catalog, records: Vec::new(), jobs, writes_buckets, warnings: Vec::new() };
        let mut view = caller.view(database, transaction);
        let (mut snapshot, entries) = (view.fork(view.version())?, view.written_entries());
        for record in view.deleted_since(&mut snapshot).await? {
            written.entry(record.collection).or_default().insert(record.id);
            let name = &view.collection(record.collection).name;
            let warning = format!("The delete of {name} has a large cascade, whose records the preview does not list.");
            if !effects.warnings.contains(&warning) {
                effects.warnings.push(warning);
            }
        }
        for collection in &catalog.collections {
            let mut relinked = Relinked::new();
            for field in &collection.fields {
                let Some(indexes) = LinkIndexes::shown(view.policy(), collection, field) else { continue };
                let writes = view.own_link_writes(indexes, &entries);
                let mut changes = view.links_changed_since(&mut snapshot, indexes, &writes).await?;
                view.through(&mut snapshot).retain_visible_links(indexes, &mut changes.removed).await?;
                view.retain_visible_links(indexes, &mut changes.added).await?;
                let place = (field, indexes.forward.target);
                changes.added.iter().for_each(|(id, other)| relinking(&mut relinked, *id, place).added.push(*other));
                changes
                    .removed
                    .iter()
                    .for_each(|(id, other)| relinking(&mut relinked, *id, place).removed.push(*other));
                if changes.lacks_targets || changes.lacks_holders {
                    effects.warnings.push(format!(
                        "A record loses more than {FOLLOWED_LINKS_MAX} links of {}.{}, and the preview has only some.",
                        collection.name, field.name
                    ));
                }
            }
            let written = written.remove(&collection.id).unwrap_or_default();
            effects.add((&mut view, &mut snapshot), collection, &written, relinked).await?;
        }
        let created = effects.records.iter().filter(|effect| effect.kind == ChangeKind::Created);
        let created = BTreeSet::from_iter(created.map(|effect| effect.id));
        effects.records.iter_mut().for_each(|effect| effect.facts = effect.find_facts(catalog, &created));
        effects.records.sort_by_key(|effect| !effect.is_written);
        Ok(effects)
    }

    /// Adds the records of a collection that the caller can see before or after the transaction.
    async fn add(
        &mut self,
        (view, snapshot): (&mut View<'_>, &mut Fork),
        collection: &'c Collection,
        written: &BTreeSet<DocumentId>,
        mut relinked: Relinked<'c>,
    ) -> Result<(), TransactionError> {
        let ids = Vec::from_iter(BTreeSet::from_iter(written.iter().chain(relinked.keys()).copied()));
        if ids.is_empty() {
            return Ok(());
        }
        let is_read = |field: &Field| view.policy().is_none_or(|policy| policy.reads(field) != Coverage::None);
        let fields =
            Vec::from_iter(collection.fields.iter().filter(|field| field.is_shown_by_default() && is_read(field)));
        let old = states(&mut view.through(snapshot), collection, &ids).await?;
        let new = states(view, collection, &ids).await?;
        for ((id, (existed, before)), (exists, after)) in ids.into_iter().zip(old).zip(new) {
            let kind = match (existed, exists) {
                _ if before.is_none() && after.is_none() => continue,
                (false, _) => ChangeKind::Created,
                (true, true) => ChangeKind::Updated,
                (true, false) => ChangeKind::Deleted,
            };
            let (is_written, links) = (written.contains(&id), relinked.remove(&id).unwrap_or_default());
            let (fields, facts) = (fields.clone(), BTreeMap::new());
            self.records.push(Effect { collection, id, kind, is_written, before, after, fields, links, facts });
        }
        Ok(())
    }

    pub(super) fn into_facts(self) -> Facts<'c> {
        self.records.into_iter().map(|effect| ((effect.collection.id, effect.id), effect.facts)).collect()
    }

    /// Equal for two runs that make the same changes, apart from the provisional fields.
    pub(super) fn token(&self, provisional: &Provisional) -> String {
        let mut parts = Vec::from_iter(self.records.iter().map(|effect| effect.digest(self.catalog, provisional)));
        parts.sort_unstable();
        parts.extend(self.jobs.iter().map(|(kind, name)| hash([kind.as_bytes(), name.as_bytes()].into_iter())));
        let buckets = [u8::from(self.writes_buckets)];
        let digest = hash(parts.iter().map(|part| &part[..]).chain([&buckets[..]]));
        let mut token = crate::hex(&digest[..16]);
        token.extend(provisional.0.iter().map(|field| format!("{SEPARATOR}{field}")));
        token
    }
}

impl<'c> Effect<'c> {
    /// The JSON of a field in one state of the record; empty without that state.
    pub(super) fn value(catalog: &Catalog, record: Option<&Record>, field: &Field) -> Vec<u8> {
        let mut json = Vec::new();
        if let Some(record) = record {
            write_field(catalog, field, record.document().field(field.id), &mut json);
        }
        json
    }

    /// References and links to `created` records all count as the same, since those get other ids in each run.
    fn find_facts(&self, catalog: &Catalog, created: &BTreeSet<DocumentId>) -> BTreeMap<&'c str, Fingerprint> {
        let mut facts = BTreeMap::new();
        for &field in &self.fields {
            let Some(after) = &self.after else { break };
            let [old, mut new] =
                [self.before.as_ref(), Some(after)].map(|record| Effect::value(catalog, record, field));
            if old == new {
                continue;
            }
            if field.relation().is_some()
                && matches!(after.document().field(field.id), ValueRef::Uuid(id) if created.contains(&id))
            {
                new.clear();
            }
            facts.insert(field.name.as_str(), hash([&old[..], &new[..]].into_iter()));
        }
        for Relinking { field, added, removed, .. } in &self.links {
            let known = Vec::from_iter(added.iter().filter(|id| !created.contains(id)).flat_map(|id| id.0));
            let (count, removed) =
                ((added.len() as u64).to_be_bytes(), Vec::from_iter(removed.iter().flat_map(|id| id.0)));
            facts.insert(field.name.as_str(), hash([&count[..], &known[..], &removed[..]].into_iter()));
        }
        facts
    }

    fn digest(&self, catalog: &Catalog, provisional: &Provisional) -> Fingerprint {
        let id = if self.kind == ChangeKind::Created { &[][..] } else { &self.id.0[..] };
        let mut parts = vec![self.collection.name.as_bytes(), self.kind.name().as_bytes(), id];
        for (field, fact) in &self.facts {
            if !provisional.0.contains(&Provisional::name(self.collection, field)) {
                parts.extend([field.as_bytes(), &fact[..]]);
            }
        }

        // A record that was edited since the preview is not the one that it showed as deleted.
        let lost = self.fields.iter().filter(|_| self.kind == ChangeKind::Deleted);
        let lost = Vec::from_iter(lost.map(|field| Effect::value(catalog, self.before.as_ref(), field)));
        parts.extend(lost.iter().map(Vec::as_slice));
        hash(parts.into_iter())
    }
}

/// The entry of a record for a relation. Relations are visited one after the other.
fn relinking<'r, 'c>(
    relinked: &'r mut Relinked<'c>,
    id: DocumentId,
    (field, target): (&'c Field, CollectionId),
) -> &'r mut Relinking<'c> {
    let all = relinked.entry(id).or_default();
    if all.last().is_none_or(|last| last.field.id != field.id) {
        all.push(Relinking { field, target, added: Vec::new(), removed: Vec::new() });
    }
    all.last_mut().expect("it was just added")
}

/// Whether each record exists, and what the caller sees of it.
async fn states(
    view: &mut View<'_>,
    collection: &Collection,
    ids: &[DocumentId],
) -> Result<Vec<(bool, Option<Record>)>, TransactionError> {
    let mut visible = view.visible(collection.id, ids).await?;
    let mut existing = BTreeSet::from_iter(visible.iter().map(|record| record.id));
    if view.policy().is_some() {
        existing.extend(view.without_rules().visible(collection.id, ids).await?.iter().map(|record| record.id));
        let fields = Vec::from_iter(collection.fields.iter().map(|field| field.id));
        view.mask_references(collection.id, &fields, &mut visible).await?;
    }
    let mut visible = visible.into_iter().peekable();
    Ok(ids.iter().map(|id| (existing.contains(id), visible.next_if(|record| record.id == *id))).collect())
}
