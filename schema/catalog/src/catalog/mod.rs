//! The catalog: a database's schema, with every name resolved to an ID that is never reused.
//!
//! Kept as JSON in `Space::Meta` under `engine::catalog_key`, so that later releases can read it. A new member or
//! variant needs a place in `stored_members.rs`.

mod access;
mod aggregation;
mod collections;
mod column_type;
mod constraint;
mod conversion;
mod cron;
mod delta;
mod derived;
mod encoder;
mod encryption;
mod expression;
mod file;
mod foreign_key;
mod key_columns;
mod lifetime;
pub mod limits;
mod logic;
mod lookup;
mod migrations;
mod names;
mod natural_key;
mod schedule;
mod search;
mod sign_in;
mod spatial;
#[cfg(test)]
mod stored_members;
mod table;
mod text_delta;

pub use crate::scalar::{Precision, Scalar};
pub use access::{AccessOperation, Account, BucketRule, ME, Restrictions, Rule};
pub use aggregation::{AGGREGATE_KEY_SUFFIX, Aggregation, KeyForm, Statistic};
pub use collections::{CollectionIter, CollectionIterMut, Collections};
pub use column_type::{ColumnType, DECIMAL_DIGITS_MAX};
pub use constraint::{Deferral, ForeignKeyMapping, IndexMapping, KeyConstraint, ReferentialAction};
pub use conversion::{Conversion, KeyConversion, KeyDirection, Owner, Pairs, PendingCatalog};
pub(crate) use cron::Cron;
pub use delta::{CatalogDelta, DeltaLink};
pub(crate) use derived::visit_names;
pub use derived::{Branch, ComputedRelation, Path, Related, owner_below};
pub use encoder::{CatalogEncoder, EncodedCatalog};
pub use encryption::{BlindKey, ElementEncoder};
pub use expression::{Computed, Expression, Function, ListAggregate};
pub use file::{FILE_TYPE, FileMember};
pub use foreign_key::{ForeignKey, foreign_keys, key_values, tests_key};
pub use key_columns::{KeyColumn, KeyLayout, yields_to_narrower};
pub use lifetime::ChangeKind;
pub use lifetime::{History, Ttl};
pub use logic::{Argument, ArgumentKind, Hook, InputType, Logic, Module, RootFunction, Trigger};
pub use migrations::{ActiveMigration, Additions, DoneMigration, MigrationRun, Migrations};
pub use migrations::{check_migration_names, split_migration_name};
pub use names::{RANDOM_KEY, is_create_input};
pub use names::{capitalize, snake_case};
pub use natural_key::natural_key;
pub(crate) use schedule::time_zone;
pub use schedule::{Run, Schedule, Times};
pub use search::{ElementKind, Searchable, SearchablePath};
pub use sign_in::{
    ACCOUNT_MEMBERS, BLOCKED_MEMBER, IDENTITIES_MEMBER, PASSWORD_HASH_MEMBER, SignInMethod, SignInMethods,
};
pub use table::{ColumnMapping, ConstraintComment, SequenceKind, SequenceMapping, TableMapping};
pub use text_delta::TextDelta;

use crate::Input;
use crate::search::vector::VectorSpace;
use serde::{Deserialize, Serialize};
use vivarium_storage::cipher::Generation;
use vivarium_storage::key::Direction;
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// An enum or embedded type's number, never reused.
pub type TypeId = u32;

