//! The node's memory budget, and the shares of it that keep one user from taking all.
//!
//! Invariant: a reservation counts in its budget and in all budgets above it, until it is dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// A limit on memory, which may be a share of another. Cheap to clone.
#[derive(Clone)]
pub struct MemoryBudget(Arc<Share>);

struct Share {
    parent: Option<MemoryBudget>,
    limit: Limit,
    bytes: AtomicUsize,
}

/// The size of a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// Whose memory it limits, and by which setting. For messages.
    pub name: &'static str,
    /// Its size.
    pub bytes_max: usize,
}

/// Memory that counts against a budget until it is dropped.
pub struct Reservation {
    budget: MemoryBudget,
    bytes: usize,
}

impl MemoryBudget {
    /// The budget of a node.
    pub fn new(bytes_max: usize) -> MemoryBudget {
        let limit = Limit { name: "the node (limits.node_memory_bytes_max)", bytes_max };
        MemoryBudget(Arc::new(Share { parent: None, limit, bytes: AtomicUsize::new(0) }))
    }

    /// A share of this budget. It sets nothing aside: shares may add up to more than the whole.
    pub fn share(&self, limit: Limit) -> MemoryBudget {
        MemoryBudget(Arc::new(Share { parent: Some(self.clone()), limit, bytes: AtomicUsize::new(0) }))
    }

    /// An empty reservation.
    pub fn reserve(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0 }
    }

    /// What is reserved now.
    pub fn bytes(&self) -> usize {
        self.0.bytes.load(Relaxed)
    }

    /// Its size.
    pub fn bytes_max(&self) -> usize {
        self.0.limit.bytes_max
    }

    /// Whether it has a reservation, a share or another handle.
    pub fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }

    /// The first budget from this one upwards that has no room for so much more.
    pub fn shortage(&self, bytes: usize) -> Option<Limit> {
        let is_short = |share: &&Share| share.bytes.load(Relaxed).saturating_add(bytes) > share.limit.bytes_max;
        self.levels().find(is_short).map(|share| share.limit)
    }

    fn levels(&self) -> impl Iterator<Item = &Share> {
        std::iter::successors(Some(&*self.0), |share| share.parent.as_ref().map(|parent| &*parent.0))
    }
}

impl Reservation {
    /// Its size.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The budget that it counts against.
    pub fn budget(&self) -> &MemoryBudget {
        &self.budget
    }

    /// Changes its size. Shrinking always succeeds.
    ///
    /// # Errors
    /// The limit that has no room. The reservation then keeps its size.
    pub fn resize(&mut self, bytes: usize) -> Result<(), Limit> {
        if bytes <= self.bytes {
            self.set(bytes);
            return Ok(());
        }
        let more = bytes - self.bytes;
        for (level, share) in self.budget.levels().enumerate() {
            let add = |taken: usize| taken.checked_add(more).filter(|sum| *sum <= share.limit.bytes_max);
            if share.bytes.try_update(Relaxed, Relaxed, add).is_err() {
                for below in self.budget.levels().take(level) {
                    below.bytes.fetch_sub(more, Relaxed);
                }
                return Err(share.limit);
            }
        }
        self.bytes = bytes;
        Ok(())
    }

    /// Changes its size even beyond the budget. For memory that something else bounds, and that others must yield to.
    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            for share in self.budget.levels() {
                // A negative difference wraps, and so does its addition.
                let before = share.bytes.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
                debug_assert!(before >= self.bytes, "a reservation counts in every budget above it");
            }
            self.bytes = bytes;
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.set(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reservation_counts_at_every_level_and_a_refused_one_at_none() {
        let node = MemoryBudget::new(100);
        let [one, other] = ["one", "other"].map(|name| node.share(Limit { name, bytes_max: 60 }));
        let (mut first, mut second) = (one.reserve(), other.reserve());
        assert_eq!(first.resize(61).unwrap_err().name, "one");
        first.resize(60).unwrap();
        assert_eq!(second.resize(41).unwrap_err().bytes_max, 100);
        assert_eq!([node.bytes(), one.bytes(), other.bytes()], [60, 60, 0]);
        second.set(70);
        first.resize(50).unwrap();
        assert_eq!((node.bytes(), one.shortage(0).map(|limit| limit.bytes_max)), (120, Some(100)));
        drop((first, second));
        assert_eq!([node.bytes(), one.bytes(), other.bytes()], [0, 0, 0]);
    }
}
