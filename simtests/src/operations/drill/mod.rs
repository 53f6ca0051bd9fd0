//! The last stage of a run: a new continuous backup loses objects, is refused by its store, and meets nodes that were rolled back.
//!
//! One task writes, follows and restores in turn, so no restore races with the pruning of its generation.

mod bucket;
mod fleet;
mod writer;

use super::backups::{Backups, compare, unusable};
use super::request::{execute, on_database};
use super::{Nodes, note};
use crate::check::backups::RecoveryPoint;
use crate::check::recovery_points::{Branch, LAG_MICROS_MAX, NOTICE_MICROS_MAX, RecoveryPoints, SECOND, violation};
use crate::check::{Violation, muted_checkers};
use crate::client::Shared;
use crate::machine::Machine;
use crate::node::NodeHandle;
use crate::plan::{Drill, DrillFault, ObjectKind, Plan, RequestKind, Rollback};
use crate::rng::Rng;
use crate::timeline;
use bucket::Bucket;
use fleet::Fleet;
use madsim::time::{sleep, timeout};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;
use vivarium_backup::recovery_point::Target;
use vivarium_backup::store::ObjectStore;
use vivarium_backup::{BackupStatus, ErrorKind, Location, Plain, RestoredArchive, restore_archive};
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::{Request, Session};
use vivarium_storage::Version;
use vivarium_storage::runtime::{Runtime, disable_buggify, sometimes};
use writer::{Writer, claim_of};

const NAME: &str = "drill";
const SCHEMA: &str = "type Entry @collection { id: ID! text: String! }";
/// All clocks are set this far ahead, beyond any jump of the run before, so that every time names one state.
const SKEW_MICROS: i64 = 6 * 3_600_000_000;
/// The longest pause between two writes.
const WRITE_PAUSE_MICROS_MAX: u64 = 5 * SECOND;
/// How often the status is read while the writer pauses.
const TICK_MICROS: u64 = SECOND;
/// How long the status is watched once it must tell of a failure: longer than any pause between two frames.
const WATCH_MICROS: u64 = 12 * SECOND;
/// The points that an audit draws, besides those at the edges.
const DRAWN_POINTS: usize = 2;
/// After this time a drill counts as hung.
const TIME_MAX: Duration = Duration::from_secs(1500);

struct Run<'a> {
    plan: &'a Drill,
    fleet: Fleet<'a>,
    nodes: Nodes,
    backups: Backups,
    bucket: Bucket,
    dir: Location,
    writer: Writer,
    points: RecoveryPoints,
    rng: Rng,
    next_write: u64,
    /// Nodes that were rolled back have begun a generation after a gap, so the backup is no longer the original's.
    is_taken_over: bool,
}

/// Runs the plan's drill, if it has one, on the machines of all members, which are down. Its files are below `base`.
///
/// # Errors
/// The first violation.
pub async fn run_drill(plan: &Plan, machines: Vec<&mut Machine>, base: &Path) -> Result<(), Violation> {
    let Some(drill) = &plan.drill else { return Ok(()) };
    timeline::stage("drill");
    // The checker knows only the drill's own faults. A single node has had no healing that would end the others.
    disable_buggify();
    let rng = Rc::new(RefCell::new(Rng::stream(plan.seed, "nodes of the drill")));
    let nodes = Nodes { shared: Shared::default(), machines: machines.len(), rng };
    let backups = Backups::new(nodes.clone(), base.join("drill"), plan);
    let bucket = Bucket::default();
    let dir = if drill.in_folder { Location::from(&backups.new_path()?) } else { bucket.folder() };
    let mut run = Run {
        plan: drill,
        fleet: Fleet::new(machines, nodes.shared.clone()),
        writer: Writer::new(drill, &dir, &nodes),
        nodes,
        backups,
        bucket,
        dir,
        points: RecoveryPoints::new(drill.kept_micros()),
        rng: Rng::stream(plan.seed, "steps of the drill"),
        next_write: 0,
        is_taken_over: false,
    };
    let ended = timeout(TIME_MAX, Box::pin(run.run())).await;
    run.fleet.stop();
    let checked = ended.map_err(|_| Violation::new("liveness", "hangs", "the drill does not end"))?;
    muted_checkers::unless_muted(checked).map(drop)
}

/// The clock of the nodes and of the backup.
fn clock(seed: u64) -> Runtime {
    let runtime = Runtime::seeded(seed);
    runtime.skew(SKEW_MICROS);
    runtime
}

