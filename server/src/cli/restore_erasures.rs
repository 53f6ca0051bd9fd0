//! `vivarium restore --erasures-from`: repeats in a restored state the erasures that came after it.
//!
//! The state is unpacked and erased in a temporary folder, and then copied. So the data folder never has their values.

use super::backup::{offline_settings, runtime, warn};
use super::restore_collections::unreadable;
use crate::backup::{Identities, locate_for_restore};
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;
use vivarium_backup::{Erasures, Location, copy_store, recovery_point};
use vivarium_consensus::{Error, Node};
use vivarium_http::config::EncryptionFlags;
use vivarium_schema::database::{DatabaseInfo, MAIN_NAME};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Databases, GlobalId, TransactionError};
use vivarium_storage::{DatabaseId, Version};

/// How long raising the feature level of the unpacked folder may take.
const FLOOR_TIME_MAX: Duration = Duration::from_secs(30);

/// The options for later erasures.
#[derive(Args)]
pub(super) struct ErasureArgs {
    /// Leave out the records that this newer backup lists as erased [default with --at: the same continuous backup]
    #[arg(long, value_name = "NEWER", conflicts_with = "names")]
    erasures_from: Option<PathBuf>,
    /// With --at: restore even the records that were erased after that time
    #[arg(long, requires = "at", conflicts_with_all = ["names", "erasures_from"])]
    without_erasures: bool,
    /// The last commit of a backup whose erasures are all honoured, once it is read.
    #[arg(skip)]
    known_through: Option<Version>,
}

/// The records to erase, by database.
pub(super) struct LaterErasures(BTreeMap<DatabaseId, Vec<GlobalId>>);

impl ErasureArgs {
    /// A backup cannot tell whether records were erased after it.
    pub(super) fn warn_of_later_ones(&self) {
        if self.erasures_from.is_none() {
            let end = match self.known_through.map(recovery_point::timestamp) {
                Some(time) => format!("{time}, the last commit of this continuous backup,"),
                None => "this backup".to_owned(),
            };
            output::print_info(&format!(
                "\nAny records that were erased after {end} are back. To keep them erased, restore it with \
                 --erasures-from and a newer backup."
            ));
        }
    }

    /// The erasures after the state of `backup` as of `at`. `None` if there are none, and its log replays none either.
    pub(super) fn find(
        &mut self,
        backup: &Location,
        at: Option<Version>,
        identities: &Identities,
    ) -> Result<Option<LaterErasures>, CliError> {
        if self.erasures_from.is_none() && !backup.is_folder()? {
            return Ok(None);
        }
        let mut own = Erasures::default();
        match own.read_since(backup, at, identities) {
            Err(error) if error.is_of_store() => return Err(error.into()),
            // `--at` is also the way to the commits before a damage.
            Err(error) if at.is_some() => warn([format!("Warning: later erasures may be missed. {}", error.message)]),
            // The restore reports it, with its advice.
            Err(_) if self.erasures_from.is_none() => {}
            Err(error) => return Err(error.into()),
            Ok(()) => self.known_through = (!self.without_erasures).then_some(own.through),
        }
        let version = at.unwrap_or(own.through);
        let mut later = if self.without_erasures { BTreeMap::new() } else { own.after(version) };
        if !self.without_erasures {
            warn_of_purged(&own, backup.path());
        }
        let mut entries = std::mem::take(&mut own.entries);
        if let Some(path) = &self.erasures_from {
            let mut newer = Erasures::default();
            newer.read_since(locate_for_restore(path)?, Some(version), identities)?;
            let is_same =
                |id: &DatabaseId| own.origins.get(id).zip(newer.origins.get(id)).map(|(one, other)| one == other);
            let problem = match own.origins.keys().filter_map(is_same).max() {
                Some(false) => Some("is a backup of other databases than"),
                None if !own.origins.is_empty() => Some("has none of the databases of"),
                _ => (newer.through < version.min(own.through)).then_some("is older than"),
            };
            if let Some(problem) = problem {
                let message = format!("{} {problem} {}. Nothing was restored.", path.display(), backup.display());
                return Err(CliError::new(Exit::Unrelated, message));
            }
            warn(own.origins.keys().filter(|id| is_same(id) != Some(true)).map(|id| {
                let name = own.names.get(id).map_or(MAIN_NAME, String::as_str);
                format!(
                    "Warning: {} does not have the database {name}, whose erased records may come back.",
                    path.display()
                )
            }));
            warn_of_purged(&newer, path);
            for (id, records) in newer.after(version).into_iter().filter(|(id, _)| is_same(id) != Some(false)) {
                later.entry(id).or_default().extend(records);
            }
            entries.extend(newer.entries);
        }
        let is_needed = !later.is_empty() || own.is_any_replayed(backup, version);
        Ok(is_needed.then(|| LaterErasures::of_tenants(&later, &entries)))
    }
}

