//! Which aggregates and group keys each field supports. Shared by the API generator and the planner.

use super::{Collection, Field, FieldKind, Scalar};
use crate::scalar::Representation;

/// The set of aggregate functions that a field supports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregation {
    /// Counts only.
    Count,
    /// `Int`.
    Int,
    /// `BigInt`.
    BigInt,
    /// `Float`.
    Float,
    /// `Decimal`.
    Decimal,
    /// `Date`.
    Date,
    /// `DateTime`.
    DateTime,
    /// `Duration`.
    Duration,
}

impl Aggregation {
    /// Every kind, in the order in which the API lists them.
    pub const ALL: [Aggregation; 8] = [
        Aggregation::Count,
        Aggregation::Int,
        Aggregation::BigInt,
        Aggregation::Float,
        Aggregation::Decimal,
        Aggregation::Date,
        Aggregation::DateTime,
        Aggregation::Duration,
    ];

    fn of(scalar: Scalar) -> Option<Aggregation> {
        match scalar.representation() {
            Representation::Int32 => Some(Aggregation::Int),
            Representation::Int64 => Some(Aggregation::BigInt),
            Representation::Float => Some(Aggregation::Float),
            Representation::Decimal => Some(Aggregation::Decimal),
            Representation::Date => Some(Aggregation::Date),
            Representation::DateTime => Some(Aggregation::DateTime),
            Representation::Duration => Some(Aggregation::Duration),
            Representation::String | Representation::Boolean | Representation::Uuid | Representation::Bytes => {
                Some(Aggregation::Count)
            }
            Representation::Json | Representation::GeoPoint | Representation::Vector => None,
        }
    }

    /// `IntAggregate`.
    pub fn type_name(self) -> &'static str {
        match self {
            Aggregation::Count => "CountAggregate",
            Aggregation::Int => "IntAggregate",
            Aggregation::BigInt => "BigIntAggregate",
            Aggregation::Float => "FloatAggregate",
            Aggregation::Decimal => "DecimalAggregate",
            Aggregation::Date => "DateAggregate",
            Aggregation::DateTime => "DateTimeAggregate",
            Aggregation::Duration => "DurationAggregate",
        }
    }

    /// `IntAggregateFilter`, of numbers.
    pub fn filter_type(self) -> Option<String> {
        self.is_number().then(|| format!("{}Filter", self.type_name()))
    }

    /// Whether values can be averaged.
    pub fn is_number(self) -> bool {
        self.average().is_some()
    }

    /// The type of `min` and `max`.
    pub fn extreme(self) -> Option<Scalar> {
        match self {
            Aggregation::Count => None,
            Aggregation::Int => Some(Scalar::Int),
            Aggregation::BigInt => Some(Scalar::BigInt),
            Aggregation::Float => Some(Scalar::Float),
            Aggregation::Decimal => Some(Scalar::Decimal),
            Aggregation::Date => Some(Scalar::Date),
            Aggregation::DateTime => Some(Scalar::DateTime),
            Aggregation::Duration => Some(Scalar::Duration),
        }
    }

    /// The type of `sum`. A sum of Ints can exceed 32 bits.
    pub fn sum(self) -> Option<Scalar> {
        match self {
            Aggregation::Int | Aggregation::BigInt => Some(Scalar::BigInt),
            Aggregation::Float | Aggregation::Decimal | Aggregation::Duration => self.extreme(),
            Aggregation::Count | Aggregation::Date | Aggregation::DateTime => None,
        }
    }

    /// The type of `avg`.
    pub fn average(self) -> Option<Scalar> {
        match self {
            Aggregation::Int | Aggregation::BigInt | Aggregation::Float => Some(Scalar::Float),
            Aggregation::Decimal => Some(Scalar::Decimal),
            Aggregation::Count | Aggregation::Date | Aggregation::DateTime | Aggregation::Duration => None,
        }
    }
}

/// What can be compared and sorted by among the aggregates of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "named after the API's fields")]
pub enum Statistic {
    Sum,
    Average,
    Min,
    Max,
}

