//! Validation rules of the specification that apollo-compiler misses, in the order in which they are checked: grammar,
//! then values and field merging. `schema/tests/database/requests/specification.rs` has a document for each rule.
//! The library's own validation runs through `library`, which bounds its time and memory.

mod expansion;
mod grammar;
mod library;
mod merging;
mod nesting;
mod required;
mod values;

use apollo_compiler::ast::{Definition, Document, Value};
use apollo_compiler::parser::SourceSpan;
use apollo_compiler::{ExecutableDocument, Schema};

pub(super) use grammar::check as check_grammar;
pub use grammar::without_commas;
pub(super) use library::{Refusal, validate};

/// The most errors that are reported for one document.
pub(super) const ERRORS_MAX: usize = 20;
/// What the meter is charged for checking one selection or one value.
const CHECK_STEPS: usize = 64;

/// A violation of the specification.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Violation {
    /// The byte offset in the text.
    pub(super) offset: Option<usize>,
    pub(super) message: String,
}

/// The violations in a document that the library accepts.
pub(super) fn check(schema: &Schema, document: &ExecutableDocument) -> Vec<Violation> {
    let mut mistakes = values::check(document);
    mistakes.extend(merging::FieldMergeValidator::check(schema, document));
    mistakes
}

/// The document to validate, if it differs. A null default does not satisfy a non-null position (5.8.5), but the
/// library accepts any default.
pub(super) fn without_null_defaults(document: &Document) -> Option<Document> {
    let is_null = |default: &Option<apollo_compiler::Node<Value>>| default.as_ref().is_some_and(|it| it.is_null());
    let has_one = |definition: &Definition| match definition {
        Definition::OperationDefinition(operation) => {
            operation.variables.iter().any(|variable| is_null(&variable.default_value))
        }
        _ => false,
    };
    if !document.definitions.iter().any(has_one) {
        return None;
    }
    let mut document = document.clone();
    for definition in &mut document.definitions {
        let Definition::OperationDefinition(operation) = definition else { continue };
        for variable in &mut operation.make_mut().variables {
            // A non-null variable cannot default to null, which the library reports itself.
            if is_null(&variable.default_value) && !variable.ty.is_non_null() {
                variable.make_mut().default_value = None;
            }
        }
    }
    Some(document)
}

fn offset(place: Option<SourceSpan>) -> Option<usize> {
    place.map(|place| place.offset())
}
