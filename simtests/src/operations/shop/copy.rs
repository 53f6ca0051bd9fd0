//! A restored backup of the shop, which must send nothing until an admin resumes its jobs.

use super::super::request::TRANSIENT;
use super::{CUSTOMERS, NAME, RETRY_DELAY, Shop, code, execute, session};
use crate::check::Violation;
use crate::check::shop::{ensure, violation};
use crate::destinations;
use crate::node::{MASTER_KEYS, NodeHandle, master_keys};
use madsim::time::{sleep, timeout};
use std::fmt::Debug;
use std::time::Duration;
use vivarium_consensus::{Node, NodeOptions};
use vivarium_schema::database::Pause;
use vivarium_schema::plan::Limits;
use vivarium_schema::{Databases, Request, Session};
use vivarium_storage::runtime::sometimes;

/// A node that runs its jobs sends a due request within this time.
const SEND_TIME_MAX: Duration = Duration::from_secs(2);

impl Shop {
    /// Restores a backup on a machine of its own.
    pub(super) async fn restore(&self) -> Result<(), Violation> {
        let restore =
            async |handle: NodeHandle| self.backups.restore(&handle, self.state.opened.get()?).await.transpose();
        let (folder, _) = self.nodes.insist(restore).await?;
        let (dir, simulator) = (folder.dir.clone(), madsim::runtime::Handle::current());
        let machine = simulator.create_node().name("copy").build();
        let checked = machine.spawn(check(folder, self.checkout("false").1)).await;
        simulator.kill(machine.id());
        checked.expect("the machine is killed only afterwards")?;
        std::fs::remove_dir_all(dir).map_err(|error| Violation::new("harness", "disk", error.to_string()))
    }
}

/// The checkout gives the copy a request that is due, whatever the backup has.
async fn check(folder: NodeOptions, checkout: String) -> Result<(), Violation> {
    let node = Node::open(folder).await.map_err(unusable)?;
    node.set_master_keys(master_keys(MASTER_KEYS));
    let databases = Databases::new(node.clone(), Limits::default());
    databases.main().start_jobs(destinations::endpoints());
    databases.open_main().await.map_err(unusable)?;
    let shop = databases.get(NAME).await.map_err(unusable)?.ok_or_else(|| unusable("it has no shop"))?;
    let request = Request { query: checkout, idempotency_key: Some("copy".to_owned()), ..Request::default() };
    // The copy has no faults, but `buggify` sites lose some answers.
    let answer = loop {
        let (answer, _) = execute(&shop, request.clone(), &session(CUSTOMERS[0])).await;
        if !TRANSIENT.contains(&code(&answer)) {
            break answer;
        }
        sleep(RETRY_DELAY).await;
    };
    ensure(answer["errors"].is_null(), "copy", || format!("a checkout on a restored copy answers {answer}"))?;
    let sends = async || timeout(SEND_TIME_MAX, shop.next_delivery()).await.is_ok();
    ensure(!sends().await, "copy-sends", || "a restored copy sends a request unasked".to_owned())?;
    let pause = shop.job_status().await.map_err(unusable)?.pause;
    ensure(pause == Some(Pause::Restored), "copy", || format!("the pause of a restored copy is {pause:?}"))?;
    while shop.resume_jobs(&Session::admin()).await.is_err() {
        sleep(RETRY_DELAY).await;
    }
    ensure(sends().await, "copy", || "a restored copy sends nothing after its jobs are resumed".to_owned())?;
    sometimes("a restored copy sends once it is resumed");
    node.close().await.map_err(unusable)
}

fn unusable(error: impl Debug) -> Violation {
    violation("copy", format!("a restored copy fails: {error:?}"))
}
