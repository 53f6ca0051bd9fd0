//! Bounds how deeply selections nest once their fragments are spread.
//!
//! The parser limits the nesting of each definition, but a chain of fragments adds these up. The library, the planner and
//! introspection all follow such a chain on the stack.

use crate::{ApiError, Code};
use apollo_compiler::executable::{Selection, SelectionSet};
use apollo_compiler::{ExecutableDocument, Name};
use std::collections::BTreeMap;

/// The library refuses a deeper operation too, but only after it has walked through all of it.
const LEVELS_MAX: usize = 500;

/// A walk through the operations of a document that may be invalid. It visits each fragment once.
struct Nesting<'d> {
    document: &'d ExecutableDocument,
    /// The levels of each fragment, or `None` while the walk is inside it.
    fragments: BTreeMap<&'d Name, Option<usize>>,
    /// The selection sets that the walk has visited.
    sets: usize,
    /// A fragment that spreads itself, directly or through others.
    cycle: Option<&'d Name>,
}

/// Checks that no walk through an operation and its fragments goes too deep.
///
/// # Errors
/// `QUERY_TOO_COMPLEX`, or `GRAPHQL_VALIDATION_FAILED` for a cycle in a large document.
pub(super) fn check(document: &ExecutableDocument) -> Result<(), ApiError> {
    let mut nesting = Nesting { document, fragments: BTreeMap::new(), sets: 0, cycle: None };
    for operation in document.operations.iter() {
        nesting.of_set(&operation.selection_set, 0)?;
    }

    // A walk that enters a cycle at another fragment can go deeper than this one, at most through all sets.
    match nesting.cycle {
        Some(name) if nesting.sets > LEVELS_MAX => {
            let message = format!("`{:.100}` fragment cannot reference itself.", name.as_str());
            Err(ApiError::new(Code::GraphqlValidationFailed, message))
        }
        _ => Ok(()),
    }
}

impl<'d> Nesting<'d> {
    /// The levels of a set, with its own, where `above` levels enclose it.
    fn of_set(&mut self, set: &'d SelectionSet, above: usize) -> Result<usize, ApiError> {
        check_levels(above + 1)?;
        self.sets += 1;

        let mut deepest = 0;
        for selection in &set.selections {
            let levels = match selection {
                Selection::Field(field) => match &field.selection_set {
                    Some(below) => self.of_set(below, above + 1)?,
                    None => 0,
                },
                Selection::InlineFragment(fragment) => self.of_set(&fragment.selection_set, above + 1)?,
                Selection::FragmentSpread(spread) => self.of_fragment(&spread.fragment_name, above + 1)?,
            };
            deepest = deepest.max(levels);
        }
        Ok(deepest + 1)
    }

    fn of_fragment(&mut self, name: &'d Name, above: usize) -> Result<usize, ApiError> {
        let document = self.document;
        let Some(fragment) = document.fragments.get(name) else { return Ok(0) };
        match self.fragments.get(name).copied() {
            Some(Some(levels)) => {
                check_levels(above + levels)?;
                Ok(levels)
            }
            Some(None) => {
                self.cycle = Some(name);
                Ok(0)
            }
            None => {
                self.fragments.insert(name, None);
                let levels = self.of_set(&fragment.selection_set, above)?;
                self.fragments.insert(name, Some(levels));
                Ok(levels)
            }
        }
    }
}

fn check_levels(levels: usize) -> Result<(), ApiError> {
    if levels <= LEVELS_MAX {
        return Ok(());
    }
    let message = format!("The document expands to more than {LEVELS_MAX} levels of nesting: nest fewer fragments.");
    Err(ApiError::new(Code::QueryTooComplex, message).with("limit", LEVELS_MAX))
}
