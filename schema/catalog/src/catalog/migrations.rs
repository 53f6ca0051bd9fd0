//! The data migrations that a database has run, and the state of those that it is running.

use super::{Catalog, Field, FieldKind, Logic, Module, Operations, Owner, TypeId};
use crate::reinstate::Object;
use crate::{ApiError, Code, api, sdl};
use serde::{Deserialize, Serialize};
use vivarium_storage::{CollectionId, FieldId, IndexId};

/// What a catalog knows of data migrations.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Migrations {
    /// The first entry also stands for all migrations with a lower number.
    pub done: Vec<DoneMigration>,
    /// Set while the schema is an intermediate one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<Box<MigrationRun>>,
}

/// A migration that has run, or that a new database did not need.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DoneMigration {
    /// Its folder: "0001-schedules".
    pub name: String,
    /// The digest of its code. `None` if a new database got the schema without the folder.
    pub digest: Option<String>,
}

/// The way from a database's own schema to the next one, across its pending migrations.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MigrationRun {
    /// Only admins are served.
    pub is_offline: bool,
    /// The run has paused the job queue, and its end resumes it.
    pub holds_jobs: bool,
    /// What the intermediate schemas have added.
    pub additions: Additions,
    /// The functions that run in every write of their records, in this order.
    pub active: Vec<ActiveMigration>,
    /// The last of those functions has not reached all existing records yet.
    pub is_scanning: bool,
}

/// A migration whose functions run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ActiveMigration {
    /// Its folder.
    pub name: String,
    /// Its code, with one export for each collection.
    pub module: Module,
    /// The collections whose export runs so far, in order.
    pub collections: Vec<CollectionId>,
}

/// The parts of a schema that did not exist before a run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Additions {
    /// Collections and embedded types.
    pub objects: Vec<Owner>,
    /// Enums.
    pub enums: Vec<TypeId>,
    /// The fields of the other types.
    pub fields: Vec<(Owner, FieldId)>,
    /// The values of the other enums.
    pub values: Vec<(TypeId, i64)>,
    /// Declared indexes.
    pub indexes: Vec<IndexId>,
}

/// The number and the identity of a migration's folder: 1 and "schedules" for "0001-schedules".
pub fn split_migration_name(name: &str) -> Option<(u32, &str)> {
    let (digits, identity) = name.split_once('-')?;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
    let is_valid = digits.len() == 4 && digits.bytes().all(|digit| digit.is_ascii_digit());
    let number = digits.parse::<u32>().ok().filter(|number| is_valid && *number > 0)?;
    (!identity.is_empty() && identity.chars().all(is_plain)).then_some((number, identity))
}

/// Checks the names of a project's migrations, which are sorted, against the `@migrated` of its schema.
///
/// # Errors
/// A message with the remedy.
pub fn check_migration_names(names: &[&str], declared: Option<&str>) -> Result<(), String> {
    let mut earlier: Vec<(u32, &str)> = Vec::new();
    for (at, name) in names.iter().enumerate() {
        let Some((number, identity)) = split_migration_name(name) else {
            return Err(format!("{name:?} is not the name of a migration, such as 0001-schedules. Rename it."));
        };
        if earlier.iter().any(|(_, other)| *other == identity) {
            return Err(format!("Two migrations are called {identity}. Rename the one that has not run anywhere."));
        }
        if let Some((last, _)) = earlier.last().filter(|(last, _)| last + 1 != number) {
            let problem = if *last == number { "have the same number" } else { "are not numbered consecutively" };
            return Err(format!(
                "The migrations {} and {name} {problem}. Restore a missing directory, or renumber the directories and \
                 update @migrated. A database recognizes a migration by its name without the number.",
                names[at - 1]
            ));
        }
        earlier.push((number, identity));
    }

    match names.last() {
        Some(last) if declared != Some(*last) => Err(format!(
            "The last migration is {last}, but the schema has {}. Restore a missing directory, or write: extend schema \
             @migrated(to: \"{last}\")",
            declared.map_or_else(|| "no @migrated".to_owned(), |name| format!("@migrated(to: {name:?})"))
        )),
        _ => Ok(()),
    }
}

impl Migrations {
    /// Whether the database has nothing to do with migrations.
    pub fn is_empty(&self) -> bool {
        self.done.is_empty() && self.run.is_none()
    }

