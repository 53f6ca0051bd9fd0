//! Finds the intermediate schemas through which a database passes. It reads no data.
//!
//! A waypoint is an old snapshot, whose rules may have been revoked since, so it is never served as it stands. *Online*,
//! the database keeps its own text and gains what the waypoint adds. If a waypoint renames or converts something that
//! the database has, or `mismatch` finds another reason, the database goes *offline*, and takes each waypoint whole.

use super::MigrationSource;
use super::mismatch::{OnlineRun, deploy_first};
use super::step::Step;
use crate::catalog::{Catalog, Field, FieldKind, Module};
use crate::database::schema_change::{Error, transition};
use crate::plan::Limits;
use crate::sdl::waypoint::{self, Declaration, Widening};
use crate::sdl::{self, Exemption, SchemaError};
use crate::{api, did_you_mean};
use std::collections::BTreeMap;
use vivarium_catalog::reinstate::Object;

type Declarations = BTreeMap<String, Declaration>;

/// A pending migration whose files have compiled.
pub(super) struct Waypoint<'s> {
    pub(super) source: &'s MigrationSource,
    /// As a new database would have it.
    catalog: Catalog,
    pub(super) module: Option<Module>,
    /// The collections that the module has a function for, in the order of the text.
    pub(super) exports: Vec<String>,
}

/// The way of one database.
pub(super) struct Route {
    /// One for each waypoint.
    pub(super) stops: Vec<Catalog>,
    pub(super) is_offline: bool,
    /// If the database is still online and must not stay so: the migration that causes it, and the reason with its remedy.
    pub(super) downtime: Option<(String, String)>,
}

