//! The two schema changes of a restore: the closed declarations before the copy, and the open ones after it.
//!
//! Both are ordinary schema changes. The schema history tells whether one has been applied.

use super::job::{Job, Part, Stage, cell_key};
use super::plan::{Plan, invalid};
use super::{Restores, current, refusal};
use crate::auth::Scope;
use crate::catalog::{Catalog, Owner};
use crate::database::schema_change::schema_version;
use crate::database::{ApplyOptions, Error};
use crate::sdl::{self, Exemption, redeclare::Form};
use crate::sequence::SequenceAt;
use crate::write::sequence_key;
use crate::{ApiError, Code, Session, TransactionError};
use std::sync::Arc;
use vivarium_catalog::reinstate::{FieldKey, absence_tests, counterpart_of, field_of};
use vivarium_storage::Space;
use vivarium_storage::runtime::mutant;

/// How often the open declarations are decided anew, because a concurrent write left a required field empty.
const REFUSALS_MAX: u32 = 3;

/// What a schema change of a job begins with.
struct Start {
    plan: Plan,
    today: Arc<Catalog>,
    actor: String,
}

impl Restores<'_> {
    /// Adds the closed declarations. If they are refused, the job is deleted.
    pub(super) async fn declare_closed(self, session: &Session, job: &Job) -> Result<Job, TransactionError> {
        let Start { plan, actor, .. } = self.start(session).await?;
        if plan.selection.has_declarations() {
            let form = if mutant("restore-opens-before-its-data") { Form::Open(&[]) } else { Form::Closed };
            let text = plan.text(form).map_err(|errors| invalid(&errors))?;
            let options = ApplyOptions {
                expected_version: Some(plan.before.version),
                dropped: Some(Box::new(plan.dropped.clone())),
                actor,
                ..ApplyOptions::default()
            };
            if let Err(error) = self.apply_once(&text, options).await? {
                self.delete_job(session, job).await?;
                return Err(match error {
                    Error::Schema(errors) => invalid(&errors),
                    Error::VersionMismatch { .. } => {
                        refusal(Code::PreconditionFailed, "The schema has just changed: try again.")
                    }
                    error => refusal(Code::BadUserInput, &format!("The schema change was rejected: {error}")),
                });
            }
        }
        self.update_job(session, job, &|job| job.stage = Stage::at_task(&plan, 0)).await
    }

    /// Finds the fields that stay optional, because a record has no value and there is no default.
    pub(super) async fn decide_required(self, session: &Session, job: &Job) -> Result<Job, TransactionError> {
        let Start { plan, today, .. } = self.start(session).await?;
        if !plan.selection.has_declarations() {
            return self.update_job(session, job, &|job| job.stage = Stage::Clean).await;
        }
        self.continue_sequences(&plan, &today).await?;
        if let Some(cause) = unmet_rule(job, &plan, &today) {
            return self.update_job(session, job, &|job| leave_closed(job, &plan, &cause)).await;
        }
        let required = plan.selection.required_fields(&plan.then);
        let mut optional = Vec::new();
        let is_undisturbed = today.version == plan.before.version + 1;
        if is_undisturbed && !required.is_empty() && !self.fits(&plan, &[]).await? {
            optional.clone_from(&required);
            for field in &required {
                let others = Vec::from_iter(optional.iter().copied().filter(|each| each != field));
                if self.fits(&plan, &others).await? {
                    optional = others;
                }
            }
        }
        self.update_job(session, job, &|job| job.stage = Stage::Open(optional.clone())).await
    }

    /// Applies the open declarations, unless someone else has changed the schema since the closed ones.
    pub(super) async fn declare_open(
        self,
        session: &Session,
        job: &Job,
        optional: &[FieldKey],
    ) -> Result<Job, TransactionError> {
        let Start { plan, today, actor } = self.start(session).await?;
        let options = ApplyOptions {
            expected_version: Some(plan.before.version + 1),
            accept: job.report.declared.clone(),
            exemption: Exemption::All,
            actor,
            ..ApplyOptions::default()
        };
        let mut notes = Vec::new();
        match self.apply_once(&open_text(&plan, &today, optional)?, options).await? {
            Ok(()) => {
                for (object, field) in optional.iter().filter_map(|key| counterpart_of(&plan.then, *key, &today)) {
                    notes.push(format!(
                        "{} was required, and is optional now: some records have no value. Give them one, then add \
                         the `!`.",
                        object.coordinate(field)
                    ));
                }
            }
            Err(Error::Refused(reason)) if job.refusals >= REFUSALS_MAX => {
                self.update_job(session, job, &|job| (job.stage, job.refusals) = (Stage::Decide, 0)).await?;
                let message =
                    format!("The data is back, but its declarations are still closed. {reason} Then run this again.");
                return Err(ApiError::new(Code::PreconditionFailed, message).into());
            }
            Err(Error::Refused(_)) => {
                return self
                    .update_job(session, job, &|job| (job.stage, job.refusals) = (Stage::Decide, job.refusals + 1))
                    .await;
            }
            Err(error) => {
                let cause = match error {
                    Error::VersionMismatch { .. } => "another client changed the schema meanwhile".to_owned(),
                    error => error.to_string(),
                };
                return self.update_job(session, job, &|job| leave_closed(job, &plan, &cause)).await;
            }
        }
        let finish = |job: &mut Job| {
            job.stage = Stage::Clean;
            job.report.notes.extend_from_slice(&notes);
        };
        self.update_job(session, job, &finish).await
    }

    async fn start(self, session: &Session) -> Result<Start, TransactionError> {
        let attempt = self.database.begin_admin_read(session, Scope::Database).await?;
        Ok(Start {
            plan: Plan::read(&attempt.transaction, self.database.id())?,
            today: attempt.catalog,
            actor: attempt.actor,
        })
    }

    /// Applies a schema after `options.expected_version`, unless this or another run has. The inner error is a refusal.
    async fn apply_once(self, text: &str, options: ApplyOptions) -> Result<Result<(), Error>, TransactionError> {
        let version = options.expected_version.unwrap_or_default() + 1;
        match self.database.apply_schema(text, options).await {
            Ok(_) => Ok(Ok(())),
            Err(Error::Consensus(error)) => Err(error.into()),
            Err(error) => {
                let mut attempt = self.database.begin_read().await?;
                let applied = schema_version(&mut attempt.transaction, self.database.id(), version).await?;
                Ok(if applied.is_some_and(|applied| applied.sdl == text) { Ok(()) } else { Err(error) })
            }
        }
    }

    /// Whether the records fit the open declarations with these fields optional.
    async fn fits(self, plan: &Plan, optional: &[FieldKey]) -> Result<bool, TransactionError> {
        let text = plan.text(Form::Open(optional)).map_err(|errors| invalid(&errors))?;
        let options = ApplyOptions { dry_run: true, exemption: Exemption::All, ..ApplyOptions::default() };
        match self.database.apply_schema(&text, options).await {
            Err(Error::Consensus(error)) => Err(error.into()),
            applied => Ok(applied.is_ok()),
        }
    }

    /// Starts the sequence of each field that is declared again after the last number of its predecessor.
    async fn continue_sequences(self, plan: &Plan, today: &Catalog) -> Result<(), TransactionError> {
        for key in &plan.selection.dropped_fields {
            let is_numbered = field_of(&plan.then, *key).is_some_and(|(_, field)| field.auto_increment.is_some());
            let (true, Owner::Collection(collection), Some((_, field))) =
                (is_numbered, key.0, counterpart_of(&plan.then, *key, today))
            else {
                continue;
            };
            let mut read = self.database.begin_read().await?;
            let cell = read.transaction.peek(&sequence_key(self.database.id(), collection, key.1))?;
            if let Some(next) = cell.and_then(|cell| cell.value.as_ref().try_into().ok()).map(i64::from_be_bytes) {
                let at = SequenceAt::of(today, collection, field);
                self.database.sequences().skip(&mut read.transaction, at, next.saturating_sub(1)).await?;
            }
        }
        Ok(())
    }

    async fn delete_job(self, session: &Session, seen: &Job) -> Result<(), TransactionError> {
        let deleted = self.database.transact(self.database.control_options().without_triggers(), |attempt| {
            Box::pin(async move {
                if current(attempt, session).await?.is_at(seen) {
                    attempt.audit("restore.cancel", &seen.report.names.join(", "))?;
                    for part in [Part::Job, Part::Plan] {
                        attempt.transaction.delete(Space::Meta, cell_key(self.database.id(), part, &[]));
                    }
                }
                Ok(())
            })
        });
        deleted.await
    }
}

