//! Runs the library's validation in pieces of bounded size.
//!
//! The library validates a fragment again for each operation that spreads it, and keeps every error that it finds. So
//! the operations of a large document are validated one by one, and the first that is invalid ends the validation.

use super::expansion::Expansion;
use crate::ApiError;
use crate::plan::Limits;
use apollo_compiler::ast::Document;
use apollo_compiler::executable::{Operation, OperationMap, Selection};
use apollo_compiler::validation::{Valid, WithErrors};
use apollo_compiler::{ExecutableDocument, Name, Schema};
use std::collections::BTreeSet;
use vivarium_storage::meter;

/// A text of this length without fragments is not worth measuring, unless it has more objects, which may lack fields.
const SHORT_BYTES: usize = 4 << 10;
const SHORT_BRACES_MAX: usize = 32;
/// Operations are validated together if their number times the length of the text is at most this.
const TOGETHER_BYTES_MAX: usize = 64 << 10;
/// Their expansions must also hash at most this much together.
const TOGETHER_HASHED_BYTES_MAX: usize = 64 << 20;
/// What the meter is charged for the validation of one byte of a text.
const BYTE_STEPS: usize = 16;

/// Why a document is not valid.
pub(in crate::plan) enum Refusal {
    /// The errors that the library has found.
    Invalid(Box<WithErrors<ExecutableDocument>>),
    /// The library would need too much time or memory.
    TooComplex(ApiError),
}

/// Validates the document that was parsed from `text`.
pub(in crate::plan) fn validate(
    schema: &Valid<Schema>,
    limits: &Limits,
    text: &str,
    ast: &Document,
) -> Result<Valid<ExecutableDocument>, Refusal> {
    let invalid = |failed| Refusal::Invalid(Box::new(failed));
    let is_short = text.len() <= SHORT_BYTES && text.matches('{').count() <= SHORT_BRACES_MAX;
    if is_short && !text.contains("...") {
        return ast.to_executable_validate(schema).map_err(invalid);
    }

    let built = ast.to_executable(schema);
    let document = built.as_ref().unwrap_or_else(|failed| &failed.partial);
    super::nesting::check(document).map_err(Refusal::TooComplex)?;
    let is_one_piece = measure(schema, limits, text, document).map_err(Refusal::TooComplex)?;
    match built {
        Ok(document) if is_one_piece => document.validate(schema).map_err(invalid),
        Ok(document) => validate_each(schema, text, document),
        // Validation adds its errors to those of building the document.
        Err(_) if is_one_piece => ast.to_executable_validate(schema).map_err(invalid),
        Err(failed) => Err(invalid(failed)),
    }
}

/// Checks the limits on the expansion of each operation. Returns whether all can be validated together.
fn measure(schema: &Schema, limits: &Limits, text: &str, document: &ExecutableDocument) -> Result<bool, ApiError> {
    let mut hashed_bytes = 0;
    let mut memory_bytes = 0;
    for operation in document.operations.iter() {
        let expansion = Expansion::of(schema, document, operation, limits)?;
        hashed_bytes += expansion.hashed_bytes;
        memory_bytes += expansion.memory_bytes;
    }

    let count = document.operations.len();
    let is_small = count * text.len() <= TOGETHER_BYTES_MAX
        && hashed_bytes <= TOGETHER_HASHED_BYTES_MAX
        && memory_bytes <= meter::UNCOUNTED_BYTES;
    Ok(count <= 1 || is_small)
}

fn validate_each(
    schema: &Valid<Schema>,
    text: &str,
    document: ExecutableDocument,
) -> Result<Valid<ExecutableDocument>, Refusal> {
    let mut unused = BTreeSet::from_iter(document.fragments.keys());
    for (nth, operation) in document.operations.iter().enumerate() {
        meter::charge(text.len() * BYTE_STEPS);
        let mut names = spread_by(&document, operation);
        unused.retain(|name| !names.contains(name));
        // The library reports the unused fragments with the last operation.
        if nth + 1 == document.operations.len() {
            names.append(&mut unused);
        }

        let mut piece = ExecutableDocument::new();
        piece.sources = document.sources.clone();
        piece.operations = OperationMap::from_one(operation.clone());
        let fragments = document.fragments.iter().filter(|(name, _)| names.contains(name));
        piece.fragments.extend(fragments.map(|(name, fragment)| (name.clone(), fragment.clone())));
        piece.validate(schema).map_err(|failed| Refusal::Invalid(Box::new(failed)))?;
    }
    // The rules that span operations, such as unique names, were checked when the document was built.
    Ok(Valid::assume_valid(document))
}

/// The names of the fragments that an operation spreads, directly or through others.
fn spread_by<'d>(document: &'d ExecutableDocument, operation: &'d Operation) -> BTreeSet<&'d Name> {
    let mut names = BTreeSet::new();
    let mut sets = vec![&operation.selection_set];
    while let Some(set) = sets.pop() {
        for selection in &set.selections {
            match selection {
                Selection::Field(field) => sets.extend(&field.selection_set),
                Selection::InlineFragment(fragment) => sets.push(&fragment.selection_set),
                Selection::FragmentSpread(spread) => {
                    let name = &spread.fragment_name;
                    let fragment = document.fragments.get(name).filter(|_| names.insert(name));
                    sets.extend(fragment.map(|fragment| &fragment.selection_set));
                }
            }
        }
    }
    names
}
