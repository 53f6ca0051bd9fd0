//! Sort orders, and the order-preserving encoding of their keys.
//!
//! A record's sort key is the encoding of all its values and then its id, so that no two are equal.

use crate::catalog::{Catalog, Collection, FieldKind, Statistic};
use crate::filter::{Derivation, Fold};
use crate::search::Search;
use crate::search::distance::Origin;
use crate::view::IndexRef;
use sha2::{Digest, Sha256};
use std::sync::{Arc, OnceLock};
use vivarium_storage::key::{self, Direction};
use vivarium_storage::{CollectionId, DocumentId, FieldId, IndexId, Value, ValueRef};

/// The sign of an `f64`.
const SIGN: u64 = 1 << 63;

/// A compiled order.
#[derive(Clone, Debug)]
pub struct Order {
    pub(crate) keys: Vec<OrderKey>,
    /// The direction of the id, which breaks ties. Defaults to that of the first key.
    pub(crate) ids: Direction,
    collection: CollectionId,
    /// Its cursors may carry more than a sort key.
    pub(crate) is_of_search: bool,
    /// See [`Order::hash`].
    hash: OnceLock<u64>,
}

/// One key.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct OrderKey {
    /// The path from the record to the leaf.
    pub(crate) steps: Vec<OrderStep>,
    pub(crate) leaf: OrderLeaf,
    pub(crate) direction: Direction,
    /// Nulls sort as in the key encoding: first when ascending, last when descending.
    pub(crate) natural_nulls: bool,
    pub(crate) reordered: Option<ReorderedEnum>,
}

/// The stored numbers of an enum in the order of its declaration, where that is not theirs. No index has this order.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ReorderedEnum(Vec<i64>);

impl ReorderedEnum {
    pub(crate) fn of(catalog: &Catalog, kind: FieldKind) -> Option<ReorderedEnum> {
        let FieldKind::Enum(id) = kind else { return None };
        let numbers = Vec::from_iter(catalog.enum_type(id)?.values.iter().map(|value| value.number));
        (!numbers.is_sorted()).then_some(ReorderedEnum(numbers))
    }

    /// What a value sorts by: its position if it is one of a reordered enum, and otherwise itself.
    pub(crate) fn rank<'v>(reordered: Option<&ReorderedEnum>, value: ValueRef<'v>) -> ValueRef<'v> {
        let (Some(ReorderedEnum(numbers)), ValueRef::Int(number)) = (reordered, value) else { return value };
        ValueRef::Int((0..).zip(numbers).find(|(_, each)| **each == number).map_or(i64::MAX, |(position, _)| position))
    }
}

/// How a position has the values of a [`ReorderedEnum`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum EnumKeys {
    /// As they are stored. A cursor has these, so that it survives a new value of the enum.
    Numbers,
    /// As they sort.
    Ranks,
}

/// A step towards the value that is sorted by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OrderStep {
    Embedded(FieldId),
    Reference { field: FieldId, target: CollectionId },
    OneToOne { index: IndexId, target: CollectionId },
    Computed { collection: CollectionId, field: FieldId, target: CollectionId },
}

/// The value to sort by.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum OrderLeaf {
    Field(FieldId),
    Id,
    /// A hash of the id with this seed: see [`shuffled`].
    Random(i64),
    /// The number of related records.
    Count(IndexRef),
    /// The distance of a field's value from an origin.
    Distance(FieldId, Arc<Origin>),
    /// The score of a search. Only the reader of searches knows it.
    Score,
    /// A value that is computed from related records.
    Derived(Arc<DerivedKey>),
    /// The distance in a `reach`. It is the only key of its order, and only the reader of routes knows it.
    Depth,
    /// The place in a route that has an order. The same holds of it as of a depth.
    Place,
}

/// A sort key that is computed from related records.
#[derive(Debug)]
pub(crate) struct DerivedKey {
    pub(crate) value: DerivedValue,
    /// As EXPLAIN shows it.
    pub(crate) name: String,
    /// Differs between keys that sort differently.
    pub(crate) identity: Vec<u8>,
}

#[derive(Debug)]
pub(crate) enum DerivedValue {
    Field(Box<Derivation>),
    /// A statistic of the fold's measure, or else the count of its records.
    Statistic(Fold, Option<Statistic>),
}

impl PartialEq for DerivedKey {
    fn eq(&self, other: &DerivedKey) -> bool {
        self.identity == other.identity
    }
}

impl Order {
    /// An order by the stored values of fields of the collection itself. Null sorts before every value.
    pub fn by_fields(collection: &Collection, fields: &[(FieldId, Direction)]) -> Order {
        let key = |&(field, direction)| OrderKey {
            steps: Vec::new(),
            leaf: OrderLeaf::Field(field),
            direction,
            natural_nulls: true,
            reordered: None,
        };
        Order::new(collection, fields.iter().map(key).collect())
    }

