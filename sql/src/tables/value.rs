//! Converts stored values to SQL values, and SQL values to inputs of the writer.
//!
//! Invariant: input is never rounded or truncated. A value that a field cannot hold is rejected.

use super::declaration::enum_oid;
use super::names::literal;
use super::{Column, Content, Filled};
use serde_json::Value as Json;
use vivarium_schema::catalog::{
    Check, ColumnType, DECIMAL_DIGITS_MAX, Default, Field, FieldKind, OnDelete, Precision, Scalar, TypeId,
};
use vivarium_schema::scalar::{self, Representation};
use vivarium_schema::search::point::Point;
use vivarium_schema::search::vector;
use vivarium_schema::{Catalog, GlobalId, Input, untrusted_json};
use vivarium_sql_engine::{EnumId, Error, Interval, NO_MODIFIER, Numeric, Result, SqlState, Type, Utc, Value};
use vivarium_storage::{CollectionId, DocumentId, ValueRef};

pub(super) const DAY_MICROS: i64 = 86_400_000_000;
/// The years 1 to 9999, in days since 1970.
const DAYS: std::ops::Range<i64> = -719_162..2_932_897;
/// What PostgreSQL adds to every modifier of a length or a precision.
pub(crate) const MODIFIER_OFFSET: i32 = 4;

impl Column {
    /// A stored value as SQL sees it. An id is a `ValueRef::Uuid`. `catalog` is the role's.
    ///
    /// # Errors
    /// Class 22 for a value that another API wrote, and that the type of `@column(type:)` cannot hold.
    pub fn to_sql(&self, catalog: &Catalog, stored: ValueRef<'_>) -> Result<Value> {
        match (&self.content, stored) {
            (_, ValueRef::Null) => Ok(Value::Null),
            (Content::Id(collection), ValueRef::Uuid(document)) => {
                Ok(GlobalId { collection: *collection, document }.text().into())
            }
            (Content::Id(_), _) => Err(self.mistyped()),
            (Content::Value(field), stored) => {
                let value = match (field.kind, self.sql.ty.element(), stored) {
                    (FieldKind::Embedded(_), ..) => {
                        embedded_list(catalog, field, stored, &mut |member, _, _| !member.restrictions.nullable)?
                    }
                    (_, Some(ty), ValueRef::List(items)) => {
                        let items = items.iter().map(|item| self.element_to_sql(catalog, ty, item));
                        Value::array(items.collect::<Result<Vec<_>>>()?)
                    }
                    _ => self.element_to_sql(catalog, self.sql.ty, stored)?,
                };
                match field.column_type() {
                    // These are stored without the spaces and the zeros at their end.
                    Some((ColumnType::Char | ColumnType::Numeric, _)) => value.assign(self.sql.ty, &self.sql, &Utc),
                    // A foreign key shows its target's value in its own type.
                    _ if !self.steps.is_empty() && matches!(self.sql.ty, Type::Bpchar | Type::Numeric) => {
                        value.assign(self.sql.ty, &self.sql, &Utc)
                    }
                    _ => Ok(value),
                }
            }
        }
    }

    /// Converts a value of the column's type for a write or a filter. For a foreign key, it is the target field's
    /// value.
    ///
    /// # Errors
    /// 0A000 for values that no field can hold: NaN, infinities, years beyond 9999. 22P02 for unknown labels.
    pub fn to_input(&self, catalog: &Catalog, value: &Value) -> Result<Input> {
        let (Some(id), Value::Text(text) | Value::Enum(_, text)) = (self.enum_type(), value) else {
            return match value {
                Value::Array(array) if !self.sql.ty.is_spatial() => {
                    array.items.iter().map(|item| self.to_input(catalog, item)).collect::<Result<_>>().map(Input::List)
                }
                Value::Null => Ok(Input::Null),
                _ => self.for_field(to_input(self.sql.ty.element().unwrap_or(self.sql.ty), value)?),
            };
        };
        let values = catalog.enum_type(id).map_or(&[][..], |each| &each.values);
        let found = values.iter().find(|each| each.label() == &**text).ok_or_else(|| {
            let labels = Vec::from_iter(values.iter().take(20).map(|each| literal(each.label()))).join(", ");
            let shown: String = text.chars().take(100).collect();
            Error::new(
                SqlState::INVALID_TEXT_REPRESENTATION,
                format!("invalid input value for column \"{}\": \"{shown}\"", self.sql.name),
            )
            .with_hint(format!("Its enum has {labels}."))
        })?;
        Ok(Input::Enum(found.name.clone()))
    }

