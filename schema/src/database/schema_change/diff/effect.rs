//! Describes a schema change's effect on existing data, with record counts.
//!
//! Comparing catalogs yields [`Difference`]s without reading data; [`describe`] counts records and turns them into
//! [`Change`]s.

use super::rounding::{Retyping, Rounding, any_at, is_rounded, paths};
use super::{Change, Safety};
use crate::catalog::{Collection, Conversion, Field, FieldKind, Owner, Scalar, Schedule};
use crate::database::Size;
use crate::database::schema_change::backfill::deadline;
use crate::database::state::size;
use crate::migrate::{LostValues, converted_time, is_altered};
use crate::view::relation_prefix;
use crate::{Catalog, commit, compute, counted};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_catalog::reinstate;
use vivarium_consensus::{Consistency, Node, RangeCursor, Result};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{
    CollectionId, DatabaseId, Document, DocumentId, FieldId, IndexId, KeyRange, Space, ValueRef, key,
};

/// Maximum records scanned for a count: tens of milliseconds.
const COUNTED_MAX: usize = 10_000;
/// Records read before yielding to other tasks.
const SCAN_ROWS: usize = 500;
/// What the removal of a field does not do.
const BYTES_STAY: &str = "The bytes stay until `vivarium schema purge`.";

/// One difference between two catalogs, independent of the data.
pub(in crate::database) struct Difference {
    /// A schema coordinate: "Customer.email".
    pub(super) coordinate: String,
    /// Its safety class.
    pub(super) safety: Safety,
    /// The effect on the API and on future writes; empty if `effect` covers it.
    pub(super) what: String,
    /// What happens to the data.
    pub(super) effect: Effect,
    /// It changes nothing, and only warns of something.
    pub(super) is_warning: bool,
    /// For a removal: an addition that may be a rename of it.
    pub(super) successor: Option<String>,
    /// For a removed relation: the coordinate of an added relation that may be its inverse.
    pub(super) opposite: Option<String>,
    /// A schedule that is added.
    pub(super) started: Option<Schedule>,
}

/// The effect on existing data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// No effect. `dropped` replaces it where the next catalog drops data.
    None,
    /// The collection is dropped with its records.
    DeletesRecords(CollectionId),
    /// The field is dropped with its values.
    DeletesValues(CollectionId, FieldId),
    /// The relation is dropped with the links in this index.
    DeletesLinks(IndexId),
    /// The field's values are converted to another type.
    ConvertsValues(CollectionId, FieldId),
    /// Like `ConvertsValues`, where the values are not counted: in an embedded type, or those of a derived field.
    ConvertsWithin(Owner, FieldId),
    /// The field is replaced by one of a type to which no conversion exists.
    EmptiesValues(CollectionId, FieldId),
    /// The field is computed from now on.
    ReplacesValues(CollectionId, FieldId),
    /// The relations in these two indexes are merged.
    Joins([IndexId; 2]),
    /// Every record is read, for validation or indexing.
    ReadsRecords(CollectionId),
    /// The difference applies to the records that have no value in the field.
    ConcernsNulls(CollectionId, FieldId),
    /// The difference applies to all records.
    ConcernsAll(CollectionId),
    /// Records expire this many microseconds after the field's time.
    Expires(CollectionId, FieldId, i64),
    /// Like `Expires`, for a time that is converted from the values of another type.
    ExpiresConverted(Retyping, i64),
    /// The difference exists only if a stored value is rounded.
    Rounds(Rounding),
    /// The difference exists only if the conversion alters a stored value.
    Alters(Retyping),
    /// The field's values are deleted or altered, as the description says.
    LosesValues(Owner, FieldId),
    /// Any record may be deleted, as the description says.
    LosesRecords(CollectionId),
    /// Old versions are deleted, as the description says. Those of deleted records cannot be counted.
    LosesVersions,
    /// A sequence is deleted, and with it the knowledge of which numbers it has given.
    LosesSequence,
    /// Its data is deleted, and another difference counts that.
    SharesLoss,
}