    /// The entry of a migration, whatever its number was.
    pub fn find(&self, name: &str) -> Option<&DoneMigration> {
        let (_, identity) = split_migration_name(name)?;
        self.done.iter().find(|done| split_migration_name(&done.name).is_some_and(|(_, it)| it == identity))
    }

    /// The migrations whose functions run.
    pub fn active(&self) -> &[ActiveMigration] {
        self.run.as_ref().map_or(&[][..], |run| &run.active)
    }

    /// Whether a run has paused the job queue.
    pub fn holds_jobs(&self) -> bool {
        self.run.as_ref().is_some_and(|run| run.holds_jobs)
    }

    /// Whether only admins are served.
    pub fn is_offline(&self) -> bool {
        self.run.as_ref().is_some_and(|run| run.is_offline)
    }

    /// For any other caller.
    ///
    /// # Errors
    /// `UNAVAILABLE` while the database is offline.
    pub fn check_online(&self) -> Result<(), ApiError> {
        if self.is_offline() {
            return Err(ApiError::new(Code::Unavailable, "The database is being migrated. Try again later."));
        }
        Ok(())
    }

    /// The state under the next text. No function stays active, because that text may not fit it.
    pub fn carried_to(&self, text: &str) -> Migrations {
        let done = if text.contains("@migrated") { self.done.clone() } else { Vec::new() };
        let mut run = self.run.clone().filter(|_| sdl::waypoint::is_intermediate(text));
        run.iter_mut().for_each(|run| run.switch_off());
        Migrations { done, run }
    }
}

impl MigrationRun {
    /// Stops all functions. The next run scans their records from the start.
    pub fn switch_off(&mut self) {
        self.active.clear();
        self.is_scanning = false;
    }
}

impl Additions {
    /// Notes what `next` has, and does not take from `previous` by a rename or a conversion.
    pub fn note(&mut self, previous: &Catalog, next: &Catalog) {
        for object in Object::all(next) {
            if Object::of(previous, object.owner).is_none() {
                self.objects.push(object.owner);
                continue;
            }
            let known = fields_of(previous, object.owner);
            let is_new = |field: &&Field| {
                let is_converted = next.converted_from(object.owner, field.id).is_some()
                    || field.relation().is_some() && !next.conversions.is_empty();
                !is_converted && known.iter().all(|old| old.id != field.id && old.name != field.name)
            };
            let added = fields_of(next, object.owner).into_iter().filter(is_new);
            self.fields.extend(added.map(|field| (object.owner, field.id)));
        }

        for each in &next.enums {
            let Some(known) = previous.enum_type(each.id) else {
                self.enums.push(each.id);
                continue;
            };
            let added = each.values.iter().filter(|value| known.value(value.number).is_none());
            self.values.extend(added.map(|value| (each.id, value.number)));
        }

        for collection in &next.collections {
            let known = previous.collection(collection.id).map_or(&[][..], |known| &known.indexes);
            let declared = collection.indexes.iter().filter(|index| !index.relation);
            let added = declared.filter(|index| known.iter().all(|old| old.id != index.id && old.name != index.name));
            self.indexes.extend(added.map(|index| index.id));
        }
    }

    /// The schema coordinates in `catalog` of the added types, fields and enum values, and of the members of those types.
    pub fn coordinates(&self, catalog: &Catalog) -> Vec<String> {
        let mut coordinates = Vec::new();
        for object in Object::all(catalog) {
            let is_added = self.objects.contains(&object.owner);
            coordinates.extend(is_added.then(|| object.name.to_owned()));
            let fields = fields_of(catalog, object.owner).into_iter();
            let added = fields.filter(|field| is_added || self.fields.contains(&(object.owner, field.id)));
            coordinates.extend(added.map(|field| object.coordinate(field)));
        }

        for each in &catalog.enums {
            let is_added = self.enums.contains(&each.id);
            coordinates.extend(is_added.then(|| each.name.clone()));
            let added = each.values.iter().filter(|value| is_added || self.values.contains(&(each.id, value.number)));
            coordinates.extend(added.map(|value| format!("{}.{}", each.name, value.name)));
        }
        coordinates
    }

