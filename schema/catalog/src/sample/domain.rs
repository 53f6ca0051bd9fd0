//! The values that a field takes: candidates are made up, and kept if its scalar, column type and checks accept them.

use super::{Below, pattern, to_json, upload};
use crate::catalog::{Check, Field, FieldKind, Scalar};
use crate::filter::CompiledCheck;
use crate::{Catalog, Input, scalar};
use serde_json::{Value as Json, json};
use vivarium_storage::value::Decimal;
use vivarium_storage::{Document, DocumentBuilder, FieldId, Value, ValueRef};

/// The first of January 2026, in days since 1970. Dates and times count from it.
const FIRST_DAY: i64 = 20_454;
const DAY_MICROS: i64 = 86_400_000_000;
const SECOND_MICROS: f64 = 1e6;
/// The longest text that is made up to satisfy a check of its length.
const LENGTH_MAX: usize = 10_000;

/// The values of one field, or of a type where there is no field.
pub struct Domain<'c> {
    catalog: &'c Catalog,
    name: String,
    scalar: Scalar,
    field: Option<&'c Field>,
    is_embedded: bool,
    is_upload: bool,
    checks: Vec<CompiledCheck>,
    /// What the checks compare the field with, each with its operator.
    operands: Vec<(&'c str, &'c Input)>,
}

