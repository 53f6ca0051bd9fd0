//! Asks and answers the questions of a stand-in: does this condition with `$user.id` hold for this record?
//!
//! Invariant: an answer depends on the id of its record, and on none of its fields. So a write of the record does not make
//! subscribers answer again.

use super::filter_match::ascending;
use super::gate::Evaluation;
use super::stand_in::{Question, Questions};
use super::{Basis, BasisDigest, Policy, Record, StandIn, View};
use crate::access::substitute;
use crate::filter::{Filter, Predicate, RelationKind};
use crate::{ApiError, Code, Input, TransactionError};
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_storage::engine::Bytes;
use vivarium_storage::{Cell, CollectionId, DocumentBuilder, DocumentId};

type Answers = BTreeMap<DocumentId, bool>;

impl View<'_> {
    /// The digest of another result's basis, with the rules and the answers of this view's caller; `None` if it has none.
    pub(crate) fn digest_of<'f>(&'f mut self, basis: &'f Basis) -> Evaluation<'f, Option<BasisDigest>> {
        Box::pin(async move {
            let Some(policy) = self.policy else { return Ok(None) };
            let mut answered = Questions::new();
            for (key, question) in &basis.questions {
                let ids = Vec::from_iter(question.answers.keys().copied());
                let Some(answers) = self.answer(policy, question, &ids).await? else { return Ok(None) };
                answered.insert(*key, Question { answers, condition: question.condition.clone(), ..*question });
            }
            Ok(Some(basis.digest_for(policy, &answered)))
        })
    }

    /// Whether a condition holds for each of the records, for the caller of the view's stand-in.
    pub(super) fn ask<'f>(
        &'f mut self,
        collection: CollectionId,
        condition: &'f Arc<Input>,
        ids: Vec<DocumentId>,
    ) -> Evaluation<'f, Answers> {
        Box::pin(async move {
            let mut ids = ascending(ids);
            let mut question = Question { collection, condition: condition.clone(), answers: Answers::new() };
            if ids.is_empty() {
                return Ok(question.answers);
            }
            let Some(stand_in) = self.stand_in.filter(|_| StandIn::can_note(ids.len())) else {
                return Err(self.stop_sharing());
            };
            stand_in.recall(&mut question, &ids);
            ids.retain(|id| !question.answers.contains_key(id));
            if !ids.is_empty() {
                let answers = self.answer(&stand_in.caller, &question, &ids).await?;
                question.answers.extend(answers.ok_or_else(|| self.stop_sharing())?);
            }
            if stand_in.note(&question) { Ok(question.answers) } else { Err(self.stop_sharing()) }
        })
    }

    /// Makes the stand-in give up. The error only ends its evaluation early, and reaches no caller.
    pub(super) fn stop_sharing(&self) -> TransactionError {
        if let Some(stand_in) = self.stand_in {
            stand_in.give_up();
        }
        ApiError::new(Code::Forbidden, "This evaluation cannot be shared.").into()
    }

    /// A caller's answers; `None` if it lacks a value, or if the condition needs more of a record than its id.
    async fn answer(
        &mut self,
        caller: &Policy,
        question: &Question,
        ids: &[DocumentId],
    ) -> Result<Option<Answers>, TransactionError> {
        let collection = self.collection(question.collection);
        let bound = substitute(&question.condition, &mut |name| caller.arguments().get(name).cloned().ok_or(())).ok();
        let filter = bound.and_then(|bound| Filter::of_rule(self.catalog, collection, &bound).ok());
        let Some(filter) = filter.filter(|filter| needs_only_id(filter, &filter.root)) else { return Ok(None) };
        let empty = DocumentBuilder::new().finish(self.catalog.version, None)?;
        let cell = Cell { version: self.version(), value: Bytes::from(empty.as_slice()) };
        let records = Vec::from_iter(ids.iter().map(|id| Record { id: *id, cell: cell.clone() }));
        let matches = self.evaluate(&filter, &records).await?;
        Ok(Some(ids.iter().copied().zip(matches).collect()))
    }
}

fn needs_only_id(filter: &Filter, predicate: &Predicate) -> bool {
    match predicate {
        Predicate::All(parts) | Predicate::Any(parts) => parts.iter().all(|part| needs_only_id(filter, part)),
        Predicate::Id { .. } => true,
        Predicate::Related(number) => matches!(
            filter.relations[*number].kind,
            RelationKind::Unique { .. } | RelationKind::Many { .. } | RelationKind::Links { .. }
        ),
        _ => false,
    }
}
