//! Maps PostgreSQL and MySQL column types to field types.

use super::default::{Constant, constant};
use super::schema::{Schema, unqualified};
use crate::tables::value::{MODIFIER_OFFSET, scalar_type, type_check};
use sqlparser::ast::{self, ArrayElemTypeDef, DataType, Expr, SequenceOptions};
use vivarium_schema::Input;
use vivarium_schema::catalog::{ColumnType, Scalar};
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, NO_MODIFIER, Result, SqlState, Type};

/// The longest `varchar` whose check compiles within the limit on regular expressions.
const LENGTH_MAX: i32 = 1_000;
/// The maximum number of digits of a Decimal.
const DIGITS_MAX: i32 = 28;
/// The number of fractional second digits of every time type.
const SECOND_PLACES: i32 = 6;

/// A column type in both SQL and the SDL.
#[derive(Clone, Debug)]
pub(super) struct FieldType {
    /// The column's resulting type, which may differ from the one in the statement.
    pub(super) ty: Type,
    pub(super) modifier: i32,
    /// A scalar or an enum.
    pub(super) name: String,
    pub(super) is_serial: bool,
}

/// The start value of `@autoIncrement`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Numbering(Option<i64>);

impl Schema {
    pub(super) fn field_type(&mut self, (table, column): (&str, &str), data_type: &DataType) -> Result<FieldType> {
        let (mut element, mut dimensions) = (data_type, 0);
        while let DataType::Array(ArrayElemTypeDef::SquareBracket(inner, _) | ArrayElemTypeDef::Qualified(inner, _)) =
            element
        {
            (element, dimensions) = (inner, dimensions + 1);
        }
        let mut found = self.element_type((table, column), element)?;
        if dimensions > 1 || dimensions == 1 && found.is_serial {
            return Err(Error::unsupported(format_args!("this array in column \"{column}\"")).with_hint("Use jsonb."));
        }
        if dimensions == 1 {
            if found.ty == Type::Varchar {
                found = self.unlimited(column);
            }
            found.ty = found.ty.array().expect("every type of a column has arrays");
        }
        Ok(found)
    }

    fn element_type(&mut self, (table, column): (&str, &str), data_type: &DataType) -> Result<FieldType> {
        let of_enum =
            |name: String| FieldType { name, ..FieldType::of(Type::Text, NO_MODIFIER).expect("it is String") };
        if let DataType::Enum(members, _) = data_type {
            let labels =
                members.iter().map(|(ast::EnumMember::Name(label) | ast::EnumMember::NamedValue(label, _))| label);
            return self.inline_enum(&format!("{table}_{column}"), &Vec::from_iter(labels.cloned())).map(of_enum);
        }
        if let DataType::Custom(name, _) = data_type
            && let Ok(name) = unqualified(name)
        {
            if let Some(type_name) = self.enums.get(&name) {
                return Ok(of_enum(type_name.clone()));
            }
            if let Some(ty) = serial(&name) {
                return FieldType::of(ty, NO_MODIFIER).map(|found| FieldType { is_serial: true, ..found });
            }
        }
        let (ty, modifier) = mysql(data_type).map_or_else(|| Type::from_ast(data_type), |ty| Ok((ty, NO_MODIFIER)))?;
        let (digits, scale) = ((modifier - MODIFIER_OFFSET) >> 16, (modifier - MODIFIER_OFFSET) & 0xffff);
        match ty {
            Type::Varchar | Type::Bpchar if modifier - MODIFIER_OFFSET > LENGTH_MAX => Ok(self.unlimited(column)),
            Type::Varchar | Type::Bpchar if modifier != NO_MODIFIER => FieldType::of(Type::Varchar, modifier),
            Type::Varchar | Type::Bpchar | Type::Name => FieldType::of(Type::Text, NO_MODIFIER),
            Type::Numeric if modifier != NO_MODIFIER && (digits > DIGITS_MAX || scale > digits) => {
                self.notices
                    .push(format!("column \"{column}\" is numeric without a precision, and holds {DIGITS_MAX} digits"));
                FieldType::of(ty, NO_MODIFIER)
            }
            Type::Numeric => FieldType::of(ty, modifier),
            Type::Time | Type::Timestamp | Type::TimestampTz if (0..SECOND_PLACES).contains(&modifier) => {
                self.notices.push(format!("column \"{column}\" keeps microseconds: its times are not rounded"));
                FieldType::of(ty, NO_MODIFIER)
            }
            _ => FieldType::of(ty, NO_MODIFIER),
        }
    }

