//! The memory on which an engine ends after its host has refused.
//!
//! QuickJS does not survive every failed allocation: a built-in may free an object that it has only half built. So the
//! built-in that meets a refusal still gets its blocks, and no other can begin, because calls are forbidden. The
//! next call or turn of a loop then meets an interrupt, which ends the function.

/// The least size of a large block. It is more than an error with its stack trace takes.
pub(crate) const LARGE_BYTES: usize = 64 << 10;
/// What the running built-in may still take. A stopped engine keeps its core until it ends, so few reserves are in use
/// at a time.
const RESERVE_BYTES: usize = 16 << 20;
/// The large blocks together. A function that is bound to the most arguments takes one of 1 MiB.
const LARGE_BLOCKS_BYTES: usize = 4 << 20;

/// What a stopped heap may still take.
pub(crate) struct Reserve {
    /// The limit of the heap's live blocks.
    live_bytes_max: usize,
    /// A freed block is not given back to this, or a built-in that loops over long strings would go on.
    large_bytes_left: usize,
}

impl Reserve {
    /// The reserve of a heap that stops at this size.
    pub(crate) fn above(live_bytes: usize) -> Reserve {
        Reserve { live_bytes_max: live_bytes + RESERVE_BYTES, large_bytes_left: LARGE_BLOCKS_BYTES }
    }

    /// Whether a heap of `live_bytes` may have `more`.
    pub(crate) fn take(&mut self, live_bytes: usize, more: usize) -> bool {
        let large_bytes = if more < LARGE_BYTES { 0 } else { more };
        if large_bytes > self.large_bytes_left || live_bytes + more > self.live_bytes_max {
            return false;
        }

        self.large_bytes_left -= large_bytes;
        true
    }

    /// Code can catch the error of an interrupt if there is no room to allocate it.
    pub(crate) fn make_room_for_error(&mut self, live_bytes: usize) {
        self.live_bytes_max = self.live_bytes_max.max(live_bytes + LARGE_BYTES);
    }
}