/// Why a rule that is declared again would admit more callers than it did: it tests for records that were lost.
fn unmet_rule(job: &Job, plan: &Plan, today: &Catalog) -> Option<String> {
    let (then, losses) = (&plan.then, &job.report.losses);
    let unmet = absence_tests(then).into_iter().find(|test| {
        let has_lost = losses.iter().any(|loss| test.depends_on(&loss.coordinate, then, today));
        test.is_declared_by(&plan.selection) && (job.has_gaps || has_lost && !mutant("restore-opens-after-a-loss"))
    })?;
    Some(format!(
        "a rule tests that related records are absent ({}), and some are missing. Restore {} from a backup if they \
         still apply",
        unmet.coordinate(then),
        unmet.target.name
    ))
}

/// Ends a job without the open declarations.
fn leave_closed(job: &mut Job, plan: &Plan, cause: &str) {
    let note = format!(
        "{} stay closed and optional, because {cause}. Copy their declarations from schema version {}: see `vivarium \
         schema history`.",
        job.report.declared.join(", "),
        plan.then.version
    );
    job.report.fall_short(note);
    job.stage = Stage::Clean;
}

/// The text of the source's schema if that means the same, so that it matches the user's file again.
fn open_text(plan: &Plan, today: &Catalog, optional: &[FieldKey]) -> Result<String, TransactionError> {
    let text = plan.text(Form::Open(optional)).map_err(|errors| invalid(&errors))?;
    let meaning = |text: &str| {
        let declared = sdl::declare_exempt(text, Some(today), Exemption::All);
        declared.ok().map(|catalog| Catalog { sdl: String::new(), version: 0, ..catalog })
    };
    let is_same = meaning(&text).is_some_and(|catalog| Some(catalog) == meaning(&plan.then.sdl));
    Ok(if is_same { plan.then.sdl.clone() } else { text })
}
