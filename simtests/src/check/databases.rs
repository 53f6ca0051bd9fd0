//! Further databases: each holds what was written to it and nothing else, a dropped one takes no write, and a purge
//! leaves nothing of its database and takes nothing of another.

use super::Violation;
use super::cells::{self, Cells};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::database::DatabaseInfo;

/// The databases that the operator has created, by id.
#[derive(Clone, Debug, Default)]
pub struct DatabaseModel {
    databases: BTreeMap<u32, Tenant>,
    /// Every record has a number of its own, across all databases.
    records: u64,
    drops: u64,
}

/// Where a database is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// It is served.
    Live,
    /// It can be undropped.
    Dropped,
    /// Its purge has begun.
    Purged,
}

#[derive(Clone, Debug)]
struct Tenant {
    name: String,
    life: Life,
    /// The number of the drop that was acknowledged, until an undrop is sent.
    closed_by: Option<u64>,
    sent: BTreeSet<u64>,
    acknowledged: BTreeSet<u64>,
}

/// A write in progress.
#[derive(Clone, Copy, Debug)]
pub struct Write {
    /// The number of its record.
    pub record: u64,
    database: u32,
    closed_by: Option<u64>,
}

fn violation(class: &str, detail: String) -> Result<(), Violation> {
    Err(Violation::new("databases", class, detail))
}

impl DatabaseModel {
    /// The id of the database with this name in this stage.
    pub fn find(&self, name: &str, life: Life) -> Option<u32> {
        self.all(life).into_iter().find(|(_, other)| other == name).map(|(id, _)| id)
    }

    /// The ids and names of the databases in this stage.
    pub fn all(&self, life: Life) -> Vec<(u32, String)> {
        self.databases.iter().filter(|(_, it)| it.life == life).map(|(id, it)| (*id, it.name.clone())).collect()
    }

    /// A database was created.
    ///
    /// # Errors
    /// If another has had its id.
    pub fn create(&mut self, id: u32, name: &str) -> Result<(), Violation> {
        let (sent, acknowledged) = Default::default();
        match self
            .databases
            .insert(id, Tenant { name: name.into(), life: Life::Live, closed_by: None, sent, acknowledged })
        {
            Some(earlier) => violation("id-reused", format!("{name} has the id {id}, which {} had", earlier.name)),
            None => Ok(()),
        }
    }

    /// The purge of a database that was not known so far has begun.
    ///
    /// # Errors
    /// As [`DatabaseModel::create`].
    pub fn discard(&mut self, id: u32, name: &str) -> Result<(), Violation> {
        self.create(id, name).map(|()| self.enter(id, Life::Purged))
    }

    /// A change of a database was acknowledged.
    pub fn enter(&mut self, id: u32, life: Life) {
        let Some(tenant) = self.databases.get_mut(&id) else { return };
        self.drops += u64::from(life == Life::Dropped);
        tenant.closed_by = if life == Life::Dropped { Some(self.drops) } else { tenant.closed_by };
        tenant.life = life;
    }

    /// An undrop is about to be sent, so writes may succeed again.
    pub fn reopen(&mut self, id: u32) {
        self.databases.entry(id).and_modify(|tenant| tenant.closed_by = None);
    }

    /// A write is about to be sent. `None` for a database whose creation is not acknowledged yet.
    pub fn begin_write(&mut self, database: u32) -> Option<Write> {
        let tenant = self.databases.get_mut(&database)?;
        self.records += 1;
        tenant.sent.insert(self.records);
        Some(Write { record: self.records, database, closed_by: tenant.closed_by })
    }

    /// A write was acknowledged.
    ///
    /// # Errors
    /// If its database was dropped all the while.
    pub fn acknowledge(&mut self, write: Write) -> Result<(), Violation> {
        let Some(tenant) = self.databases.get_mut(&write.database) else { return Ok(()) };
        tenant.acknowledged.insert(write.record);
        if write.closed_by.is_some() && write.closed_by == tenant.closed_by {
            return violation("written-while-dropped", format!("{} took the record {}", tenant.name, write.record));
        }
        Ok(())
    }