impl Effect {
    /// Whether it is `loss`, or says more of the same values.
    pub(super) fn includes(self, loss: Effect) -> bool {
        match self {
            Effect::DeletesValues(id, field) | Effect::EmptiesValues(id, field) | Effect::ReplacesValues(id, field) => {
                loss == Effect::LosesValues(Owner::Collection(id), field)
            }
            effect => effect == loss,
        }
    }

    /// The field whose values are converted.
    fn converted(self) -> Option<(Owner, FieldId)> {
        match self {
            Effect::ConvertsValues(id, field) => Some((Owner::Collection(id), field)),
            Effect::ConvertsWithin(owner, field) => Some((owner, field)),
            _ => None,
        }
    }
}

impl Difference {
    /// Whether it can delete or alter a value, with any data and any options.
    fn may_lose_data(&self) -> bool {
        match self.effect {
            Effect::None | Effect::Joins(_) | Effect::ReadsRecords(_) | Effect::ConcernsAll(_) => false,
            Effect::ConcernsNulls(..) | Effect::Expires(..) => self.safety == Safety::Breaking,
            _ => true,
        }
    }
}

/// Describes each difference's effect on the data stored under `previous`. `lost` counts the values that a forced
/// change discards; `None` means that unconvertible values refuse the change.
pub(in crate::database) fn describe<'f>(
    node: &'f Node,
    database: DatabaseId,
    previous: &'f Catalog,
    next: &'f Catalog,
    differences: &'f [Difference],
    lost: Option<&'f LostValues>,
) -> BoxFuture<'f, Result<Vec<Change>>> {
    Box::pin(async move {
        let mut counter = DataCounter { node, database, next, sizes: BTreeMap::new(), lost };
        let mut changes = Vec::with_capacity(differences.len());
        let lossy = differences.iter().filter(|difference| difference.may_lose_data());
        let lossy = BTreeSet::from_iter(lossy.map(|difference| &difference.coordinate));
        for Difference { coordinate, safety, what, effect, is_warning, successor, opposite, started } in differences {
            if matches!(effect, Effect::Rounds(_) | Effect::Alters(_)) && !counter.is_lossy(previous, *effect).await? {
                continue;
            }
            let mut sentences = vec![what.clone(), counter.sentence(previous, *effect).await?];
            // If one of the two relations is empty, the other is unchanged.
            let adds_links = matches!(effect, Effect::Joins(entries) if counter.all_have_pairs(*entries).await?);
            let safety = if adds_links { Safety::Breaking } else { *safety };
            if let Some(successor) = successor {
                let old = coordinate.rsplit('.').next().unwrap_or(coordinate);
                sentences.push(format!("Was it renamed? Then write @rename(from: \"{old}\") at {successor}."));
            }
            if let Some(opposite) = opposite {
                sentences.push(format!(
                "Is {opposite} its other side? Then declare both with @relation(inverse:) first, and remove this one after that."
            ));
            }
            if let Some(schedule) = started {
                let now = i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX);
                sentences.push(format!("Its next run is at {}.", schedule.first_run(now)));
            }
            sentences.retain(|sentence| !sentence.is_empty());
            let discardable = effect.converted().filter(|(owner, field)| takes_null(next, *owner, *field));
            changes.push(Change {
                is_warning: *is_warning,
                successor: successor.clone(),
                may_lose_data: lossy.contains(coordinate),
                force_can_discard: discardable.is_some(),
                lost_values: discardable.and_then(|(owner, field)| counter.lost_values(owner, field)),
                ..Change::new(coordinate.clone(), safety, sentences.join(" "))
            });
        }
        Ok(changes)
    })
}

