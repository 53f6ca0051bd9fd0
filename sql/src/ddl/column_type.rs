//! Maps PostgreSQL and MySQL column types to field types.

use super::schema::Schema;
use crate::tables::Tables;
use crate::tables::names::split;
use crate::tables::value::{MODIFIER_OFFSET, scalar_type, type_check};
use sqlparser::ast::{self, ArrayElemTypeDef, DataType, Ident};
use vivarium_schema::Input;
use vivarium_schema::catalog::{ColumnType, DECIMAL_DIGITS_MAX, Scalar};
use vivarium_schema::sdl::outline::{Directive, Item};
use vivarium_sql_engine::{Error, NO_MODIFIER, Result, Type};

/// The modifier of an enum that clients see as `text`. No statement can have it, because none has a zero byte.
const SHOWN_AS_TEXT: &str = "\0";

/// A column type in both SQL and the SDL.
#[derive(Clone, Debug)]
pub(super) struct FieldType {
    /// `text` for an enum.
    pub(super) ty: Type,
    pub(super) modifier: i32,
    /// A scalar or an enum.
    pub(super) name: String,
    pub(super) is_serial: bool,
    /// Whether clients see the type of the enum, and not `text`.
    is_enum: bool,
}

impl Schema {
    pub(super) fn field_type(&mut self, (table, column): (&str, &str), data_type: &DataType) -> Result<FieldType> {
        let (mut element, mut dimensions) = (data_type, 0);
        while let DataType::Array(ArrayElemTypeDef::SquareBracket(inner, _) | ArrayElemTypeDef::Qualified(inner, _)) =
            element
        {
            (element, dimensions) = (inner, dimensions + 1);
        }
        let mut found = self.element_type((table, column), element)?;
        if dimensions > 1 || dimensions == 1 && (found.is_serial || found.ty.is_spatial()) {
            return Err(Error::unsupported(format_args!("this array in column \"{column}\"")).with_hint("Use jsonb."));
        }
        if dimensions == 1 {
            found.ty = found.ty.array().expect("every type of a column has arrays");
        }
        Ok(found)
    }

    fn element_type(&mut self, (table, column): (&str, &str), data_type: &DataType) -> Result<FieldType> {
        if let DataType::Enum(members, _) = data_type {
            let labels =
                members.iter().map(|(ast::EnumMember::Name(label) | ast::EnumMember::NamedValue(label, _))| label);
            return self
                .inline_enum(&format!("{table}_{column}"), &Vec::from_iter(labels.cloned()))
                .map(FieldType::of_enum);
        }
        if let DataType::Custom(name, modifiers) = data_type
            && let Ok(name) = self.type_key(name)
        {
            if let Some(type_name) = self.enums.get(&name) {
                let is_enum = !matches!(&modifiers[..], [ast::TypeModifier::String(mark)] if mark == SHOWN_AS_TEXT);
                return Ok(FieldType { is_enum, ..FieldType::of_enum(type_name.clone()) });
            }
            if let Some(ty) = serial(split(&name).1) {
                return FieldType::of(ty, NO_MODIFIER).map(|found| FieldType { is_serial: true, ..found });
            }
        }
        let (ty, modifier) = mysql(data_type).map_or_else(|| Type::from_ast(data_type), |ty| Ok((ty, NO_MODIFIER)))?;
        match ty {
            Type::Bpchar if modifier == NO_MODIFIER => {
                Err(Error::unsupported("bpchar without a length").with_hint("Use char(n), or text."))
            }
            Type::Interval if modifier != NO_MODIFIER => {
                Err(Error::unsupported("a column of intervals with a precision"))
            }
            _ => FieldType::of(ty, modifier),
        }
    }
}

impl FieldType {
    /// Maps a type that is allowed for a column.
    pub(super) fn of(ty: Type, modifier: i32) -> Result<FieldType> {
        let element = ty.element().unwrap_or(ty);
        let mut usual = Scalar::ALL.into_iter().filter(|scalar| *scalar != Scalar::Id);
        let scalar = column_type(element).and_then(ColumnType::scalar);
        let scalar = scalar.or_else(|| usual.find(|it| scalar_type(*it, None) == element));
        let scalar = scalar.ok_or_else(|| Error::unsupported(format_args!("a column of type {ty}")))?;
        Ok(FieldType { ty, modifier, name: scalar.name().to_owned(), is_serial: false, is_enum: false })
    }

