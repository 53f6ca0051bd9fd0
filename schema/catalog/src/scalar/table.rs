//! The scalar table: one row per scalar, from which the [`Scalar`] enum is generated. To add a scalar, add a row.
//!
//! Other code dispatches on a row's properties with exhaustive matches, so a new [`Representation`] does not compile until
//! it is handled. Only opt-in features, such as `@precision` and `@autoIncrement`, name particular scalars.

use super::{json, number, place, text, time, vector};
use crate::Input;
use crate::search::point::Point;
use serde::{Deserialize, Serialize};
use vivarium_storage::{Value, ValueRef};

/// A row of the table.
pub(crate) struct ScalarInfo {
    /// The GraphQL name.
    pub name: &'static str,
    pub definition: Definition,
    pub representation: Representation,
    /// Validates a non-null input and converts it to the representation.
    pub(super) coerce: fn(&Input) -> Result<Value, String>,
    pub operators: Operators,
    /// Whether updates offer `increment`. Sums bypass `coerce`, so every value of the representation must be valid.
    pub(crate) incrementable: bool,
    /// The scalars that a field can change to without converting its stored values.
    pub(crate) widens_to: &'static [Scalar],
}

/// How the generated API defines a scalar.
#[derive(Clone, Copy)]
pub enum Definition {
    /// Part of GraphQL itself.
    BuiltIn,
    /// A `scalar` definition, with the URL for `@specifiedBy`.
    Custom {
        /// The description in the API.
        description: &'static str,
        /// The URL of its specification.
        specified_by: Option<&'static str>,
    },
}

/// The stored type of a scalar. It determines how values are printed, sorted, aggregated, converted and imported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Representation {
    /// `Value::String`.
    String,
    /// `Value::Bool`.
    Boolean,
    /// `Value::Int` within 32 bits.
    Int32,
    /// `Value::Int`.
    Int64,
    /// `Value::Float`.
    Float,
    /// `Value::Decimal`.
    Decimal,
    /// `Value::DateTime`.
    DateTime,
    /// `Value::Date`.
    Date,
    /// `Value::Duration`.
    Duration,
    /// `Value::Uuid`.
    Uuid,
    /// `Value::Bytes`.
    Bytes,
    /// A tree of maps, lists and primitive values.
    Json,
    /// `Value::Bytes` with a latitude and a longitude.
    GeoPoint,
    /// `Value::Bytes` with components of `f32`.
    Vector,
}

/// The operators of a scalar's filter type.
#[derive(Clone, Copy)]
pub enum Operators {
    /// `eq`, `ne`, `in` and `notIn`.
    Equality,
    /// Equality, and the `length` in bytes.
    Binary,
    /// Equality and range comparisons.
    Ordered,
    /// Equality, range comparisons and pattern matching.
    Text,
    /// Comparisons at a path, and containment.
    Json,
    /// `near` and `within`.
    Place,
    /// `isNull`. The API adds `near` for fields with `@vector`.
    Presence,
    /// The filter type of another scalar, whose values are the operands: a fragment of an Email is not an Email.
    SameAs(Scalar),
}

macro_rules! scalars {
    ($($variant:ident { $($property:tt)* })*) => {
        /// A scalar type. Stored catalogs contain the variant names, which therefore never change.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "named after the GraphQL scalars")]
        pub enum Scalar {
            $($variant),*
        }

        impl Scalar {
            /// Every scalar, in the order in which the API lists them.
            pub const ALL: [Scalar; TABLE.len()] = [$(Scalar::$variant),*];
        }

        const TABLE: &[ScalarInfo] = &[$(ScalarInfo { $($property)* }),*];
    };
}

