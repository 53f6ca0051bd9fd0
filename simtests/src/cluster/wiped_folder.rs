//! Unmounted disks and wiped folders: the node must refuse to start, with advice that does not lead to data loss.

use super::Cluster;
use crate::check::{Violation, muted_checkers};
use crate::nemesis::{Target, resolve};
use crate::simfs::rot::Wipe;
use std::time::Duration;
use vivarium_storage::runtime::sometimes;

impl Cluster {
    /// Restarts a node on an empty mount point, and after `down` on its real disk.
    pub(super) async fn unmount(&mut self, node: u64, down: Duration) -> Result<(), Violation> {
        let Some(index) = self.serving(node) else { return Ok(()) };
        self.slots[index].kill_for(down, &self.shared);
        self.expect_refusal(index, Wipe::All).await?;
        sometimes("a node refuses an unmounted disk");
        Ok(())
    }

    /// Restarts a member on a wiped folder and then replaces it, if the cluster can afford the loss.
    pub(super) async fn wipe(&mut self, node: u64, wipe: Wipe) -> Result<(), Violation> {
        let Some(index) = self.serving(node).filter(|index| self.is_replaceable(*index)) else { return Ok(()) };
        self.slots[index].crash(None, &self.shared);
        self.expect_refusal(index, wipe).await?;
        sometimes("a node refuses a wiped folder");
        self.replace_member(index)
    }

    /// The slot of a machine, if its node is serving.
    fn serving(&self, node: u64) -> Option<usize> {
        let index = resolve(&Target::Nodes(vec![node]), &self.topology()).pop()?;
        self.slots[index].handle().map(|_| index)
    }

    async fn expect_refusal(&mut self, index: usize, wipe: Wipe) -> Result<(), Violation> {
        let advice = match wipe {
            Wipe::All | Wipe::AllButFormat => "not mounted",
            Wipe::AllButIdentity => "cluster remove",
            Wipe::Identity => "identity",
        };
        let machine = &mut self.slots[index].machine;
        let (class, outcome) = match machine.start_wiped(wipe).await? {
            Some(reason) if reason.contains(advice) => return Ok(()),
            Some(reason) => ("wrong-advice", format!("its refusal lacks {advice:?}: {reason}")),
            None => ("wiped-folder-accepted", "it did not refuse".to_owned()),
        };
        let detail = format!("{} started on a wiped folder ({wipe:?}), and {outcome}", machine.name());
        muted_checkers::unless_muted(Err(Violation::new("recovery", class, detail))).map(|_| ())
    }
}