/// The time on that clock, in microseconds.
fn now() -> u64 {
    clock(0).now_micros()
}

impl Run<'_> {
    async fn run(&mut self) -> Result<(), Violation> {
        self.fleet.start().await?;
        let declare = async |handle: NodeHandle| {
            let apply = |database: vivarium_schema::Database| async move {
                database.apply_schema(SCHEMA, ApplyOptions::default()).await.ok()
            };
            on_database(&handle, NAME, apply).await
        };
        self.nodes.insist(declare).await;
        self.points.allow_gap();
        self.recover().await?;
        self.follow_for(self.plan.calm_s * SECOND).await?;
        for fault in &self.plan.faults {
            note(&format!("{fault:?} in the drill"));
            timeline::fault(fault, None, 0);
            self.points.allow_problem();
            match *fault {
                DrillFault::Delete(kind) => self.lose_object(kind).await?,
                DrillFault::Refuse(requests) => self.refuse(requests).await?,
                DrillFault::Restart => self.restart().await?,
                DrillFault::RollBack(rollback) => self.roll_back(rollback).await?,
            }
            if self.is_taken_over {
                break;
            }
            self.recover().await?;
            self.follow_for(LAG_MICROS_MAX + WRITE_PAUSE_MICROS_MAX).await?;
        }
        self.audit(None).await?;
        if self.plan.undone_starts == 0 || self.is_taken_over {
            return Ok(());
        }
        self.undo_starts().await?;
        self.follow_for(LAG_MICROS_MAX + WRITE_PAUSE_MICROS_MAX).await?;
        self.audit(None).await
    }

    async fn lose_object(&mut self, kind: ObjectKind) -> Result<(), Violation> {
        let objects = self.bucket.objects(kind);
        if objects.is_empty() {
            return Ok(());
        }
        let nth = if self.rng.chance(1, 3) { objects.len() - 1 } else { self.rng.below(objects.len() as u64) as usize };
        let (key, stored_at) = &objects[nth];
        let deleted_at = now();
        self.delete(key, *stored_at);
        self.follow_for(NOTICE_MICROS_MAX + TICK_MICROS).await?;
        sometimes("a drill deletes an object of its backup");
        self.audit(Some(deleted_at)).await
    }

    fn delete(&mut self, key: &str, stored_at: u64) {
        note(&format!("{key} is deleted"));
        self.bucket.delete(key).expect("nothing is refused meanwhile");
        self.points.allow_gap();
        // A log that has all its frames is whole without its bundles.
        if !key.contains(".bundles/") || self.plan.faults.contains(&DrillFault::Delete(ObjectKind::Frame)) {
            self.points.note_damage(stored_at, now());
        }
    }

    async fn refuse(&mut self, requests: RequestKind) -> Result<(), Violation> {
        let error = *self.rng.pick(&[ErrorKind::StoreRefused, ErrorKind::StoreUnavailable]);
        self.bucket.refuse(Some((requests, error)));
        if requests == RequestKind::Frames {
            self.points.allow_gap();
        }
        // In a plan that was edited, the backup may never send such a request.
        let period = (self.plan.snapshot_every_s + self.plan.upload_s) * SECOND;
        let deadline = now() + NOTICE_MICROS_MAX + 3 * period;
        while self.bucket.refused_since().is_none() && now() < deadline {
            self.tick().await?;
        }
        if let Some(since) = self.bucket.refused_since() {
            self.await_problem(&format!("the store refuses {requests:?}"), since).await?;
            sometimes("the status of a backup tells of a lasting refusal");
        }
        self.bucket.refuse(None);
        Ok(())
    }

    async fn restart(&mut self) -> Result<(), Violation> {
        // The nodes drop their holds, and may purge the commits that the backup needs next.
        self.points.allow_gap();
        self.fleet.stop();
        self.fleet.start().await?;
        self.writer = Writer::new(self.plan, &self.dir, &self.nodes);
        sometimes("a drill restarts its nodes on their own disks");
        Ok(())
    }

    async fn roll_back(&mut self, rollback: Rollback) -> Result<(), Violation> {
        let image = self.fleet.image();
        for _ in 0..rollback.lost_writes.max(1) {
            self.write(0).await;
        }
        // The checker requires that the backup has them by then.
        self.follow_for(LAG_MICROS_MAX + TICK_MICROS).await?;
        // A new log that loses its nodes while it catches up is abandoned, and its successor waits longer than a drill lasts.
        while self.writer.due_at() <= now() {
            self.writer.step().await;
        }
        self.writer.interrupt_upload();
        let deleted = if rollback.deletes_snapshot { self.bucket.objects(ObjectKind::Snapshot).pop() } else { None };
        if let Some((key, stored_at)) = &deleted {
            self.delete(key, *stored_at);
        }
        let own_disks = self.fleet.image();
        let own_writer = std::mem::replace(&mut self.writer, Writer::new(self.plan, &self.dir, &self.nodes));
        let lost_at = now();
        self.points.allow_gap();
        self.points.switch_to(Branch::RolledBack(lost_at));
        self.fleet.restart_from(&image).await?;
        for _ in 0..rollback.new_writes {
            self.write(0).await;
        }
        // This point must not lie before the rollback, where its time names a state of the other branch.
        self.next_write = now() + SECOND;
        let told = self.await_refusal(lost_at).await;
        // A changed past is the graver finding.
        self.audit(Some(lost_at)).await.and(told)?;
        self.points.switch_to(Branch::Original);
        self.fleet.restart_from(&own_disks).await?;
        self.writer = own_writer;
        // The first writer has not run since the deletion, so its minute begins now.
        if let Some((_, stored_at)) = deleted {
            self.points.note_damage(stored_at, now());
            self.follow_for(NOTICE_MICROS_MAX + TICK_MICROS).await?;
        }
        if !self.is_taken_over {
            sometimes("nodes on an earlier image of their disks do not take a backup over");
            return Ok(());
        }
        sometimes("nodes on an earlier image of their disks begin a generation after a gap");
        // Until the first writer meets the generation of the second, both claim the times since the rollback.
        self.points.note_damage(lost_at, now());
        self.follow_for(NOTICE_MICROS_MAX + TICK_MICROS).await
    }

    /// Starts the nodes without a write, and puts their disks back. The backup lacks no commit, so it must go on.
    async fn undo_starts(&mut self) -> Result<(), Violation> {
        note("starts without a write are undone in the drill");
        self.points.allow_problem();
        self.next_write = u64::MAX;
        let version = self.newest_version().await;
        let image = self.fleet.image();
        for _ in 0..self.plan.undone_starts {
            self.restart().await?;
            self.recover().await?;
            self.points.allow_problem();
        }

        // The nodes may have committed by themselves, and then the image lacks a commit.
        if self.newest_version().await == version {
            self.points.allow_gap();
            self.fleet.restart_from(&image).await?;
            self.writer = Writer::new(self.plan, &self.dir, &self.nodes);
            sometimes("a drill undoes starts without a write");
        }
        self.recover().await?;
        self.next_write = now();
        Ok(())
    }

    async fn newest_version(&self) -> u64 {
        self.nodes.insist(async |handle: NodeHandle| handle.newest_version().await).await
    }

    /// Follows nodes that have diverged. The status must tell of that; or of a gap, if their log is purged beyond the fork.
    async fn await_refusal(&mut self, lost_at: u64) -> Result<(), Violation> {
        let since = now();
        while now() < since + NOTICE_MICROS_MAX + WATCH_MICROS {
            self.tick().await?;
            let has_gap = self.points.claim().period.as_ref().is_some_and(|period| *period.start() > lost_at);
            self.is_taken_over |= has_gap && self.writer.has_met_purge();
            if !self.is_taken_over {
                self.points.check_told("the nodes have diverged from the backup", since, now())?;
            }
        }
        Ok(())
    }

    /// Follows until the status has had its minute to tell of a failure, and must have kept telling.
    async fn await_problem(&mut self, failure: &str, since: u64) -> Result<(), Violation> {
        while now() < since + NOTICE_MICROS_MAX + WATCH_MICROS {
            self.tick().await?;
            self.points.check_told(failure, since, now())?;
        }
        Ok(())
    }

    /// Follows until the status has no problem and reaches the present.
    async fn recover(&mut self) -> Result<(), Violation> {
        let since = now();
        loop {
            self.tick().await?;
            let claim = self.points.claim();
            if claim.problem.is_none() && claim.period.as_ref().is_some_and(|period| *period.end() >= since) {
                self.points.end_fault(now());
                return Ok(());
            }
            // A failed step is repeated after a minute, and may have to wait for an upload.
            if now() > since + NOTICE_MICROS_MAX + 2 * self.plan.upload_s * SECOND {
                return Err(violation("no-recovery", format!("nothing fails since {since}: {claim:?}")));
            }
        }
    }

    async fn follow_for(&mut self, micros: u64) -> Result<(), Violation> {
        let end = now() + micros;
        while now() < end {
            self.tick().await?;
        }
        Ok(())
    }

    /// Waits for the next write or step of the backup, performs it, and judges the status.
    async fn tick(&mut self) -> Result<(), Violation> {
        let pause = self.next_write.min(self.writer.due_at()).saturating_sub(now());
        sleep(Duration::from_micros(pause.min(TICK_MICROS))).await;
        if now() >= self.next_write {
            let back_micros = if self.rng.chance(1, 2) { self.rng.spread(1, SECOND / 2) } else { 0 };
            self.write(back_micros).await;
            self.next_write = now() + self.rng.between(SECOND, WRITE_PAUSE_MICROS_MAX);
        }
        if now() >= self.writer.due_at() {
            self.writer.step().await;
        }
        self.points.observe(self.writer.claim(), now())
    }

    /// Commits a record, and notes what the nodes held so long before their newest commit.
    async fn write(&mut self, back_micros: u64) {
        // Some are large, so that the nodes purge their logs.
        let text = String::from_iter((0..self.rng.spread(1, 128)).map(|_| format!("{:016x}", self.rng.next())));
        let query = format!(r#"mutation {{ createEntry(data: {{ text: "{text}" }}) {{ __typename }} }}"#);
        let create = async |handle: NodeHandle| {
            let request = Request { query: query.clone(), ..Request::default() };
            let work = |database| async move { Some(execute(&database, request, &Session::admin()).await.0) };
            on_database(&handle, NAME, work).await.filter(|answer| answer["errors"].is_null())
        };
        self.nodes.insist(create).await;
        let point = self.nodes.insist(async |handle: NodeHandle| handle.recovery_point(back_micros).await).await;
        self.points.add(point);
    }

    /// Restores the reported points at which a duty begins or ends, the last before `fault_at`, and some drawn ones.
    async fn audit(&mut self, fault_at: Option<u64>) -> Result<(), Violation> {
        while self.writer.has_inspected() {
            self.tick().await?;
        }
        // A node that does not lead may read the status from the store.
        let read = if self.plan.in_folder { Ok(BackupStatus::default()) } else { BackupStatus::read(&self.dir) };
        let reported = self.points.reported(&claim_of(&read.map_err(unusable)?), now());
        let Some(last) = reported.len().checked_sub(1) else {
            return Err(violation("stale", "the status has never had a recovery point".to_owned()));
        };
        let mut chosen = BTreeSet::from([0, last]);
        for nth in (0..last).filter(|nth| reported[*nth].1 != reported[nth + 1].1) {
            chosen.extend([nth, nth + 1]);
        }
        chosen.extend(fault_at.and_then(|time| reported.iter().rposition(|(point, _)| point.version < time)));
        chosen.extend((0..DRAWN_POINTS).map(|_| self.rng.between(0, last as u64) as usize));
        for (point, duty) in chosen.into_iter().map(|nth| reported[nth]) {
            let version = Version(point.version);
            let is_commit = !point.is_past && self.rng.chance(1, 2);
            self.restore(point, if is_commit { Target::Commit(version) } else { Target::Time(version) }, duty).await?;
        }
        if self.plan.in_folder {
            return Ok(());
        }
        let stored_at = self.bucket.objects(ObjectKind::Snapshot).pop().map(|(_, stored_at)| stored_at);
        self.points.check_snapshot(stored_at, self.plan.upload_s * SECOND + 2 * LAG_MICROS_MAX, now())
    }

    async fn restore(&self, point: &RecoveryPoint, target: Target, duty: Option<&str>) -> Result<(), Violation> {
        let folder = self.backups.new_folder()?;
        let refusal = match restore_archive(&folder, &self.dir, Some(target), &Plain).await {
            Ok(RestoredArchive { warning: None, .. }) => {
                sometimes("a point that a status has reported is restored");
                return compare(folder, point, None).await;
            }
            // The manual allows a warning in place of a refusal for a version beyond the end of a log.
            Ok(RestoredArchive { warning: Some(warning), .. }) if matches!(target, Target::Commit(_)) => warning,
            Ok(_) => return compare(folder, point, None).await,
            Err(error) => error.message,
        };
        if let Some(duty) = duty {
            return Err(violation("refused", format!("{target:?} must restore, since {duty}: {refusal}")));
        }
        note(&refusal);
        sometimes("a point that a status has reported is refused");
        Ok(())
    }
}
