//! The stored form of `@computed` expressions. Catalogs contain the variant names, which therefore never change.

use super::{ComputedRelation, Precision, Related, Scalar};
use serde::{Deserialize, Serialize};
use vivarium_storage::FieldId;

/// The definition of a computed field.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Computed {
    /// Refers to fields by ID, so renames do not change it.
    pub expression: Expression,
    /// If true, evaluated on write and stored; otherwise evaluated on read.
    pub stored: bool,
}

/// A type-checked expression.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Expression {
    /// `null`.
    Null,
    /// `true` or `false`.
    Boolean(bool),
    /// An integer.
    Whole(i64),
    /// A number with digits after the point: `digits / 10^scale`.
    Decimal {
        /// All its digits.
        digits: i64,
        /// The number of digits after the decimal point.
        scale: u32,
    },
    /// A string.
    Text(String),
    /// A field of the record, through embedded values.
    Field(Vec<FieldId>),
    /// An aggregate over a list, or over a path through lists.
    #[serde(rename = "Fold")]
    ListAggregate(ListAggregate, Vec<FieldId>),
    /// An operator or a function, applied to its operands.
    Apply(Function, Vec<Expression>),
    /// The expression of another computed field of the record, whose value is converted to that field's type.
    Inlined(Scalar, Option<Precision>, Box<Expression>),
    /// A value of other records.
    Related(Box<Related>),
    /// The whole definition of a computed relation.
    Relation(Box<ComputedRelation>),
}

impl Expression {
    /// Calls `visit` with itself and all its parts.
    pub fn for_each_part<'e>(&'e self, visit: &mut dyn FnMut(&'e Expression)) {
        visit(self);
        match self {
            Expression::Apply(_, operands) => operands.iter().for_each(|operand| operand.for_each_part(visit)),
            Expression::Inlined(_, _, inner) => inner.for_each_part(visit),
            _ => {}
        }
    }

    /// Whether itself or one of its parts passes a test.
    pub(crate) fn has(&self, test: &dyn Fn(&Expression) -> bool) -> bool {
        let mut found = false;
        self.for_each_part(&mut |part| found |= test(part));
        found
    }

    /// Appends the top-level fields of its own record that it reads, with duplicates.
    pub fn fields(&self, found: &mut Vec<FieldId>) {
        self.for_each_part(&mut |part| {
            if let Expression::Field(path) | Expression::ListAggregate(_, path) = part {
                found.extend(path.first());
            }
        });
    }

    pub(super) fn reads_other_records(&self) -> bool {
        self.has(&|part| matches!(part, Expression::Related(_) | Expression::Relation(_)))
    }
}

/// An aggregate function over list elements. Nulls are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListAggregate {
    /// Zero for an empty list.
    Sum,
    /// Null for an empty list.
    Average,
    /// Null for an empty list.
    Least,
    /// Null for an empty list.
    Greatest,
    /// The number of elements.
    Count,
    /// Joins strings with this separator.
    Join(String),
}

impl ListAggregate {
    /// Whether it is not null for an empty list.
    pub(super) fn has_value_when_empty(&self) -> bool {
        matches!(self, ListAggregate::Sum | ListAggregate::Count | ListAggregate::Join(_))
    }
}

/// Operators and functions. All propagate null except `And`, `Or`, `If` and `Coalesce`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "named after what they are written as")]
pub enum Function {
    Add,
    Subtract,
    Multiply,
    /// Null where the divisor is zero.
    Divide,
    Negate,
    /// Concatenates strings, and exact numbers in their printed form.
    Concatenate,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    And,
    Or,
    Not,
    If,
    Coalesce,
    Lower,
    Upper,
    Trim,
    /// In characters.
    Length,
    /// The length of `Bytes`.
    ByteLength,
    Absolute,
    /// To a number of digits after the point, halves away from zero.
    Round,
    Floor,
    Ceiling,
    /// The nearest double.
    Float,
    /// The nearest float of 32 bits.
    Real,
    /// The nearest whole Float, halves to even.
    RoundToEven,
    /// A Float as a Decimal with a number of significant digits.
    Decimal,
    /// A Float as PostgreSQL prints it.
    Text,
    /// The Duration from the second DateTime to the first.
    Elapsed,
    /// The string that the other operands lead to in the first, which is JSON. Null for another type.
    JsonText,
    /// As `JsonText`, for a number, which becomes a Float.
    JsonNumber,
}