/// Everything that a database declares.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Catalog {
    /// Counts schema changes, from 1. Documents carry the one they were written under.
    pub version: u32,
    /// The SDL as it was applied, for `schema print` and history.
    pub sdl: String,
    /// Collections, ascending by id.
    pub collections: Collections,
    /// Embedded object types, ascending by id.
    pub embedded: Vec<Embedded>,
    /// Enums, ascending by id.
    pub enums: Vec<EnumType>,
    /// Interfaces and unions, by name.
    #[serde(rename = "families", default, skip_serializing_if = "Vec::is_empty")]
    pub abstract_types: Vec<AbstractType>,
    /// `@account`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account: Option<Account>,
    /// `@bucket`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub buckets: Vec<BucketRule>,
    /// Functions, triggers, hooks and schedules, with their module.
    #[serde(default, skip_serializing_if = "Logic::is_empty")]
    pub logic: Logic,
    /// `@sqlSchema`: the SQL schemas other than `public`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sql_schemas: Vec<String>,
    /// `extend schema @sequence`: the names of the SQL sequences that wait for a column.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unowned_sequences: Vec<String>,
    /// `extend schema @strict`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_strict: bool,
    /// If the schema has files or uploads: the name of their scalar. It is `Upload` unless a declared type is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload_type: Option<String>,
    /// The generation of the data key that its blind indexes use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_generation: Option<Generation>,
    /// The data migrations that it has run, and those that are running. An archived catalog has another member that is
    /// called `migrations`.
    #[serde(rename = "data_migrations", default, skip_serializing_if = "Migrations::is_empty")]
    pub migrations: Migrations,
    /// The next number for a collection.
    pub next_collection: u32,
    /// The next number for an enum or embedded type.
    pub next_type: TypeId,
    /// The next number for an index.
    pub next_index: u32,
    /// Conversions from the previous catalog. Empty once this one is applied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conversions: Vec<Conversion>,
    /// The catalog that replaces this one when the running backfill completes.
    #[serde(default, rename = "becoming", skip_serializing_if = "Option::is_none")]
    pub pending: Option<Box<PendingCatalog>>,
    /// True for the catalog of a set of roles, which is never stored.
    #[serde(skip)]
    pub is_restricted: bool,
}

vivarium_storage::thread_safe! {
    Catalog: version, sdl, collections, embedded, enums, abstract_types, account, buckets, logic, sql_schemas,
    unowned_sequences, upload_type, key_generation, next_collection, next_type, next_index, conversions, pending,
    is_strict, is_restricted, migrations,
}

/// A type with `@collection`: its records are stored on their own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Collection {
    /// Unchanged by renames.
    pub id: CollectionId,
    /// The GraphQL type: "Customer".
    pub name: String,
    /// The root field for one record: "customer".
    pub singular: String,
    /// The root field for a list: "customers".
    pub plural: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// Which root fields are generated.
    pub operations: Operations,
    /// `@readOnly` on `id`: only admins choose the id of a new record.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only_id: bool,
    /// Declared fields in SDL order, without `id` and the derived ones.
    pub fields: Vec<Field>,
    /// The `@computed` fields that read other records, in SDL order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub derived: Vec<Field>,
    /// All indexes, those of relations included, ascending by id.
    pub indexes: Vec<Index>,
    /// How SQL lists the indexes. A declared index that has none here is listed once, as it is stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub index_mappings: Vec<IndexMapping>,
    /// `@check` on the type and on its fields, as predicates of the collection's Where language.
    pub checks: Vec<Check>,
    /// `@access`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<Rule>,
    /// `@history`. The catalog of a set of roles has it only if they may read history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
    /// `@ttl`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<Ttl>,
    /// `@largeCascade`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_large_cascade: bool,
    /// Set if its documents may be sealed. While it has an encrypted field, all are: by this generation or a later one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sealed: Option<Generation>,
    /// The words of each `@synonyms`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub synonyms: Vec<Vec<crate::search::Spelling>>,
    /// `@table`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<TableMapping>,
    /// The next number for a field.
    pub next_field: u16,
}

vivarium_storage::thread_safe! {
    Collection: id, name, singular, plural, description, operations, read_only_id, fields, derived, indexes,
    index_mappings, checks, rules, history, ttl, has_large_cascade, sealed, synonyms, table, next_field,
}

/// An interface or a union of collections. It stores nothing, so it has no ID.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AbstractType {
    /// The GraphQL type: "Authored".
    pub name: String,
    /// The root field for a list: "authoreds".
    pub plural: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// True for an interface, which declares its fields. A union's fields are those common to its members.
    pub interface: bool,
    /// The fields that all members have, without `id`, in SDL order.
    pub fields: Vec<SharedField>,
    /// The collections, ascending.
    pub members: Vec<CollectionId>,
}