    /// The enum of its values, or of their elements.
    pub fn enum_type(&self) -> Option<TypeId> {
        match &self.content {
            Content::Value(field) => {
                if let FieldKind::Enum(id) = field.kind {
                    Some(id)
                } else {
                    None
                }
            }
            Content::Id(_) => None,
        }
    }

    /// Adapts the input for a value that is not null to what the column's field can hold.
    fn for_field(&self, input: Input) -> Result<Input> {
        let Content::Value(field) = &self.content else { return Ok(input) };
        match (field.kind, field.column_type(), input) {
            (FieldKind::Scalar(Scalar::Json), _, Input::Null) => Ok(scalar::json_null()),
            (FieldKind::Scalar(Scalar::Json), None | Some((ColumnType::Json, _)), input) if loses_digits(&input) => {
                let what = format_args!("a number of more than {DECIMAL_DIGITS_MAX} digits in \"{}\"", self.sql.name);
                Err(Error::unsupported(what).with_hint("ALTER COLUMN ... TYPE jsonb lets it keep any number."))
            }
            (.., input) => Ok(input),
        }
    }

    /// An operand of a `@check` or a `@default` as an SQL literal. For a list, a single element is accepted too.
    pub(super) fn literal(&self, catalog: &Catalog, input: &Input) -> Option<String> {
        let Content::Value(field) = &self.content else { return None };
        let value = self.input_to_sql(catalog, field, input)?;
        let element = self.sql.ty.element().filter(|_| !matches!(value, Value::Array(_)));
        let ty = element.unwrap_or(self.sql.ty);
        Some(match value {
            Value::Bool(value) => value.to_string(),
            Value::Int(_) | Value::Float(_) | Value::Numeric(_) => value.to_text(ty, &Utc).ok()?,
            _ => literal(&value.to_text(ty, &Utc).ok()?),
        })
    }

    fn input_to_sql(&self, catalog: &Catalog, field: &Field, input: &Input) -> Option<Value> {
        let ty = self.sql.ty.element().unwrap_or(self.sql.ty);
        match (field.kind, input) {
            (_, Input::Null) => Some(Value::Null),
            (_, Input::List(items)) if self.sql.ty.element().is_some() => {
                let items = items.iter().map(|item| self.input_to_sql(catalog, field, item));
                items.collect::<Option<Vec<_>>>().map(Value::array)
            }
            (FieldKind::Scalar(Scalar::Json) | FieldKind::Embedded(_), _) => json_value(ty, input_json(input)).ok(),
            (FieldKind::Enum(id), Input::Enum(name) | Input::String(name)) => {
                Some(catalog.enum_type(id)?.value_named(name)?.label().into())
            }
            (FieldKind::Scalar(scalar), _) => {
                let stored = scalar::coerce(scalar.filtered_as(), None, input).ok()?;
                self.element_to_sql(catalog, ty, stored.scalar()?).ok()
            }
            _ => None,
        }
    }

    fn element_to_sql(&self, catalog: &Catalog, ty: Type, stored: ValueRef<'_>) -> Result<Value> {
        Ok(match (stored, ty) {
            (ValueRef::Null, _) => Value::Null,
            (_, Type::Json | Type::Jsonb) => json_value(ty, stored_json(Scalar::Json, stored))?,
            (ValueRef::Int(number), Type::Enum(_)) => {
                let values = self.enum_type().and_then(|id| catalog.enum_type(id)).map_or(&[][..], |each| &each.values);
                let (position, value) =
                    (0..).zip(values).find(|(_, value)| value.number == number).ok_or_else(|| self.mistyped())?;
                Value::Enum(position, value.label().into())
            }
            (ValueRef::Bool(value), _) => Value::Bool(value),
            (ValueRef::Int(value), Type::Int2) => Value::Int(value).cast(Type::Int8, ty, &Utc)?,
            (ValueRef::Int(value), _) => Value::Int(value),
            (ValueRef::Float(value), Type::Float4) => Value::Float(value).cast(Type::Float8, ty, &Utc)?,
            (ValueRef::Float(value), _) => Value::Float(value),
            (ValueRef::Decimal(value), _) => Numeric::scaled(value.mantissa(), value.scale()).into(),
            (ValueRef::String(text), Type::Time | Type::Inet) => Value::from_text(text, ty, &Utc)?,
            (ValueRef::String(text), _) => text.into(),
            (_, Type::Point) => {
                let point = Point::of(stored).ok_or_else(|| self.mistyped())?;
                Value::position([point.longitude(), point.latitude()])
            }
            (ValueRef::Bytes(bytes), Type::Vector | Type::HalfVec) => {
                Value::Vector(vector::components(bytes).collect())
            }
            (ValueRef::Bytes(bytes), _) => Value::Bytes(bytes.into()),
            (ValueRef::DateTime(micros), _) => Value::Timestamp(micros),
            (ValueRef::Date(days), _) => Value::Date(days),
            (ValueRef::Duration(micros), _) => {
                let days = i32::try_from(micros / DAY_MICROS).expect("the days of 64 bits of microseconds fit");
                Value::Interval(Interval { months: 0, days, micros: micros % DAY_MICROS })
            }
            (ValueRef::Uuid(id), _) => Value::Uuid(id.0),
            (ValueRef::List(_) | ValueRef::Record(_) | ValueRef::Map(_), _) => return Err(self.mistyped()),
        })
    }