    /// Removes the fields and indexes from the API of a set of roles. No rule can close a member of an embedded type,
    /// or one side of a relation.
    fn hide(&self, catalog: &mut Catalog) {
        let hide = |owner: Owner, field: &mut Field| {
            if self.fields.contains(&(owner, field.id)) {
                field.hidden = true;
                field.read_only = true;
                field.restrictions.opaque = true;
                field.restrictions.no_create = true;
                field.restrictions.no_update = true;
            } else if let FieldKind::ToOne { target, inverse, .. } | FieldKind::ManyToMany { target, inverse, .. } =
                &mut field.kind
            {
                // The names of nested inputs depend on the inverse.
                inverse.take_if(|id| self.fields.contains(&(Owner::Collection(*target), *id)));
            }
        };
        for collection in &mut catalog.collections {
            let owner = Owner::Collection(collection.id);
            collection.fields.iter_mut().chain(&mut collection.derived).for_each(|field| hide(owner, field));
            collection.indexes.iter_mut().for_each(|index| index.ready &= !self.indexes.contains(&index.id));
        }
        for embedded in &mut catalog.embedded {
            let owner = Owner::Embedded(embedded.id);
            embedded.fields.iter_mut().for_each(|field| hide(owner, field));
        }
    }
}

impl Catalog {
    /// Whether the database has yet to run a migration. One without a schema needs none.
    pub fn is_pending(&self, name: &str) -> bool {
        let number = |name: &str| split_migration_name(name).map(|(number, _)| number);
        let is_older = self.migrations.done.first().is_some_and(|first| number(name) < number(&first.name));
        self.version > 0 && !is_older && self.migrations.find(name).is_none()
    }

    /// Whether the schema or an active migration has the module of this digest.
    pub fn has_module(&self, digest: &str) -> bool {
        let of_migrations = self.migrations.active().iter().map(|active| &active.module);
        self.logic.module.iter().chain(of_migrations).any(|module| module.digest == digest)
    }

    /// For the catalog of a set of roles: hides what an online run has added.
    pub(crate) fn without_additions(mut self) -> Catalog {
        if let Some(mut run) = std::mem::take(&mut self.migrations).run.filter(|run| !run.is_offline) {
            run.additions.hide(&mut self);
            run.switch_off();
            self.migrations.run = Some(run);
        }
        self
    }

    /// Whether the API lists an enum value. Users cannot write one that a run has added, but read it where it is stored.
    pub(crate) fn offers_value(&self, enum_type: TypeId, number: i64) -> bool {
        let run = self.migrations.run.as_ref().filter(|_| self.is_restricted);
        run.is_none_or(|run| !run.additions.values.contains(&(enum_type, number)))
    }

    /// The catalog under which a migration's module runs. It stores records as this one does. Its API has all
    /// operations and fields and none of the app's functions, and its writes keep the values of `@updatedAt`.
    pub fn for_migration(&self, module: Option<Module>) -> Catalog {
        let logic = Logic { module, ..Logic::default() };
        let mut catalog = Catalog { logic, is_strict: false, migrations: Migrations::default(), ..self.clone() };
        for field in catalog.collections.iter_mut().flat_map(|collection| &mut collection.fields) {
            if std::mem::take(&mut field.updated_at) {
                field.default = Some(super::Default::Now);
            }
        }

        let mut open = catalog.clone();
        let unlock = |field: &mut Field| {
            field.hidden = false;
            field.read_only = false;
        };
        for collection in &mut open.collections {
            collection.fields.iter_mut().chain(&mut collection.derived).for_each(unlock);
            collection.operations = Operations {
                get: true,
                list: true,
                aggregate: true,
                create: true,
                update: true,
                upsert: true,
                delete: true,
                subscribe: false,
            };
        }
        let declared = open.embedded.iter_mut().filter(|embedded| embedded.id != super::FILE_TYPE);
        declared.flat_map(|embedded| &mut embedded.fields).for_each(unlock);

        // A schema may leave out an operation because it needs that name for something else.
        if api::clashes(&open).is_empty() { open } else { catalog }
    }
}

/// The fields of a type, with the derived ones.
fn fields_of(catalog: &Catalog, owner: Owner) -> Vec<&Field> {
    match owner {
        Owner::Collection(id) => catalog.collection(id).into_iter().flat_map(|each| each.all_fields()).collect(),
        Owner::Embedded(id) => catalog.embedded(id).into_iter().flat_map(|each| &each.fields).collect(),
    }
}
