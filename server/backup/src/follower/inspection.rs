//! Looks at the folder of a continuous backup twice a minute: for missing objects, another writer, and old generations.
//! Each request to a store has a price, so the frames of finished generations are listed only once an hour.
//!
//! Invariant: no generation is deleted unless the one with the newest moment was just found whole.

use super::{Follower, Notice};
use crate::archive::{Generation, Inventory, Retention, Span, intact};
use crate::recovery_point::{open_log, timestamp};
use crate::{Encryption, Error, Location, Result, Step};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::runtime::{mutant, sometimes};

/// Half of the time in which a missing object must be noticed.
const INTERVAL: Duration = Duration::from_secs(30);
/// How long the findings about a finished generation are trusted, while it has its snapshot and its log.
const TRUST_TIME: Duration = Duration::from_secs(60 * 60);
/// The earlier generations that are examined in a folder that keeps all. Each costs a few requests.
const UNPRUNED_GENERATIONS_MAX: usize = 8;

/// A look at the folder, while the log goes on.
pub struct Inspection {
    dir: Location,
    /// The log with the newest moment.
    current: Span,
    /// The frames that its log has stored.
    frames: u64,
    earlier_max: usize,
    /// What is known of the finished generations; `None` if all are examined anew.
    finished: Option<Inventory>,
    retention: Option<Retention>,
    now_micros: u64,
    result: Sender<Result<Findings>>,
}

/// When the follower inspects.
pub(super) struct Inspections {
    running: Option<Receiver<Result<Findings>>>,
    /// When the last began; `None` if one is due.
    began_micros: Option<u64>,
    /// What the last one has found of the finished generations.
    finished: Option<Inventory>,
    /// When the last one began that examined all of them.
    examined_micros: u64,
    /// Whether the folder was found empty, and pruning has not yet reached the generation that began then.
    was_emptied: bool,
    pub trust_time: Duration,
}

struct Findings {
    /// The generation that had the newest moment.
    current: Generation,
    /// The newest one in the folder.
    newest: Option<Generation>,
    /// Why the current generation cannot be restored whole.
    damage: Option<String>,
    /// `None` for a local folder, whose logs would have to be read whole.
    inventory: Option<Inventory>,
    /// The generations that were deleted, if that was tried.
    pruned: Option<Result<Vec<Generation>>>,
    /// Where the oldest generation that is left begins, if earlier ones were deleted from a local folder.
    kept_from: Option<Version>,
}

impl Inspection {
    /// Inspects the folder.
    pub fn run(mut self) {
        let findings = self.inspect();
        // The follower may be gone.
        let _ = self.result.send(findings);
    }

    fn inspect(&mut self) -> Result<Findings> {
        let current = self.current.generation.clone();
        let names = self.dir.list()?;
        let mut generations = Generation::with_log(&self.dir, &names);
        let newest = generations.last().cloned();
        generations.retain(|generation| *generation < current);
        let mut inventory = None;
        let damage = if self.dir.is_in_store() {
            let inventory = inventory.insert(self.take_inventory(&generations, &names)?);
            inventory.damage(&current).map(str::to_owned)
        } else {
            current.check_snapshot().err().map(|error| error.message)
        };
        generations.push(current.clone());
        let prune = |retention: Retention| {
            let deleted = retention.prune(&self.dir, &generations, self.now_micros)?;
            Ok(generations[..deleted].to_vec())
        };
        let pruned = if damage.is_none() { self.retention.map(prune) } else { None };
        let mut kept_from = None;
        match (&mut inventory, &pruned) {
            (Some(inventory), Some(Ok(deleted))) => inventory.remove(deleted),
            (None, Some(Ok(deleted))) if !deleted.is_empty() => {
                kept_from = intact(open_log(&generations[deleted.len()]))?.map(|log| log.start.version);
            }
            _ => {}
        }
        Ok(Findings { current, newest, damage, inventory, pruned, kept_from })
    }

    /// Examines the current generation and the earlier ones. `names` are those in the folder.
    fn take_inventory(&mut self, earlier: &[Generation], names: &[String]) -> Result<Inventory> {
        let earlier = &earlier[earlier.len().saturating_sub(self.earlier_max)..];
        if let Some(mut inventory) = self.finished.take() {
            inventory.refresh(earlier, names)?;
            inventory.add_written(&self.current, self.frames, names)?;
            return Ok(inventory);
        }
        let mut inventory = Inventory::take(earlier)?;
        inventory.add(&self.current.generation, self.frames)?;
        Ok(inventory)
    }
}

impl Default for Inspections {
    fn default() -> Inspections {
        Inspections {
            running: None,
            began_micros: None,
            finished: None,
            examined_micros: 0,
            was_emptied: false,
            trust_time: TRUST_TIME,
        }
    }
}

impl Inspections {
    pub fn make_due(&mut self) {
        self.began_micros = None;
    }
}

