//! Reads the log of a generation, also while it grows.
//!
//! Each frame is synced before the next is written. A bad last frame of a file is therefore a torn write; any other is
//! damage. In an object store nothing is torn.

use super::object_log::{ObjectLogReader, unreadable};
use crate::frame::{BODY_BYTES_MAX, Frame, FrameHeader, HEADER_BYTES, decode_header};
use crate::recovery_point::LATEST;
use crate::store::Peek;
use crate::{Contents, DecodeError, Location};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{BufReader, Read, Take};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use vivarium_storage::Version;
use vivarium_storage::engine::Position;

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
    /// Whether the log of the preceding generation went on while the snapshot was saved.
    #[serde(default)]
    pub overlaps: bool,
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
    pub(super) source: Source,
}

/// Where the frames after the manifest come from.
pub(super) enum Source {
    File { file: BufReader<Take<File>>, length: u64 },
    Objects(ObjectLogReader),
}

impl LogReader {
    /// Reads the manifest.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn open(path: impl Into<Location>) -> Result<LogReader, DecodeError> {
        let log: Location = path.into();
        let ((manifest, header, offset), source) = match log.object() {
            Some(head) => {
                let read = LogReader::read_head(&mut Peek::begin(head.clone()).map_err(unreadable)?, 0)?;
                (read, Source::Objects(ObjectLogReader::new(head.clone())))
            }
            None => {
                let file = File::open(log.path()).map_err(DecodeError::Unreadable)?;
                let length = file.metadata().map_err(DecodeError::Unreadable)?.len();
                let mut file = BufReader::new(file.take(length));
                (LogReader::read_head(&mut file, length)?, Source::File { file, length })
            }
        };
        Ok(LogReader { manifest, start: header.end, last: header, offset, source })
    }

    /// The first frame, and the offset of the second.
    fn read_head(file: &mut dyn Read, length: u64) -> Result<(Manifest, FrameHeader, u64), DecodeError> {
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
        let Frame { header, body } = Frame::read(file, at)?;
        let manifest =
            serde_json::from_slice(&body).map_err(|error| DecodeError::Damaged { at, detail: error.to_string() })?;
        Ok((manifest, header, at + (HEADER_BYTES + body.len()) as u64))
    }

    /// The time up to which the frames read so far are complete.
    pub fn through(&self) -> Version {
        self.last.through.max(self.last.end.version)
    }

    /// The time that a log covers when all its frames are read, given the start of the next generation. That snapshot
    /// may have a commit from before [`LogReader::through`] that the log lacks, if a node's clock was ahead.
    pub fn covered(&self, next_start: Option<Version>) -> Version {
        let is_refuted = next_start.is_some_and(|next| self.last_version() < next && next <= self.through());
        if is_refuted { self.last_version() } else { self.through() }
    }

    /// The version of the last commit in the frames read so far.
    pub fn last_version(&self) -> Version {
        self.last.end.version
    }

    /// Whether the server had more entries than the frames read so far.
    pub fn is_behind(&self) -> bool {
        self.last.has_more
    }

    /// The bytes of a file not yet read; after the last frame, those of a torn write.
    pub fn remaining_bytes(&self) -> u64 {
        match self.source {
            Source::File { length, .. } => length - self.offset,
            Source::Objects(_) => 0,
        }
    }

    /// Goes to the end. In a store it reads only the last frame.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn skip_to_end(&mut self) -> Result<(), DecodeError> {
        let Source::Objects(objects) = &mut self.source else { return self.skip_to(LATEST) };
        self.last = objects.last_frame(self.offset)?.map_or(self.last, |frame| frame.header);
        Ok(())
    }

    /// Reads frames until one has a commit at or after `time`, or the log ends.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn skip_to(&mut self, time: Version) -> Result<(), DecodeError> {
        while self.last_version() < time && self.next_body_for(time)?.is_some() {}
        Ok(())
    }

    /// The header of the next frame; `None` at the end.
    ///
    /// # Errors
    /// [`DecodeError`].
    pub fn next_header(&mut self) -> Result<Option<FrameHeader>, DecodeError> {
        Ok(self.next_body()?.map(|_| self.last))
    }

    /// As [`LogReader::next_body`], but a damage ends the log if the frames before it are complete up to `time`.
    pub(super) fn next_body_for(&mut self, time: Version) -> Result<Option<Vec<u8>>, DecodeError> {
        match self.next_body() {
            Err(DecodeError::Damaged { .. }) if self.through() >= time => Ok(None),
            read => read,
        }
    }

    fn next_body(&mut self) -> Result<Option<Vec<u8>>, DecodeError> {
        let next = match &mut self.source {
            Source::Objects(objects) => objects.next_frame(self.offset)?,
            Source::File { file, length } => match Frame::read(&mut *file, self.offset) {
                Err(DecodeError::Truncated { .. }) => None,
                Err(DecodeError::Damaged { .. }) if is_last_frame(file.get_ref().get_ref(), self.offset..*length)? => {
                    None
                }
                read => Some(read?),
            },
        };
        let Some(Frame { header, body }) = next else { return Ok(None) };
        if header.after != self.last.end.index {
            let detail = format!("the entries after {} follow entry {}", header.after, self.last.end.index);
            return Err(DecodeError::Damaged { at: self.offset, detail });
        }
        self.offset += (HEADER_BYTES + body.len()) as u64;
        self.last = header;
        Ok(Some(body))
    }
}

/// Whether the rest of a file has no frame but its first.
fn is_last_frame(file: &File, range: Range<u64>) -> Result<bool, DecodeError> {
    let bytes = usize::try_from(range.end - range.start).unwrap_or(usize::MAX);
    if bytes > HEADER_BYTES + BODY_BYTES_MAX {
        return Ok(false);
    }
    let mut rest = vec![0; bytes];
    file.read_exact_at(&mut rest, range.start).map_err(DecodeError::Unreadable)?;
    Ok(match decode_header(&rest) {
        Some((_, body_bytes)) => bytes <= HEADER_BYTES + body_bytes,
        None => rest.windows(HEADER_BYTES).all(|window| decode_header(window).is_none()),
    })
}