/// A field that all members of an abstract type have, with the same type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SharedField {
    /// Its GraphQL name.
    pub name: String,
    /// Its description in the interface.
    pub description: Option<String>,
    /// `@deprecated`: the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deprecated: Option<String>,
}

/// Which root fields a collection has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "named after the SDL's operations")]
pub struct Operations {
    pub get: bool,
    pub list: bool,
    pub aggregate: bool,
    pub create: bool,
    pub update: bool,
    pub upsert: bool,
    pub delete: bool,
    pub subscribe: bool,
}

/// An object type without `@collection`: a value inside its parent's document.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Embedded {
    /// Unchanged by renames.
    pub id: TypeId,
    /// The GraphQL type: "Address".
    pub name: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// Declared fields in SDL order.
    pub fields: Vec<Field>,
    /// `@check` on the type's fields, as predicates over the embedded value.
    pub checks: Vec<Check>,
    /// The next number for a field.
    pub next_field: u16,
}

/// An enum. A value is stored as its number.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EnumType {
    /// Unchanged by renames.
    pub id: TypeId,
    /// The GraphQL type.
    pub name: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// Values in SDL order.
    pub values: Vec<EnumValue>,
    /// `@sql`: the name of its type in SQL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql_name: Option<String>,
    /// `@sql`: the schema of that type, unless it is `public`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql_schema: Option<String>,
    /// The next number for a value.
    pub next_value: i64,
}

/// A value of an enum.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EnumValue {
    /// The stored value: `Value::Int`.
    pub number: i64,
    /// The name that clients use.
    pub name: String,
    /// `@sql`: the name that SQL clients use instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql_name: Option<String>,
    /// The SDL's description.
    pub description: Option<String>,
    /// `@deprecated`: the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deprecated: Option<String>,
}

/// A field of a collection or an embedded type.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Field {
    /// Its number in documents.
    pub id: FieldId,
    /// Its GraphQL name.
    pub name: String,
    /// The SDL's description.
    pub description: Option<String>,
    /// `@deprecated`: the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deprecated: Option<String>,
    /// Its type.
    pub kind: FieldKind,
    /// `!`: never null.
    pub required: bool,
    /// `Some` for a list of scalars, enums or embedded values: may its elements be null?
    pub list: Option<List>,
    /// The value used on create if the field is omitted.
    pub default: Option<Default>,
    /// `@updatedAt`: the time of the last write.
    pub updated_at: bool,
    /// `@autoIncrement(start)`.
    pub auto_increment: Option<i64>,
    /// `@readOnly`: not in inputs.
    pub read_only: bool,
    /// `@hidden`: not in the output type.
    pub hidden: bool,
    /// `@encrypted`, or computed from a value that is.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub encrypted: bool,
    /// `@precision`: digits and scale of a Decimal.
    pub precision: Option<Precision>,
    /// `@vector`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vector: Option<VectorSpace>,
    /// `@computed`: an expression over other fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub computed: Option<Computed>,
    /// `@search`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub search: Option<Searchable>,
    /// `@column`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub column: Option<Box<ColumnMapping>>,
    /// Set only in the catalog of a set of roles.
    #[serde(skip)]
    pub restrictions: Restrictions,
    /// `@access`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<Rule>,
}

/// A list field of values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct List {
    /// `[T!]`: no element is null.
    pub element_required: bool,
}

