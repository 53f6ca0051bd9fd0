//! What SQL declares about keys, indexes and references, as the catalog stores it. Catalogs contain the variant names.
//!
//! Invariant: several declarations over the same fields share one stored index, which is unique if any of them is.

use serde::{Deserialize, Serialize};
use vivarium_storage::{FieldId, IndexId};

/// One `@unique` or `@index`, as SQL lists it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct IndexMapping {
    /// The stored index that serves it; `None` if it names no fields.
    pub index: Option<IndexId>,
    /// It is a `@unique`.
    pub unique: bool,
    /// `sql`: overrides the name of the stored index.
    pub name: Option<String>,
    /// `None` is the primary key for the fields of `@table(key:)`, and otherwise a unique constraint.
    pub constraint: Option<KeyConstraint>,
    /// `deferrable`.
    pub deferral: Deferral,
    /// `using`: the access method, if it is not `btree`.
    pub method: Option<String>,
    /// The SQL of its elements, where they are not the columns of its fields.
    pub expressions: Vec<String>,
    /// What follows each element in SQL: an operator class and an order.
    pub options: Vec<String>,
    /// The columns of `INCLUDE`.
    pub include: Vec<String>,
    /// The SQL of its `WHERE`.
    pub predicate: Option<String>,
    /// The parameters of its `WITH`, each as `name=value`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parameters: Vec<String>,
}

/// The constraint that a `@unique` is in SQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyConstraint {
    /// `PRIMARY KEY`.
    Primary,
    /// `UNIQUE`.
    Unique,
    /// It is only a unique index.
    None,
}

/// When an SQL transaction checks a constraint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Deferral {
    /// After each statement.
    #[default]
    Never,
    /// After each statement, unless `SET CONSTRAINTS` defers it.
    Immediate,
    /// At the commit, unless `SET CONSTRAINTS` says otherwise.
    Deferred,
}

/// `@foreignKey` on a reference.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForeignKeyMapping {
    /// Overrides the derived name of its constraint.
    pub name: Option<String>,
    /// What becomes of a record when the key that it refers to changes.
    pub on_update: ReferentialAction,
    /// `onDelete: RESTRICT` is spelled out, so it is never deferred.
    pub restricts_deletes: bool,
    /// `deferrable`.
    pub deferral: Deferral,
    /// `MATCH FULL`.
    pub is_match_full: bool,
    /// The positions of its columns from 1, in the order in which its definition lists them. Empty for their own.
    #[serde(default)]
    pub order: Vec<i64>,
    /// The SQL types of its columns, where they are not those of the key.
    pub types: Vec<String>,
    /// For a reference by value: the record's field that holds each column of the key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<FieldId>,
    /// The position of that column among those of its field, from 1. Empty if each is the first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<i64>,
}

/// What becomes of a record when the one that it refers to is deleted, or gets another key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReferentialAction {
    /// The change is refused when the constraint is checked.
    NoAction,
    /// The change is refused at once.
    Restrict,
    /// The record follows.
    Cascade,
    /// Its reference becomes null.
    SetNull,
}

impl IndexMapping {
    /// Whether its directive has no argument for SQL.
    pub fn is_plain(&self) -> bool {
        *self == IndexMapping { index: self.index, unique: self.unique, ..IndexMapping::default() }
    }
}

impl Deferral {
    /// Whether `SET CONSTRAINTS` can defer it.
    pub fn is_deferrable(self) -> bool {
        self != Deferral::Never
    }

    /// What ends the definition of a constraint, with a leading space.
    pub fn clause(self) -> &'static str {
        match self {
            Deferral::Never => "",
            Deferral::Immediate => " DEFERRABLE",
            Deferral::Deferred => " DEFERRABLE INITIALLY DEFERRED",
        }
    }
}

impl ReferentialAction {
    /// As SQL writes it.
    pub fn words(self) -> &'static str {
        match self {
            ReferentialAction::NoAction => "NO ACTION",
            ReferentialAction::Restrict => "RESTRICT",
            ReferentialAction::Cascade => "CASCADE",
            ReferentialAction::SetNull => "SET NULL",
        }
    }

    /// Its letter in `pg_constraint`.
    pub fn code(self) -> &'static str {
        match self {
            ReferentialAction::NoAction => "a",
            ReferentialAction::Restrict => "r",
            ReferentialAction::Cascade => "c",
            ReferentialAction::SetNull => "n",
        }
    }
}

impl super::Field {
    /// `@foreignKey`.
    pub fn foreign_key(&self) -> Option<&ForeignKeyMapping> {
        self.column.as_ref()?.foreign_key.as_ref()
    }

    /// Whether it is a reference that the writer looks up by the values of other fields.
    pub fn is_by_value(&self) -> bool {
        self.foreign_key().is_some_and(|key| !key.fields.is_empty())
    }

    /// For such a reference, the field that holds each column of the key, and the position among that field's columns.
    pub fn key_sources(&self) -> Vec<(FieldId, usize)> {
        let Some(key) = self.foreign_key() else { return Vec::new() };
        let part = |at: usize| key.parts.get(at).map_or(0, |part| usize::try_from(part - 1).unwrap_or(usize::MAX));
        key.fields.iter().enumerate().map(|(at, field)| (*field, part(at))).collect()
    }

    /// What becomes of this reference when the key of its target changes.
    pub fn on_update(&self) -> ReferentialAction {
        self.foreign_key().map_or(ReferentialAction::Cascade, |key| key.on_update)
    }
}