    /// The records that a strong read must find if it begins now.
    pub fn acknowledged(&self, database: u32) -> BTreeSet<u64> {
        self.databases.get(&database).map(|tenant| tenant.acknowledged.clone()).unwrap_or_default()
    }

    /// A read that began when `expected` were acknowledged has found these records.
    ///
    /// # Errors
    /// A record is missing, or was never sent to this database.
    pub fn check_read(&self, database: u32, expected: &BTreeSet<u64>, found: &BTreeSet<u64>) -> Result<(), Violation> {
        let Some(Tenant { name, sent, .. }) = self.databases.get(&database) else { return Ok(()) };
        if let Some(record) = expected.difference(found).next() {
            return violation("lost", format!("{name} (id {database}) lacks the acknowledged record {record}"));
        }
        match found.difference(sent).next() {
            Some(record) => violation("foreign", format!("{name} (id {database}) has the foreign record {record}")),
            None => Ok(()),
        }
    }

    /// Compares the registry while no change is in progress.
    ///
    /// # Errors
    /// A database is missing, or in another stage.
    pub fn check_registry(&self, registry: &[DatabaseInfo]) -> Result<(), Violation> {
        for (id, Tenant { name, life, .. }) in &self.databases {
            let info = registry.iter().find(|info| info.id.0 == *id);
            let found = match info {
                None | Some(DatabaseInfo { purging: true, .. }) => Life::Purged,
                Some(DatabaseInfo { dropped_at: Some(_), .. }) => Life::Dropped,
                Some(_) => Life::Live,
            };
            if found != *life || info.is_some_and(|info| info.name != *name) {
                return violation("registry", format!("{name} (id {id}) is {life:?}, and the registry has {info:?}"));
            }
        }
        Ok(())
    }

    /// Looks through all cells once the purges have ended.
    ///
    /// # Errors
    /// A cell of a purged database.
    pub fn check_purged(&self, cells: &Cells) -> Result<(), Violation> {
        for place @ (space, key) in cells.keys() {
            let tenant = cells::owner(*space, key).and_then(|id| self.databases.get(&id));
            if let Some(Tenant { name, life: Life::Purged, .. }) = tenant {
                return violation("leftovers", format!("the purge of {name} has left {}", cells::describe(place)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_storage::Space;

    #[test]
    fn each_fault_of_a_database_is_named() {
        let class = |checked: Result<(), Violation>| checked.unwrap_err().class;
        let mut model = DatabaseModel::default();
        model.create(2, "a").and(model.create(3, "b")).unwrap();
        let (early, other) = (model.begin_write(2).unwrap(), model.begin_write(3).unwrap());
        model.enter(2, Life::Dropped);
        assert_eq!(model.acknowledge(early), Ok(()), "it raced with the drop");
        let expected = model.acknowledged(2);
        assert_eq!(class(model.check_read(2, &expected, &[].into())), "lost");
        assert_eq!(class(model.check_read(2, &expected, &[early.record, other.record].into())), "foreign");
        let late = model.begin_write(2).unwrap();
        assert_eq!(class(model.acknowledge(late)), "written-while-dropped");
        assert_eq!(class(model.check_registry(&[])), "registry");
        model.enter(2, Life::Purged);
        let cell = |space, key: &[u8]| Cells::from([((space, key.to_vec()), (1, 1))]);
        assert_eq!(model.check_purged(&cell(Space::Document, &[0, 0, 0, 3, 9])), Ok(()));
        assert_eq!(class(model.check_purged(&cell(Space::Meta, &[1, 0x40, 0, 0, 2]))), "leftovers");
        assert_eq!(class(model.create(2, "c")), "id-reused");
    }
}
