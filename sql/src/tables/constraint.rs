//! The keys, indexes, foreign keys and checks of a table, and their definitions as PostgreSQL prints them.

use super::deparse::SqlText;
use super::names::{self, quote};
use super::{Column, Table};
use vivarium_schema::catalog::{Deferral, ReferentialAction};
use vivarium_schema::interactive::Placeholder;
use vivarium_sql_engine::{Result, Utc, Value};
use vivarium_storage::{CollectionId, IndexId};

/// The access method of an index that names none.
pub(crate) const BTREE: &str = "btree";

/// A key or an index that was declared.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Index {
    /// Its name, and that of its constraint. No table or other index has it.
    pub name: String,
    /// The stored index, which others may share. `None` for the id, for links, and where nothing is stored.
    pub id: Option<IndexId>,
    /// The positions in [`Table::columns`] of its elements, and then of what its expressions and its predicate read.
    pub columns: Vec<usize>,
    /// What it guarantees.
    pub kind: IndexKind,
    /// Whether it is also a constraint, as a unique index is not.
    pub is_constraint: bool,
    /// When its constraint is checked.
    pub deferral: Deferral,
    /// Its access method.
    pub method: String,
    /// What it is sorted by.
    pub elements: Vec<IndexElement>,
    /// The columns of `INCLUDE`.
    pub include: Vec<String>,
    /// Its `WHERE`.
    pub predicate: Option<SqlText>,
    /// Its `WITH`, each as `name=value`.
    pub parameters: Vec<String>,
}

/// What an index guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IndexKind {
    /// Its columns are the primary key.
    Primary,
    /// Its columns are a unique key.
    Unique,
    /// It is unique, but its columns are no key: it has an expression or a predicate.
    UniquePartial,
    /// Nothing.
    Plain,
}

/// A column or an expression of an index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexElement {
    /// `None` for an expression.
    pub column: Option<String>,
    /// The quoted column, or the expression.
    pub text: SqlText,
    /// `None` for the default of its type.
    pub operator_class: Option<String>,
    /// `DESC`.
    pub descending: bool,
    /// Where nulls are sorted.
    pub nulls_first: bool,
}

/// The columns of one reference. They are always indexed, unless it is by value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForeignKey {
    /// The name of its constraint.
    pub name: String,
    /// Positions in [`Table::columns`]. Unless it is by value, they have the same start, and are null together or not at all.
    pub columns: Vec<usize>,
    /// The collection referred to.
    pub target: CollectionId,
    /// The name of its table, which the role may be unable to list.
    pub target_table: String,
    /// The referenced column for each referencing column. Together they are unique.
    pub target_columns: Vec<String>,
    /// What becomes of a row when its target is deleted.
    pub on_delete: ReferentialAction,
    /// What becomes of a row when the key of its target changes.
    pub on_update: ReferentialAction,
    /// When it is checked.
    pub deferral: Deferral,
    /// `MATCH FULL`.
    pub is_match_full: bool,
}

/// A check constraint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The name of its constraint.
    pub name: String,
    /// The positions of the columns that it reads.
    pub columns: Vec<usize>,
    /// Its condition, as `pg_get_expr` prints it.
    pub condition: String,
    /// The same with only the necessary parentheses.
    pub pretty: String,
    /// Its position among the collection's checks; `None` if it is one of an embedded type.
    pub declared: Option<usize>,
}

impl Index {
    /// Whether it refuses duplicates.
    pub fn is_unique(&self) -> bool {
        self.kind != IndexKind::Plain
    }

    /// Whether PostgreSQL needs the extension `pg_trgm` for it.
    pub fn has_trigrams(&self) -> bool {
        self.elements.iter().any(|element| element.operator_class.as_deref() == Some("gin_trgm_ops"))
    }

    /// Whether PostgreSQL needs pgvector for its method.
    pub fn is_of_vectors(&self) -> bool {
        matches!(self.method.as_str(), "hnsw" | "ivfflat")
    }