    pub(crate) fn new(collection: &Collection, mut keys: Vec<OrderKey>) -> Order {
        let mut ids = keys.first().map_or(Direction::Ascending, |key| key.direction);
        // Ids are unique, so keys after the id have no effect.
        if let Some(at) = keys.iter().position(|key| key.leaf == OrderLeaf::Id && key.steps.is_empty()) {
            ids = keys[at].direction;
            keys.truncate(at);
        }
        Order { keys, ids, collection: collection.id, is_of_search: false, hash: OnceLock::new() }
    }

    /// Ascending by id, for a read that has no cursors.
    pub(crate) const fn without_cursors() -> Order {
        Order {
            keys: Vec::new(),
            ids: Direction::Ascending,
            collection: CollectionId(0),
            is_of_search: false,
            hash: OnceLock::new(),
        }
    }

    /// Identifies the order, so that cursors of another one are rejected. Most reads have no cursor, and never ask.
    pub(crate) fn hash(&self) -> u64 {
        *self.hash.get_or_init(|| hash(self.collection, &self.keys, self.ids))
    }

    /// Whether its sort keys differ from its cursors.
    pub(crate) fn has_ranks(&self) -> bool {
        self.keys.iter().any(|key| key.reordered.is_some())
    }

    /// The same position with the other form of enum values. `None` if it is malformed, or has a value that is gone.
    pub(crate) fn with_enums_as(&self, mut bytes: &[u8], wanted: EnumKeys) -> Option<Vec<u8>> {
        let mut out = Vec::with_capacity(bytes.len());
        for key in &self.keys {
            let before = bytes;
            match (key.decode(&mut bytes)?, &key.reordered, wanted) {
                (Value::Int(rank), Some(ReorderedEnum(numbers)), EnumKeys::Numbers) => {
                    let number = numbers.get(usize::try_from(rank).ok()?)?;
                    OrderKey { reordered: None, ..key.clone() }.encode(ValueRef::Int(*number), &mut out);
                }
                (Value::Int(number), Some(ReorderedEnum(numbers)), EnumKeys::Ranks) => {
                    key.encode(ValueRef::Int(*numbers.iter().find(|known| **known == number)?), &mut out);
                }
                _ => out.extend_from_slice(&before[..before.len() - bytes.len()]),
            }
        }
        out.extend_from_slice(bytes);
        Some(out)
    }

    /// Ascending by id: the default order.
    pub fn by_ids(collection: &Collection) -> Order {
        Order::new(collection, Vec::new())
    }

    /// The default order of a `reach`: nearest first, and then by id.
    pub(crate) fn by_depth(collection: &Collection) -> Order {
        Order::of_route(collection, OrderLeaf::Depth)
    }

    /// The default order of any other route that has an order.
    pub(crate) fn by_place(collection: &Collection) -> Order {
        Order::of_route(collection, OrderLeaf::Place)
    }

    pub(crate) fn is_by_place(&self) -> bool {
        self.keys.first().is_some_and(|key| key.leaf == OrderLeaf::Place)
    }

    fn of_route(collection: &Collection, leaf: OrderLeaf) -> Order {
        let direction = Direction::Ascending;
        Order::new(
            collection,
            vec![OrderKey { steps: Vec::new(), leaf, direction, natural_nulls: true, reordered: None }],
        )
    }

    /// Whether an id and its depth or place tell a sort key.
    pub(crate) fn needs_no_record(&self) -> bool {
        self.keys.iter().all(|key| matches!(key.leaf, OrderLeaf::Depth | OrderLeaf::Place))
    }

    /// The sort key in an order that [needs no record](Order::needs_no_record).
    pub(crate) fn route_key(&self, id: DocumentId, depth_or_place: ValueRef<'_>) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(2 * size_of::<DocumentId>());
        self.keys.iter().for_each(|key| key.encode(depth_or_place, &mut bytes));
        self.push_id(id, &mut bytes);
        bytes
    }

    /// As [`crate::filter::Filter::aggregates`].
    pub(crate) fn aggregates(&self) -> bool {
        self.keys.iter().any(|key| matches!(key.leaf, OrderLeaf::Derived(_)))
    }

