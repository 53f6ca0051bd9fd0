//! `@preview`, which runs a mutation without committing it, and `ifPreview`, which commits only what a preview showed.
//! See docs/decisions/api.md#previews.
//!
//! Invariant: a preview has no effect outside its transaction, apart from lines in the function log.

use super::Request;
use super::effects::{Effects, Provisional};
use super::execution::Execution;
use super::mutate::Mutation;
use super::preview_json::Preview;
use super::response::Extensions;
use crate::database::access::authorize::Authorization;
use crate::database::functions::Reported;
use crate::execute::ResponseData;
use crate::plan::Plan;
use crate::write::Sequences;
use crate::{ApiError, Code, TransactionError};
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::mutant;

/// How far the clock of the rehearsal is ahead. A time differs, whether it is rounded to seconds or to any digit below.
const REHEARSAL_AHEAD_MICROS: i64 = 1_111_111;

/// Refuses a preview that the caller may not have, and a token that can have no effect.
pub(super) fn check(plan: &Plan, request: &Request, caller: &Authorization) -> Result<(), ApiError> {
    let has_token = request.if_preview.is_some();
    // Others could read what only a write reveals, or try one until its outcome suits them, and leave no trace.
    if (plan.is_preview || has_token) && !caller.has_diagnostics() {
        let message = "Only admins may preview a mutation. For a preview under a user's rules, send Vivarium-As.";
        return Err(ApiError::new(Code::Forbidden, message));
    }
    if has_token && plan.is_action {
        return Err(ApiError::new(Code::BadUserInput, "An action has no preview: leave out extensions.ifPreview."));
    }
    if has_token && (plan.is_preview || !plan.mutation) {
        let message = "extensions.ifPreview is a condition of a commit: send it with the mutation, without @preview.";
        return Err(ApiError::new(Code::BadUserInput, message));
    }
    Ok(())
}

impl Mutation<'_> {
    /// Runs the mutation twice at one snapshot. Values that differ between the runs come from the clock, from chance or
    /// from a sequence, so the commit will decide them. The second run's writes stay in `transaction`, for its checks.
    pub(super) async fn preview(
        &self,
        transaction: &mut Transaction,
    ) -> Result<(ResponseData, Extensions), TransactionError> {
        let mut rehearsal = self.execution();
        let sequences = self.trial_sequences(&rehearsal.sequences, transaction).await?;
        rehearsal.sequences = sequences.clone();
        rehearsal.now_micros = rehearsal.now_micros.saturating_add(REHEARSAL_AHEAD_MICROS);
        let subtransaction = transaction.begin_subtransaction();
        self.execute(&mut rehearsal, transaction).await?;
        let rehearsed = self.effects_with_triggers(&mut rehearsal, transaction).await?.into_facts();
        transaction.undo(subtransaction);
        drop(rehearsal);

        let mut execution = self.execution();
        execution.sequences = sequences;
        let (mut answer, _) = self.execute(&mut execution, transaction).await?;
        let own = match self.fires_triggers() {
            true => Some(Effects::read(self.database, &self.ready.caller, transaction).await?.into_facts()),
            false => None,
        };
        let effects = self.effects_with_triggers(&mut execution, transaction).await?;
        transaction.check_size()?;
        effects.warnings.iter().for_each(|warning| answer.warn(warning.clone()));
        let preview = Preview { effects: &effects, rehearsed: &rehearsed, own: own.as_ref() }.to_json();
        Ok((answer, Extensions { preview: Some(preview), ..self.ready.extensions(self.request) }))
    }

    /// Fires the triggers of a mutation that has run, and fails unless all writes are those of the token's preview.
    pub(super) async fn compare_with_preview(
        &self,
        token: &str,
        execution: &mut Execution<'_>,
        transaction: &mut Transaction,
    ) -> Result<(), TransactionError> {
        let effects = self.effects_with_triggers(execution, transaction).await?;
        if effects.token(&Provisional::of_token(token)) == token {
            return Ok(());
        }
        let message = "The mutation would now write something else than its preview showed. Nothing was written: \
                       preview it again.";
        Err(ApiError::new(Code::PreconditionFailed, message).with("inputPath", vec!["ifPreview"]).into())
    }

    fn fires_triggers(&self) -> bool {
        !self.ready.plan.skips_triggers && !self.ready.caller.schema.catalog.logic.triggers.is_empty()
    }

    async fn effects_with_triggers(
        &self,
        execution: &mut Execution<'_>,
        transaction: &mut Transaction,
    ) -> Result<Effects<'_>, TransactionError> {
        if self.fires_triggers() && !(self.ready.plan.is_preview && mutant("preview-omits-triggers")) {
            execution.fire_triggers(transaction, Reported::default()).await?;
        }
        Effects::read(self.database, &self.ready.caller, transaction).await
    }

    /// Sequences that count on from the stored numbers, and reserve none.
    async fn trial_sequences(
        &self,
        real: &Sequences,
        transaction: &mut Transaction,
    ) -> Result<Sequences, TransactionError> {
        let catalog = &self.ready.caller.schema.catalog;
        let fields = catalog.collections.iter().flat_map(|each| each.fields.iter().map(move |field| (each.id, field)));
        let numbered = fields.filter(|(_, field)| field.auto_increment.is_some());
        let numbered = numbered.map(|(collection, field)| (collection, field.id)).collect();
        Ok(real.with_uncommitted(transaction, catalog.version, numbered).await?)
    }
}
