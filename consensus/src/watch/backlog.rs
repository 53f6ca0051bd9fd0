//! The writes that the applier has published and that are not matched against the watches yet.
//!
//! Invariant: it has every such write, unless it says that it has lost some.

use super::WrittenKey;
use vivarium_storage::engine::KeyPrefix;
use vivarium_storage::{Space, Version};

/// The keys of some 250,000 writes. A single batch of the applier may have more.
const BYTES_MAX: usize = 16 << 20;

#[derive(Default)]
pub(super) struct Backlog {
    /// Oldest first.
    pub written: Vec<WrittenKey>,
    pub bytes: usize,
    /// The last commit that was added; `None` if there is none.
    pub through: Option<Version>,
    /// The writes of the commits up to this one were dropped.
    pub lost_through: Option<Version>,
}

impl Backlog {
    /// Adds the writes of the commits up to `through`.
    pub fn add(&mut self, mut written: Vec<WrittenKey>, through: Version) {
        self.through = Some(through);
        self.bytes += written.iter().map(WrittenKey::bytes).sum::<usize>();

        // A retirement does not name the keys that it deletes.
        let retires =
            written.iter().any(|write| write.space == Space::Meta && KeyPrefix::retired_by(&write.key).is_some());
        if retires || !self.written.is_empty() && self.bytes > BYTES_MAX {
            *self = Backlog { through: Some(through), lost_through: Some(through), ..Backlog::default() };
        } else if self.written.is_empty() {
            self.written = written;
        } else {
            self.written.append(&mut written);
        }
    }
}