    /// The type of a column of the enum with this name in the SDL.
    pub(super) fn of_enum(name: String) -> FieldType {
        FieldType { ty: Type::Text, modifier: NO_MODIFIER, name, is_serial: false, is_enum: true }
    }

    /// Sets a field's type and the related directives. A required field stays required.
    pub(super) fn apply(&self, member: &mut Item) {
        let mark = if member.field_type.ends_with('!') { "!" } else { "" };
        member.field_type = match self.ty.element() {
            Some(_) => format!("[{}]{mark}", self.name),
            None => format!("{}{mark}", self.name),
        };
        member.remove_directive("precision");
        let is_sized = self.ty.is_vector() && self.modifier != NO_MODIFIER;
        if !is_sized {
            member.remove_directive("vector");
        } else if member.argument("vector", "dimensions").is_some() {
            member.set_argument("vector", "dimensions", Some(Input::Int(self.modifier.into())));
        } else {
            // A column of pgvector takes a vector of zeros, which the default metric would refuse.
            let vector = Directive::new("vector").with("dimensions", Input::Int(self.modifier.into()));
            member.directives.push(vector.with("metric", Input::Enum("EUCLIDEAN".to_owned())));
        }
        let (element, modifiers) = (self.ty.element().unwrap_or(self.ty), self.modifiers());
        let declared = match (element, &modifiers[..]) {
            _ if self.is_enum => Some(ColumnType::Enum),
            (Type::Numeric, &[digits, scale]) if digits <= DECIMAL_DIGITS_MAX && scale <= digits => {
                let precision = Directive::new("precision").with("digits", Input::Int(digits.into()));
                member.directives.push(precision.with("scale", Input::Int(scale.into())));
                None
            }
            (Type::Numeric | Type::TimestampTz, []) => None,
            _ => column_type(element),
        };
        member.set_argument("column", "type", declared.map(|declared| Input::String(declared.text(&modifiers))));
        member.directives.extend(type_check(self.ty, NO_MODIFIER).map(|it| Directive::new("check").with("expr", it)));
    }

    /// The numbers in parentheses after the type.
    fn modifiers(&self) -> Vec<u32> {
        let packed = (self.modifier - MODIFIER_OFFSET).cast_unsigned();
        match self.ty.element().unwrap_or(self.ty) {
            ty if self.modifier == NO_MODIFIER || ty.is_vector() => Vec::new(),
            Type::Numeric => vec![packed >> 16, packed & 0xffff],
            Type::Varchar | Type::Bpchar => vec![packed],
            _ => vec![self.modifier.cast_unsigned()],
        }
    }
}

/// The declaration of a column that has this type, if that is an enum or an array of one. It keeps the order of an enum
/// that clients see as `text`, which SQL has no name for.
pub(super) fn enum_column_type(ty: Type, tables: &Tables) -> Option<DataType> {
    let declared = tables.enum_of(ty)?;
    let name = [&declared.schema, &declared.name].map(|part| Ident::with_quote('"', part));
    let modifiers = Vec::from_iter(ty.enum_id()?.is_text.then(|| ast::TypeModifier::String(SHOWN_AS_TEXT.to_owned())));
    let element = DataType::Custom(ast::ObjectName::from(Vec::from(name)), modifiers);
    if ty.element().is_none() {
        return Some(element);
    }
    Some(DataType::Array(ArrayElemTypeDef::SquareBracket(Box::new(element), None)))
}

/// The type of `@column` that stands for a type, if there is one.
fn column_type(ty: Type) -> Option<ColumnType> {
    let stands_for = |each: &ColumnType| each.scalar().is_some_and(|scalar| scalar_type(scalar, Some(*each)) == ty);
    ColumnType::ALL.into_iter().map(|(each, ..)| each).find(stands_for)
}

fn serial(name: &str) -> Option<Type> {
    match name {
        "smallserial" | "serial2" => Some(Type::Int2),
        "serial" | "serial4" => Some(Type::Int4),
        "bigserial" | "serial8" => Some(Type::Int8),
        _ => None,
    }
}

/// Whether it is one of the types of [`mysql`] that have no negative values.
pub(super) fn is_unsigned(data_type: &DataType) -> bool {
    use DataType as D;
    matches!(
        data_type,
        D::TinyIntUnsigned(_)
            | D::SmallIntUnsigned(_)
            | D::MediumIntUnsigned(_)
            | D::IntUnsigned(_)
            | D::IntegerUnsigned(_)
            | D::BigIntUnsigned(_)
            | D::DoubleUnsigned(_)
            | D::FloatUnsigned(_)
    )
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
