//! Compares a project's migrations with those that a database has run.

use super::MigrationSource;
use crate::catalog::{Catalog, DoneMigration, check_migration_names, split_migration_name};
use crate::database::schema_change::{Change, Error, Safety};
use crate::sdl::{self, waypoint};

/// Where a database stands.
pub(super) struct History<'s> {
    /// The migrations that it has yet to run, in order.
    pub(super) pending: Vec<&'s MigrationSource>,
    /// Where the two disagree. Each is accepted by the name of its migration.
    pub(super) issues: Vec<Change>,
    /// Its list once it has the head.
    pub(super) done: Vec<DoneMigration>,
}

impl<'s> History<'s> {
    /// `folder` is empty if the head has come without its migrations.
    pub(super) fn compare(current: &Catalog, head: &str, folder: &'s [MigrationSource]) -> Result<History<'s>, Error> {
        let declared = waypoint::migrated_to(head);
        if declared.is_none() {
            // The directive may be hidden by a syntax error.
            sdl::outline::Outline::parse(head).map_err(Error::Schema)?;
        }
        let Some(first) = folder.first() else { return History::without_folder(current, declared) };
        let names = Vec::from_iter(folder.iter().map(|source| source.name.as_str()));
        check_migration_names(&names, declared.as_deref()).map_err(Error::Refused)?;

        let recorded = &current.migrations.done;
        let reached = recorded.iter().map(|done| number(&done.name)).max().unwrap_or(0);
        let pending = Vec::from_iter(folder.iter().filter(|source| current.is_pending(&source.name)));
        if pending.len() == folder.len() && reached + 1 < number(&first.name) {
            return Err(Error::Refused(format!(
                "The database is older than the first migration, {}: it has not run migration {:04}. Apply an earlier \
                 commit that still has that directory first.",
                first.name,
                reached + 1
            )));
        }

        let mut issues = Vec::new();
        let mut done = Vec::new();
        for entry in recorded.iter().filter(|entry| names.iter().all(|name| identity(name) != identity(&entry.name))) {
            // The oldest folders may be deleted.
            if number(&entry.name) < number(&first.name) {
                done.push(entry.clone());
            } else {
                issues.push(missing(entry));
            }
        }
        issues.extend((0..folder.len()).filter_map(|at| issue(current, &folder[at], &folder[at + 1..])));
        done.extend(folder.iter().map(MigrationSource::done));
        Ok(History { pending, issues, done })
    }

    fn without_folder(current: &Catalog, declared: Option<String>) -> Result<History<'s>, Error> {
        let recorded = &current.migrations.done;
        let Some(name) = declared else {
            return Ok(History {
                pending: Vec::new(),
                issues: recorded.iter().map(missing).collect(),
                done: Vec::new(),
            });
        };
        check_migration_names(&[name.as_str()], Some(&name)).map_err(Error::Refused)?;
        if current.version == 0 {
            return Ok(History {
                pending: Vec::new(),
                issues: Vec::new(),
                done: vec![DoneMigration { name, digest: None }],
            });
        }

        let Some(at) = recorded.iter().position(|entry| identity(&entry.name) == identity(&name)) else {
            return Err(Error::Refused(format!(
                "Nothing was applied: the database has not run the migration {name}. Run `vivarium schema apply` with \
                 the directory that has schema.graphql and migrations/, or restart `vivarium dev`."
            )));
        };
        let (done, later) = recorded.split_at(at + 1);
        Ok(History { pending: Vec::new(), issues: later.iter().map(missing).collect(), done: done.to_vec() })
    }
}

impl MigrationSource {
    pub(super) fn done(&self) -> DoneMigration {
        DoneMigration { name: self.name.clone(), digest: Some(self.digest.clone()) }
    }
}

/// The migrations that a database forgets with a schema that has no `@migrated`.
pub(in crate::database::schema_change) fn forgotten(previous: &Catalog, next: &Catalog) -> Vec<Change> {
    previous.migrations.done.iter().filter(|_| next.migrations.done.is_empty()).map(missing).collect()
}

fn issue(current: &Catalog, source: &MigrationSource, later: &[MigrationSource]) -> Option<Change> {
    let description = match current.migrations.find(&source.name) {
        Some(DoneMigration { digest: Some(digest), .. }) if *digest != source.digest => {
            "Its code has changed since it ran on this database. Revert the edit, or accept it to record the new code \
             without running it."
                .to_owned()
        }
        None if current.is_pending(&source.name) => {
            let ran = later.iter().find(|each| current.migrations.find(&each.name).is_some())?;
            format!("It comes before {}, which has already run on this database. Accept it to run it late.", ran.name)
        }
        _ => return None,
    };
    Some(Change::new(source.name.clone(), Safety::Breaking, description))
}

fn missing(entry: &DoneMigration) -> Change {
    let description = "It has run on this database, but this schema does not have it. Switch to the branch that has it, \
                       or accept it to forget that it ran.";
    Change::new(entry.name.clone(), Safety::Breaking, description.to_owned())
}

fn number(name: &str) -> u32 {
    split_migration_name(name).map_or(0, |(number, _)| number)
}

fn identity(name: &str) -> &str {
    split_migration_name(name).map_or(name, |(_, identity)| identity)
}
