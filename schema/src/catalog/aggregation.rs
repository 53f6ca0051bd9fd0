//! What the records of a collection can be folded to: the generator and the planner both take it from here.

use super::{Collection, Field, FieldKind, Scalar};
use crate::scalar::Representation;

/// What the values of a field can be folded to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregation {
    /// Values are counted, and no more.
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
            Representation::Json => None,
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

    /// True of what can be averaged.
    pub fn is_number(self) -> bool {
        self.average().is_some()
    }

    /// What `min` and `max` are.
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

    /// What `sum` is. The sum of many an Int is none.
    pub fn sum(self) -> Option<Scalar> {
        match self {
            Aggregation::Int | Aggregation::BigInt => Some(Scalar::BigInt),
            Aggregation::Float | Aggregation::Decimal | Aggregation::Duration => self.extreme(),
            Aggregation::Count | Aggregation::Date | Aggregation::DateTime => None,
        }
    }

    /// What `avg` is.
    pub fn average(self) -> Option<Scalar> {
        match self {
            Aggregation::Int | Aggregation::BigInt | Aggregation::Float => Some(Scalar::Float),
            Aggregation::Decimal => Some(Scalar::Decimal),
            Aggregation::Count | Aggregation::Date | Aggregation::DateTime | Aggregation::Duration => None,
        }
    }
}

/// What a key of `groups` says of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// Records with the same value, or the same record referred to, are one group.
    Same,
    /// Those within one part of the calendar are.
    DateTime,
    /// The same, of days.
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
            Representation::Json => None,
        }
    }

    /// What the key's field in `CustomerGroupKey` takes.
    pub fn type_name(self) -> &'static str {
        match self {
            KeyForm::Same => "Boolean",
            KeyForm::DateTime => "DateTimeBucket",
            KeyForm::Date => "DateBucket",
        }
    }
}

/// A name that `CustomerAggregate` and `CustomerGroupOrder` have for something else.
const COUNT: &str = "count";

impl Field {
    /// What the field can be folded to; `None` for lists, JSON, embedded values and what others hold.
    pub fn aggregation(&self) -> Option<Aggregation> {
        if self.hidden || self.list.is_some() || self.name == COUNT {
            return None;
        }
        match self.kind {
            FieldKind::Scalar(scalar) => Aggregation::of(scalar),
            FieldKind::Enum(_) | FieldKind::ToOne { .. } => Some(Aggregation::Count),
            _ => None,
        }
    }

    /// How records are grouped by the field, if they can be.
    pub fn key_form(&self) -> Option<KeyForm> {
        if self.hidden || self.list.is_some() {
            return None;
        }
        match self.kind {
            FieldKind::Scalar(scalar) => KeyForm::of(scalar),
            FieldKind::Enum(_) | FieldKind::ToOne { .. } => Some(KeyForm::Same),
            _ => None,
        }
    }

    /// True where groups are ordered by the field as a key: not by records, and not where the name is taken.
    pub fn orders_groups(&self) -> bool {
        self.key_form().is_some() && !matches!(self.kind, FieldKind::ToOne { .. }) && self.name != COUNT
    }

    /// `loyaltyPointsSum`: the key that orders groups by the sum of the field.
    pub fn sum_order(&self) -> Option<String> {
        self.aggregation().filter(|aggregation| aggregation.is_number()).map(|_| format!("{}Sum", self.name))
    }
}

impl Collection {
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
    /// `CustomerHaving`: what has to hold of a group.
    pub fn having_type(&self) -> String {
        format!("{}Having", self.name)
    }
    /// `CustomerGroupOrder`: one key that groups are ordered by.
    pub fn group_order_type(&self) -> String {
        format!("{}GroupOrder", self.name)
    }
}