impl<'s> Waypoint<'s> {
    pub(super) async fn compile(source: &'s MigrationSource, limits: &Limits) -> Result<Waypoint<'s>, Error> {
        let name = &source.name;
        let Some(text) = &source.sdl else {
            return Err(Error::Refused(format!(
                "The migration {name} has come without its schema. Run the command again."
            )));
        };
        let catalog = sdl::declare_stored(text).map_err(|errors| invalid(name, &errors))?;

        let checked = match &source.module {
            Some(module) => module.check(limits).await,
            None => Ok(None),
        };
        let module = checked
            .map_err(|error| Error::Refused(format!("The migration {name} does not load: {}", error.message)))?;
        let functions = module.as_ref().map_or(&[][..], |module| &module.exports);
        let names = || catalog.collections.iter().map(|collection| collection.name.as_str());
        if let Some(export) = functions.iter().find(|export| catalog.collection_named(export).is_none()) {
            return Err(Error::Refused(format!(
                "The migration {name} exports {export}, but its schema has no such collection. Name each export after \
                 the collection whose records it gets.{}",
                did_you_mean(export, names())
            )));
        }

        let exports = names().filter(|name| functions.iter().any(|export| export == name)).map(str::to_owned).collect();
        Ok(Waypoint { source, catalog, module, exports })
    }

    /// The successor of `previous` that has this text.
    fn stop(&self, previous: &Catalog, text: &str) -> Result<Catalog, Vec<SchemaError>> {
        let run = previous.migrations.run.as_deref().cloned().unwrap_or_default();
        let step = Step { from: previous.migrations.clone(), done: previous.migrations.done.clone(), run: Some(run) };
        Ok(step.record(previous, sdl::declare_exempt(&waypoint::intermediate(text), Some(previous), Exemption::All)?))
    }

    /// The error is the reason why there is none, which continues "it".
    fn online_stop(&self, previous: &Catalog, head: &Catalog) -> Result<Catalog, String> {
        let stop = self.widened_stop(previous).map_err(|reason| deploy_first(&reason))?;
        let Some(module) = &self.module else { return Ok(stop) };
        let mismatch = OnlineRun::new(&stop, &self.catalog, head, &module.text).mismatch(&self.exports);
        mismatch.map_or(Ok(stop), Err)
    }

    fn widened_stop(&self, previous: &Catalog) -> Result<Catalog, String> {
        let unfit = |errors: Vec<SchemaError>| {
            format!("cannot be added to the served schema ({})", errors[0].message.trim_end_matches('.'))
        };
        let check =
            |next: &Catalog| reshaped(previous, next).map_or(Ok(()), |it| Err(format!("renames or converts {it}")));
        check(&sdl::declare_exempt(&self.catalog.sdl, Some(previous), Exemption::All).map_err(unfit)?)?;

        let text = waypoint::widened(previous, &self.catalog, Widening::Online).map_err(unfit)?;
        let stop = self.stop(previous, &text).map_err(unfit)?;
        check(&stop).map(|()| stop)
    }

    /// Refuses the operations of its module that `stop` would reject.
    fn check_operations(&self, stop: &Catalog) -> Result<(), Error> {
        let Some(module) = &self.module else { return Ok(()) };
        let Err(errors) = api::typescript(&stop.for_migration(None), Some(&module.text)) else { return Ok(()) };
        let line = |error: &SchemaError| format!("\n{}: {}", module.locate(error.line, error.column), error.message);
        let lines = String::from_iter(errors.iter().map(line));
        Err(Error::Refused(format!(
            "Nothing was applied: the migration {} has an invalid operation.{lines}",
            self.source.name
        )))
    }
}

impl Route {
    pub(super) fn find(current: &Catalog, waypoints: &[Waypoint<'_>], head: &str) -> Result<Route, Error> {
        let texts = waypoints.iter().map(|each| each.catalog.sdl.as_str()).chain([head]);
        let declared = Vec::from_iter(texts.map(waypoint::declarations));
        // The plan reports the errors of the head.
        let head = sdl::declare_stored(head).unwrap_or_default();

        let mut route = Route { stops: Vec::new(), is_offline: current.migrations.is_offline(), downtime: None };
        while let Some(each) = waypoints.get(route.stops.len()) {
            let at = route.stops.len();
            let name = &each.source.name;
            let previous = route.stops.last().map_or_else(|| current.clone(), settled);
            check_renames(name, &waypoint::declarations(&previous.sdl), &declared[at], &declared[at + 1..])?;

            if route.is_offline {
                check_agreed(name, &waypoint::declarations(&current.sdl), &declared[at], &declared[at + 1..])?;
                let finished = at.checked_sub(1).map(|before| waypoints[before].source.name.clone());
                let migrated = finished.or_else(|| waypoint::migrated_to(&current.sdl));
                let text = waypoint::without_logic(&each.catalog.sdl);
                let text = text.and_then(|text| waypoint::with_migrated(&text, migrated.as_deref()));
                let stop = text.and_then(|text| each.stop(&previous, &text));
                route.stops.push(stop.map_err(|errors| does_not_follow(name, &errors))?);
                continue;
            }
            match each.online_stop(&previous, &head) {
                Ok(stop) => route.stops.push(stop),
                Err(reason) => {
                    route = Route { stops: Vec::new(), is_offline: true, downtime: Some((name.clone(), reason)) }
                }
            }
        }

        waypoints.iter().zip(&route.stops).try_for_each(|(each, stop)| each.check_operations(stop))?;
        Ok(route)
    }
}

/// A catalog as it is once its schema change has ended.
pub(super) fn settled(catalog: &Catalog) -> Catalog {
    Catalog { conversions: Vec::new(), ..transition::ready(catalog.clone()) }
}

/// The first part of `previous` that `next` has under another name or in another form.
fn reshaped(previous: &Catalog, next: &Catalog) -> Option<String> {
    for old in Object::all(previous) {
        let Some(new) = Object::of(next, old.owner) else { continue };
        if old.name != new.name {
            return Some(old.name.to_owned());
        }
        let is_reshaped = |field: &&Field| match new.field(field.id) {
            Some(kept) => {
                kept.name != field.name || matches!(kept.kind, FieldKind::Scalar(_)) && kept.kind != field.kind
            }
            None => {
                new.fields.iter().any(|each| each.name == field.name)
                    || next.conversions.iter().any(|conversion| conversion.reads(old.owner, field.id))
            }
        };
        if let Some(field) = old.fields.iter().find(is_reshaped) {
            return Some(old.coordinate(field));
        }
    }

    for old in &previous.enums {
        let Some(new) = next.enum_type(old.id) else { continue };
        let has_renamed_value =
            old.values.iter().any(|it| new.value(it.number).is_some_and(|kept| kept.name != it.name));
        if old.name != new.name || has_renamed_value {
            return Some(old.name.clone());
        }
    }
    (!next.conversions.is_empty()).then(|| "a relation".to_owned())
}

/// Refuses a waypoint that would bring the source of an applied rename back, empty. A later schema's `@rename` would
/// then replace the real data with it.
fn check_renames(name: &str, database: &Declarations, own: &Declarations, later: &[Declarations]) -> Result<(), Error> {
    let has_plain = |declared: &Declarations, at: &str| declared.get(at).is_some_and(|it| it.computed.is_none());
    for (target, declaration) in later.iter().flatten() {
        let Some(source) = &declaration.source else { continue };
        if has_plain(own, source)
            && !has_plain(own, target)
            && has_plain(database, target)
            && !has_plain(database, source)
        {
            return Err(Error::Refused(format!(
                "Nothing was applied: the schema of the migration {name} still has {source}, which this database has \
                 renamed to {target}. It predates a merge. Make the same rename in its schema.graphql and in its code."
            )));
        }
    }
    Ok(())
}

/// Refuses a waypoint that would remove or convert something on which the database and the head agree.
fn check_agreed(name: &str, database: &Declarations, own: &Declarations, later: &[Declarations]) -> Result<(), Error> {
    let head = later.last().expect("the head follows every waypoint");
    let is_like = |other: &Declaration, it: &Declaration| other.computed.is_none() && other.field_type == it.field_type;
    let mut lines = String::new();
    for (coordinate, declaration) in database.iter().filter(|(_, each)| each.computed.is_none()) {
        let is_agreed = head.get(coordinate).is_some_and(|it| is_like(it, declaration));
        let is_kept = own.get(coordinate).is_some_and(|it| is_like(it, declaration));
        // A later schema fills the name again, from something that the waypoint has.
        let mut sources = later.iter().filter_map(|declared| declared.get(coordinate)?.source.as_ref());
        let is_replaced = sources.any(|source| own.contains_key(source));
        let has_owner = coordinate.split_once('.').is_none_or(|(owner, _)| own.contains_key(owner));
        if is_agreed && !is_kept && !is_replaced && has_owner {
            lines += format!("\n  {coordinate} {}", declaration.field_type).trim_end();
        }
    }

    if lines.is_empty() {
        return Ok(());
    }
    Err(Error::Refused(format!(
        "Nothing was applied: the schema of the migration {name} would remove or convert data that both the database and \
         schema.graphql have. It predates a merge. Copy these declarations into its schema.graphql:{lines}"
    )))
}

fn invalid(name: &str, errors: &[SchemaError]) -> Error {
    let lines = String::from_iter(errors.iter().map(|error| format!("\nmigrations/{name}/schema.graphql:{error}")));
    Error::Refused(format!("Nothing was applied: the schema of the migration {name} is invalid.{lines}"))
}

/// The errors are those of a text that was printed anew, so their lines mean nothing to the caller.
fn does_not_follow(name: &str, errors: &[SchemaError]) -> Error {
    let lines = String::from_iter(errors.iter().map(|error| format!("\n{}", error.message)));
    Error::Refused(format!(
        "Nothing was applied: the schema of the migration {name} cannot follow the database's.{lines}"
    ))
}
