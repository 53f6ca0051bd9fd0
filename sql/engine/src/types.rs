//! PostgreSQL's types: their OIDs, names and modifiers.

use std::{
    collections::BTreeSet,
    fmt::{self, Display},
    sync::{Mutex, PoisonError},
};

use sqlparser::ast::{ArrayElemTypeDef, CharacterLength, DataType, ExactNumberInfo, GeometricTypeKind, TimezoneInfo};

use crate::{Error, Result, SqlState, parse::object_name};

/// The type of a column, a parameter or an expression. The variants carry PostgreSQL's internal names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[expect(missing_docs, reason = "the names are PostgreSQL's")]
pub enum Type {
    Bool,
    Int2,
    Int4,
    Int8,
    Float4,
    Float8,
    Numeric,
    Text,
    Varchar,
    /// `character(n)`, padded with spaces.
    Bpchar,
    Name,
    /// `"char"`, the single character of the catalogs.
    Char,
    Bytea,
    Uuid,
    Inet,
    Date,
    Time,
    Timestamp,
    TimestampTz,
    Interval,
    Json,
    Jsonb,
    JsonPath,
    /// Two `float8`. A place has its longitude first.
    Point,
    /// pgvector's type: finite `float4`s.
    Vector,
    /// The same with floats of 16 bits.
    HalfVec,
    Oid,
    RegClass,
    RegType,
    RegProc,
    RegProcedure,
    RegNamespace,
    RegRole,
    RegCollation,
    /// An array of `Int2` that counts from 0 and is written with spaces.
    Int2Vector,
    /// Like `Int2Vector`, for `Oid`.
    OidVector,
    Record,
    Void,
    /// A literal or a parameter whose type is inferred from its context.
    Unknown,
    /// An array of one dimension; see [`Type::array`].
    Array(&'static Type),
    /// The record `(x, n)` of an element and its position, which `_pg_expandarray` returns.
    Numbered(&'static Type),
    /// An enum of the host, which knows its name and its labels.
    Enum(EnumId),
}

/// Identifies an enum of the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EnumId {
    /// The OID of its type.
    pub oid: u32,
    /// Whether clients see it as `text`. It then also converts like `text`, and only its order is an enum's.
    pub is_text: bool,
}

impl EnumId {
    /// Returns the OID of the arrays of the enum with this OID.
    pub fn array_oid(oid: u32) -> u32 {
        oid + (1 << 29)
    }
}

/// A type, its OID, the OID of its arrays, its name in `pg_type`, its name in SQL, and its length in bytes or -1.
struct Entry(Type, u32, u32, &'static str, &'static str, i16);

static ENTRIES: [Entry; 39] = [
    Entry(Type::Bool, 16, 1000, "bool", "boolean", 1),
    Entry(Type::Int2, 21, 1005, "int2", "smallint", 2),
    Entry(Type::Int4, 23, 1007, "int4", "integer", 4),
    Entry(Type::Int8, 20, 1016, "int8", "bigint", 8),
    Entry(Type::Float4, 700, 1021, "float4", "real", 4),
    Entry(Type::Float8, 701, 1022, "float8", "double precision", 8),
    Entry(Type::Numeric, 1700, 1231, "numeric", "numeric", -1),
    Entry(Type::Text, 25, 1009, "text", "text", -1),
    Entry(Type::Varchar, 1043, 1015, "varchar", "character varying", -1),
    Entry(Type::Bpchar, 1042, 1014, "bpchar", "character", -1),
    Entry(Type::Name, 19, 1003, "name", "name", 64),
    Entry(Type::Char, 18, 1002, "char", "\"char\"", 1),
    Entry(Type::Bytea, 17, 1001, "bytea", "bytea", -1),
    Entry(Type::Uuid, 2950, 2951, "uuid", "uuid", 16),
    Entry(Type::Inet, 869, 1041, "inet", "inet", -1),
    Entry(Type::Date, 1082, 1182, "date", "date", 4),
    Entry(Type::Time, 1083, 1183, "time", "time without time zone", 8),
    Entry(Type::Timestamp, 1114, 1115, "timestamp", "timestamp without time zone", 8),
    Entry(Type::TimestampTz, 1184, 1185, "timestamptz", "timestamp with time zone", 8),
    Entry(Type::Interval, 1186, 1187, "interval", "interval", 16),
    Entry(Type::Json, 114, 199, "json", "json", -1),
    Entry(Type::Jsonb, 3802, 3807, "jsonb", "jsonb", -1),
    Entry(Type::JsonPath, 4072, 4073, "jsonpath", "jsonpath", -1),
    Entry(Type::Point, 600, 1017, "point", "point", 16),
    // An extension has no fixed OIDs. Clients take low ones for built-in types, and no table or enum reaches these.
    Entry(Type::Vector, 1_000_000_000, 1_000_000_001, "vector", "vector", -1),
    Entry(Type::HalfVec, 1_000_000_002, 1_000_000_003, "halfvec", "halfvec", -1),
    Entry(Type::Oid, 26, 1028, "oid", "oid", 4),
    Entry(Type::RegClass, 2205, 2210, "regclass", "regclass", 4),
    Entry(Type::RegType, 2206, 2211, "regtype", "regtype", 4),
    Entry(Type::RegProc, 24, 1008, "regproc", "regproc", 4),
    Entry(Type::RegProcedure, 2202, 2207, "regprocedure", "regprocedure", 4),
    Entry(Type::RegNamespace, 4089, 4090, "regnamespace", "regnamespace", 4),
    Entry(Type::RegRole, 4096, 4097, "regrole", "regrole", 4),
    Entry(Type::RegCollation, 4191, 4192, "regcollation", "regcollation", 4),
    Entry(Type::Int2Vector, 22, 1006, "int2vector", "int2vector", -1),
    Entry(Type::OidVector, 30, 1013, "oidvector", "oidvector", -1),
    Entry(Type::Record, 2249, 2287, "record", "record", -1),
    Entry(Type::Void, 2278, 0, "void", "void", 4),
    Entry(Type::Unknown, 705, 0, "unknown", "unknown", -2),
];

/// The modifier of a type that has none. Others are as in `pg_attribute.atttypmod`.
pub const NO_MODIFIER: i32 = -1;

impl Type {
    /// Returns every type, each followed by its array type.
    pub fn all() -> impl Iterator<Item = Type> {
        ENTRIES.iter().flat_map(|entry| [Some(entry.0), entry.0.array()]).flatten()
    }

