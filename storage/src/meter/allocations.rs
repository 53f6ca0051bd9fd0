//! What the allocator has counted for one operation, less what the store's caches have taken over.
//!
//! The meter uses this number as a backstop for memory that no loop has charged. In a simulation the number is zero.

use std::future::poll_fn;
use std::pin::pin;
use vivarium_allocator::{Count, count, replace_count};

/// The memory that one operation really holds, as of the last look at the allocator's count.
#[derive(Default)]
pub(super) struct Allocations {
    pub bytes: usize,
    /// The most that the operation has held at any moment, also between two looks.
    pub peak_bytes: usize,
    /// The size of the store's caches when the operation first asked for it.
    first_cached_bytes: Option<usize>,
    /// How far the caches have grown since then. All of that counts as handed over by this operation.
    cache_growth_bytes: usize,
}

impl Allocations {
    /// Reads the allocator's count. Only the operation's own task may call this, within [`counted`].
    pub fn update(&mut self) {
        if cfg!(madsim) {
            return;
        }
        vivarium_allocator::process::note_look();
        let own = |bytes: isize| usize::try_from(bytes).unwrap_or(0).saturating_sub(self.cache_growth_bytes);
        let Count { bytes, peak_bytes } = count();
        self.bytes = own(bytes);
        self.peak_bytes = self.peak_bytes.max(own(peak_bytes));
        replace_count(Count { bytes, peak_bytes: bytes });
    }

    /// Notes the present size of the store's caches.
    pub fn note_caches(&mut self, cached_bytes: usize) {
        let first_cached_bytes = *self.first_cached_bytes.get_or_insert(cached_bytes);
        self.cache_growth_bytes = self.cache_growth_bytes.max(cached_bytes.saturating_sub(first_cached_bytes));
    }

    /// Counts from zero again. The peak stays.
    pub fn restart(&mut self) {
        replace_count(Count::default());
        *self = Allocations { peak_bytes: self.peak_bytes, ..Allocations::default() };
    }
}

/// The most that the current operation has had allocated since its last [`Allocations::update`], caches included.
pub(super) fn allocated_peak_bytes() -> usize {
    usize::try_from(count().peak_bytes).unwrap_or(0)
}

/// Runs `work`, and also returns the memory that it has allocated and not freed: that of its result, as a rule.
///
/// Where the allocator does not count, as in a simulation, that is what `work` has announced with [`super::keep`].
pub fn weigh<T>(work: impl FnOnce() -> T) -> (T, usize) {
    let allocated_before = count().bytes;
    let kept_before = super::kept();
    let result = work();
    let allocated_bytes = usize::try_from(count().bytes.wrapping_sub(allocated_before)).unwrap_or(0);
    (result, if allocated_bytes > 0 && !cfg!(madsim) { allocated_bytes } else { super::kept() - kept_before })
}

/// Runs `operation` under a count of its own, on whichever thread polls it. Calls `at_end` under that count too.
pub(super) async fn counted<F: Future>(operation: F, at_end: fn()) -> F::Output {
    let mut operation = pin!(operation);
    let mut count = Count::default();
    poll_fn(|context| {
        // Freeing what others have allocated must not earn a credit that hides later allocations.
        count.bytes = count.bytes.max(0);
        let outer = replace_count(count);
        let polled = operation.as_mut().poll(context);
        if polled.is_ready() {
            at_end();
        }
        count = replace_count(outer);
        polled
    })
    .await
}
