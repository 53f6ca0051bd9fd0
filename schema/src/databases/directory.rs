//! A node's copy of the registry, and the databases that it has open.
//!
//! Invariant: the copy is the registry of one version, and never goes back. Each live database but `main` has a slot.

use super::Hosted;
use super::alarm::{Alarm, Alarms};
use crate::Database;
use crate::database::lasting::Lasting;
use crate::database::lock::lock;
use crate::database::maintenance::agenda::Agenda;
use crate::database::registry::{self, DatabaseInfo, Entries, MAIN, MAIN_NAME, Quotas};
use crate::meta::Marker;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;
use vivarium_consensus::{Error, Node};
use vivarium_storage::runtime::{self, Instant, buggify_setting, sometimes};
use vivarium_storage::{DatabaseId, Snapshot, Version};

/// Up to so many databases, a node forgets nothing of those that are closed, and closes none before its time.
pub(super) const FEW_DATABASES: usize = 256;
/// Beyond those, one database may be open for so much of the memory budget. That is far more than a compiled API with
/// its plans, because the allocator keeps most of their peak after they have closed.
const BUDGET_BYTES_PER_DATABASE: usize = 32 << 20;
/// It bounds that peak on the largest machines.
const OPEN_MAX: usize = 1_024;

pub(super) struct Directory {
    /// That of the registry's marker.
    pub version: Version,
    pub entries: BTreeMap<DatabaseId, DatabaseInfo>,
    /// Dropped databases share names.
    names: BTreeMap<String, BTreeSet<DatabaseId>>,
    pub slots: BTreeMap<DatabaseId, Slot>,
    pub open: BTreeMap<DatabaseId, Open>,
    /// The new slots that nobody has looked at yet.
    pub added: Vec<DatabaseId>,
}

pub(super) struct Slot {
    pub lasting: Arc<Lasting>,
    pub survey: Option<Arc<Survey>>,
    /// Fires at the first write after the latest measurement for its byte quota.
    pub resized: Option<Alarm>,
    was_open: bool,
}

/// An agenda, which holds until its alarm fires.
pub(super) struct Survey {
    pub agenda: Agenda,
    pub alarm: Alarm,
}

pub(super) struct Open {
    pub database: Database,
    /// From then on it counts as idle.
    pub idle_at: Instant,
    /// It had work a moment ago, so until then nobody asks again.
    pub busy_until: Instant,
}

impl Default for Directory {
    fn default() -> Directory {
        Directory {
            version: Version(0),
            entries: [(MAIN, DatabaseInfo::new(MAIN, MAIN_NAME, 0, Quotas::default()))].into(),
            names: [(MAIN_NAME.to_owned(), [MAIN].into())].into(),
            slots: BTreeMap::new(),
            open: BTreeMap::new(),
            added: Vec::new(),
        }
    }
}

impl Directory {
    /// The databases of a name, dropped ones included.
    pub fn named(&self, name: &str) -> impl Iterator<Item = &DatabaseInfo> {
        self.names.get(name).into_iter().flatten().map(|id| &self.entries[id])
    }

    pub fn live(&self, name: &str) -> Option<&DatabaseInfo> {
        self.named(name).find(|info| info.is_live())
    }

    pub fn survey(&self, database: DatabaseId) -> Option<Arc<Survey>> {
        self.slots.get(&database)?.survey.clone()
    }

    /// The latest agendas of the closed databases.
    pub fn closed(&self) -> impl Iterator<Item = (DatabaseId, &Agenda)> {
        let closed = self.slots.iter().filter(|(id, _)| !self.open.contains_key(id));
        closed.filter_map(|(id, slot)| Some((*id, &slot.survey.as_ref()?.agenda)))
    }

    /// Takes out an open database, unless it is in use. The caller drops it, outside the lock.
    pub fn close(&mut self, database: DatabaseId) -> Option<Open> {
        let open = self.open.get(&database).filter(|open| open.database.is_unused())?;
        if self.entries.len() > FEW_DATABASES {
            open.database.lasting().log.shorten();
        }
        self.open.remove(&database)
    }

