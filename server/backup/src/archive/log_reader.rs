//! Reads the log of a generation, also while it grows.
//!
//! Each frame is synced before the next is written. A bad last frame is therefore a torn write; any other is damage.

use crate::Contents;
use crate::DecodeError;
use crate::frame::{BODY_BYTES_MAX, Frame, FrameHeader, HEADER_BYTES, decode_header};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{BufReader, Read, Take};
use std::os::unix::fs::FileExt;
use std::path::Path;
use vivarium_storage::Version;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::mutant;

pub(super) const MAGIC: &[u8; 15] = b"vivarium log 1\n";

/// The body of a log's first frame.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Manifest {
    /// The source cluster.
    pub cluster: String,
    /// The id of the database, in a backup of one.
    pub database: Option<u32>,
    /// Identifies this backup's hold on the server's log.
    pub holder: u64,
    /// A digest of the public keys, if the backup is encrypted.
    pub recipients: Option<String>,
    /// The CRC-32C of the snapshot's file, which can be verified without a private key.
    pub checksum: u32,
    /// When the snapshot was saved, in microseconds by the clock of the backup's machine.
    pub created: u64,
}

impl Manifest {
    /// Whether a snapshot is of the same cluster and database.
    pub fn has_source_of(&self, snapshot: &Contents) -> bool {
        self.cluster == snapshot.cluster && self.database == snapshot.database_id
    }
}

/// The frames that a log had when it was opened.
pub struct LogReader {
    /// Identifies the source of the backup.
    pub manifest: Manifest,
    /// The position of the snapshot.
    pub start: Position,
    pub(super) last: FrameHeader,
    /// The end of the last intact frame.
    pub(super) offset: u64,
    length: u64,
    file: BufReader<Take<File>>,
}

impl LogReader {
    /// Reads the manifest.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn open(path: &Path) -> Result<LogReader, DecodeError> {
        let file = File::open(path).map_err(DecodeError::Unreadable)?;
        let length = file.metadata().map_err(DecodeError::Unreadable)?.len();
        let mut file = BufReader::new(file.take(length));
        let mut magic = [0; MAGIC.len()];
        file.read_exact(&mut magic).map_err(|error| DecodeError::of_read(error, length, 0))?;
        if magic != *MAGIC {
            let is_log = magic.starts_with(b"vivarium log ");
            return Err(if is_log {
                DecodeError::Newer("unsupported log format".to_owned())
            } else {
                DecodeError::Foreign
            });
        }
        let at = MAGIC.len() as u64;
        let Frame { header, body } = Frame::read(&mut file, at)?;
        let manifest =
            serde_json::from_slice(&body).map_err(|error| DecodeError::Damaged { at, detail: error.to_string() })?;
        let offset = at + (HEADER_BYTES + body.len()) as u64;
        Ok(LogReader { manifest, start: header.end, last: header, offset, length, file })
    }

    /// The time up to which the frames read so far are complete.
    pub fn through(&self) -> Version {
        self.last.through.max(self.last.end.version)
    }

    /// The time that a log covers when all its frames are read, given the start of the next generation. That snapshot
    /// may have a commit from before [`LogReader::through`] that the log lacks, if a node's clock was ahead.
    pub fn covered(&self, next_start: Option<Version>) -> Version {
        let is_refuted = next_start.is_some_and(|next| self.last_version() < next && next <= self.through());
        // A planted bug: a clock that was ahead hides a gap.
        if is_refuted && !mutant("backup-trusts-clock-across-gap") { self.last_version() } else { self.through() }
    }

    /// The version of the last commit in the frames read so far.
    pub fn last_version(&self) -> Version {
        self.last.end.version
    }

    /// Whether the server had more entries than the frames read so far.
    pub fn is_behind(&self) -> bool {
        self.last.has_more
    }

    /// The bytes not yet read; after the last frame, those of a torn write.
    pub fn remaining_bytes(&self) -> u64 {
        self.length - self.offset
    }

    /// Reads frames until one has a commit at or after `time`, or the log ends.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn skip_to(&mut self, time: Version) -> Result<(), DecodeError> {
        while self.last_version() < time && self.next_body()?.is_some() {}
        Ok(())
    }

    /// The header of the next frame; `None` at the end.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn next_header(&mut self) -> Result<Option<FrameHeader>, DecodeError> {
        Ok(self.next_body()?.map(|_| self.last))
    }

    pub(super) fn next_body(&mut self) -> Result<Option<Vec<u8>>, DecodeError> {
        let Frame { header, body } = match Frame::read(&mut self.file, self.offset) {
            Err(DecodeError::Truncated { .. }) => return Ok(None),
            Err(DecodeError::Damaged { .. }) if self.is_at_last_frame()? => return Ok(None),
            read => read?,
        };
        if header.after != self.last.end.index {
            let detail = format!("the entries after {} follow entry {}", header.after, self.last.end.index);
            return Err(DecodeError::Damaged { at: self.offset, detail });
        }
        self.offset += (HEADER_BYTES + body.len()) as u64;
        self.last = header;
        Ok(Some(body))
    }

    fn is_at_last_frame(&self) -> Result<bool, DecodeError> {
        let bytes = usize::try_from(self.remaining_bytes()).unwrap_or(usize::MAX);
        if bytes > HEADER_BYTES + BODY_BYTES_MAX {
            return Ok(false);
        }
        let mut rest = vec![0; bytes];
        self.file.get_ref().get_ref().read_exact_at(&mut rest, self.offset).map_err(DecodeError::Unreadable)?;
        Ok(match decode_header(&rest) {
            Some((_, body_bytes)) => bytes <= HEADER_BYTES + body_bytes,
            None => rest.windows(HEADER_BYTES).all(|window| decode_header(window).is_none()),
        })
    }
}
