//! The operators of a run: they perform the plan's operations while clients work and faults are injected.
//!
//! An operator waits for every answer until the node dies, so no request of theirs arrives after its successor.

mod backups;
mod copies;
mod databases;
mod drill;
mod erasure;
mod floor;
mod follower;
mod migration;
mod request;
mod search;
mod shop;
mod vault;

pub use drill::run_drill;

use crate::check::{Violation, canary, muted_checkers};
use crate::client::Shared;
use crate::node::NodeHandle;
use crate::plan::{Operation, Plan};
use crate::rng::Rng;
use crate::trace;
use backups::Backups;
use databases::Tenants;
use follower::{ContinuousBackup, StorePlan};
use madsim::task::{JoinHandle, spawn_local};
use madsim::time::{Instant, sleep, sleep_until, timeout};
use search::Blog;
use shop::Shop;
use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

/// The pause before a request is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// A healed cluster lets the operators finish within this time.
const FINISH_TIME_MAX: Duration = Duration::from_secs(200);

/// The operators. Cheap to clone.
#[derive(Clone)]
pub struct Operators {
    nodes: Nodes,
    tenants: Tenants,
    backups: Backups,
    follower: ContinuousBackup,
    shop: Option<Shop>,
    blog: Option<Blog>,
    has_releases: bool,
    tasks: Rc<RefCell<Vec<JoinHandle<()>>>>,
}

/// The nodes, as an operator reaches them.
#[derive(Clone)]
struct Nodes {
    shared: Shared,
    machines: usize,
    rng: Rc<RefCell<Rng>>,
}

impl Operators {
    /// The operators of `machines` machines. They keep their files below `base`, and report violations to `shared`.
    pub fn new(plan: &Plan, shared: &Shared, machines: usize, base: &Path) -> Operators {
        let rng = Rc::new(RefCell::new(Rng::stream(plan.seed, "operators")));
        let nodes = Nodes { shared: shared.clone(), machines, rng };
        let backups = Backups::new(nodes.clone(), base.join("backups"), plan);
        Operators {
            tenants: Tenants::new(nodes.clone()),
            follower: ContinuousBackup::new(nodes.clone(), backups.clone(), plan.seed),
            shop: Shop::new(nodes.clone(), backups.clone(), plan),
            blog: Blog::new(nodes.clone(), plan),
            backups,
            nodes,
            has_releases: plan.operations.iter().any(|it| matches!(it.operation, Operation::OlderRelease { .. })),
            tasks: Rc::default(),
        }
    }

    /// Begins the plan's operations, whose times count from now.
    pub fn start(&self, plan: &Plan) {
        let began = Instant::now();
        let (mut changes, mut steps) = (Vec::new(), Vec::new());
        let (mut erasures, mut copies) = (Vec::new(), Vec::new());
        let mut migrations = Vec::new();
        for scheduled in &plan.operations {
            let (at, operators) = (began + Duration::from_millis(scheduled.at_ms), self.clone());
            match scheduled.operation {
                Operation::Database { name, change } => changes.push((at, name, change)),
                Operation::Copy { kind } => copies.push((at, kind)),
                Operation::Vault { step } => steps.push((at, step)),
                Operation::Erasure { step } => erasures.push((at, step)),
                Operation::Migrate => migrations.push(at),
                operation => self.spawn(async move {
                    sleep_until(at).await;
                    operators.perform(operation).await
                }),
            }
        }
        if let Some(shop) = self.shop.clone() {
            self.spawn(shop.open());
        }
        if let Some(blog) = self.blog.clone() {
            self.spawn(blog.open());
        }
        if !steps.is_empty() {
            self.spawn(vault::run(self.nodes.clone(), steps));
        }
        if !erasures.is_empty() {
            self.spawn(erasure::run(self.nodes.clone(), erasures));
        }
        if !migrations.is_empty() {
            self.spawn(migration::run(self.nodes.clone(), migrations));
        }
        if !copies.is_empty() {
            self.spawn(copies::run(self.nodes.clone(), self.tenants.clone(), copies));
        }
        if changes.is_empty() {
            return;
        }
        let tenants = self.tenants.clone();
        self.spawn(async move {
            for (at, name, change) in changes {
                sleep_until(at).await;
                tenants.change(name, change).await?;
            }
            Ok(())
        });
    }

    /// Begins a backup through the node of a machine.
    pub fn back_up(&self, machine: usize) {
        let backups = self.backups.clone();
        self.spawn(async move { backups.try_through(machine).await });
    }

