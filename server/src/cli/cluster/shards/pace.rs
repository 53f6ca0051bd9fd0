//! The progress of moves as one line, with the time left once the pace is known.
//!
//! The size of a copy is not known in advance. Shards are about equally large, though, so the interval between
//! completed copies predicts the remaining time.

use super::Layout;
use indicatif::HumanDuration;
use std::time::{Duration, Instant};

/// What has been observed of the moves so far.
#[derive(Default)]
pub struct MoveProgress {
    began: Option<Instant>,
    left: usize,
    /// When the first and the latest copy were seen to complete, with the replicas that were left then.
    completions: Option<[(Instant, usize); 2]>,
}

impl MoveProgress {
    /// Records an observation and returns the progress line.
    pub fn describe(&mut self, layout: &Layout, now: Instant) -> String {
        let left = layout.copies_left();
        let time_left = self.observe(left, now);
        let mut parts = vec![format!("Replicas left to copy: {left}")];
        for node in &layout.nodes {
            let number = &node.node;
            parts.extend(node.copied().map(|bytes| format!("node {number} has received {bytes}")));
            parts.extend((!node.deleting.is_empty()).then(|| format!("node {number} is deleting old rows")));
            parts.extend((!node.reachable).then(|| format!("node {number} is unreachable")));
        }
        if layout.paused {
            parts.push("moves are paused".to_owned());
        } else if layout.nodes.iter().all(|node| node.reachable) {
            parts.extend(time_left.map(|time| format!("about {} left", HumanDuration(time))));
        }
        parts.join("; ")
    }

    /// The time left; `None` before two copies have completed, and once the estimate has passed.
    fn observe(&mut self, left: usize, now: Instant) -> Option<Duration> {
        let before = std::mem::replace(&mut self.left, left);
        if left > before {
            // The first observation, or the plan has changed.
            (self.began, self.completions) = (Some(now), None);
        } else if left < before {
            self.completions.get_or_insert([(now, left); 2])[1] = (now, left);
        }
        let [(first, left_at_first), (latest, _)] = self.completions?;
        // Concurrent copies complete close together, which says nothing about the pace.
        if latest - first < (first - self.began?) / 2 {
            return None;
        }
        let each = (latest - first).checked_div((left_at_first - left) as u32)?;
        (each * left as u32).checked_sub(now - latest).filter(|time| !time.is_zero())
    }
}