    /// Returns the type with this OID.
    pub fn from_oid(oid: u32) -> Option<Type> {
        Self::all().find(|ty| ty.oid() == oid)
    }

    /// Returns the type with this name in `pg_type`, such as `int4` or `_text`.
    pub fn from_name(name: &str) -> Option<Type> {
        let find = |name| ENTRIES.iter().find(|entry| entry.3 == name).map(|entry| entry.0);
        name.strip_prefix('_').map_or_else(|| find(name), |element| find(element)?.array())
    }

    /// Returns the type that a statement names, and its modifier.
    ///
    /// # Errors
    /// 0A000 for a type that the engine lacks, 42704 for an unknown name, 22023 for a modifier out of range.
    pub fn from_ast(data_type: &DataType) -> Result<(Type, i32)> {
        use DataType as D;
        let plain = match data_type {
            D::Bool | D::Boolean => Type::Bool,
            D::SmallInt(_) | D::Int2(_) => Type::Int2,
            D::Int(_) | D::Integer(_) | D::Int4(_) => Type::Int4,
            D::BigInt(_) | D::Int8(_) => Type::Int8,
            D::Real | D::Float4 | D::Float(ExactNumberInfo::Precision(1..=24)) => Type::Float4,
            D::DoublePrecision | D::Float8 | D::Float(_) => Type::Float8,
            D::Text => Type::Text,
            D::Bytea => Type::Bytea,
            D::Uuid => Type::Uuid,
            D::Date => Type::Date,
            D::JSON => Type::Json,
            D::JSONB => Type::Jsonb,
            D::GeometricType(GeometricTypeKind::Point) => Type::Point,
            D::Regclass => Type::RegClass,
            D::Interval { fields: None, precision: None } => Type::Interval,
            D::Numeric(info) | D::Decimal(info) | D::Dec(info) => return Ok((Type::Numeric, numeric_modifier(info)?)),
            D::Varchar(length) | D::CharacterVarying(length) | D::CharVarying(length) => {
                return Ok((Type::Varchar, length.as_ref().map_or(Ok(NO_MODIFIER), length_modifier)?));
            }
            D::Char(length) | D::Character(length) => {
                return Ok((Type::Bpchar, length.as_ref().map_or(Ok(1 + 4), length_modifier)?));
            }
            D::Time(places, TimezoneInfo::None | TimezoneInfo::WithoutTimeZone) => {
                return Ok((Type::Time, places_modifier(*places)));
            }
            D::Timestamp(places, zone) => {
                let zoned = matches!(zone, TimezoneInfo::WithTimeZone | TimezoneInfo::Tz);
                return Ok((if zoned { Type::TimestampTz } else { Type::Timestamp }, places_modifier(*places)));
            }
            D::Array(ArrayElemTypeDef::SquareBracket(element, _) | ArrayElemTypeDef::Qualified(element, _)) => {
                let (element, modifier) = crate::deeper(|| Self::from_ast(element))?;
                return Ok((element.array_or_error()?, modifier));
            }
            // An extension's type may be in any schema.
            D::Custom(name, modifiers) if let Some(ty) = of_pgvector(&object_name(name)?)? => {
                return Ok((ty, crate::value::spatial::vector_modifier(ty, modifiers)?));
            }
            D::Custom(name, modifiers) if modifiers.is_empty() => Self::from_path(&object_name(name)?)?,
            other => return Err(lacking(&other.to_string().to_lowercase())),
        };
        Ok((plain, NO_MODIFIER))
    }