    fn mistyped(&self) -> Error {
        Error::new(SqlState::DATA_CORRUPTED, format!("a stored value does not fit column \"{}\"", self.sql.name))
            .with_hint("Run `vivarium check`.")
    }
}

/// Converts a non-array value to an input.
pub(crate) fn to_input(ty: Type, value: &Value) -> Result<Input> {
    let text = |scalar, stored| match stored_json(scalar, stored) {
        Json::String(text) => Input::String(text),
        _ => Input::Null,
    };
    let beyond = |what: &str| Error::unsupported(format_args!("storing {what}"));
    let beyond_years = || beyond("a time outside the years 1 to 9999");
    Ok(match value {
        Value::Null => Input::Null,
        Value::Bool(value) => Input::Bool(*value),
        Value::Int(value) => Input::Int(*value),
        Value::Float(value) if !value.is_finite() => {
            return Err(beyond("NaN or an infinite number"));
        }
        // The shortest text of a `real` is what its writer meant: 0.1, and not 0.10000000149.
        // It is stored as that number even where PostgreSQL prints a longer one: 9e9, and not 8.999999e9.
        Value::Float(real) if ty == Type::Float4 => {
            let meant: f64 = (*real as f32).to_string().parse().expect("the text of a float is a number");
            Input::Number(Value::Float(meant).to_text(Type::Float8, &Utc)?)
        }
        Value::Float(_) => Input::Number(value.to_text(ty, &Utc)?),
        Value::Numeric(number) => Input::Number(decimal_digits(number)?),
        Value::Text(json) if ty == Type::Json => {
            let json = untrusted_json::from_str(json);
            json_input(&json.map_err(|error| {
                Error::new(SqlState::INVALID_TEXT_REPRESENTATION, format!("invalid input for type json: {error}"))
            })?)
        }
        Value::Padded(text) => Input::String(text.trim_end_matches(' ').to_owned()),
        Value::Text(text) | Value::Enum(_, text) => Input::String(text.to_string()),
        Value::Bytes(bytes) => text(Scalar::Bytes, ValueRef::Bytes(bytes)),
        Value::Uuid(bytes) => text(Scalar::Uuid, ValueRef::Uuid(DocumentId(*bytes))),
        Value::Date(days) if !DAYS.contains(&i64::from(*days)) => return Err(beyond_years()),
        Value::Date(days) => text(Scalar::Date, ValueRef::Date(*days)),
        Value::Timestamp(micros) if !DAYS.contains(&micros.div_euclid(DAY_MICROS)) => return Err(beyond_years()),
        Value::Timestamp(micros) => text(Scalar::DateTime, ValueRef::DateTime(*micros)),
        Value::Inet(inet) => Input::String(inet.to_string()),
        Value::Time(_) => Input::String(value.to_text(Type::Time, &Utc)?),
        // Its length is the one by which intervals compare: a month counts 30 days.
        Value::Interval(interval) => {
            let micros = i64::try_from(interval.span()).map_err(|_| beyond("an interval that long"))?;
            text(Scalar::Duration, ValueRef::Duration(micros))
        }
        Value::Jsonb(json) => json_input(json),
        Value::Array(point) if ty == Type::Point => {
            let member = |(name, item): (&str, &Value)| Ok((name.to_owned(), to_input(Type::Float8, item)?));
            Input::Object(["longitude", "latitude"].into_iter().zip(&point.items).map(member).collect::<Result<_>>()?)
        }
        Value::Vector(components) => {
            let input = |component: &f32| to_input(Type::Float4, &Value::Float((*component).into()));
            Input::List(components.iter().map(input).collect::<Result<_>>()?)
        }
        Value::Array(_) | Value::Record(_) => {
            return Err(Error::new(SqlState::DATATYPE_MISMATCH, "a record or an array of arrays cannot be stored"));
        }
    })
}

