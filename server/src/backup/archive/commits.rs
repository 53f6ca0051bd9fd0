//! The commits in the log of a generation, decrypted one frame at a time.

use super::LogReader;
use crate::backup::Identities;
use std::io::Cursor;
use vivarium_consensus::LoggedCommit;
use vivarium_http::backup::{DecodeError, frame};
use vivarium_storage::Version;

/// An iterator over commits. It reads no frame beyond those that it needs, so later damage does not affect it.
pub struct Commits<'a> {
    log: &'a mut LogReader,
    identities: &'a Identities,
    until: Version,
    unpacked: std::vec::IntoIter<LoggedCommit>,
}

impl<'a> Commits<'a> {
    /// The commits up to and including the version `until`.
    pub fn new(log: &'a mut LogReader, identities: &'a Identities, until: Version) -> Commits<'a> {
        Commits { log, identities, until, unpacked: Vec::new().into_iter() }
    }

    fn read(&mut self) -> Result<Option<LoggedCommit>, DecodeError> {
        while self.unpacked.as_slice().is_empty() && self.log.last.end.version < self.until {
            let at = self.log.offset;
            let Some(body) = self.log.next_body()? else { break };
            if !body.is_empty() {
                let commits = frame::unpack(self.identities.decrypt(Box::new(Cursor::new(body)))?);
                self.unpacked =
                    commits.map_err(|error| DecodeError::Damaged { at, detail: error.to_string() })?.into_iter();
            }
        }
        Ok(self.unpacked.next().filter(|commit| commit.version() <= self.until))
    }
}

impl Iterator for Commits<'_> {
    type Item = Result<LoggedCommit, DecodeError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}
