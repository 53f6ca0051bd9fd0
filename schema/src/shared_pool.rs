//! Counts the bytes or slots of a pool that refuses at its limit, so that visitors cannot fill it for other callers.
//!
//! Visitors may use the whole pool, but they count against other callers only with their share of it.
//! Invariant: the portions that fit add up to at most the limit plus the part of the limit that is not that share.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};
use vivarium_storage::fair_queue::Class;
use vivarium_storage::memory::{MemoryBudget, Reservation};

/// What visitors and other callers hold of one resource. Cheap to clone.
#[derive(Clone, Default)]
pub struct SharedPool(Arc<Held>);

#[derive(Default)]
struct Held {
    visitors: AtomicUsize,
    others: AtomicUsize,
    loan: Option<Loan>,
}

/// The bytes that a pool holds beyond its own.
struct Loan {
    own_bytes: usize,
    reservation: Mutex<Reservation>,
}

/// An amount that counts in its pool until it is dropped.
pub struct Portion {
    pool: SharedPool,
    class: Class,
    amount: usize,
}

impl SharedPool {
    /// A pool of bytes. What it holds beyond `own_bytes` counts in the lender's budget, whose other users must yield.
    pub fn borrowing(own_bytes: usize, lender: &MemoryBudget) -> SharedPool {
        let loan = Loan { own_bytes, reservation: Mutex::new(lender.reserve()) };
        SharedPool(Arc::new(Held { loan: Some(loan), ..Held::default() }))
    }

    /// Counts an amount. The caller keeps the portion only if it [fits](Portion::fits).
    pub fn take(&self, class: Class, amount: usize) -> Portion {
        self.held_by(class).fetch_add(amount, Relaxed);
        self.update_loan();
        Portion { pool: self.clone(), class, amount }
    }

    /// What all callers hold now.
    pub fn total(&self) -> usize {
        self.0.visitors.load(Relaxed) + self.0.others.load(Relaxed)
    }

    /// The part of a limit with which visitors count against other callers.
    pub fn visitor_share(limit: usize, public_percent: usize) -> usize {
        limit.saturating_mul(public_percent.min(100)).div_ceil(100)
    }

    fn update_loan(&self) {
        if let Some(Loan { own_bytes, reservation }) = &self.0.loan {
            // The total is read under the lock, so that the last update has the last total.
            let mut reservation = reservation.lock().unwrap_or_else(PoisonError::into_inner);
            reservation.set(self.total().saturating_sub(*own_bytes));
        }
    }

    fn held_by(&self, class: Class) -> &AtomicUsize {
        if class == Class::Public { &self.0.visitors } else { &self.0.others }
    }
}

impl Portion {
    /// Whether the pool, with this portion in it, is within the limit for the portion's class.
    pub fn fits(&self, limit: usize, public_percent: usize) -> bool {
        self.counted(SharedPool::visitor_share(limit, public_percent)) <= limit
    }

    /// False for the portion of a visitor, if all visitors together hold more than the limit.
    pub fn keeps_visitors_within(&self, limit: usize) -> bool {
        self.class != Class::Public || self.pool.0.visitors.load(Relaxed) <= limit
    }

    /// Whether the pool holds nothing else. Visitors do not count for the portion of another caller.
    pub fn is_alone(&self) -> bool {
        self.counted(0) == self.amount
    }

    fn counted(&self, visitor_share: usize) -> usize {
        if self.class == Class::Public {
            return self.pool.total();
        }
        let Held { visitors, others, .. } = &*self.pool.0;
        others.load(Relaxed) + visitors.load(Relaxed).min(visitor_share)
    }
}

impl Drop for Portion {
    fn drop(&mut self) {
        self.pool.held_by(self.class).fetch_sub(self.amount, Relaxed);
        self.pool.update_loan();
    }
}