    fn changes(&self, snapshot: &Snapshot) -> Result<Entries, Error> {
        if let Some(changes) = registry::changes_since(snapshot, self.version)? {
            return Ok(changes);
        }
        let mut changes = Entries::from_iter(self.entries.keys().map(|id| (*id, None)));
        changes.extend(registry::all_in(snapshot)?.into_iter().map(|info| (info.id, Some(info))));
        changes.retain(|id, info| self.entries.get(id) != info.as_ref());
        Ok(changes)
    }

    fn replace(&mut self, id: DatabaseId, new: Option<DatabaseInfo>, node: &Node, unmeasured: &Alarms) {
        if let Some(old) = self.entries.remove(&id)
            && self.names.get_mut(&old.name).is_some_and(|ids| ids.remove(&id) && ids.is_empty())
        {
            self.names.remove(&old.name);
        }
        if let Some(info) = new.as_ref().filter(|info| info.is_live() && id != MAIN) {
            self.slots.entry(id).or_insert_with(|| {
                self.added.push(id);
                Slot { lasting: Lasting::new(node, id), survey: None, resized: None, was_open: false }
            });
            if info.quotas.bytes.is_some() {
                unmeasured.add(id);
            }
        } else {
            self.slots.remove(&id);
            self.open.remove(&id);
        }
        if let Some(info) = new {
            self.names.entry(info.name.clone()).or_default().insert(id);
            self.entries.insert(id, info);
        }
    }
}

impl Hosted {
    /// The directory as it is.
    pub(super) fn known(&self) -> MutexGuard<'_, Directory> {
        lock(&self.directory)
    }

    /// The directory, at least as new as the local store.
    pub(super) fn current(&self) -> Result<MutexGuard<'_, Directory>, Error> {
        let snapshot = self.main.node().store()?.snapshot();
        let (version, mut directory) = (snapshot.catalog_version(Marker::Registry.id()), self.known());
        if directory.version < version {
            for (id, info) in directory.changes(&snapshot)? {
                directory.replace(id, info, self.main.node(), &self.unmeasured);
            }
            directory.version = version;
        }
        Ok(directory)
    }

    /// The directory, at least as new as this version of the registry's marker in a snapshot of the node.
    pub(super) fn at_least(&self, version: Version) -> Result<MutexGuard<'_, Directory>, Error> {
        if let Some(known) = Some(self.known()).filter(|known| known.version >= version) {
            return Ok(known);
        }
        Some(self.current()?).filter(|current| current.version >= version).ok_or(Error::Reopened)
    }

    /// The entries that `is_wanted` accepts, by id.
    pub(super) fn select(&self, is_wanted: impl Fn(&DatabaseInfo) -> bool) -> Result<Vec<DatabaseInfo>, Error> {
        Ok(self.current()?.entries.values().filter(|info| is_wanted(info)).cloned().collect())
    }

    /// Opens the database of a slot unless it is open, and keeps it so for `time`.
    pub(super) fn open(&self, id: DatabaseId, time: Duration) -> Option<Database> {
        let now = runtime::now();
        let idle_at = if buggify_setting("buggify: an unused database closes at once") { now } else { now + time };
        let directory = &mut *self.known();
        if let Some(open) = directory.open.get_mut(&id) {
            open.idle_at = open.idle_at.max(idle_at);
            return Some(open.database.clone());
        }
        let slot = directory.slots.get_mut(&id)?;
        if std::mem::replace(&mut slot.was_open, true) {
            sometimes("a database that was closed opens again");
        }
        let database = self.main.reopen(&directory.entries[&id].name, slot.lasting.clone());
        database.spawn_tasks();
        directory.open.insert(id, Open { database: database.clone(), idle_at, busy_until: now });
        if directory.open.len() > self.open_max() {
            self.outdated.notify.notify_one();
        }
        Some(database)
    }

    /// With more databases open, unused ones close before their time.
    pub(super) fn open_max(&self) -> usize {
        (self.main.memory().bytes_max() / BUDGET_BYTES_PER_DATABASE).clamp(FEW_DATABASES, OPEN_MAX)
    }
}