    fn unlimited(&mut self, column: &str) -> FieldType {
        self.notices
            .push(format!("column \"{column}\" is text: lengths are limited up to {LENGTH_MAX}, and not in arrays"));
        FieldType::of(Type::Text, NO_MODIFIER).expect("it is String")
    }
}

impl FieldType {
    /// Maps a type that is allowed for a column.
    pub(super) fn of(ty: Type, modifier: i32) -> Result<FieldType> {
        let element = if ty == Type::Varchar { Type::Text } else { ty };
        let special = ColumnType::ALL.iter().find(|(each, _, scalar)| scalar_type(*scalar, Some(*each)) == element);
        let mut usual = Scalar::ALL.into_iter().filter(|scalar| *scalar != Scalar::Id);
        let scalar = special.map(|(.., scalar)| *scalar).or_else(|| usual.find(|it| scalar_type(*it, None) == element));
        let scalar = scalar.ok_or_else(|| Error::unsupported(format_args!("a column of type {ty}")))?;
        Ok(FieldType { ty, modifier, name: scalar.name().to_owned(), is_serial: false })
    }

    /// Sets a field's type and the related directives. A required field stays required.
    pub(super) fn apply(&self, member: &mut Item) {
        let mark = if member.field_type.ends_with('!') { "!" } else { "" };
        member.field_type = match self.ty.element() {
            Some(_) => format!("[{}]{mark}", self.name),
            None => format!("{}{mark}", self.name),
        };
        let element = self.ty.element().unwrap_or(self.ty);
        let special = ColumnType::ALL.iter().find(|(each, _, scalar)| scalar_type(*scalar, Some(*each)) == element);
        member.set_argument("column", "type", special.map(|(_, name, _)| Input::String((*name).to_owned())));
        member.remove_directive("precision");
        if element == Type::Numeric && self.modifier != NO_MODIFIER {
            let packed = i64::from(self.modifier - MODIFIER_OFFSET);
            let precision = Directive::new("precision").with("digits", Input::Int(packed >> 16));
            member.directives.push(precision.with("scale", Input::Int(packed & 0xffff)));
        }
        member.directives.extend(type_check(self.ty, self.modifier).map(|it| Directive::new("check").with("expr", it)));
    }
}

impl Numbering {
    pub(super) fn starting(start: &Expr) -> Result<Numbering> {
        let number = if let Some(Constant::Text(digits)) = constant(start) { digits.parse().ok() } else { None };
        number
            .map(|start| Numbering(Some(start)))
            .ok_or_else(|| Error::new(SqlState::INVALID_PARAMETER_VALUE, "numbers start at a bigint"))
    }

    /// Reads the options of an identity.
    pub(super) fn of(options: Option<&[SequenceOptions]>) -> Result<Numbering> {
        let mut numbering = Numbering::default();
        for option in options.unwrap_or_default() {
            match option {
                SequenceOptions::StartWith(start, _) => numbering = Numbering::starting(start)?,
                SequenceOptions::MinValue(Some(start)) => numbering = Numbering::starting(start)?,
                SequenceOptions::IncrementBy(step, _) if Numbering::starting(step)?.0 != Some(1) => {
                    return Err(Error::unsupported("an INCREMENT other than 1"));
                }
                _ => {}
            }
        }
        Ok(numbering)
    }

    pub(super) fn directive(self) -> Directive {
        let mut directive = Directive::new("autoIncrement");
        directive.set("start", self.0.filter(|start| *start != 1).map(Input::Int));
        directive
    }
}

fn serial(name: &str) -> Option<Type> {
    match name {
        "smallserial" | "serial2" => Some(Type::Int2),
        "serial" | "serial4" => Some(Type::Int4),
        "bigserial" | "serial8" => Some(Type::Int8),
        _ => None,
    }
}

/// The smallest type that holds all values of a MySQL-only type.
fn mysql(data_type: &DataType) -> Option<Type> {
    use DataType as D;
    Some(match data_type {
        D::TinyInt(_) | D::TinyIntUnsigned(_) => Type::Int2,
        D::SmallIntUnsigned(_) | D::MediumInt(_) | D::MediumIntUnsigned(_) => Type::Int4,
        D::IntUnsigned(_) | D::IntegerUnsigned(_) | D::BigIntUnsigned(_) => Type::Int8,
        D::Double(_) | D::DoubleUnsigned(_) | D::FloatUnsigned(_) => Type::Float8,
        D::TinyText | D::MediumText | D::LongText | D::Nvarchar(_) => Type::Text,
        D::Blob(_) | D::TinyBlob | D::MediumBlob | D::LongBlob | D::Binary(_) | D::Varbinary(_) => Type::Bytea,
        D::Datetime(_) => Type::Timestamp,
        _ => return None,
    })
}
