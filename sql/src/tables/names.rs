//! SQL names: how they are derived, made unique and quoted.

use super::{IndexKind, SCHEMA};
use std::collections::BTreeSet;
pub use vivarium_sql_engine::quote_identifier as quote;

/// A text as a literal of SQL.
pub fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Separates a schema from a name in a key. No name contains it.
const SEPARATOR: char = '\0';

/// One text that identifies an object among those of all schemas. In `public` it is the object's name.
pub(crate) fn key(schema: &str, name: &str) -> String {
    if schema == SCHEMA { name.to_owned() } else { format!("{schema}{SEPARATOR}{name}") }
}

/// The schema and the name of a [`key`].
pub(crate) fn split(key: &str) -> (&str, &str) {
    key.split_once(SEPARATOR).unwrap_or((SCHEMA, key))
}

/// A message with the keys in it as `schema.name`.
pub(crate) fn readable(message: &str) -> String {
    message.replace(SEPARATOR, ".")
}

/// The quoted name of an object, with its schema unless that is `public`.
pub(crate) fn qualified(schema: &str, name: &str) -> String {
    if schema == SCHEMA { quote(name) } else { format!("{}.{}", quote(schema), quote(name)) }
}

/// Quoted names with commas between them.
pub(crate) fn list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    Vec::from_iter(names.into_iter().map(|name| quote(name))).join(", ")
}

/// PostgreSQL's default name for a constraint or an index: `posts_author_id_fkey`.
pub(crate) fn constraint<'a>(table: &'a str, columns: impl IntoIterator<Item = &'a str>, suffix: &'a str) -> String {
    Vec::from_iter([split(table).1].into_iter().chain(columns).chain([suffix])).join("_")
}

/// As [`constraint`], for an index.
pub(crate) fn index<'a>(table: &'a str, columns: impl IntoIterator<Item = &'a str>, kind: IndexKind) -> String {
    match kind {
        IndexKind::Primary => constraint(table, [], "pkey"),
        IndexKind::Unique => constraint(table, columns, "key"),
        IndexKind::UniquePartial | IndexKind::Plain => constraint(table, columns, "idx"),
    }
}

/// The name that PostgreSQL gives a new constraint or index: [`constraint`] in 63 bytes, and numbered until it is free.
pub(crate) fn choose(table: &str, columns: &[String], label: &str, is_taken: impl Fn(&str) -> bool) -> String {
    const BYTES_MAX: usize = 63;
    let (table, columns) = (split(table).1, columns.join("_"));
    let clipped = |text: &str, length: usize| {
        let end = (0..=length).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
        text[..end].to_owned()
    };
    let numbered = |number: usize| {
        let label = if number == 0 { label.to_owned() } else { format!("{label}{number}") };
        let room = BYTES_MAX - label.len() - 1 - usize::from(!columns.is_empty());
        // The longer part gives way.
        let second = columns.len().min((room / 2).max(room.saturating_sub(table.len())));
        let parts = [clipped(table, table.len().min(room - second)), clipped(&columns, second), label];
        Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join("_")
    };
    (0..).map(numbered).find(|name| !is_taken(name)).expect("the candidates are infinite")
}

/// The message of a `@check` that keeps the name of its constraint.
pub(crate) fn check_message(name: &str) -> String {
    format!("The check \"{name}\" does not hold.")
}

/// The inverse of [`check_message`].
pub(crate) fn check_name(message: &str) -> Option<&str> {
    message.strip_prefix("The check \"")?.strip_suffix("\" does not hold.")
}

/// The name that a check has unless it is given one. PostgreSQL names the column if there is only one.
pub(crate) fn check(table: &str, columns: &[&str]) -> String {
    constraint(table, columns.iter().copied().filter(|_| columns.len() == 1), "check")
}

/// The names of one scope.
#[derive(Default)]
pub(crate) struct Scope {
    taken: BTreeSet<String>,
    has_clash: bool,
}

/// A name before it is made unique.
#[derive(Clone, Debug)]
pub(super) struct WantedName {
    pub(super) name: String,
    /// The SDL specifies it explicitly.
    pub(super) is_given: bool,
}

impl WantedName {
    pub(super) fn new(given: Option<&String>, derived: impl FnOnce() -> String) -> WantedName {
        WantedName { is_given: given.is_some(), name: given.cloned().unwrap_or_else(derived) }
    }

    /// The same as a [`key`], so that it clashes only with names of its schema.
    pub(super) fn within(&self, schema: &str) -> WantedName {
        WantedName { name: key(schema, &self.name), is_given: self.is_given }
    }
}

impl Scope {
    /// Reserves a name, or else the first free one of `name_2`, `name_3` and so on.
    pub(crate) fn take(&mut self, name: &str) -> String {
        self.take_numbered(name, (2..).map(|number| format!("{name}_{number}")))
    }

    /// Reserves a name, or else `name1`, `name2` and so on, as PostgreSQL numbers checks.
    pub(crate) fn take_check(&mut self, name: &str) -> String {
        self.take_numbered(name, (1..).map(|number| format!("{name}{number}")))
    }

    /// Makes names unique. Explicit names take precedence, then derived ones in order; only those that clash are
    /// numbered.
    pub(super) fn assign(&mut self, wanted: &[WantedName]) -> Vec<String> {
        let mut names = vec![None; wanted.len()];
        for is_given in [true, false] {
            for (name, each) in names.iter_mut().zip(wanted).filter(|(_, each)| each.is_given == is_given) {
                *name = self.reserve(&each.name).then(|| each.name.clone());
            }
        }
        names.into_iter().zip(wanted).map(|(name, each)| name.unwrap_or_else(|| self.take(&each.name))).collect()
    }

    /// Whether a name was wanted twice.
    pub(super) fn has_clash(&self) -> bool {
        self.has_clash
    }

    fn take_numbered(&mut self, name: &str, others: impl Iterator<Item = String>) -> String {
        let mut candidates = [name.to_owned()].into_iter().chain(others);
        candidates.find(|candidate| self.reserve(candidate)).expect("the candidates are infinite")
    }

    /// Whether the name was free.
    fn reserve(&mut self, name: &str) -> bool {
        let was_free = self.taken.insert(name.to_owned());
        self.has_clash |= !was_free;
        was_free
    }
}