impl Statistic {
    /// Each with the end of its sort key's name.
    pub const SUFFIXES: [(Statistic, &'static str); 4] =
        [(Statistic::Sum, "Sum"), (Statistic::Average, "Avg"), (Statistic::Min, "Min"), (Statistic::Max, "Max")];

    /// Whether it follows from the sum of the values.
    pub fn needs_sum(self) -> bool {
        matches!(self, Statistic::Sum | Statistic::Average)
    }
}

/// How a field is used as a key of `groups`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// Records with the same value, or the same record referred to, are one group.
    Same,
    /// Instants in the same calendar bucket are one group.
    DateTime,
    /// Dates in the same calendar bucket are one group.
    Date,
}

impl KeyForm {
    fn of(scalar: Scalar) -> Option<KeyForm> {
        match scalar.representation() {
            Representation::DateTime => Some(KeyForm::DateTime),
            Representation::Date => Some(KeyForm::Date),
            Representation::String
            | Representation::Boolean
            | Representation::Int32
            | Representation::Int64
            | Representation::Float
            | Representation::Decimal
            | Representation::Duration
            | Representation::Uuid
            | Representation::Bytes => Some(KeyForm::Same),
            Representation::Json | Representation::GeoPoint | Representation::Vector => None,
        }
    }

    /// The input type of the key's field in `CustomerGroupKey`.
    pub fn type_name(self) -> &'static str {
        match self {
            KeyForm::Same => "Boolean",
            KeyForm::DateTime => "DateTimeBucket",
            KeyForm::Date => "DateBucket",
        }
    }
}

/// Reserved in `CustomerAggregate` and `CustomerGroupOrder` for the record count.
const COUNT: &str = "count";

/// The end of a [`Field::aggregate_key`].
pub const AGGREGATE_KEY_SUFFIX: &str = "Aggregate";

impl Field {
    /// The field's aggregates; `None` for lists, JSON, embedded values and relations stored elsewhere.
    pub fn aggregation(&self) -> Option<Aggregation> {
        if !self.is_queryable() || self.list.is_some() || self.name == COUNT || self.computed_relation().is_some() {
            return None;
        }
        match self.kind {
            FieldKind::Scalar(scalar) => Aggregation::of(scalar),
            FieldKind::Enum(_) | FieldKind::ToOne { .. } => Some(Aggregation::Count),
            _ => None,
        }
    }

    /// How records are grouped by the field, or by each of its elements, if they can be.
    pub fn key_form(&self) -> Option<KeyForm> {
        if !self.is_queryable() {
            return None;
        }
        match self.kind {
            FieldKind::Scalar(scalar) => KeyForm::of(scalar),
            FieldKind::Enum(_)
            | FieldKind::ToOne { .. }
            | FieldKind::OneToMany { .. }
            | FieldKind::ManyToMany { .. } => Some(KeyForm::Same),
            // The Python client takes a stored relation to one record that is a key for one that the record holds.
            FieldKind::OneToOne { .. } | FieldKind::Embedded(_) => None,
        }
    }

    /// Whether groups can be sorted by this key: not by relations, nor by a field with a reserved name.
    pub fn orders_groups(&self) -> bool {
        self.key_form().is_some() && self.relation().is_none() && self.name != COUNT
    }

    /// `totalSum`, `placedAtMax`: the sort keys for the statistics that the field has.
    pub fn statistic_keys(&self) -> impl Iterator<Item = (String, Statistic)> + '_ {
        let has = |(statistic, _): &(Statistic, &str)| {
            self.aggregation()
                .is_some_and(|it| if statistic.needs_sum() { it.is_number() } else { it.extreme().is_some() })
        };
        Statistic::SUFFIXES.into_iter().filter(has).map(|(statistic, end)| (format!("{}{end}", self.name), statistic))
    }

    /// `ordersAggregate`: the key that sorts by a statistic of the records that the field lists.
    pub fn aggregate_key(&self) -> Option<String> {
        (self.is_to_many() && self.is_queryable()).then(|| format!("{}{AGGREGATE_KEY_SUFFIX}", self.name))
    }
}

impl Collection {
    /// The field and the statistic that one of [`Field::statistic_keys`] names.
    pub fn statistic_named(&self, key: &str) -> Option<(&Field, Statistic)> {
        self.all_fields().find_map(|field| Some((field, field.statistic_keys().find(|(name, _)| name == key)?.1)))
    }
    /// `CustomerAggregate`.
    pub fn aggregate_type(&self) -> String {
        format!("{}Aggregate", self.name)
    }
    /// `CustomerGroup`.
    pub fn group_type(&self) -> String {
        format!("{}Group", self.name)
    }
    /// `CustomerGroupValues`: the values of a group's keys.
    pub fn group_values_type(&self) -> String {
        format!("{}GroupValues", self.name)
    }
    /// `CustomerGroupKey`: one key to group by.
    pub fn group_key_type(&self) -> String {
        format!("{}GroupKey", self.name)
    }
    /// `CustomerHaving`: a filter on groups.
    pub fn having_type(&self) -> String {
        format!("{}Having", self.name)
    }
    /// `CustomerGroupOrder`: one key that groups are ordered by.
    pub fn group_order_type(&self) -> String {
        format!("{}GroupOrder", self.name)
    }
}