scalars! {
    Id {
        name: "ID",
        definition: Definition::BuiltIn,
        representation: Representation::String,
        coerce: text::coerce_id,
        operators: Operators::Equality,
        incrementable: false,
        widens_to: &[Scalar::String],
    }
    String {
        name: "String",
        definition: Definition::BuiltIn,
        representation: Representation::String,
        coerce: text::coerce_string,
        operators: Operators::Text,
        incrementable: false,
        widens_to: &[Scalar::Id],
    }
    Int {
        name: "Int",
        definition: Definition::BuiltIn,
        representation: Representation::Int32,
        coerce: number::coerce_int,
        operators: Operators::Ordered,
        incrementable: true,
        widens_to: &[Scalar::BigInt],
    }
    Float {
        name: "Float",
        definition: Definition::BuiltIn,
        representation: Representation::Float,
        coerce: number::coerce_float,
        operators: Operators::Ordered,
        incrementable: true,
        widens_to: &[],
    }
    Boolean {
        name: "Boolean",
        definition: Definition::BuiltIn,
        representation: Representation::Boolean,
        coerce: super::coerce_boolean,
        operators: Operators::Equality,
        incrementable: false,
        widens_to: &[],
    }
    BigInt {
        name: "BigInt",
        definition: Definition::Custom {
            description: "A whole number of 64 bits, as a string; a string or a number is taken.",
            specified_by: None,
        },
        representation: Representation::Int64,
        coerce: number::coerce_big_int,
        operators: Operators::Ordered,
        incrementable: true,
        widens_to: &[],
    }
    Decimal {
        name: "Decimal",
        definition: Definition::Custom {
            description: "An exact decimal number, as a string; a string or a number is taken.",
            specified_by: None,
        },
        representation: Representation::Decimal,
        coerce: number::coerce_decimal,
        operators: Operators::Ordered,
        incrementable: true,
        widens_to: &[],
    }
    DateTime {
        name: "DateTime",
        definition: Definition::Custom {
            description: "An instant as RFC 3339, always given in UTC, to the microsecond.",
            // No published specification has exactly these input and output forms.
            specified_by: None,
        },
        representation: Representation::DateTime,
        coerce: time::coerce_date_time,
        operators: Operators::Ordered,
        incrementable: false,
        widens_to: &[],
    }
    Date {
        name: "Date",
        definition: Definition::Custom {
            description: "A calendar day: 2026-01-31.",
            specified_by: Some("https://scalars.graphql.org/andimarek/local-date.html"),
        },
        representation: Representation::Date,
        coerce: time::coerce_date,
        operators: Operators::Ordered,
        incrementable: false,
        widens_to: &[],
    }
    Duration {
        name: "Duration",
        definition: Definition::Custom {
            description: "A length of time as ISO 8601: PT1H30M.",
            specified_by: None,
        },
        representation: Representation::Duration,
        coerce: time::coerce_duration,
        operators: Operators::Ordered,
        incrementable: false,
        widens_to: &[],
    }
    Uuid {
        name: "UUID",
        definition: Definition::Custom {
            description: "A UUID in its usual form.",
            specified_by: Some("https://www.rfc-editor.org/rfc/rfc9562"),
        },
        representation: Representation::Uuid,
        coerce: text::coerce_uuid,
        operators: Operators::Equality,
        incrementable: false,
        widens_to: &[],
    }
    Bytes {
        name: "Bytes",
        definition: Definition::Custom {
            description: "Bytes as base64.",
            specified_by: Some("https://www.rfc-editor.org/rfc/rfc4648#section-4"),
        },
        representation: Representation::Bytes,
        coerce: text::coerce_bytes,
        operators: Operators::Binary,
        incrementable: false,
        widens_to: &[],
    }
    Json {
        name: "JSON",
        definition: Definition::Custom {
            description: "Any JSON value, as JSON.",
            specified_by: Some("https://www.rfc-editor.org/rfc/rfc8259"),
        },
        representation: Representation::Json,
        coerce: json::coerce_json,
        operators: Operators::Json,
        incrementable: false,
        widens_to: &[],
    }
    Email {
        name: "Email",
        definition: Definition::Custom {
            description: "An email address.",
            specified_by: Some("https://html.spec.whatwg.org/#valid-e-mail-address"),
        },
        representation: Representation::String,
        coerce: text::coerce_email,
        operators: Operators::SameAs(Scalar::String),
        incrementable: false,
        widens_to: &[Scalar::String, Scalar::Id],
    }
    CountryCode {
        name: "CountryCode",
        definition: Definition::Custom {
            description: "A country as two letters of ISO 3166: DE.",
            specified_by: Some("https://www.iso.org/iso-3166-country-codes.html"),
        },
        representation: Representation::String,
        coerce: text::coerce_country_code,
        operators: Operators::SameAs(Scalar::String),
        incrementable: false,
        widens_to: &[Scalar::String, Scalar::Id],
    }
    GeoPoint {
        name: "GeoPoint",
        definition: Definition::Custom {
            description: "A place in degrees: { latitude: 50.73, longitude: 7.1 }. A GeoJSON Point is taken too.",
            specified_by: None,
        },
        representation: Representation::GeoPoint,
        coerce: place::coerce_point,
        operators: Operators::Place,
        incrementable: false,
        widens_to: &[],
    }
    Vector {
        name: "Vector",
        definition: Definition::Custom {
            description: "A list of numbers, each kept as the nearest float of 32 bits. As input also the base64 of \
                          such floats, little-endian.",
            specified_by: None,
        },
        representation: Representation::Vector,
        coerce: vector::coerce_vector,
        operators: Operators::Presence,
        incrementable: false,
        widens_to: &[],
    }
}

