//! Crash images of a cluster: it starts from what all its disks held at a moment of the run, and is audited.

use super::Cluster;
use crate::check::Violation;
use crate::check::status::StatusChecker;
use crate::history::Expectations;
use crate::machine_slot::disk_at;
use crate::rng::Rng;
use crate::simfs::image::Policy;
use crate::simfs::{Disk, interpose};
use crate::timeline;
use crate::trace;

impl Cluster {
    /// Restarts and audits the cluster from the disks that a total power failure would have left, at many moments.
    pub(super) async fn audit_images(&mut self) -> Result<(), Violation> {
        self.stats.terms = self.statuses.terms_led();
        let recordings: Vec<_> =
            self.slots.iter_mut().map(|slot| std::mem::take(&mut slot.machine.recordings)).collect();
        let last = interpose::stamp();
        let mut rng = Rng::stream(self.plan.seed, "images");
        let mut moments: Vec<u64> = (0..self.plan.images.count).map(|_| rng.between(self.set_up_at, last)).collect();
        moments.sort_unstable();
        let shared = std::mem::take(&mut self.shared);
        for moment in moments {
            let policies: Vec<Policy> = self.slots.iter().map(|_| *rng.pick(&Policy::ALL)).collect();
            for ((slot, recordings), policy) in self.slots.iter_mut().zip(&recordings).zip(&policies) {
                slot.machine.put(Disk::from_image(&disk_at(recordings, moment).image(*policy, &mut rng)));
            }
            trace::event("audit", &format!("images at moment {moment}"), &[]);
            timeline::image(moment);
            let known = shared.with_history(|history| history.known(moment));
            let audited = self.audit_image(&known).await;
            audited.map_err(|violation| {
                let detail = format!("{} [images of {policies:?} at moment {moment} of {last}]", violation.detail);
                Violation { detail, ..violation }
            })?;
            self.stats.images += 1;
        }
        self.shared = shared;
        Ok(())
    }

    async fn audit_image(&mut self, known: &Expectations) -> Result<(), Violation> {
        // A different timeline: the run's observations do not apply to it.
        self.statuses = StatusChecker::default();
        self.monitor.forget();
        self.recover().await?;
        for index in self.members.clone() {
            self.audit_node(index, known).await?;
        }
        self.compare_replicas().await?;
        for slot in &mut self.slots {
            slot.crash(None, &self.shared);
            slot.machine.recordings.clear();
        }
        Ok(())
    }
}