/// The digits of a number that a Decimal can hold, if need be without the zeros at its end.
fn decimal_digits(number: &Numeric) -> Result<String> {
    let fitting = |number: &Numeric| Some(number.to_string()).filter(|digits| scalar::exact(digits).is_some());
    fitting(number).or_else(|| fitting(&number.trimmed())).ok_or_else(|| {
        Error::unsupported(format_args!("storing a number of more than {DECIMAL_DIGITS_MAX} digits"))
            .with_hint("Round it, or give the column a scale.")
    })
}

/// Whether a JSON value has a number that neither a Decimal nor a double holds.
fn loses_digits(input: &Input) -> bool {
    match input {
        Input::List(items) => items.iter().any(loses_digits),
        Input::Object(members) => members.iter().any(|(_, member)| loses_digits(member)),
        Input::Number(digits) if scalar::exact(digits).is_none() => {
            let exact = |digits: &str| digits.parse().ok().map(Value::Numeric);
            let nearest = digits.parse::<f64>().ok().and_then(|float| exact(&format!("{float:e}")));
            nearest.is_none() || nearest != exact(digits)
        }
        _ => false,
    }
}

/// The type and the modifier of a column.
pub(super) fn sql_type(content: &Content) -> (Type, i32) {
    let Content::Value(field) = content else { return (Type::Text, NO_MODIFIER) };
    let (column_type, modifiers) = field.column_type().unzip();
    let ty = match field.kind {
        FieldKind::Embedded(_) => return (Type::Jsonb, NO_MODIFIER),
        FieldKind::Scalar(scalar) => scalar_type(scalar, column_type),
        FieldKind::Enum(id) => Type::Enum(EnumId { oid: enum_oid(id), is_text: column_type.is_none() }),
        _ => Type::Text,
    };
    let modifier = match (field.precision, modifiers.unwrap_or_default()) {
        (Some(Precision { digits, scale }), _) | (_, &[digits, scale]) => {
            (digits << 16 | scale).cast_signed() + MODIFIER_OFFSET
        }
        (_, &[length]) if ty.category() == 'S' => length.cast_signed() + MODIFIER_OFFSET,
        (_, &[places]) => places.cast_signed(),
        _ => field.vector.map_or(NO_MODIFIER, |space| space.dimensions as i32),
    };
    (field.list.and_then(|_| ty.array()).unwrap_or(ty), modifier)
}

/// The type of a scalar's column.
pub(crate) fn scalar_type(scalar: Scalar, column_type: Option<ColumnType>) -> Type {
    match (column_type, scalar.representation()) {
        (Some(ColumnType::SmallInt), _) => Type::Int2,
        (Some(ColumnType::Real), _) => Type::Float4,
        (Some(ColumnType::Timestamp), _) => Type::Timestamp,
        (Some(ColumnType::Time), _) => Type::Time,
        (Some(ColumnType::Inet), _) => Type::Inet,
        (Some(ColumnType::HalfVec), _) => Type::HalfVec,
        (Some(ColumnType::Json), _) => Type::Json,
        (Some(ColumnType::Varchar), _) => Type::Varchar,
        (Some(ColumnType::Char), _) => Type::Bpchar,
        (_, Representation::String) => Type::Text,
        (_, Representation::Boolean) => Type::Bool,
        (_, Representation::Int32) => Type::Int4,
        (_, Representation::Int64) => Type::Int8,
        (_, Representation::Float) => Type::Float8,
        (_, Representation::Decimal) => Type::Numeric,
        (_, Representation::DateTime) => Type::TimestampTz,
        (_, Representation::Date) => Type::Date,
        (_, Representation::Duration) => Type::Interval,
        (_, Representation::Uuid) => Type::Uuid,
        (_, Representation::Bytes) => Type::Bytea,
        (_, Representation::Json) => Type::Jsonb,
        (_, Representation::GeoPoint) => Type::Point,
        (_, Representation::Vector) => Type::Vector,
    }
}

