//! Filters that are the conditions of access rules.

use super::Filter;
use super::comparison::{Operator, Test};
use super::compile::{Compiler, EmptyConditions, FilterOrigin};
use super::predicate::{Condition, Predicate, Relation, RelationKind, Scope, Truth, Unresolved};
use crate::catalog::{Catalog, Collection};
use crate::{ApiError, Input};
use vivarium_storage::{Document, DocumentId, Value};

/// A placeholder for a claim, whose type is unknown, when a rule is validated.
pub(crate) const ANY_CLAIM: &str = "(a claim)";
/// A placeholder for a text field of the user's record.
pub(crate) const ANY_TEXT: &str = "(a text)";

impl Filter {
    /// Compiles a condition whose parameters are replaced with a caller's values.
    pub fn of_rule(catalog: &Catalog, collection: &Collection, condition: &Input) -> Result<Filter, ApiError> {
        let mut filter = compile(catalog, collection, condition, FilterOrigin::Rule)?;
        filter.inline_references(catalog);
        Ok(filter)
    }

    /// Checks a condition whose parameters are replaced with samples and [`ANY_CLAIM`].
    pub(crate) fn validate_rule(catalog: &Catalog, collection: &Collection, condition: &Input) -> Result<(), ApiError> {
        compile(catalog, collection, condition, FilterOrigin::RuleTemplate).map(drop)
    }

    /// Whether a record matches a filter that follows no relations.
    pub fn matches_locally(&self, document: Document<'_>, id: DocumentId) -> bool {
        self.root.truth(&Scope::document(document, id), &Unresolved) == Truth::True
    }

    /// Makes `{ owner: { id: { eq } } }` compare the stored reference, without reading the owner, unless that may have expired.
    fn inline_references(&mut self, catalog: &Catalog) {
        for relation in &mut self.relations {
            if let Condition::Matches(inner) | Condition::Quantified(_, inner) = &mut relation.condition {
                inner.inline_references(catalog);
            }
        }
        inline(catalog, &mut self.root, &self.relations);
        if !self.root.follows_relations() {
            self.relations.clear();
        }
        // A caller's rules are kept long.
        self.relations.shrink_to_fit();
    }
}

fn compile(
    catalog: &Catalog,
    collection: &Collection,
    condition: &Input,
    source: FilterOrigin,
) -> Result<Filter, ApiError> {
    let filter = Compiler::new(catalog, EmptyConditions::Refused, &[]).of(source).filter(collection, condition)?;
    Ok(filter.expect("empty conditions are refused"))
}

/// A null reference makes the comparison unknown and the relation false, so nothing under a negation is rewritten.
fn inline(catalog: &Catalog, predicate: &mut Predicate, relations: &[Relation]) {
    match predicate {
        Predicate::All(parts) | Predicate::Any(parts) => {
            parts.iter_mut().for_each(|part| inline(catalog, part, relations))
        }
        Predicate::Related(number) if !catalog.may_expire(relations[*number].target) => {
            if let Relation {
                kind: RelationKind::Reference { field, .. }, condition: Condition::Matches(inner), ..
            } = &relations[*number]
                && let Predicate::Id { ids, among: true } = &inner.root
            {
                let test = Test::of(Operator::In(ids.iter().copied().map(Value::Uuid).collect()));
                *predicate = Predicate::Value { field: *field, test };
            }
        }
        _ => {}
    }
}