    /// The order of a search: `given`, or else by descending score and then by id. Its cursors fit no other search.
    pub(crate) fn of_search(collection: &Collection, given: Option<Order>, search: &Search) -> Order {
        let order = given.unwrap_or_else(|| {
            let (leaf, direction, ids) = (OrderLeaf::Score, Direction::Descending, Direction::Ascending);
            let keys = vec![OrderKey { steps: Vec::new(), leaf, direction, natural_nulls: true, reordered: None }];
            Order { keys, ids, collection: collection.id, is_of_search: false, hash: OnceLock::new() }
        });
        let digest = Sha256::new().chain_update(order.hash().to_be_bytes()).chain_update(&search.identity).finalize();
        Order { is_of_search: true, ..order }
            .with_hash(u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes")))
    }

    /// The same order, for cursors that have this hash.
    pub(crate) fn with_hash(self, hash: u64) -> Order {
        Order { hash: hash.into(), ..self }
    }

    /// The sort key of a record with this score, if the order is by score alone.
    pub(crate) fn score_key(&self, id: DocumentId, score: f64) -> Option<Vec<u8>> {
        let (key, mut bytes) = (self.only_score()?, Vec::new());
        key.encode(ValueRef::Float(score), &mut bytes);
        self.push_id(id, &mut bytes);
        Some(bytes)
    }

    /// Whether the best hits of a search come first.
    pub(crate) fn begins_with_best(&self) -> bool {
        self.keys.first().is_some_and(|key| key.leaf == OrderLeaf::Score && key.direction == Direction::Descending)
    }

    /// Its only key, if that is the score.
    fn only_score(&self) -> Option<&OrderKey> {
        self.keys.first().filter(|key| key.leaf == OrderLeaf::Score && self.keys.len() == 1)
    }

    /// The hash for cursors of a list that is merged from several orders.
    pub(crate) fn merged_hash<'o>(orders: impl Iterator<Item = &'o Order>) -> u64 {
        let mut hasher = Sha256::new();
        orders.for_each(|order| hasher.update(order.hash().to_be_bytes()));
        u64::from_be_bytes(*hasher.finalize().first_chunk().expect("a digest has 32 bytes"))
    }

    /// True when records are sorted by their id and nothing else.
    pub(crate) fn by_id(&self) -> bool {
        self.keys.is_empty()
    }

    /// The first key, if it is the distance of a value in the record's own document: the path of that, and the origin.
    pub(crate) fn nearest(&self) -> Option<(Vec<FieldId>, &Origin)> {
        let key = self.keys.first()?;
        let OrderLeaf::Distance(field, origin) = &key.leaf else { return None };
        Some((key.embedded_path(*field)?, origin))
    }

    /// Whether one of its keys is a distance.
    pub(crate) fn has_distance(&self) -> bool {
        self.keys.iter().any(|key| matches!(key.leaf, OrderLeaf::Distance(..)))
    }

    /// The first distance in a sort key; `None` if it has none, or that is null.
    pub(crate) fn distance(&self, mut bytes: &[u8]) -> Option<f64> {
        for key in &self.keys {
            match (&key.leaf, key.decode(&mut bytes)?) {
                (OrderLeaf::Distance(..), Value::Bytes(sortable)) => {
                    let bits = u64::from_be_bytes(sortable.try_into().ok()?);
                    return Some(f64::from_bits(if bits & SIGN == 0 { !bits } else { bits ^ SIGN }));
                }
                (OrderLeaf::Distance(..), _) => break,
                _ => {}
            }
        }
        None
    }

    /// Appends the id, which ends every sort key.
    pub(crate) fn push_id(&self, id: DocumentId, out: &mut Vec<u8>) {
        // The id ends the key. A long key would otherwise double its memory, of which only its length is counted.
        out.reserve_exact(size_of::<DocumentId>());
        match self.ids {
            Direction::Ascending => out.extend_from_slice(&id.0),
            Direction::Descending => out.extend(id.0.map(|byte| !byte)),
        }
    }

    /// The length of the sort key that some bytes begin with; `None` if they begin with none.
    pub(crate) fn key_length(&self, bytes: &[u8]) -> Option<usize> {
        let mut rest = bytes;
        for key in &self.keys {
            key.decode(&mut rest)?;
        }
        Some(bytes.len() - rest.get(size_of::<DocumentId>()..)?.len())
    }

    /// Decodes a sort key into its values and id; `None` if it is malformed.
    pub(crate) fn split(&self, mut bytes: &[u8]) -> Option<(Vec<Value>, DocumentId)> {
        let mut values = Vec::with_capacity(self.keys.len());
        for key in &self.keys {
            values.push(key.decode(&mut bytes)?);
        }
        let id: [u8; 16] = bytes.try_into().ok()?;
        let id = if self.ids == Direction::Descending { id.map(|byte| !byte) } else { id };
        Some((values, DocumentId(id)))
    }
}

impl OrderKey {
    /// Nearest first, and nulls last.
    pub(crate) fn distance(steps: Vec<OrderStep>, field: FieldId, origin: Origin) -> OrderKey {
        let leaf = OrderLeaf::Distance(field, Arc::new(origin));
        OrderKey { steps, leaf, direction: Direction::Ascending, natural_nulls: false, reordered: None }
    }