/// The type of a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FieldKind {
    /// A scalar, or a list of them.
    Scalar(Scalar),
    /// An enum, or a list of them.
    Enum(TypeId),
    /// An embedded value, or a list of them.
    Embedded(TypeId),
    /// A reference that this document stores as `Value::Uuid`.
    ToOne {
        /// The collection referred to.
        target: CollectionId,
        /// The field on the other side, if it was declared.
        inverse: Option<FieldId>,
        /// What happens here when the record referred to is deleted.
        on_delete: OnDelete,
        /// The index over this reference (unique when the relation is one to one). `None` inside embedded
        /// values, where `Collection::indexes` of each parent has one with this field's path.
        index: Option<IndexId>,
    },
    /// The side of a one-to-one relation that stores nothing.
    OneToOne {
        /// The collection that holds the reference.
        target: CollectionId,
        /// Its `ToOne` field.
        field: FieldId,
        /// The unique index over that field, in the target collection.
        index: IndexId,
    },
    /// The records whose `ToOne` field refers to this one.
    OneToMany {
        /// The collection that holds the references.
        target: CollectionId,
        /// Its `ToOne` field.
        field: FieldId,
        /// The index over that field, in the target collection.
        index: IndexId,
    },
    /// Links to many, kept as pairs of index entries: `[links][this][other]` and `[inverse links][other][this]`,
    /// both keyed as `key::index(links)` + `encode(Uuid this)` + `push_id(other)`, with an empty value.
    ManyToMany {
        /// The collection at the other end.
        target: CollectionId,
        /// The field on the other side, if it was declared.
        inverse: Option<FieldId>,
        /// Entries keyed by this side.
        links: IndexId,
        /// Entries keyed by the other side.
        inverse_links: IndexId,
        /// `RESTRICT` only if declared; otherwise links are deleted with their records.
        on_delete: OnDelete,
    },
}

/// What happens to the records that refer to a deleted record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OnDelete {
    /// The delete is refused.
    Restrict,
    /// They are deleted too.
    Cascade,
    /// Their reference becomes null, or the link is deleted.
    SetNull,
}

/// `@default`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Default {
    /// `value:`, coerced to the field's type when the schema was applied; kept as it was written.
    Value(Input),
    /// `now: true`: the transaction's time.
    Now,
    /// `uuid: true`: a random UUID.
    Uuid,
    /// `key:`: an input of the Key type, for the record that a reference leads to.
    Key(Input),
    /// A parameter such as `$user.id`. A caller that lacks it has no default.
    Caller(String),
    /// `now: true` with `plus:`: that many microseconds after the transaction's time.
    Later(i64),
    /// `sql:` alone: an expression that only SQL evaluates. Other APIs must give a value.
    Sql,
}

impl Default {
    /// The memory of all defaults of one write. They take several times less when stored, so this is four commits.
    pub const BYTES_MAX: usize = 64 << 20;
}

/// `@check`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Check {
    /// A predicate in the type's Where language: `{ stock: { gte: 0 } }`.
    pub predicate: Input,
    /// The error message; by default the predicate is printed.
    pub message: Option<String>,
    /// The field that it was declared on, for `extensions.fields`.
    pub field: Option<FieldId>,
    /// `sql`: the name of its constraint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The condition that SQL shows, where that does not follow from the predicate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<String>,
}

/// An index over the documents of one collection.
///
/// An entry's key is `key::index(id)`, then each element encoded, then the document's id. A unique entry
/// has no id in its key unless one of its elements is null (nulls are never equal). The value of every
/// unique entry is the document's id (16 bytes), of others empty.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Index {
    /// Unchanged by renames.
    pub id: IndexId,
    /// Its name: explicit, or derived from its fields.
    pub name: String,
    /// The key elements, in sort order.
    pub elements: Vec<IndexElement>,
    /// No two documents have the same tuple of non-null values.
    pub unique: bool,
    /// Created for a relation, not declared with `@index` or `@unique`.
    pub relation: bool,
    /// False while entries of older documents are still being written: maintained, but not read.
    pub ready: bool,
}

/// An element of an index's tuple.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IndexElement {
    /// The path from the document to the value: one field, or several through embedded values.
    pub path: Vec<FieldId>,
    /// A path inside the JSON field that `path` ends at: member names and list positions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub json: Vec<String>,
    /// The sort direction.
    pub direction: Direction,
    /// A record has any number of entries: one per distinct element of the list on the path, or as `kind` says. An
    /// index has at most one such element.
    pub each: bool,
    /// What the entries hold of the value. Only the last element of an index may hold parts of it.
    #[serde(default, skip_serializing_if = "ElementKind::is_value")]
    pub kind: ElementKind,
    /// Set if the value is encrypted. Entries then have its keyed hash, which serves only equality.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blind: Option<BlindKey>,
}