    /// Returns the type's OID.
    pub fn oid(self) -> u32 {
        match self {
            Type::Enum(EnumId { oid, is_text: false }) => oid,
            Type::Array(Type::Enum(EnumId { oid, is_text: false })) => EnumId::array_oid(*oid),
            Type::Array(element) => element.entry().2,
            _ => self.entry().1,
        }
    }

    /// Returns the type's name in `pg_type`. `Display` gives its name in SQL.
    pub fn name(self) -> String {
        if let Type::Array(element) = self { format!("_{}", element.entry().3) } else { self.entry().3.to_owned() }
    }

    /// Returns the name in SQL with a modifier, as `format_type` does: `numeric(10,2)`.
    pub fn with_modifier(self, modifier: i32) -> String {
        match self {
            Type::Array(element) => format!("{}[]", element.with_modifier(modifier)),
            Type::Varchar | Type::Bpchar if modifier >= 4 => format!("{self}({})", modifier - 4),
            Type::Vector | Type::HalfVec if modifier >= 0 => format!("{self}({modifier})"),
            Type::Numeric if modifier >= 4 => format!("numeric({},{})", (modifier - 4) >> 16, (modifier - 4) & 0xffff),
            Type::Time | Type::Timestamp | Type::TimestampTz if modifier >= 0 => {
                self.to_string().replacen(' ', &format!("({modifier}) "), 1)
            }
            _ => self.to_string(),
        }
    }

    /// Returns `pg_type.typlen`: the length in bytes, negative if it varies.
    pub fn length(self) -> i16 {
        if let Type::Array(_) = self { -1 } else { self.entry().5 }
    }

    /// Returns `pg_type.typcategory`.
    pub fn category(self) -> char {
        match self {
            Type::Bool => 'B',
            Type::Text | Type::Varchar | Type::Bpchar | Type::Name => 'S',
            Type::Char => 'Z',
            Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => 'D',
            Type::Interval => 'T',
            Type::Bytea | Type::Uuid | Type::Json | Type::Jsonb | Type::JsonPath | Type::Vector | Type::HalfVec => 'U',
            Type::Array(_) | Type::Int2Vector | Type::OidVector => 'A',
            Type::Record | Type::Numbered(_) | Type::Void => 'P',
            Type::Point => 'G',
            Type::Inet => 'I',
            Type::Unknown => 'X',
            Type::Enum(_) => 'E',
            _ => 'N',
        }
    }

    /// Returns the type of arrays of this type, if there are any.
    pub fn array(self) -> Option<Type> {
        /// Never freed. Databases number their enums alike, so it holds two types for each enum of one database.
        static ENUMS: Mutex<BTreeSet<&Type>> = Mutex::new(BTreeSet::new());
        if let Type::Enum(_) = self {
            let mut known = ENUMS.lock().unwrap_or_else(PoisonError::into_inner);
            let element: &'static Type = known.get(&self).copied().unwrap_or_else(|| Box::leak(Box::new(self)));
            known.insert(element);
            return Some(Type::Array(element));
        }
        let entry = ENTRIES.iter().find(|entry| entry.0 == self && entry.2 != 0)?;
        Some(Type::Array(&entry.0))
    }

    /// Returns the type of the elements of an array or a vector.
    pub fn element(self) -> Option<Type> {
        self.static_element().copied()
    }

    /// Returns the enum of this type, or of its elements.
    pub fn enum_id(self) -> Option<EnumId> {
        if let Type::Enum(id) = self.element().unwrap_or(self) { Some(id) } else { None }
    }

    /// Returns `text` for an enum, `text[]` for an array of one, and any other type as it is.
    #[must_use]
    pub fn without_enum(self) -> Type {
        match self {
            Type::Enum(_) => Type::Text,
            Type::Array(Type::Enum(_)) => Type::Array(&Type::Text),
            _ => self,
        }
    }

    pub(crate) fn static_element(self) -> Option<&'static Type> {
        match self {
            Type::Array(element) => Some(element),
            Type::Int2Vector => Some(&Type::Int2),
            Type::OidVector => Some(&Type::Oid),
            _ => None,
        }
    }

    pub(crate) fn array_or_error(self) -> Result<Type> {
        self.array().ok_or_else(|| Error::unsupported(format_args!("an array of {self}")))
    }

    /// Whether it is `smallint`, `integer` or `bigint`.
    pub fn is_integer(self) -> bool {
        matches!(self, Type::Int2 | Type::Int4 | Type::Int8)
    }

