//! The marker of a forced recovery, which raises a folder's epoch just before it replaces the folder's history.
//!
//! Invariant: while the log ends where the marker says, the history is that of the marker's epoch.

use super::text_file::with_checksum;
use super::{DataFolder, Epoch};
use crate::Result;
use crate::disk::write_atomically;

const FILE: &str = "recovering";

impl DataFolder {
    /// Durably notes that the log, whose last entry has this index and term, belongs to `epoch`.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn begin_recovery(&self, epoch: Epoch, (index, term): (u64, u64)) -> Result<()> {
        let text = with_checksum(format!("epoch {}\nentry {index} {term}\n", epoch.0));
        write_atomically(&self.dir.join(FILE), text.as_bytes())
    }

    /// The epoch of the history, if a recovery has begun and the log still ends at the entry `last`.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`] when the marker is corrupt, [`crate::Error::Io`].
    pub fn epoch_before_recovery(&self, last: (u64, u64)) -> Result<Option<Epoch>> {
        let Some(text) = self.read_checked(FILE, FILE)? else { return Ok(None) };
        let (epoch, entry) =
            parse(&text).ok_or_else(|| self.corrupt(FILE, FILE, "it does not specify an epoch and entry"))?;
        Ok((entry == last).then_some(epoch))
    }

    /// Durably deletes the marker, if any.
    ///
    /// # Errors
    /// [`crate::Error::Io`].
    pub fn end_recovery(&self) -> Result<()> {
        self.remove_file(FILE)
    }
}

fn parse(text: &str) -> Option<(Epoch, (u64, u64))> {
    let (epoch, entry) = text.strip_prefix("epoch ")?.strip_suffix('\n')?.split_once("\nentry ")?;
    let (index, term) = entry.split_once(' ')?;
    Some((Epoch(epoch.parse().ok()?), (index.parse().ok()?, term.parse().ok()?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::scratch;

    #[test]
    fn the_marker_holds_until_the_log_changes() {
        let dir = scratch();
        let folder = DataFolder::open(dir.path()).unwrap();
        folder.begin_recovery(Epoch(5), (70, 3)).unwrap();
        let text = std::fs::read_to_string(dir.path().join(FILE)).unwrap();
        assert!(text.starts_with("epoch 5\nentry 70 3\ncrc32c "), "{text}");
        let epoch = |last| folder.epoch_before_recovery(last).unwrap();
        assert_eq!([(70, 3), (72, 3), (70, 4)].map(epoch), [Some(Epoch(5)), None, None]);
        folder.end_recovery().unwrap();
        assert_eq!(epoch((70, 3)), None);
    }
}