// Rejects inconsistent rows at compile time.
const _: () = {
    let mut row = 0;
    while row < TABLE.len() {
        let info = &TABLE[row];
        let is_json = row == Scalar::Json as usize;
        assert!(
            matches!(info.representation, Representation::Json) == is_json
                && matches!(info.operators, Operators::Json) == is_json,
            "paths, merges and path indexes are implemented for Scalar::Json only"
        );
        if let Operators::SameAs(other) = info.operators {
            assert!(
                other.representation() as u8 == info.representation as u8
                    && !matches!(other.info().operators, Operators::SameAs(_)),
                "a shared filter must belong to a scalar of the same representation"
            );
        }
        assert!(!info.incrementable || info.representation.is_numeric(), "only numbers can be incremented");
        row += 1;
    }
};

impl Scalar {
    /// The scalar's row in the table.
    pub(crate) const fn info(self) -> &'static ScalarInfo {
        &TABLE[self as usize]
    }

    /// The GraphQL name.
    pub fn name(self) -> &'static str {
        self.info().name
    }

    /// The scalar with this GraphQL name.
    pub fn named(name: &str) -> Option<Scalar> {
        Scalar::ALL.into_iter().find(|scalar| scalar.name() == name)
    }

    /// The stored type.
    pub const fn representation(self) -> Representation {
        self.info().representation
    }

    /// The scalar whose filter type and operands this one uses: an Email is searched like any String.
    pub fn filtered_as(self) -> Scalar {
        match self.info().operators {
            Operators::SameAs(other) => other,
            Operators::Equality | Operators::Ordered | Operators::Text | Operators::Json => self,
            Operators::Binary | Operators::Place | Operators::Presence => self,
        }
    }

    /// Whether its values are positions: they have distances and no order, and a field holds at most one.
    pub fn is_spatial(self) -> bool {
        matches!(self, Scalar::GeoPoint | Scalar::Vector)
    }

    /// Whether every stored value of this scalar is also a stored value of `other`.
    pub(crate) fn widens_to(self, other: Scalar) -> bool {
        self == other || self.info().widens_to.contains(&other)
    }
}

impl Representation {
    /// Whether a stored, non-null value has this type.
    pub fn admits(self, value: ValueRef<'_>) -> bool {
        match self {
            Self::String => matches!(value, ValueRef::String(_)),
            Self::Boolean => matches!(value, ValueRef::Bool(_)),
            Self::Int32 => matches!(value, ValueRef::Int(number) if i32::try_from(number).is_ok()),
            Self::Int64 => matches!(value, ValueRef::Int(_)),
            Self::Float => matches!(value, ValueRef::Float(_)),
            Self::Decimal => matches!(value, ValueRef::Decimal(_)),
            Self::DateTime => matches!(value, ValueRef::DateTime(_)),
            Self::Date => matches!(value, ValueRef::Date(_)),
            Self::Duration => matches!(value, ValueRef::Duration(_)),
            Self::Uuid => matches!(value, ValueRef::Uuid(_)),
            Self::Bytes => matches!(value, ValueRef::Bytes(_)),
            Self::GeoPoint => Point::of(value).is_some(),
            Self::Vector => matches!(value, ValueRef::Bytes(bytes) if crate::search::vector::is_valid(bytes)),
            Self::Json => !matches!(value, ValueRef::Record(members) if members.iter().next().is_some()),
        }
    }

    /// Whether values are numbers that JSON output quotes, because clients would round them to doubles.
    pub(crate) fn is_quoted_number(self) -> bool {
        self.is_numeric() && !matches!(self, Self::Int32 | Self::Float)
    }

    const fn is_numeric(self) -> bool {
        match self {
            Self::Int32 | Self::Int64 | Self::Float | Self::Decimal => true,
            Self::String
            | Self::Boolean
            | Self::DateTime
            | Self::Date
            | Self::Duration
            | Self::Uuid
            | Self::Bytes
            | Self::Json
            | Self::GeoPoint
            | Self::Vector => false,
        }
    }
}
