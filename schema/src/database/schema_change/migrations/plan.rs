//! The plan of a command with pending migrations: all that changes on the way to the head, and the consent that it needs.
//!
//! Invariant: the plan omits only changes that no client can notice: those of what the run itself has added, and those of
//! the rules and functions of a database that is offline.

use super::Command;
use super::history::History;
use super::route::{Route, Waypoint, settled};
use crate::catalog::{Additions, Catalog, DoneMigration, Field, Logic, Module};
use crate::database::schema_change::{ApplyOptions, Change, Error, Safety, diff};
use crate::database::state::size;
use crate::sdl;
use std::collections::BTreeSet;
use vivarium_catalog::reinstate::{Object, field_of};

pub(super) struct Plan {
    pub(super) is_offline: bool,
    pub(super) stages: Vec<Stage>,
    /// The list of migrations under the head.
    pub(super) done: Vec<DoneMigration>,
    /// The coordinates at which the head may break something without consent.
    pub(super) exempt: Vec<String>,
    /// What the caller sees.
    pub(super) changes: Vec<Change>,
    /// The version of the head.
    pub(super) version: u32,
    /// The changes that need consent.
    gated: Vec<Change>,
}

/// One pending migration.
pub(super) struct Stage {
    pub(super) name: String,
    /// Its intermediate schema.
    pub(super) text: String,
    /// The list of migrations under that schema.
    pub(super) done: Vec<DoneMigration>,
    /// As [`Plan::exempt`].
    pub(super) exempt: Vec<String>,
    pub(super) module: Option<Module>,
    /// The collections that it runs on, in order.
    pub(super) exports: Vec<String>,
}

impl Plan {
    pub(super) async fn new(command: Command<'_>, current: &Catalog, history: History<'_>) -> Result<Plan, Error> {
        let mut waypoints = Vec::new();
        for source in history.pending {
            waypoints.push(Waypoint::compile(source, command.database.limits()).await?);
        }
        let Route { stops, is_offline, downtime } = Route::find(current, &waypoints, command.sdl)?;

        let mut plan = Plan {
            is_offline,
            stages: Vec::new(),
            done: history.done,
            exempt: Vec::new(),
            changes: history.issues.clone(),
            version: 0,
            gated: history.issues,
        };
        if let Some((name, reason)) = downtime.filter(|_| !command.options.accepts_lossless) {
            let description = format!("Takes the database offline until all migrations have run, because it {reason}.");
            plan.gated.push(Change::new(name.clone(), Safety::Breaking, description.clone()));
            plan.changes.push(Change::new(name, Safety::Breaking, description));
        }

        let mut previous = current.clone();
        let mut done = current.migrations.done.clone();
        for (waypoint, stop) in waypoints.into_iter().zip(stops) {
            let exempt = plan.add_stop(command, &previous, &stop).await?;
            let app = if is_offline { "The database is offline." } else { "The app keeps running." };
            let description = format!("{} {app}", describe_scans(command, &waypoint, &stop).await?);
            plan.changes.push(Change::new(waypoint.source.name.clone(), Safety::Migrate, description));
            previous = settled(&stop);

            let Waypoint { source, module, exports, .. } = waypoint;
            plan.stages.push(Stage {
                name: source.name.clone(),
                text: stop.sdl,
                done: done.clone(),
                exempt,
                module,
                exports,
            });
            // Offline, the next schema no longer fits this migration, so it can never run again.
            done.extend(is_offline.then(|| source.done()));
        }

        plan.add_head(command, current, &previous).await?;
        Ok(plan)
    }

    /// # Errors
    /// `Breaking`, with all changes that the caller has not accepted.
    pub(super) fn check_consent(&self, options: &ApplyOptions) -> Result<(), Error> {
        let is_open = |change: &&Change| !options.force && !options.accept.contains(&change.coordinate);
        let open = Vec::from_iter(self.gated.iter().filter(is_open).cloned());
        if open.is_empty() { Ok(()) } else { Err(Error::Breaking(open)) }
    }

    async fn add_stop(
        &mut self,
        command: Command<'_>,
        previous: &Catalog,
        stop: &Catalog,
    ) -> Result<Vec<String>, Error> {
        let without_logic = |catalog: &Catalog| Catalog { logic: Logic::default(), ..catalog.clone() };
        let mut step = StepPlan::new(command, &without_logic(previous), &without_logic(stop)).await?;
        step.shown
            .retain(|change| change.safety != Safety::Access && (change.coordinate != "schema" || is_breaking(change)));

        let all = describe(command, previous, stop).await?;
        Ok(self.add(step, &all))
    }

    async fn add_head(&mut self, command: Command<'_>, current: &Catalog, last: &Catalog) -> Result<(), Error> {
        let declare = |previous: &Catalog| {
            command.module.apply(sdl::declare_exempt(command.sdl, Some(previous), command.options.exemption), previous)
        };
        let head = declare(last).map_err(Error::Schema)?;
        self.version = head.version.max(last.version + 1);
        let mut step = StepPlan::new(command, last, &head).await?;

        // The clients' rules and functions are those from before the run, not those of the last waypoint.
        if let Some(direct) = self.is_offline.then(|| declare(current).ok()).flatten() {
            let is_of_clients =
                |change: &Change| change.safety == Safety::Access || is_breaking(change) && is_logic(current, change);
            let mut changes = describe(command, current, &direct).await?;
            changes.retain(is_of_clients);
            step.shown.retain(|change| change.safety != Safety::Access);
            step.shown.extend(changes);
        }

        let all = describe(command, last, &head).await?;
        self.exempt = self.add(step, &all);
        Ok(())
    }