    /// The field whose stored values are sorted by, if it is in the record's own document.
    pub(crate) fn own_path(&self) -> Option<Vec<FieldId>> {
        let (OrderLeaf::Field(leaf), None) = (&self.leaf, &self.reordered) else { return None };
        self.embedded_path(*leaf)
    }

    fn embedded_path(&self, leaf: FieldId) -> Option<Vec<FieldId>> {
        let embedded = |step: &OrderStep| match step {
            OrderStep::Embedded(field) => Some(*field),
            _ => None,
        };
        let mut path = self.steps.iter().map(embedded).collect::<Option<Vec<FieldId>>>()?;
        path.push(leaf);
        Some(path)
    }

    /// Appends what the value of its field sorts by.
    pub(crate) fn encode_field(&self, value: ValueRef<'_>, out: &mut Vec<u8>) {
        let OrderLeaf::Distance(_, origin) = &self.leaf else { return self.encode(value, out) };
        let Some(bits) = origin.distance(value).map(f64::to_bits) else { return self.encode(ValueRef::Null, out) };
        // As bytes, so that an edge gets back the very same number.
        let sortable = if bits & SIGN == 0 { bits | SIGN } else { !bits };
        self.encode(ValueRef::Bytes(&sortable.to_be_bytes()), out);
    }

    /// Appends a value, encoded so that byte order matches this key's order.
    pub(crate) fn encode(&self, value: ValueRef<'_>, out: &mut Vec<u8>) {
        if !self.natural_nulls {
            let last = self.direction == Direction::Ascending;
            out.push(u8::from(value.is_null() == last));
            if value.is_null() {
                return;
            }
        }
        key::encode(ReorderedEnum::rank(self.reordered.as_ref(), value), self.direction, out);
    }

    fn decode(&self, bytes: &mut &[u8]) -> Option<Value> {
        if !self.natural_nulls {
            let last = self.direction == Direction::Ascending;
            let (marker, rest) = bytes.split_first()?;
            *bytes = rest;
            if (*marker == 1) == last {
                return Some(Value::Null);
            }
        }
        key::decode(bytes, self.direction).ok()
    }
}

/// What a record sorts by in the random order of a seed: its id, mixed in halves by the finalizer of SplitMix64.
/// Cursors hold this number, so it never changes.
pub(crate) fn shuffled(seed: i64, id: DocumentId) -> i64 {
    let mix = |state: u64| {
        let state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let state = (state ^ (state >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let state = (state ^ (state >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        state ^ (state >> 31)
    };
    let halves = id.0.as_chunks::<8>().0.iter().map(|half| u64::from_be_bytes(*half));
    halves.fold(mix(seed.cast_unsigned()), |state, half| mix(state ^ half)).cast_signed()
}

/// The same on every node and after every restart: cursors outlive both.
fn hash(collection: CollectionId, keys: &[OrderKey], ids: Direction) -> u64 {
    let mut hasher = Sha256::new();
    hasher.update(collection.0.to_be_bytes());
    hasher.update([u8::from(ids == Direction::Descending)]);
    for key in keys {
        for step in &key.steps {
            match step {
                OrderStep::Embedded(field) => hasher.update([1, (field.0 >> 8) as u8, field.0 as u8]),
                OrderStep::Reference { field, .. } => hasher.update([2, (field.0 >> 8) as u8, field.0 as u8]),
                OrderStep::Computed { field, .. } => hasher.update([9, (field.0 >> 8) as u8, field.0 as u8]),
                OrderStep::OneToOne { index, .. } => {
                    hasher.update([3]);
                    hasher.update(index.0.to_be_bytes());
                }
            }
        }
        match &key.leaf {
            OrderLeaf::Field(field) => hasher.update([4, (field.0 >> 8) as u8, field.0 as u8]),
            OrderLeaf::Distance(field, origin) => {
                hasher.update([8, (field.0 >> 8) as u8, field.0 as u8]);
                hasher.update(origin.to_bytes());
            }
            OrderLeaf::Id => hasher.update([5]),
            OrderLeaf::Random(seed) => {
                hasher.update([12]);
                hasher.update(seed.to_be_bytes());
            }
            OrderLeaf::Score => hasher.update([7]),
            OrderLeaf::Derived(key) => {
                hasher.update([10]);
                hasher.update(Sha256::digest(&key.identity));
            }
            OrderLeaf::Depth => hasher.update([11]),
            OrderLeaf::Place => hasher.update([13]),
            OrderLeaf::Count(index) => {
                hasher.update([6]);
                hasher.update(index.id.0.to_be_bytes());
            }
        }
        hasher.update([u8::from(key.direction == Direction::Descending), u8::from(key.natural_nulls)]);
    }
    let digest = hasher.finalize();
    u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes"))
}