impl<'c> Domain<'c> {
    /// The values of the type `of` for the member `member` of `owner`. `field` is that member, if the schema declares it.
    pub fn new(catalog: &'c Catalog, owner: &str, member: &str, field: Option<&'c Field>, of: &str) -> Domain<'c> {
        let scalar = match field.map(|field| field.kind) {
            Some(FieldKind::Scalar(scalar)) => scalar,
            _ => Scalar::named(of).unwrap_or(Scalar::String),
        };
        let collection = catalog.collection_named(owner);
        let embedded = catalog.embedded.iter().find(|each| each.name == owner);
        let name = if member.is_empty() { "text".to_owned() } else { member.to_lowercase() };
        let (checks, operands) = (Vec::new(), Vec::new());
        let (is_embedded, is_upload) = (embedded.is_some(), catalog.upload_type.as_deref() == Some(of));
        let mut domain = Domain { catalog, name, scalar, field, is_embedded, is_upload, checks, operands };
        let declared = collection.map(|each| &each.checks).or(embedded.map(|each| &each.checks));
        for check in declared.into_iter().flatten().filter(|check: &&Check| check.predicate.names(member)) {
            let compiled = match (collection, embedded) {
                (Some(collection), _) => CompiledCheck::compile(catalog, collection, check).ok(),
                (_, embedded) => embedded.and_then(|each| CompiledCheck::compile_embedded(catalog, each, check).ok()),
            };
            domain.checks.extend(compiled);
            operands_of(&check.predicate, member, None, &mut domain.operands);
        }
        domain
    }

    /// The ordinary value with this number. Different numbers give different values, as far as the type has them.
    pub fn plain(&self, number: u64) -> Json {
        if let Some(FieldKind::Enum(id)) = self.field.map(|field| field.kind) {
            let values = &self.catalog.enum_type(id).expect("a catalog resolves its own types").values;
            return values[number as usize % values.len()].name.as_str().into();
        }
        let (name, whole) = (&self.name, number as i64);
        let half = if number.is_multiple_of(2) { "" } else { ".5" };
        let typed = |value: Value| to_json(self.scalar, &value);
        if self.is_upload {
            return upload::plain(name, number);
        }
        match self.scalar {
            Scalar::Id | Scalar::String => format!("{name}-{number}").into(),
            Scalar::Email => format!("user{number}@example.com").into(),
            Scalar::CountryCode => {
                let letter = |number: u64| char::from(b'A' + (number % 26) as u8);
                let mut codes = (number * 7..).map(|at| Json::from(format!("{}{}", letter(at / 26), letter(at))));
                codes.find(|code| self.coerce(code).is_some()).expect("some pairs of letters are countries")
            }
            Scalar::Int | Scalar::BigInt => typed(Value::Int(whole)),
            Scalar::Float => typed(Value::Float(number as f64 / 2.0)),
            Scalar::Decimal => format!("{number}{half}").into(),
            Scalar::Boolean => half.is_empty().into(),
            Scalar::DateTime => typed(Value::DateTime((FIRST_DAY + whole) * DAY_MICROS)),
            Scalar::Date => typed(Value::Date((FIRST_DAY + whole) as i32)),
            Scalar::Duration => format!("PT{number}M").into(),
            Scalar::Uuid => format!("00000000-0000-4000-8000-{number:012}").into(),
            Scalar::Bytes => typed(Value::Bytes(number.to_string().into_bytes())),
            Scalar::Json => json!({ "n": number }),
            Scalar::Vector => {
                let dimensions = self.field.and_then(|field| field.vector).map_or(3, |space| space.dimensions);
                (0..dimensions as u32).map(|at| 1 + (number >> (20 * (at % 3))) % (1 << 20)).collect()
            }
            Scalar::GeoPoint => json!({ "latitude": number % 90, "longitude": (number / 90) as f64 / 1e6 % 180.0 }),
        }
    }

    /// Values near the operands of the checks, for fields that refuse the ordinary ones.
    pub fn suggested(&self, number: u64, below: Below<'_>) -> Vec<Json> {
        if self.is_upload {
            return upload::suggested(&self.name, number, &self.operands);
        }
        let numeric = |value: Decimal| match self.scalar {
            Scalar::Int | Scalar::Float => to_json(Scalar::Float, &Value::Decimal(value)),
            _ => value.to_string().into(),
        };
        let is_numeric = matches!(self.scalar, Scalar::Int | Scalar::BigInt | Scalar::Float | Scalar::Decimal);
        // A number has one spelling, or 9 and 9.00 would both count as unique.
        let hundredths =
            if number.is_multiple_of(100) { Decimal::from(number / 100) } else { Decimal::new(number as i64, 2) };
        let whole = Decimal::from(number);
        let mut found = Vec::new();
        for (operator, operand) in &self.operands {
            let text = match operand {
                Input::Int(digits) => digits.to_string(),
                Input::Number(text) | Input::String(text) | Input::Enum(text) => text.clone(),
                _ => continue,
            };
            match (text.parse::<Decimal>(), operand) {
                _ if *operator == "regex" => found.extend(pattern::sample(&text, below).map(Json::from)),
                (Ok(bound), _) if is_numeric => {
                    let near = [whole, -whole, hundredths, -hundredths, Decimal::ZERO];
                    found.extend(near.into_iter().filter_map(|step| bound.checked_add(step)).map(numeric));
                }
                (_, Input::Int(length)) => {
                    let length = usize::try_from(*length).unwrap_or(0).min(LENGTH_MAX);
                    found.extend([length, length + 1].map(|length| Json::from(format!("{number:x>length$}"))));
                }
                _ => {
                    let around = [format!("{text}{number}"), format!("x{number}{text}"), text];
                    found.extend(around.map(Json::from));
                }
            }
        }
        // For narrow columns.
        found.extend(if is_numeric {
            [whole, hundredths].map(numeric).to_vec()
        } else {
            vec![number.to_string().into()]
        });
        found
    }

    /// Empty, zero and the largest.
    pub fn edges(&self) -> Vec<Json> {
        let precision = self.field.and_then(|field| field.precision);
        let nines = |count: u32| "9".repeat(count as usize);
        let mut edges = match self.scalar {
            Scalar::Id | Scalar::String | Scalar::Bytes => vec![json!("")],
            Scalar::Int => vec![json!(0), json!(i32::MAX)],
            Scalar::BigInt => vec![json!("0"), json!(i64::MAX.to_string())],
            Scalar::Float => vec![json!(0), json!(f32::MAX)],
            Scalar::Decimal => {
                let largest = precision.map(|it| format!("0{}.{}0", nines(it.digits - it.scale), nines(it.scale)));
                let largest = largest.and_then(|text| text.parse::<Decimal>().ok());
                vec![json!("0"), json!(largest.unwrap_or(Decimal::from(i64::MAX)).normalize().to_string())]
            }
            Scalar::DateTime => vec![json!("1970-01-01T00:00:00Z"), json!("9999-12-30T00:00:00Z")],
            Scalar::Date => vec![json!("1970-01-01"), json!("9999-12-31")],
            Scalar::Duration => vec![json!("PT0S")],
            Scalar::Json => vec![json!({})],
            Scalar::GeoPoint => vec![json!({ "latitude": 90, "longitude": 180 })],
            Scalar::Boolean | Scalar::Uuid | Scalar::Email | Scalar::CountryCode | Scalar::Vector => Vec::new(),
        };
        edges.retain(|edge| self.accepts(edge));
        edges
    }

    /// The place of a value in an ordered type: a number itself, a date in days, and a time or a duration in seconds.
    pub fn position(&self, json: &Json) -> Option<f64> {
        if matches!(self.scalar, Scalar::Int | Scalar::BigInt | Scalar::Float | Scalar::Decimal) {
            return json.as_f64().or_else(|| json.as_str()?.parse().ok());
        }
        match self.coerce(json)? {
            Value::Date(days) => Some(f64::from(days)),
            Value::DateTime(micros) | Value::Duration(micros) => Some(micros as f64 / SECOND_MICROS),
            _ => None,
        }
    }

    /// The value at a [`Domain::position`], which the field may reject. `None` if the type has no such places.
    pub fn value_at(&self, position: f64) -> Option<Json> {
        let micros = (position * SECOND_MICROS).round() as i64;
        let typed = |value: Value| Some(to_json(self.scalar, &value));
        match self.scalar {
            Scalar::Int | Scalar::Float => position.to_string().parse().ok(),
            Scalar::BigInt | Scalar::Decimal => Some(position.to_string().into()),
            Scalar::Date => typed(Value::Date(position as i32)),
            Scalar::DateTime => typed(Value::DateTime(micros)),
            Scalar::Duration => typed(Value::Duration(micros)),
            _ => None,
        }
    }

    /// Whether the field takes a value. Conditions on other fields are unknown, so they count as met.
    pub fn accepts(&self, json: &Json) -> bool {
        let Some(value) = self.coerce(json) else { return false };
        let Some(field) = self.field else { return true };
        let Ok(value) = field.fit(value) else { return false };
        let value = if field.list.is_some() { Value::List(vec![value]) } else { value };
        let mut builder = DocumentBuilder::new();
        match self.is_embedded {
            true => builder.set(FieldId(0), Value::Record(vec![(field.id, value)])),
            false => builder.set(field.id, value),
        }
        let Ok(bytes) = builder.finish(0, None) else { return false };
        let document = Document::trusted(&bytes);
        self.checks.iter().all(|check| match document.field(FieldId(0)) {
            ValueRef::Record(record) if self.is_embedded => check.holds_in(record),
            _ => check.holds(document),
        })
    }

    fn coerce(&self, json: &Json) -> Option<Value> {
        if self.is_upload {
            return upload::stored(json);
        }
        if let Some(FieldKind::Enum(id)) = self.field.map(|field| field.kind) {
            return Some(Value::Int(self.catalog.enum_type(id)?.value_named(json.as_str()?)?.number));
        }
        let precision = self.field.and_then(|field| field.precision);
        scalar::coerce(self.scalar, precision, &Input::from_json(&mut json.clone())).ok()
    }
}

/// Collects the operands below the members called `field`. `operator` is set inside of one.
fn operands_of<'c>(input: &'c Input, field: &str, operator: Option<&'c str>, found: &mut Vec<(&'c str, &'c Input)>) {
    match input {
        Input::List(items) => items.iter().for_each(|item| operands_of(item, field, operator, found)),
        Input::Object(members) => {
            for (name, member) in members {
                operands_of(member, field, (operator.is_some() || name == field).then_some(name.as_str()), found);
            }
        }
        operand => found.extend(operator.map(|operator| (operator, operand))),
    }
}