    /// Returns the coordinates at which the step's own schema change, whose plan is `all`, needs no consent.
    fn add(&mut self, step: StepPlan, all: &[Change]) -> Vec<String> {
        let StepPlan { shown, added, lossy } = step;
        let breaking = Vec::from_iter(shown.iter().filter(|change| is_breaking(change)));
        let is_omitted = |change: &&Change| breaking.iter().all(|each| each.coordinate != change.coordinate);
        let omitted = all.iter().filter(|change| is_breaking(change)).filter(is_omitted);
        let exempt = omitted.map(|change| change.coordinate.clone()).chain(added).collect();

        let is_gated = |change: &&Change| lossy.as_ref().is_none_or(|lossy| lossy.contains(&change.coordinate));
        self.gated.extend(breaking.iter().copied().filter(is_gated).cloned());
        self.changes.extend(shown);
        exempt
    }
}

/// The plan of one schema change on the way.
struct StepPlan {
    shown: Vec<Change>,
    /// The coordinates of what the run has added before it.
    added: Vec<String>,
    /// If the caller accepts all that loses no value: the coordinates that lose one.
    lossy: Option<BTreeSet<String>>,
}

impl StepPlan {
    async fn new(command: Command<'_>, previous: &Catalog, next: &Catalog) -> Result<StepPlan, Error> {
        let none = Additions::default();
        let additions = previous.migrations.run.as_ref().map_or(&none, |run| &run.additions);
        let added = additions.coordinates(previous);

        let mut basis = previous.clone();
        for collection in &mut basis.collections {
            let kept = next.collection(collection.id).map_or(&[][..], |kept| &kept.indexes);
            collection
                .indexes
                .retain(|it| !additions.indexes.contains(&it.id) || kept.iter().any(|each| each.id == it.id));
        }
        let mut shown = describe(command, &basis, next).await?;
        shown.retain(|change| change.safety == Safety::Access || !added.contains(&change.coordinate));

        let mut lossy = None;
        if command.options.accepts_lossless {
            let database = command.database;
            let differences = diff::between(&basis, next);
            let mut found = diff::lossy_coordinates(database.node(), database.id(), &basis, next, &differences).await?;
            found.retain(|coordinate| !added.contains(coordinate));
            lossy = Some(found);
        }

        shown.extend(newly_required(additions, previous, next));
        shown.extend(removed_again(additions, previous, next));
        Ok(StepPlan { shown, added, lossy })
    }
}

async fn describe(command: Command<'_>, previous: &Catalog, next: &Catalog) -> Result<Vec<Change>, Error> {
    let database = command.database;
    let mut differences = diff::between(previous, next);
    differences.extend(diff::stranded_jobs((database.node(), database.id()), previous, next).await?);
    Ok(diff::describe(database.node(), database.id(), previous, next, &differences, None).await?)
}

async fn describe_scans(command: Command<'_>, waypoint: &Waypoint<'_>, stop: &Catalog) -> Result<String, Error> {
    let mut counts = Vec::new();
    for collection in waypoint.exports.iter().filter_map(|name| stop.collection_named(name)) {
        let size = size::records(command.database.node(), command.database.id(), collection.id).await?;
        counts.push(format!("{}{} {}", if size.whole { "" } else { "more than " }, size.rows, collection.name));
    }

    Ok(match counts.split_last() {
        None => "Runs no code.".to_owned(),
        Some((only, [])) => format!("Runs on {only} records."),
        Some((last, others)) => format!("Runs on {} and {last} records.", others.join(", ")),
    })
}

/// The added fields that clients must supply from `next` on.
fn newly_required(additions: &Additions, previous: &Catalog, next: &Catalog) -> Vec<Change> {
    let required = |(object, old): (Object<'_>, &Field)| {
        let kept = Object::of(next, object.owner)?;
        let new = kept.fields.iter().find(|field| field.name == old.name)?;
        let description = format!("Adds a required field. Clients that create {} records must supply it.", kept.name);
        let is_new = new.must_be_given() && !old.must_be_given();
        is_new.then(|| Change::new(kept.coordinate(new), Safety::Breaking, description))
    };
    additions.fields.iter().filter_map(|key| field_of(previous, *key)).filter_map(required).collect()
}

/// The added types and fields that `next` does not keep. They need no consent, but a forgotten `@rename` must be visible.
fn removed_again(additions: &Additions, previous: &Catalog, next: &Catalog) -> Vec<Change> {
    let mut coordinates = Vec::new();
    for object in Object::all(previous) {
        let is_added = additions.objects.contains(&object.owner);
        let Some(kept) = Object::of(next, object.owner) else {
            coordinates.extend(is_added.then(|| object.name.to_owned()));
            continue;
        };

        for field in object.fields {
            let is_kept = object.successor(field, kept).is_some()
                || next.conversions.iter().any(|conversion| conversion.reads(object.owner, field.id));
            if !is_kept && (is_added || additions.fields.contains(&(object.owner, field.id))) {
                coordinates.push(object.coordinate(field));
            }
        }
    }

    let description = "Removes it again, with the data that migrations have written to it.";
    coordinates.into_iter().map(|coordinate| Change::new(coordinate, Safety::Safe, description.to_owned())).collect()
}

fn is_breaking(change: &Change) -> bool {
    change.safety == Safety::Breaking
}

/// Whether a change is one of a function, its input or a hook.
fn is_logic(catalog: &Catalog, change: &Change) -> bool {
    let owner = change.coordinate.split('.').next().unwrap_or_default();
    ["Query", "Mutation", "hooks"].contains(&owner) || catalog.logic.inputs.iter().any(|input| input.name == owner)
}