/// The coordinates of the breaking differences that delete or alter a value that is stored under `previous`.
pub(in crate::database) fn lossy_coordinates<'f>(
    node: &'f Node,
    database: DatabaseId,
    previous: &'f Catalog,
    next: &'f Catalog,
    differences: &'f [Difference],
) -> BoxFuture<'f, Result<BTreeSet<String>>> {
    Box::pin(async move {
        let mut counter = DataCounter { node, database, next, sizes: BTreeMap::new(), lost: None };
        let mut coordinates = BTreeSet::new();
        for difference in differences.iter().filter(|difference| difference.safety == Safety::Breaking) {
            if counter.is_lossy(previous, difference.effect).await? {
                coordinates.insert(difference.coordinate.clone());
            }
        }
        Ok(coordinates)
    })
}

/// Counts affected data, caching collection sizes.
struct DataCounter<'a> {
    node: &'a Node,
    database: DatabaseId,
    next: &'a Catalog,
    sizes: BTreeMap<CollectionId, Size>,
    lost: Option<&'a LostValues>,
}

impl DataCounter<'_> {
    async fn sentence(&mut self, previous: &Catalog, effect: Effect) -> Result<String> {
        Ok(match effect {
            Effect::None
            | Effect::Rounds(_)
            | Effect::Alters(_)
            | Effect::ExpiresConverted(..)
            | Effect::LosesValues(..)
            | Effect::LosesRecords(_)
            | Effect::LosesVersions
            | Effect::LosesSequence
            | Effect::SharesLoss => String::new(),
            Effect::DeletesRecords(id) => {
                let (name, size) = (name(previous, id), self.size(id).await?);
                match size.rows {
                    0 => format!("Deletes {name}, which has no records."),
                    _ => format!("Deletes {name} and its {}.", sized(size, "record")),
                }
            }
            Effect::DeletesValues(id, field) => {
                let name = field_of(previous, id, field).map_or("", |field| &field.name);
                match self.value_count(previous, id, field).await? {
                    ValueCount { with: 0, whole: true, .. } => format!("Deletes {name}, which no record has."),
                    value_count => format!("Deletes {name}, set in {value_count}. {BYTES_STAY}"),
                }
            }
            Effect::DeletesLinks(links) => match size::entries(self.node, self.database, links).await? {
                Size { rows: 0, .. } => "No records are linked by it.".to_owned(),
                links => format!("Deletes {}.", sized(links, "link")),
            },
            Effect::ConvertsValues(id, field) => match self.value_count(previous, id, field).await? {
                ValueCount { with: 0, whole: true, .. } => "No record has a value yet.".to_owned(),
                value_count if !has_conversion((previous, self.next), id, field) => {
                    let outcome = match self.lost {
                        Some(_) => self.unconvertible(Owner::Collection(id), field),
                        None => "the change fails. Fill a new field with a migration instead".to_owned(),
                    };
                    format!("No conversion exists for the values of {value_count}; {outcome}.")
                }
                value_count => {
                    format!(
                        "Converts the values of {value_count}; {}.",
                        self.unconvertible(Owner::Collection(id), field)
                    )
                }
            },
            Effect::ConvertsWithin(owner, field) => {
                format!("Converts its values; {}.", self.unconvertible(owner, field))
            }
            Effect::EmptiesValues(id, field) => match self.value_count(previous, id, field).await? {
                ValueCount { with: 0, whole: true, .. } => "No record has a value yet.".to_owned(),
                value_count => format!("No conversion exists: deletes its values in {value_count}. {BYTES_STAY}"),
            },
            Effect::ReplacesValues(id, field) => match self.value_count(previous, id, field).await? {
                ValueCount { with: 0, whole: true, .. } => "No record has a value yet.".to_owned(),
                value_count => format!("Replaces the values of {value_count}."),
            },
            Effect::Joins(entries) if self.all_have_pairs(entries).await? => {
                "Each gains the other's related records.".to_owned()
            }
            Effect::Joins(_) => "Related records are kept.".to_owned(),
            Effect::ConcernsNulls(id, field) => {
                concerns(&self.count(previous, (id, field), |value| value.is_null()).await?)
            }
            Effect::ConcernsAll(id) => match self.size(id).await? {
                Size { rows: 0, .. } => String::new(),
                size => format!("This concerns {}.", sized(size, "record")),
            },
            Effect::Expires(id, field, delay) => {
                concerns(&self.count(previous, (id, field), self.is_due(delay)).await?)
            }
            Effect::ReadsRecords(id) => {
                let size = self.size(id).await?;
                if size.rows == 0 { String::new() } else { format!("Reads {}.", sized(size, "record")) }
            }
        })
    }

    /// Whether the effect of a breaking difference meets a stored value. What a conversion alters is a
    /// difference of its own.
    async fn is_lossy(&mut self, previous: &Catalog, effect: Effect) -> Result<bool> {
        match effect {
            Effect::None
            | Effect::ConvertsValues(..)
            | Effect::ConvertsWithin(..)
            | Effect::Joins(_)
            | Effect::ReadsRecords(_)
            | Effect::ConcernsAll(_)
            | Effect::SharesLoss => Ok(false),
            Effect::LosesVersions | Effect::LosesSequence => Ok(true),
            Effect::DeletesRecords(id) | Effect::LosesRecords(id) => Ok(self.size(id).await?.rows > 0),
            Effect::DeletesLinks(links) => Ok(size::entries(self.node, self.database, links).await?.rows > 0),
            Effect::DeletesValues(id, field) | Effect::EmptiesValues(id, field) | Effect::ReplacesValues(id, field) => {
                // The values of a computed field follow from others.
                let is_computed = field_of(previous, id, field).is_some_and(|field| field.computed.is_some());
                Ok(!is_computed && self.has_value(previous, Owner::Collection(id), field).await?)
            }
            Effect::LosesValues(owner, field) => self.has_value(previous, owner, field).await,
            Effect::Rounds(rounding) => self.has_rounded(previous, rounding).await,
            Effect::Alters(retyping) => self.has_altered(previous, retyping).await,
            // Such a difference is breaking where those records begin to expire.
            Effect::ConcernsNulls(id, field) => self.has_any(previous, (id, field), |value| value.is_null()).await,
            Effect::Expires(id, field, delay) => self.has_any(previous, (id, field), self.is_due(delay)).await,
            Effect::ExpiresConverted(retyping, delay) => self.has_due_once_converted(previous, retyping, delay).await,
        }
    }

    /// The test of whether a time is at least `delay` ago.
    fn is_due(&self, delay: i64) -> impl Fn(ValueRef<'_>) -> bool + use<> {
        let now = i64::try_from(self.node.runtime().now_micros()).unwrap_or(i64::MAX);
        move |value| matches!(value, ValueRef::DateTime(at) if at.saturating_add(delay) <= now)
    }

    /// Whether any record has a value in a field of a collection or of an embedded type.
    async fn has_value(&self, previous: &Catalog, owner: Owner, field: FieldId) -> Result<bool> {
        self.has_anywhere(previous, owner, field, |value| !value.is_null()).await
    }

    /// Whether any value of a field of a collection or of an embedded type passes a test.
    async fn has_anywhere(
        &self,
        previous: &Catalog,
        owner: Owner,
        field: FieldId,
        passes: impl Fn(ValueRef<'_>) -> bool,
    ) -> Result<bool> {
        for (id, path) in paths(previous, owner, field) {
            if self.has_any(previous, (id, path[0]), |value| any_at(value, &path[1..], &passes)).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the field of any record passes a test. Unlike a count, this may read all records.
    async fn has_any(
        &self,
        previous: &Catalog,
        field: (CollectionId, FieldId),
        passes: impl Fn(ValueRef<'_>) -> bool,
    ) -> Result<bool> {
        Ok(self.count_until(previous, field, passes, |count| count.with > 0).await?.with > 0)
    }

    /// Describes what happens to unconvertible values.
    fn unconvertible(&self, owner: Owner, field: FieldId) -> String {
        match self.lost_values(owner, field) {
            None => "rejected if one does not fit".to_owned(),
            Some(0) => "all fit".to_owned(),
            Some(1) => "1 does not fit and becomes null".to_owned(),
            Some(count) => format!("{count} do not fit and become null"),
        }
    }

    /// How many values of a field do not fit; `None` unless the change is forced.
    fn lost_values(&self, owner: Owner, field: FieldId) -> Option<u64> {
        self.lost.map(|lost| lost.get(&(owner, field)).copied().unwrap_or_default())
    }

    /// Whether both relation indexes contain at least one related pair.
    async fn all_have_pairs(&self, indexes: [IndexId; 2]) -> Result<bool> {
        let snapshot = self.node.cluster_snapshot()?;
        let related = |index| {
            // Null references sort first.
            let mut range = KeyRange::prefix(&key::index(self.database, index));
            range.start = relation_prefix(self.database, index, DocumentId([0; 16])).into();
            Scan { range, reverse: false, limit: 1 }
        };
        let rows = snapshot.scan_many(Space::Index, &indexes.map(related)).await?;
        Ok(rows.iter().all(|rows| !rows.is_empty()))
    }

    /// Whether any record has a value that would be rounded.
    async fn has_rounded(&self, previous: &Catalog, rounding: Rounding) -> Result<bool> {
        let Some(fitted) = rounding.fitted(previous) else { return Ok(false) };
        self.has_anywhere(previous, rounding.owner, rounding.field, |value| is_rounded(&fitted, value)).await
    }

    /// Whether any record has a value that its conversion would alter.
    async fn has_altered(&self, previous: &Catalog, retyping: Retyping) -> Result<bool> {
        let (old, new) = retyping.fields(previous, self.next);
        let passes = |value: ValueRef<'_>| is_altered((previous, old), (self.next, new), value);
        self.has_anywhere(previous, retyping.owner, retyping.from, passes).await
    }

    /// Whether any record has a value that is converted to a time at least `delay` ago.
    async fn has_due_once_converted(&self, previous: &Catalog, retyping: Retyping, delay: i64) -> Result<bool> {
        let (old, new) = retyping.fields(previous, self.next);
        let is_due = self.is_due(delay);
        let passes = |value: ValueRef<'_>| {
            converted_time((previous, old), (self.next, new), value)
                .is_some_and(|time| is_due(ValueRef::DateTime(time)))
        };
        self.has_anywhere(previous, retyping.owner, retyping.from, passes).await
    }

    async fn size(&mut self, id: CollectionId) -> Result<Size> {
        if let Some(size) = self.sizes.get(&id) {
            return Ok(*size);
        }
        let size = size::records(self.node, self.database, id).await?;
        self.sizes.insert(id, size);
        Ok(size)
    }

    /// How many records have a value in a field.
    async fn value_count(&self, previous: &Catalog, id: CollectionId, field: FieldId) -> Result<ValueCount> {
        self.count(previous, (id, field), |value| !value.is_null()).await
    }

    /// How many records have a value in a field that passes a test.
    async fn count(
        &self,
        previous: &Catalog,
        field: (CollectionId, FieldId),
        passes: impl Fn(ValueRef<'_>) -> bool,
    ) -> Result<ValueCount> {
        self.count_until(previous, field, passes, |count| count.of >= COUNTED_MAX).await
    }

    async fn count_until(
        &self,
        previous: &Catalog,
        (id, field): (CollectionId, FieldId),
        passes: impl Fn(ValueRef<'_>) -> bool,
        is_enough: fn(&ValueCount) -> bool,
    ) -> Result<ValueCount> {
        let computing = previous.collection(id).filter(|known| known.field(field).is_some_and(compute::is_virtual));
        let mut cursor = RangeCursor::new(Space::Document, key::documents(self.database, id));
        let mut value_count = ValueCount { with: 0, of: 0, whole: false };
        while !is_enough(&value_count) {
            // A scan of all records may take longer than one transaction can.
            let mut transaction = commit::begin(self.node, Consistency::Stale, deadline()).await?;
            transaction.read_only();
            // The count ends at a round number, also after a batch that large documents have shortened.
            let rows_max = SCAN_ROWS - value_count.of % SCAN_ROWS;
            let rows = cursor.next(&mut transaction, rows_max).await?.unwrap_or_default();
            let has = |cell: &[u8]| {
                let seen = computing.and_then(|known| compute::read(known, Document::trusted(cell)));
                passes(Document::trusted(seen.as_deref().unwrap_or(cell)).field(field))
            };
            value_count.with += rows.iter().filter(|(_, cell)| has(&cell.value)).count();
            value_count.of += rows.len();
            if cursor.has_ended() {
                value_count.whole = true;
                break;
            }
            tokio::task::yield_now().await;
        }
        Ok(value_count)
    }
}

/// How many records have a value in a field.
struct ValueCount {
    with: usize,
    of: usize,
    /// The scan covered the whole collection.
    whole: bool,
}

impl std::fmt::Display for ValueCount {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let ValueCount { with, of, whole } = self;
        match (whole, with == of) {
            (true, true) if *of == 1 => write!(out, "the only record"),
            (true, true) => write!(out, "all {of} records"),
            (true, false) => write!(out, "{with} of {}", counted(*of, "record")),
            (false, _) => write!(out, "{with} of the first {of} records"),
        }
    }
}

/// Whether any value of a field can fit its next type. An embedded value converts only from and to another object.
fn has_conversion((previous, next): (&Catalog, &Catalog), id: CollectionId, from: FieldId) -> bool {
    let is_target = |field: &&Field| next.converted_from(Owner::Collection(id), field.id) == Some(from);
    let new = next.collection(id).and_then(|collection| collection.fields.iter().find(is_target));
    let Some((old, new)) = field_of(previous, id, from).zip(new) else { return true };

    let is_embedded = |field: &Field| matches!(field.kind, FieldKind::Embedded(_));
    let is_object =
        |field: &Field| is_embedded(field) || matches!(field.kind, FieldKind::Scalar(Scalar::Json | Scalar::GeoPoint));
    !(is_embedded(old) || is_embedded(new)) || is_object(old) && is_object(new)
}

/// Whether the field to which `from` is converted can hold null, at least in an element or a member.
fn takes_null(next: &Catalog, owner: Owner, from: FieldId) -> bool {
    let target = next.conversions.iter().find_map(|conversion| match conversion {
        Conversion::Values { owner: at, from: source, to } if *at == owner && *source == from => Some(*to),
        _ => None,
    });
    let field = target.and_then(|to| reinstate::field_of(next, (owner, to)));
    field.is_none_or(|(_, it)| !it.required || it.list.is_some() || matches!(it.kind, FieldKind::Embedded(_)))
}

fn concerns(count: &ValueCount) -> String {
    match count {
        ValueCount { of: 0, .. } => String::new(),
        ValueCount { with: 0, whole: true, .. } => "This concerns no record now.".to_owned(),
        count => format!("This concerns {count}."),
    }
}

fn sized(size: Size, what: &str) -> String {
    format!("{}{}", if size.whole { "" } else { "more than " }, counted(size.rows, what))
}

fn name(catalog: &Catalog, id: CollectionId) -> &str {
    catalog.collection(id).map_or("", |collection: &Collection| &collection.name)
}

fn field_of(catalog: &Catalog, id: CollectionId, field: FieldId) -> Option<&Field> {
    catalog.collection(id).and_then(|collection| collection.field(field))
}