    /// `CREATE INDEX`, as `pg_get_indexdef` returns it. `table` is quoted.
    pub fn definition(&self, table: &str, is_pretty: bool) -> String {
        let element = |element: &IndexElement| element.text.get(is_pretty).to_owned() + &element.options();
        let elements = Vec::from_iter(self.elements.iter().map(element)).join(", ");
        let predicate = self.predicate.as_ref().map(|predicate| format!(" WHERE {}", predicate.get(is_pretty)));
        let parameters = self.parameters.iter().filter_map(|each| each.split_once('='));
        let parameters =
            Vec::from_iter(parameters.map(|(name, value)| format!("{}={}", quote(name), names::literal(value))));
        let with = if parameters.is_empty() { String::new() } else { format!(" WITH ({})", parameters.join(", ")) };
        format!(
            "CREATE {}INDEX {} ON {table} USING {} ({elements}){}{with}{}",
            if self.is_unique() { "UNIQUE " } else { "" },
            quote(&self.name),
            self.method,
            self.included(),
            predicate.unwrap_or_default()
        )
    }

    /// Its constraint, as `pg_get_constraintdef` returns it.
    pub fn constraint_definition(&self) -> String {
        let kind = if self.kind == IndexKind::Primary { "PRIMARY KEY" } else { "UNIQUE" };
        format!("{kind} ({}){}{}", self.element_list(), self.included(), self.deferral.clause())
    }

    /// Its elements with commas between them.
    pub fn element_list(&self) -> String {
        Vec::from_iter(self.elements.iter().map(|element| element.text.pretty.as_str())).join(", ")
    }

    fn included(&self) -> String {
        if self.include.is_empty() { String::new() } else { format!(" INCLUDE ({})", names::list(&self.include)) }
    }
}

impl IndexElement {
    /// An element with what [`IndexElement::options`] returned.
    pub(crate) fn new(column: Option<String>, text: SqlText, options: &str) -> IndexElement {
        let words = Vec::from_iter(options.split_whitespace());
        let descending = words.contains(&"DESC");
        IndexElement {
            column,
            text,
            operator_class: words.iter().find(|word| word.ends_with("_ops")).map(|word| (*word).to_owned()),
            descending,
            nulls_first: words.contains(&"FIRST") || descending && !words.contains(&"LAST"),
        }
    }

    /// What follows it in a definition, with a leading space.
    pub(crate) fn options(&self) -> String {
        let order = match (self.descending, self.nulls_first) {
            (false, false) => "",
            (false, true) => " NULLS FIRST",
            (true, true) => " DESC",
            (true, false) => " DESC NULLS LAST",
        };
        self.operator_class.as_ref().map(|class| format!(" {class}")).unwrap_or_default() + order
    }
}

impl Column {
    /// Its value where its lookup of this position leads to a placeholder.
    pub(crate) fn absent_value(&self, placeholder: &Placeholder, step: usize) -> Result<Value> {
        let rest = self.steps[step..].iter().map(|step| &step.field);
        let part = placeholder.key.iter().find(|(path, _)| path.iter().eq(rest.clone()));
        let Some((_, text)) = part else { return Ok(Value::Null) };
        Value::from_text(text, self.sql.ty, &Utc)?.assign(self.sql.ty, &self.sql, &Utc)
    }
}

impl ForeignKey {
    /// Its definition, as `pg_get_constraintdef` returns it.
    pub fn definition(&self, table: &Table) -> String {
        self.definition_with(table, &quote(&self.target_table))
    }

    /// As [`ForeignKey::definition`], with the target as it is to be written.
    pub fn definition_with(&self, table: &Table, target: &str) -> String {
        let (columns, target_columns) = (table.column_list(&self.columns), names::list(&self.target_columns));
        let mut text = format!("FOREIGN KEY ({columns}) REFERENCES {target}({target_columns})");
        text.extend(self.is_match_full.then_some(" MATCH FULL"));
        for (event, action) in [("UPDATE", self.on_update), ("DELETE", self.on_delete)] {
            text.extend((action != ReferentialAction::NoAction).then(|| format!(" ON {event} {}", action.words())));
        }
        text + self.deferral.clause()
    }
}
