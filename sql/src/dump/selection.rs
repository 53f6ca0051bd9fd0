//! Which tables of a source are imported: the patterns of `--schema`, `--table` and `--exclude-table`.

use super::tokens::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A table is selected if it matches a schema or a table, or there are none of these, and it is not excluded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Selection {
    schemas: BTreeSet<String>,
    tables: BTreeSet<String>,
    excluded_tables: BTreeSet<String>,
}

/// One character of a pattern.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Piece {
    Literal(char),
    /// `?`
    One,
    /// `*`
    Any,
}

impl Selection {
    /// Checks the patterns.
    ///
    /// # Errors
    /// A message that names an invalid one.
    pub fn new(schemas: &[String], tables: &[String], excluded_tables: &[String]) -> Result<Selection, String> {
        let checked = |patterns: &[String], parts_max: usize| {
            let is_valid = |pattern: &str| parts(pattern).is_some_and(|parts| parts.len() <= parts_max);
            match patterns.iter().find(|pattern| !is_valid(pattern)) {
                Some(pattern) => {
                    Err(format!("'{pattern}' is not a valid name. Put a name with dots in double quotes."))
                }
                None => Ok(BTreeSet::from_iter(patterns.iter().cloned())),
            }
        };
        Ok(Selection {
            schemas: checked(schemas, 1)?,
            tables: checked(tables, 2)?,
            excluded_tables: checked(excluded_tables, 2)?,
        })
    }

    /// Whether it has no patterns, and so selects everything.
    pub fn is_all(&self) -> bool {
        *self == Selection::default()
    }

    /// Whether a table is selected. For a partition, ask about its table.
    pub fn includes(&self, name: &Name) -> bool {
        let is_chosen = (self.schemas.is_empty() && self.tables.is_empty())
            || self.schemas.iter().any(|pattern| matches(pattern, &[&name.schema]))
            || self.tables.iter().any(|pattern| matches_table(pattern, name));
        is_chosen && !self.excluded_tables.iter().any(|pattern| matches_table(pattern, name))
    }

    /// Checks that the patterns have the effect that the user expects on these tables and selected partitions.
    pub(super) fn check(&self, tables: &[&Name], partitions: &[&Name]) -> Result<(), String> {
        let finds = |pattern: &str, names: &[&Name]| names.iter().any(|name| matches_table(pattern, name));
        let is_used = |pattern: &str| tables.iter().any(|name| matches(pattern, &[&name.schema]));
        let for_partition = |pattern: &&String| !finds(pattern, tables) && finds(pattern, partitions);
        if let Some(pattern) = self.excluded_tables.iter().find(for_partition) {
            return Err(format!("--exclude-table {pattern} matches only partitions, which go with their table."));
        }
        if let Some(pattern) = self.schemas.iter().find(|pattern| !is_used(pattern)) {
            return Err(format!("--schema {pattern} matches no schema with a table to import."));
        }
        if let Some(pattern) = self.tables.iter().find(|pattern| !finds(pattern, tables)) {
            return Err(format!("--table {pattern} matches no table to import. Partitions go with their table."));
        }
        match tables.iter().any(|name| self.includes(name)) {
            true => Ok(()),
            false => Err("No table is left to import.".to_owned()),
        }
    }
}

/// The options that make it.
impl std::fmt::Display for Selection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let all = [("schema", &self.schemas), ("table", &self.tables), ("exclude-table", &self.excluded_tables)];
        let options =
            all.iter().flat_map(|(option, patterns)| patterns.iter().map(move |one| format!("--{option} '{one}'")));
        f.write_str(&Vec::from_iter(options).join(" "))
    }
}

fn matches_table(pattern: &str, name: &Name) -> bool {
    matches(pattern, &[&name.schema, &name.name])
}

/// A pattern with fewer parts than there are names stands for the last names.
fn matches(pattern: &str, names: &[&str]) -> bool {
    parts(pattern).is_some_and(|parts| parts.iter().rev().zip(names.iter().rev()).all(|(part, name)| fits(part, name)))
}

/// Splits a pattern at its dots. Outside double quotes, letters are folded to lower case, as in SQL.
fn parts(pattern: &str) -> Option<Vec<Vec<Piece>>> {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), Vec::new(), false);
    let mut letters = pattern.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' if is_quoted && letters.next_if_eq(&'"').is_some() => part.push(Piece::Literal('"')),
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => part.push(Piece::Literal(letter)),
            '.' => parts.push(std::mem::take(&mut part)),
            '*' => part.push(Piece::Any),
            '?' => part.push(Piece::One),
            _ => part.push(Piece::Literal(letter.to_ascii_lowercase())),
        }
    }
    parts.push(part);
    (!is_quoted && parts.iter().all(|part| !part.is_empty())).then_some(parts)
}

fn fits(part: &[Piece], name: &str) -> bool {
    let letters = Vec::from_iter(name.chars());
    // For each length: whether the pieces so far match that many letters.
    let mut reached = vec![false; letters.len() + 1];
    reached[0] = true;
    for piece in part {
        if *piece == Piece::Any {
            (1..reached.len()).for_each(|at| reached[at] |= reached[at - 1]);
        } else {
            for (at, letter) in letters.iter().enumerate().rev() {
                reached[at + 1] = reached[at] && [Piece::One, Piece::Literal(*letter)].contains(piece);
            }
            reached[0] = false;
        }
    }
    reached[letters.len()]
}