    /// Lets the operators finish on the healed cluster, and checks what they have left.
    ///
    /// # Errors
    /// The first violation. Those of the operations themselves go to the run's [`Shared`].
    pub async fn finish(&self) -> Result<(), Violation> {
        in_time("the operators finish", async {
            for task in self.tasks.take() {
                // A panic ends the run by itself.
                let _ = task.await;
            }
            if self.has_releases {
                floor::require(&self.nodes).await?;
            }
            if let Some(shop) = &self.shop {
                muted_checkers::unless_muted(shop.close().await)?;
            }
            if let Some(blog) = &self.blog {
                muted_checkers::unless_muted(blog.close().await)?;
            }
            self.tenants.finish().await?;
            self.follower.finish().await
        })
        .await
    }

    /// Audits the further databases of an idle cluster. If a backup was wanted, one must succeed now.
    ///
    /// # Errors
    /// The first violation.
    pub async fn audit(&self) -> Result<(), Violation> {
        in_time("the further databases are read", self.tenants.audit()).await?;
        in_time("a backup succeeds", self.backups.insist()).await?;
        muted_checkers::unless_muted(canary::check()).map(drop)
    }

    async fn perform(&self, operation: Operation) -> Result<(), Violation> {
        match operation {
            Operation::Write { name, records, pause_ms } => {
                self.tenants.write(name, records, Duration::from_millis(pause_ms)).await
            }
            Operation::BackUp { node } => self.backups.try_through((node as usize).saturating_sub(1)).await,
            Operation::Follow { snapshot_every_ms, only_main, store_loss_percent, generations } => {
                let interval = (snapshot_every_ms > 0).then(|| Duration::from_millis(snapshot_every_ms));
                let store =
                    (store_loss_percent > 0).then_some(StorePlan { loss_percent: store_loss_percent, generations });
                self.follower.start(interval, only_main.then_some(vivarium_schema::database::MAIN), store);
                Ok(())
            }
            Operation::CrashFollower { power, after_changes, down_ms } => {
                self.follower.crash(power, after_changes, Duration::from_millis(down_ms));
                Ok(())
            }
            Operation::RecoveryPoint { back_micros } => {
                self.follower.note_point(back_micros).await;
                Ok(())
            }
            Operation::RequireFloor => floor::try_to_require(&self.nodes).await.map(drop),
            Operation::Shop { step } => self.shop.as_ref().expect("the plan has its steps").take(step).await,
            Operation::Search { step } => self.blog.as_ref().expect("the plan has its steps").take(step).await,
            // Each kind of ordered steps has its own task, and the cluster starts its machines.
            Operation::Database { .. }
            | Operation::Copy { .. }
            | Operation::Vault { .. }
            | Operation::Erasure { .. }
            | Operation::Migrate
            | Operation::OlderRelease { .. }
            | Operation::Upgrade { .. }
            | Operation::Join => Ok(()),
        }
    }

    fn spawn(&self, work: impl Future<Output = Result<(), Violation>> + 'static) {
        let shared = self.nodes.shared.clone();
        self.tasks
            .borrow_mut()
            .push(spawn_local(async move { work.await.unwrap_or_else(|found| shared.report(found)) }));
    }
}

impl Nodes {
    /// A node that serves; waits for one.
    async fn any(&self) -> NodeHandle {
        loop {
            let serving: Vec<NodeHandle> = (0..self.machines).filter_map(|index| self.shared.handle(index)).collect();
            if !serving.is_empty() {
                return self.rng.borrow_mut().pick(&serving).clone();
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Asks drawn nodes until one has an answer.
    async fn insist<T>(&self, ask: impl AsyncFn(NodeHandle) -> Option<T>) -> T {
        loop {
            if let Some(answer) = ask(self.any().await).await {
                return answer;
            }
            sleep(RETRY_DELAY).await;
        }
    }
}

async fn in_time(what: &str, work: impl Future<Output = Result<(), Violation>>) -> Result<(), Violation> {
    let detail = format!("after {FINISH_TIME_MAX:?} without faults, this still does not hold: {what}");
    let checked =
        timeout(FINISH_TIME_MAX, Box::pin(work)).await.map_err(|_| Violation::new("liveness", "hangs", detail))?;
    muted_checkers::unless_muted(checked).map(drop)
}

/// Adds an operator's event to the trace.
fn note(what: &str) {
    trace::event("operator", what, &[]);
}