impl<E: Encryption> Follower<E> {
    /// The task of an inspection, if one is due.
    pub(super) fn take_inspection(&mut self) -> Option<Inspection> {
        let is_due = self.inspections.began_micros.is_none_or(|began| self.elapsed(began) >= INTERVAL);
        if !is_due || self.inspections.running.is_some() {
            return None;
        }
        let log = self.log.as_ref()?;
        let (result, running) = channel();
        let now_micros = self.runtime.now_micros();
        let is_trusted = self.elapsed(self.inspections.examined_micros) < self.inspections.trust_time;
        let finished = self.inspections.finished.take().filter(|_| is_trusted);
        if finished.is_none() {
            self.inspections.examined_micros = now_micros;
        }
        self.inspections.running = Some(running);
        self.inspections.began_micros = Some(now_micros);
        Some(Inspection {
            dir: self.dir.clone(),
            current: log.span(),
            finished,
            frames: log.writer.objects(),
            earlier_max: if self.retention.is_some() { usize::MAX } else { UNPRUNED_GENERATIONS_MAX },
            // A cluster with another history deletes nothing.
            retention: if self.is_confirmed && self.damage.is_none() { self.retention } else { None },
            now_micros,
            result,
        })
    }

    /// Takes the findings of an inspection that has ended.
    ///
    /// # Errors
    /// Another writer has begun a generation. Two writers that have one each never meet at a frame.
    pub(super) fn collect_inspection(&mut self) -> Result<()> {
        let findings = match self.inspections.running.as_ref().map(Receiver::try_recv) {
            None | Some(Err(TryRecvError::Empty)) => return Ok(()),
            Some(Ok(findings)) => findings.map_err(|error| error.message),
            Some(Err(TryRecvError::Disconnected)) => Err("Its task stopped early.".to_owned()),
        };
        self.inspections.running = None;
        let findings = match findings {
            Ok(findings) => findings,
            Err(reason) => {
                self.fail(Step::Check, format!("The backup's objects could not be checked. {reason}"));
                return Ok(());
            }
        };
        self.succeed(Step::Check);
        // The answer to the creation of its own log may have been lost.
        let own = self.successor.unconfirmed_generation().or(self.newest.as_ref());
        if let Some(other) = findings.newest.as_ref().filter(|newest| Some(*newest) > own) {
            return Err(Error::other_writer(&other.log()));
        }
        self.inspections.was_emptied |= findings.newest.is_none();
        self.note_pruning(findings.pruned);
        if let (Some(from), Some(kept_from)) = (&mut self.status.restorable_from, findings.kept_from) {
            *from = kept_from.max(*from);
        }
        let Some(log) = self.log.as_ref().filter(|log| log.opened.generation == findings.current) else {
            return Ok(());
        };
        // A planted bug: the status tells what was written, not what is there.
        let has_loss = findings.inventory.as_ref().is_none_or(|inventory| inventory.newest_damage().is_some());
        if has_loss && mutant("backup-ignores-missing-object") {
            return Ok(());
        }
        if self.damage.is_none()
            && let Some(damage) = findings.damage
        {
            sometimes("a continuous backup finds that an object is missing");
            self.report_gap(log.span().begins(), &damage);
            self.damage = Some(damage);
        }
        if let Some(mut inventory) = findings.inventory {
            self.note_inventory(&inventory);
            inventory.remove(&[findings.current]);
            self.inspections.finished = Some(inventory);
        }
        Ok(())
    }

    fn note_pruning(&mut self, pruned: Option<Result<Vec<Generation>>>) {
        match pruned {
            Some(Ok(deleted)) => {
                self.inspections.was_emptied &= deleted.is_empty();
                for generation in deleted {
                    self.inform(format!("Deleted {} and its snapshot.", generation.log().display()));
                }
                self.succeed(Step::Prune);
            }
            Some(Err(error)) => self.fail(Step::Prune, format!("Old generations were not cleaned up. {error}")),
            None => {}
        }
    }

    fn note_inventory(&mut self, inventory: &Inventory) {
        let mut found = inventory.status();
        // No generation is left that would show this gap.
        found.has_gap |= self.inspections.was_emptied;
        let is_known = self.status.has_gap && self.status.restorable_from == found.restorable_from;
        if found.has_gap
            && !is_known
            && self.damage.is_none()
            && let Some(from) = found.restorable_from
        {
            let reason = inventory.newest_damage().map(|damage| format!(" {damage}")).unwrap_or_default();
            let warning = format!("Warning: not every moment before {} can be restored.{reason}", timestamp(from));
            self.notices.push(Notice::Warning(warning));
        }
        // The inspection of a new database's log may come before its first frame.
        if found.restorable_until.is_none() {
            found.restorable_from = self.status.restorable_from;
        }
        found.failures = std::mem::take(&mut self.status.failures);
        self.status = found;
    }
}