    pub(crate) fn is_number(self) -> bool {
        self.category() == 'N' && !self.is_oid()
    }

    /// Whether it is `text`, `varchar`, `char(n)` or `name`.
    pub fn is_string(self) -> bool {
        self.category() == 'S'
    }

    /// Whether it is `vector` or `halfvec`.
    pub fn is_vector(self) -> bool {
        matches!(self, Type::Vector | Type::HalfVec)
    }

    /// Whether its values are positions. A point is held as an array of floats, but has no element type.
    pub fn is_spatial(self) -> bool {
        self == Type::Point || self.is_vector()
    }

    /// Whether a declared type of the same name hides it. Schemas had those names before these types were built in.
    pub fn yields_its_name(self) -> bool {
        self.is_spatial() || matches!(self, Type::Inet | Type::JsonPath)
    }

    /// Whether this is `oid` or a `reg*` type.
    pub(crate) fn is_oid(self) -> bool {
        (Type::Oid..=Type::RegCollation).contains(&self)
    }

    fn entry(self) -> &'static Entry {
        static ENUM: Entry = Entry(Type::Unknown, 0, 0, "enum", "enum", 4);
        let listed = match self {
            Type::Array(_) | Type::Numbered(_) => Type::Record,
            Type::Enum(EnumId { is_text: true, .. }) => Type::Text,
            Type::Enum(_) => return &ENUM,
            _ => self,
        };
        ENTRIES.iter().find(|entry| entry.0 == listed).expect("every plain type has an entry")
    }

    fn from_path(path: &[String]) -> Result<Type> {
        let path: Vec<&str> = path.iter().map(String::as_str).collect();
        let found = match path[..] {
            ["information_schema", "sql_identifier"] => Some(Type::Name),
            ["information_schema", "character_data" | "yes_or_no"] => Some(Type::Varchar),
            ["information_schema", "cardinal_number"] => Some(Type::Int4),
            [name] | ["pg_catalog", name]
                if Self::from_name(name).is_none() && LACKING.split(' ').any(|it| it == name) =>
            {
                return Err(lacking(name));
            }
            [name] | ["pg_catalog", name] => Self::from_name(name),
            _ => None,
        };
        found.ok_or_else(|| {
            Error::new(SqlState::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", path.join(".")))
        })
    }
}

/// PostgreSQL's types that values can have, and that do not exist here.
const LACKING: &str = "aclitem bit box cid cidr circle datemultirange daterange int4multirange int4range \
    int8multirange int8range line lseg macaddr macaddr8 money nummultirange numrange path pg_lsn pg_snapshot \
    polygon refcursor regcollation regconfig regdictionary regoper regoperator regprocedure regrole tid timetz \
    tsmultirange tsquery tsrange tstzmultirange tstzrange tsvector txid_snapshot varbit xid xid8 xml";

impl Display for Type {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Type::Array(element) => write!(formatter, "{element}[]"),
            _ => formatter.write_str(self.entry().4),
        }
    }
}

fn of_pgvector(path: &[String]) -> Result<Option<Type>> {
    match path.last().map(String::as_str) {
        Some("vector") => Ok(Some(Type::Vector)),
        Some("halfvec") => Ok(Some(Type::HalfVec)),
        Some(name @ "sparsevec") => Err(lacking(name)),
        _ => Ok(None),
    }
}

fn lacking(name: &str) -> Error {
    let error = Error::unsupported(format_args!("type {name}"));
    match name {
        "tsvector" | "tsquery" | "regconfig" => error.with_hint(crate::hint::TEXT_SEARCH),
        "cidr" => error.with_hint("Use inet, which also holds networks."),
        _ => error,
    }
}

fn numeric_modifier(info: &ExactNumberInfo) -> Result<i32> {
    let (precision, scale) = match *info {
        ExactNumberInfo::None => return Ok(NO_MODIFIER),
        ExactNumberInfo::Precision(precision) => (precision, 0),
        ExactNumberInfo::PrecisionAndScale(precision, scale) => (precision, scale),
    };
    if !(1..=1000).contains(&precision) || !(0..=1000).contains(&scale) {
        return Err(Error::invalid_argument("numeric takes a precision from 1 to 1000 and a scale from 0 to 1000"));
    }
    Ok(((precision as i32) << 16 | scale as i32) + 4)
}

fn length_modifier(length: &CharacterLength) -> Result<i32> {
    match length {
        CharacterLength::IntegerLength { length: length @ 1..=10_485_760, .. } => Ok(*length as i32 + 4),
        _ => Err(Error::invalid_argument("the length of a character type must be from 1 to 10485760")),
    }
}

fn places_modifier(places: Option<u64>) -> i32 {
    places.map_or(NO_MODIFIER, |places| places.min(6) as i32)
}
