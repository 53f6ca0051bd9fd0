//! The checker `replay`: the commits, run in their order on one calm node, give the same answers and the same export.
//!
//! That node is given each commit's ids, clock, numbers and version. It shares the executor with the cluster, so it
//! finds faults of concurrency and recovery, never of logic.

use super::buckets::BucketReads;
use super::past::{Answer, Commit, Past, unreadable};
use crate::application::file::{self, Operation};
use crate::application::record::Finding;
use crate::application::run::{Log, location};
use crate::check::Violation;
use crate::destinations;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use vivarium_consensus::{Node, NodeOptions};
use vivarium_schema::bulk::{Bulk, BulkReadOptions};
use vivarium_schema::database::{ApplyOptions, MAIN, ModuleSource, Witness};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::{Runtime, sometimes};
use vivarium_storage::{StoreOptions, Version, WalOptions};

/// The schema is applied this long before the first commit.
const SCHEMA_LEAD_MICROS: u64 = 1_000_000;
/// Small, because a segment is filled with zeros when it is made.
const SEGMENT_BYTES: u64 = 256 << 10;

/// What the cluster committed, and what it held in the end.
struct Replay {
    workload: Arc<file::Application>,
    functions: Option<ModuleSource>,
    commits: Vec<Commit>,
    /// The lines of all collections.
    export: Vec<String>,
    buckets: BucketReads,
}

/// The step at which the replay first differs, and how.
type Difference = (Option<usize>, String);

/// False if a migration, an expiry, a job or the import of a seed commits too, which a replay cannot repeat.
pub(super) fn is_replayable(log: &Log) -> bool {
    let file::Application { catalog, setup, records, .. } = &*log.workload;
    let steps = log.workload.steps().map(|step| &step.operation);
    let has_ttl = |operation: &Operation| operation.arguments.iter().any(|argument| argument.name == "ttl");
    let expires = steps.chain(setup.iter().map(|setup| &setup.operation)).any(has_ttl)
        || catalog.collections.iter().any(|collection| catalog.may_expire(collection.id));
    !expires && !log.has_jobs() && log.plan.migration.is_none() && records.is_empty()
}

/// Replays on a machine of its own, with its data in `dir`, and gives the past its answers about buckets.
pub(super) async fn check(past: &mut Past<'_>, log: &Log, dir: &Path) -> Result<Option<Finding>, Violation> {
    if !is_replayable(log) || past.commits.is_empty() {
        return Ok(None);
    }
    let export = export(past.database, &log.workload, Some(Version(past.last_version))).await?;
    let (buckets, dir) = (BucketReads::new(log, &past.commits), dir.to_owned());
    let functions = log.module.as_ref().map(|module| module.source.clone());
    let mut replay =
        Replay { workload: log.workload.clone(), functions, commits: past.commits.clone(), export, buckets };
    let simulator = madsim::runtime::Handle::current();
    let machine = simulator.create_node().name("replay").build();
    let replayed = machine.spawn(async move { (replay.open_and_compare(dir).await, replay.buckets) }).await;
    simulator.kill(machine.id());
    let (difference, buckets) = replayed.expect("the machine is killed only afterwards");
    past.buckets = buckets;
    // All findings have one subject, so that the minimiser may trade one step for another.
    Ok(difference?.map(|(step, message)| Finding {
        checker: "replay".to_owned(),
        subject: "commits".to_owned(),
        location: step.map_or(log.workload.sources[0].name.clone(), |step| location(&log.declared(step).operation)),
        message,
        step,
        attempt: None,
        version: None,
        related: Vec::new(),
        is_allowed: false,
    }))
}

impl Replay {
    async fn open_and_compare(&mut self, dir: PathBuf) -> Result<Option<Difference>, Violation> {
        let failed = |error: String| Violation::new("harness", "replay", error);
        // The leader gives a commit the time of its clock as the version.
        let runtime = Runtime::frozen_at(0, 0);
        set_clock(&runtime, self.commits[0].version - SCHEMA_LEAD_MICROS);
        let store = StoreOptions { workers: 0, ..StoreOptions::default() };
        let wal = WalOptions { segment_bytes: SEGMENT_BYTES, ..WalOptions::default() };
        let node = Node::open(NodeOptions { dir, store, wal, runtime, cluster: None }).await;
        let node = node.map_err(|error| failed(error.to_string()))?;
        node.set_master_keys(crate::node::master_keys(crate::node::MASTER_KEYS));
        let database =
            Database::open(node, MAIN, Limits::default()).await.map_err(|error| failed(error.to_string()))?;
        let options = ApplyOptions { functions: self.functions.clone(), ..ApplyOptions::default() };
        database.apply_schema(&self.workload.schema, options).await.map_err(|error| failed(error.to_string()))?;
        if self.functions.is_some() {
            // The destinations must exist, but an attempt to reach one would take the version of a commit.
            database.pause_jobs(&Session::admin()).await.map_err(|error| failed(format!("{error:?}")))?;
            database.start_jobs(destinations::endpoints());
        }
        self.compare(&database).await
    }

    async fn compare(&mut self, database: &Database) -> Result<Option<Difference>, Violation> {
        let mut since = 0;
        for commit in &self.commits {
            self.buckets.ask(database, since..commit.version).await;
            since = commit.version;
            set_clock(database.node().runtime(), commit.version);
            let witnessed = commit.witnessed().expect("a run with actions is not replayed");
            let witness = Some(Arc::new(Witness::repeating(witnessed.draws.clone())));
            let request = Request { witness, ..Request::clone(&commit.request) };
            let response = database.execute(request.into(), &commit.session).await;
            if response.version.is_some_and(|version| version.0 > commit.version) {
                // A sweep of links took the version, so later answers cannot be compared.
                return Ok(None);
            }
            let (again, first) = (Answer::of(&response), Answer::of(&witnessed.response));
            if again != first {
                let message = format!("it returned {first}, but after the same commits alone it returns {again}");
                return Ok(Some((commit.step, message)));
            }
        }
        self.buckets.ask(database, since..u64::MAX).await;
        sometimes("an application's commits are replayed");
        let again = export(database, &self.workload, None).await?;
        let lacking = |from: &[String], other: &[String]| from.iter().find(|line| !other.contains(line)).cloned();
        Ok((again != self.export).then(|| {
            let [cluster, alone] = [lacking(&self.export, &again), lacking(&again, &self.export)]
                .map(|line| line.unwrap_or_else(|| "nothing".to_owned()));
            (None, format!("the cluster ends with {cluster}, but its commits in order give {alone}"))
        }))
    }
}

fn set_clock(runtime: &Runtime, micros: u64) {
    runtime.skew(i64::try_from(micros).expect("a version is a time"));
}

/// All records as lines, each after the name of its collection.
async fn export(
    database: &Database,
    workload: &file::Application,
    version: Option<Version>,
) -> Result<Vec<String>, Violation> {
    let mut lines = Vec::new();
    for name in workload.catalog.collections.iter().map(|collection| collection.name.clone()).collect::<Vec<_>>() {
        let options = BulkReadOptions { with_ids: true, version, links_once: false };
        let (mut read, mut bytes) = (Bulk::of(database).read(&name, options).await.map_err(unreadable)?, Vec::new());
        loop {
            let mut chunk = Vec::new();
            let has_more = read.next(&mut chunk).await.map_err(unreadable)?;
            bytes.append(&mut chunk);
            if !has_more {
                break;
            }
        }
        lines.extend(String::from_utf8_lossy(&bytes).lines().map(|line| format!("{name} {line}")));
    }
    Ok(lines)
}
