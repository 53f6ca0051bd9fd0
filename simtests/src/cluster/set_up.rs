//! Set-up before any fault: the first node founds the cluster, the others join, the schema is declared.

use super::{Cluster, HANG_TIMEOUT, POLL_INTERVAL, now};
use crate::check::Violation;
use crate::machine_slot::State;
use crate::node::{NodeHandle, Start};
use crate::releases;
use crate::simfs::interpose;
use madsim::time::sleep;

impl Cluster {
    /// The first node founds the cluster, the others join one after the other; the schema is declared.
    pub(super) async fn set_up(&mut self) -> Result<(), Violation> {
        for (index, skew) in self.cluster.skews_micros.clone().into_iter().enumerate() {
            if let Some(slot) = self.slots.get_mut(index) {
                slot.machine.skew(skew, None);
            }
        }
        if self.plan.older_level().is_some() {
            releases::begin(&self.shared);
        }
        let address = self.slots[0].machine.address();
        self.slots[0].start(Start::Founder { address: address.clone() })?;
        let first = self.until_up(0).await?;
        let token = first.token.clone().ok_or_else(|| Violation::new("harness", "token", "there is none"))?;
        match self.shared.application() {
            Some(application) => application.set_up(&first).await?,
            None => first
                .declare()
                .await
                .ok_or_else(|| Violation::new("liveness", "hangs", "the schema is not declared in time"))?
                .map_err(|error| Violation::new("liveness", "no-schema", error))?,
        }
        self.install_older_release();
        self.members.insert(0);
        self.membership.token = Some(token.clone());
        for index in 1..self.founding_machines() {
            let newcomer = self.slots[index].machine.address();
            let start = Start::Joiner { address: newcomer, token: token.clone(), members: vec![address.clone()] };
            self.slots[index].start(start)?;
            self.until_up(index).await?;
            self.members.insert(index);
        }
        self.recover().await?;
        self.prefer_region().await?;
        self.spread().await?;
        self.set_up_at = interpose::stamp();
        Ok(())
    }

    /// The machines that form the cluster at first; those after them are spare.
    fn founding_machines(&self) -> usize {
        usize::try_from(self.cluster.nodes).expect("a cluster has few nodes")
    }

    async fn until_up(&mut self, index: usize) -> Result<NodeHandle, Violation> {
        let since = now();
        loop {
            self.poll()?;
            match &self.slots[index].state {
                State::Up(handle) => return Ok(handle.clone()),
                _ if now() - since > HANG_TIMEOUT => {
                    let detail = format!("node {} does not open in time", index + 1);
                    return Err(Violation::new("recovery", "hangs", detail));
                }
                _ => sleep(POLL_INTERVAL).await,
            }
        }
    }
}