impl LaterErasures {
    /// Counts the erasures of each database also for those that it has replaced, or that have replaced it.
    fn of_tenants(
        own: &BTreeMap<DatabaseId, Vec<GlobalId>>,
        entries: &BTreeMap<DatabaseId, DatabaseInfo>,
    ) -> LaterErasures {
        let mut all = own.clone();
        for (id, records) in own {
            let Some(erasing) = entries.get(id) else { continue };
            for other in entries.values().filter(|other| other.is_same_tenant(erasing)) {
                all.entry(other.id).or_default().extend(records);
            }
        }
        for records in all.values_mut() {
            records.sort_unstable();
            records.dedup();
        }
        LaterErasures(all)
    }

    /// The records of one database.
    pub(super) fn of(&self, database: DatabaseId) -> &[GlobalId] {
        self.0.get(&database).map_or(&[], Vec::as_slice)
    }

    /// Erases in the folder `unpacked`, and makes the data folder `data` from it. Returns the number of records.
    pub(super) fn apply(&self, unpacked: &Path, data: &Path, encryption: &EncryptionFlags) -> Result<usize, CliError> {
        let failed = |error: Error| crate::serve::folder_failure(unpacked, &error);
        runtime()?.block_on(async {
            let node = Node::open(offline_settings(unpacked)?.node()).await.map_err(failed)?;
            node.set_master_keys(super::encryption::master_keys(encryption, data)?);
            node.require_floor(vivarium_storage::runtime::now() + FLOOR_TIME_MAX).await.map_err(failed)?;
            let (store, mut count) = (node.store().map_err(failed)?, 0);
            let entries = Databases::new(node.clone(), Limits::default()).list_local().map_err(unreadable)?;
            for (id, records) in self.0.iter().filter(|(id, _)| store.snapshot().catalog_version(**id) > Version(0)) {
                if let Some(dropped) = entries.iter().find(|info| info.id == *id && info.dropped_at.is_some()) {
                    warn((!dropped.purging).then(|| {
                        format!(
                            "Warning: the dropped database {} may have records that were erased later. Purge it, or \
                             erase them again if you undrop it.",
                            dropped.name
                        )
                    }));
                    continue;
                }
                let erased = Database::repeat_erasures(node.clone(), *id, records).await.map_err(refused)?;
                warn_of_cascades(records, &erased);
                count += records.len();
            }
            copy_store(&offline_settings(data)?.node(), store).await?;
            node.close().await.map_err(failed)?;
            Ok(count)
        })
    }
}

/// Names the records that were `erased` beyond the `repeated` ones, which are ascending.
pub(super) fn warn_of_cascades(repeated: &[GlobalId], erased: &BTreeSet<GlobalId>) {
    let incidental = erased.iter().filter(|id| repeated.binary_search(id).is_err());
    warn(
        incidental
            .map(|id| format!("Warning: {id} is erased too. In the restored state, it belongs to an erased record.")),
    );
}

fn warn_of_purged(erasures: &Erasures, backup: &Path) {
    warn(erasures.incomplete.iter().filter_map(|id| erasures.names.get(id)).map(|name| {
        format!(
            "Warning: the database {name} was purged, and {} is missing its latest commits. Its erased records may \
             come back.",
            backup.display()
        )
    }));
}

fn refused(error: TransactionError) -> CliError {
    let reason = match error {
        TransactionError::Consensus(Error::KeyMissing(master)) => super::encryption::key_advice(master),
        error => format!(
            "{} Restore without --erasures-from (with --at: add --without-erasures), and then use `vivarium erase`.",
            error.into_failure().message
        ),
    };
    CliError::new(Exit::Refused, format!("Nothing was restored: a later erasure cannot be repeated. {reason}"))
}
