//! DDL can need several steps, each a text of the SDL. They are grouped into stages, which have at most one backfill.
//! Nearly all DDL is one stage, so no schema in between is ever served.
//!
//! Invariant: the commit that ends a stage begins the next, and only the first can fail on a record.

use super::catalog_store::{Build, PendingChange};
use super::runner::CatalogSwitch;
use super::{Error, access, transition};
use crate::sdl::{Exemption, SchemaError};
use crate::{Catalog, sdl};
use vivarium_consensus::{Node, Transaction};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::mutant;

/// The steps that one commit applies, after their backfill if they have one.
pub(super) struct Stage<'t> {
    /// The catalog to which the records are migrated.
    pub(super) target: Catalog,
    /// The steps after it.
    pub(super) later: &'t [String],
}

impl<'t> Stage<'t> {
    /// The stage that begins with the step from `previous` to `target`. It reaches to the first step with a backfill.
    pub(super) fn first(previous: &Catalog, target: Catalog, later: &'t [String]) -> Result<Stage<'t>, Error> {
        let mut stage = Stage { target, later };
        while let Some((text, later)) = stage.later.split_first() {
            if transition::needs_backfill(previous, &stage.target) {
                break;
            }
            let next = declare_step(text, &stage.target).map_err(Error::Schema)?;
            // A conversion may read the keys and labels that the steps before it have declared.
            if !next.conversions.is_empty() {
                break;
            }
            stage = Stage { target: Catalog { version: previous.version + 1, ..next }, later };
        }
        Ok(stage)
    }

    /// The catalog that the last stage applies.
    pub(super) fn last(&self) -> Result<Catalog, Error> {
        let (mut applied, mut next) = end(&self.target, self.later).map_err(Error::Schema)?;
        while let Some(stage) = next {
            (applied, next) = end(&stage.target, stage.later).map_err(Error::Schema)?;
        }
        Ok(applied)
    }

    /// As [`Stage::last`]. Refuses the later steps as the first would be.
    pub(super) async fn check_later(
        &self,
        (node, database): (&Node, DatabaseId),
        transaction: &mut Transaction,
    ) -> Result<Catalog, Error> {
        let (mut applied, mut next) = end(&self.target, self.later).map_err(Error::Schema)?;
        if self.later.is_empty() {
            return Ok(applied);
        }
        loop {
            access::check_applicable((node, database), transaction, &applied).await?;
            let Some(stage) = next else { return Ok(applied) };
            access::check_applicable((node, database), transaction, &stage.target).await?;
            (applied, next) = end(&stage.target, stage.later).map_err(Error::Schema)?;
        }
    }
}

/// The commit that applies a stage whose records all fit its target.
pub(super) fn completed(pending: &PendingChange, build: &Build) -> Result<CatalogSwitch, Vec<SchemaError>> {
    let later = if mutant("schema-change-ends-after-its-backfill") { &[][..] } else { &build.later[..] };
    let (mut catalog, next) = end(&build.target, later)?;
    let mut pending = PendingChange { build: None, ..pending.clone() };
    pending.add_drops(&build.target, &catalog);
    if let Some(next) = next {
        pending.add_drops(&catalog, &next.target);
        let continuation = continuation(build, catalog, next);
        catalog = transition::transitional(continuation.migration());
        if let Some(pending) = &mut catalog.pending {
            pending.closed.clone_from(&continuation.must_be_empty);
        }
        pending.build = Some(continuation);
    }
    Ok(CatalogSwitch { catalog: Catalog { conversions: build.target.conversions.clone(), ..catalog }, pending })
}

/// The catalog after `target` and the steps that follow it without a backfill, and the stage of the next step.
fn end<'t>(target: &Catalog, mut later: &'t [String]) -> Result<(Catalog, Option<Stage<'t>>), Vec<SchemaError>> {
    let mut applied = Catalog { conversions: Vec::new(), ..transition::ready(target.clone()) };
    while let Some((text, rest)) = later.split_first() {
        let next = declare_step(text, &applied)?;
        if transition::needs_backfill(&applied, &next) {
            return Ok((applied, Some(Stage { target: next, later: rest })));
        }
        (applied, later) = (Catalog { version: target.version, ..next }, rest);
    }
    Ok((applied, None))
}

/// DDL has checked its steps before the change began, perhaps in an earlier release.
fn declare_step(text: &str, previous: &Catalog) -> Result<Catalog, Vec<SchemaError>> {
    sdl::declare_exempt(text, Some(previous), Exemption::All)
}

/// The backfill of the stage after `build`. DDL takes the collections that it has created for empty.
fn continuation(build: &Build, previous: Catalog, next: Stage<'_>) -> Build {
    let created = transition::dropped_collections(&previous, &build.previous);
    Build {
        must_be_empty: [build.must_be_empty.clone(), created].concat(),
        later: next.later.to_vec(),
        is_continuation: true,
        ..Build::between(previous, next.target, &build.actor)
    }
}