/// Whether stored values have SQL's equality, and whether they also have its order.
pub(super) fn comparisons(content: &Content) -> (bool, bool) {
    let Content::Value(field) = content else { return (true, false) };
    match (sql_type(content).0, field.kind) {
        (Type::Array(_) | Type::Json | Type::Jsonb | Type::Float4 | Type::Time, _) => (false, false),
        (Type::Bool | Type::Inet | Type::Bytea | Type::Bpchar | Type::Point | Type::Vector | Type::HalfVec, _)
        | (_, FieldKind::Enum(_) | FieldKind::Scalar(Scalar::Id)) => (true, false),
        _ => (true, true),
    }
}

/// The `@check` filter that keeps GraphQL writes within the range of an SQL type. Earlier releases declared `varchar` so.
pub(crate) fn type_check(ty: Type, modifier: i32) -> Option<Input> {
    let regex = |pattern: String| vec![("regex".to_owned(), Input::String(pattern))];
    Some(Input::Object(match ty {
        Type::Varchar if modifier > MODIFIER_OFFSET => regex(format!("(?s)^.{{0,{}}}$", modifier - MODIFIER_OFFSET)),
        Type::Time => regex(r"^(([01][0-9]|2[0-3])(:[0-5][0-9]){2}(\.[0-9]{1,6})?|24:00:00)$".to_owned()),
        Type::Int2 => vec![("gte".into(), Input::Int(i16::MIN.into())), ("lte".into(), Input::Int(i16::MAX.into()))],
        _ => return None,
    }))
}

/// The modifier of the `varchar` that the filter of a `@check` stands for.
pub(crate) fn length_modifier(filter: &Input) -> Option<i32> {
    let Input::String(pattern) = filter.field("regex")? else { return None };
    let length: i32 = pattern.strip_prefix("(?s)^.{0,")?.strip_suffix("}$")?.parse().ok()?;
    length.checked_add(MODIFIER_OFFSET).filter(|modifier| type_check(Type::Varchar, *modifier).as_ref() == Some(filter))
}

/// Makes a `text` a `varchar` if a check of its field limits its length.
pub(super) fn add_length(column: &mut Column, checks: &[Check], field: &Field) {
    let own = checks.iter().filter(|check| check.field == Some(field.id) && check.message.is_none());
    let modifier = own.filter_map(|check| length_modifier(check.predicate.field(&field.name)?)).next();
    if let (Type::Text, Some(modifier)) = (column.sql.ty, modifier) {
        (column.sql.ty, column.sql.modifier) = (Type::Varchar, modifier);
    }
}

/// How the writer fills a field.
pub(super) fn filled(catalog: &Catalog, column: &Column, field: &Field) -> Filled {
    let now = || Filled::Default(if column.sql.ty == Type::Date { "CURRENT_DATE" } else { "now()" }.to_owned());
    match (&field.default, field.auto_increment) {
        (_, Some(start)) => Filled::Numbered(start),
        (Some(Default::Now | Default::Uuid), _) => insert_default(field).map_or_else(now, Filled::Default),
        (Some(Default::Later(_) | Default::Sql), _) => insert_default(field).map_or(Filled::Otherwise, Filled::Default),
        (Some(Default::Value(_) | Default::Key(_)), _) => {
            let text = default_value(catalog, column, field).and_then(|it| it.to_text(column.sql.ty, &Utc).ok());
            insert_default(field).or(text.map(|text| literal(&text))).map_or(Filled::Otherwise, Filled::Default)
        }
        (Some(Default::Caller(_)), _) => Filled::Otherwise,
        (None, None) if field.updated_at => now(),
        (None, None) if field.computed.is_some() => Filled::Otherwise,
        (None, None) => Filled::Not,
    }
}

/// The default that an `INSERT` evaluates itself. A time depends on the session's zone, which the writer does not know.
pub(super) fn insert_default(field: &Field) -> Option<String> {
    match field.default {
        Some(Default::Uuid) => Some("gen_random_uuid()".to_owned()),
        Some(Default::Now | Default::Key(_) | Default::Sql) => field.column.as_ref()?.declared.clone(),
        Some(Default::Later(micros)) => {
            let declared = field.column.as_ref().and_then(|column| column.declared.clone());
            declared.or_else(|| Some(format!("(now() + '{micros} microseconds'::interval)")))
        }
        _ => field.column.as_ref()?.default.clone(),
    }
}

/// The value of a `@default(value:)`, or of a `@default(key:)` that names the field which the column shows.
pub(super) fn default_value(catalog: &Catalog, column: &Column, field: &Field) -> Option<Value> {
    let (field, input) = match (field.default.as_ref()?, &column.content) {
        (Default::Value(input), _) => (field, input),
        (Default::Key(key), Content::Value(shown)) if column.steps.len() == 1 => (&**shown, key.field(&shown.name)?),
        _ => return None,
    };
    let is_one_of_list = field.list.is_some() && !matches!(input, Input::List(_));
    let input = if is_one_of_list { &Input::List(vec![input.clone()]) } else { input };
    column.input_to_sql(catalog, field, input)
}

fn json_value(ty: Type, json: Json) -> Result<Value> {
    if ty == Type::Json { Ok(json.to_string().into()) } else { Value::jsonb(json) }
}

/// A list of embedded values as `jsonb`. `is_visible` decides about the targets of references that rules or an expiry
/// may hide.
pub(crate) fn embedded_list(
    catalog: &Catalog,
    field: &Field,
    stored: ValueRef<'_>,
    is_visible: &mut dyn FnMut(&Field, CollectionId, DocumentId) -> bool,
) -> Result<Value> {
    if stored.is_null() { Ok(Value::Null) } else { Value::jsonb(field_json(catalog, field, stored, is_visible)) }
}

/// A value as GraphQL returns it, without the members that the role cannot read.
fn field_json(
    catalog: &Catalog,
    field: &Field,
    stored: ValueRef<'_>,
    is_visible: &mut dyn FnMut(&Field, CollectionId, DocumentId) -> bool,
) -> Json {
    match (field.kind, stored) {
        (FieldKind::Scalar(Scalar::Json), _) => stored_json(Scalar::Json, stored),
        (_, ValueRef::List(items)) => items.iter().map(|item| field_json(catalog, field, item, is_visible)).collect(),
        (FieldKind::Scalar(scalar), _) => stored_json(scalar, stored),
        (FieldKind::Enum(id), ValueRef::Int(number)) => {
            catalog.enum_type(id).and_then(|each| each.value(number)).map(|value| value.name.as_str()).into()
        }
        (FieldKind::Embedded(id), ValueRef::Record(record)) => {
            let members = catalog.embedded(id).into_iter().flat_map(|each| &each.fields).filter(|each| !each.hidden);
            let json = |member: &Field| {
                (member.name.clone(), field_json(catalog, member, record.field(member.id), is_visible))
            };
            members.map(json).collect()
        }
        (FieldKind::ToOne { target, on_delete, .. }, ValueRef::Uuid(document)) => {
            let may_be_hidden = field.restrictions.nullable || on_delete == OnDelete::SetNull;
            let is_shown = !may_be_hidden || is_visible(field, target, document);
            is_shown.then(|| GlobalId { collection: target, document }.to_string()).into()
        }
        _ => Json::Null,
    }
}

fn stored_json(scalar: Scalar, stored: ValueRef<'_>) -> Json {
    let mut text = Vec::new();
    scalar::write_json(scalar, stored, &mut text);
    serde_json::from_slice(&text).expect("a scalar is written as JSON, less deep than its reader allows")
}

fn json_input(json: &Json) -> Input {
    match json {
        Json::Null => Input::Null,
        Json::Bool(value) => Input::Bool(*value),
        Json::Number(number) => number.as_i64().map_or_else(|| Input::Number(number.to_string()), Input::Int),
        Json::String(text) => Input::String(text.clone()),
        Json::Array(items) => Input::List(items.iter().map(json_input).collect()),
        Json::Object(members) => {
            Input::Object(members.iter().map(|(name, each)| (name.clone(), json_input(each))).collect())
        }
    }
}

/// An input as JSON, in the form of request variables or imported rows.
pub fn input_json(input: &Input) -> Json {
    match input {
        Input::Null | Input::Coerced(_) => Json::Null,
        Input::Bool(value) => (*value).into(),
        Input::Int(value) => (*value).into(),
        Input::Number(digits) => digits.parse().map_or_else(|_| digits.as_str().into(), Json::Number),
        Input::String(text) | Input::Enum(text) => text.as_str().into(),
        Input::List(items) => items.iter().map(input_json).collect(),
        Input::Object(members) => members.iter().map(|(name, value)| (name.clone(), input_json(value))).collect(),
    }
}
