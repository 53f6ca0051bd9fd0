//! Appends frames to the log of a generation.
//!
//! Invariant: a position is sent to the server, which then may purge up to it, only when all commits before it are synced.

use super::log_reader::{LogReader, MAGIC, Manifest, Source};
use super::object_log::ObjectLogWriter;
use crate::LogRequest;
use crate::atomic_file::AtomicFile;
use crate::frame::{Frame, FrameHeader, first_version};
use crate::{Encryption, Error, ErrorKind, Location, Result};
use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use vivarium_storage::Version;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{CLOCK_TOLERANCE_MICROS, mutant, sometimes};

/// How often the log of an idle database records that it is still complete.
const HEARTBEAT_MICROS: u64 = 5_000_000;

/// A log that is open for appending.
pub struct LogWriter {
    manifest: Manifest,
    last: FrameHeader,
    path: PathBuf,
    output: Output,
}

enum Output {
    File(File),
    Objects(ObjectLogWriter),
}

impl LogWriter {
    /// Atomically creates the log of a snapshot at `start`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn create(path: impl Into<Location>, manifest: Manifest, start: Position) -> Result<LogWriter> {
        let header = FrameHeader::first(start);
        let body = serde_json::to_vec(&manifest).expect("a manifest has a JSON form");
        let bytes = [&MAGIC[..], &Frame { header, body }.encode()].concat();
        let log: Location = path.into();
        let path = log.path();
        if let Some(head) = log.object() {
            head.create(&bytes)?;
            let output = Output::Objects(ObjectLogWriter::new(head.clone()));
            return Ok(LogWriter { manifest, last: header, path: path.into(), output });
        }
        let file = AtomicFile::begin(path, 0o600)?;
        let written = file.file().write_all(&bytes);
        written.and_then(|()| file.finish()).map_err(|error| Error::file("write", path, &error))?;
        LogWriter::open(path, manifest, header, bytes.len() as u64)
    }

    /// Resumes a log that was read to its end, truncating a torn write.
    ///
    /// # Errors
    /// An I/O error.
    pub fn resume(path: &Path, read: LogReader) -> Result<LogWriter> {
        if read.remaining_bytes() > 0 {
            sometimes("a continuous backup cuts off a torn frame");
        }
        let LogReader { manifest, last, offset, source, .. } = read;
        match source {
            Source::File { .. } => LogWriter::open(path, manifest, last, offset),
            Source::Objects(objects) => {
                Ok(LogWriter { manifest, last, path: path.into(), output: Output::Objects(objects.into_writer()) })
            }
        }
    }

    fn open(path: &Path, manifest: Manifest, last: FrameHeader, length: u64) -> Result<LogWriter> {
        let failed = |error: io::Error| Error::file("write", path, &error);
        let file = OpenOptions::new().append(true).open(path).map_err(failed)?;
        file.set_len(length).and_then(|()| file.sync_all()).map_err(failed)?;
        Ok(LogWriter { manifest, last, path: path.into(), output: Output::File(file) })
    }

    /// The number of frames that it has as objects in a store.
    pub(crate) fn objects(&self) -> u64 {
        match &self.output {
            Output::Objects(objects) => objects.frames(),
            Output::File(_) => 0,
        }
    }

    /// The header of the last frame.
    pub fn last(&self) -> FrameHeader {
        self.last
    }

    /// The request for the next frame.
    pub fn request(&self) -> LogRequest {
        LogRequest::after(&self.manifest, self.last.end)
    }

    /// Encrypts, appends and syncs the answer to [`LogWriter::request`].
    ///
    /// # Errors
    /// An I/O error, or a frame that does not continue the log. The writer must not be used afterwards, unless an
    /// object store has failed.
    pub fn append(&mut self, mut frame: Frame, encryption: &dyn Encryption) -> Result<()> {
        if let Output::Objects(objects) = &mut self.output
            && let Some(header) = objects.confirm()?
        {
            // That frame takes the place of this one, which may have reached further.
            self.last = FrameHeader { has_more: true, ..header };
            return Ok(());
        }
        if frame.header.after != self.last.end.index {
            return Err(Error::new(
                ErrorKind::File,
                format!("The server's response does not continue {}.", self.path.display()),
            ));
        }
        if let Some(commit) = self.late_commit(&frame) {
            let retraction = Frame { header: self.last.retraction(commit), body: Vec::new() };
            self.write(retraction, encryption).map_err(|error| Error::file("write", &self.path, &error))?;
        }
        // A frame that reaches only to its last commit tells no time.
        let is_set_back = frame.header.through != frame.header.end.version
            && self.last.through.0 > frame.header.through.0.saturating_add(CLOCK_TOLERANCE_MICROS);
        // The clocks of two nodes may differ.
        if !is_set_back && !frame.header.is_ahead_of_clock() {
            frame.header.through = frame.header.through.max(self.last.through);
        }
        let is_idle = frame.header.end == self.last.end && !self.last.has_more;
        if is_idle && frame.header.through.0.abs_diff(self.last.through.0) < HEARTBEAT_MICROS {
            return Ok(());
        }
        self.write(frame, encryption).map_err(|error| Error::file("write", &self.path, &error))
    }

    /// The frame's first commit, if the log has called its time complete without it. It is then of a copy of the
    /// cluster, or of a clock that was set back and has caught up since.
    fn late_commit(&self, frame: &Frame) -> Option<Version> {
        let FrameHeader { end, through, has_more, .. } = self.last;
        if has_more || frame.body.is_empty() || frame.header.through < through {
            return None;
        }
        // The clock of a later leader may be behind.
        let tolerance = if frame.header.end.term == end.term { 0 } else { CLOCK_TOLERANCE_MICROS };
        first_version(&frame.body).filter(|commit| end.version < *commit && commit.0 + tolerance <= through.0)
    }

    fn write(&mut self, mut frame: Frame, encryption: &dyn Encryption) -> io::Result<()> {
        if !frame.body.is_empty() {
            let plain = std::mem::take(&mut frame.body);
            let mut sink = encryption.sink(Box::new(&mut frame.body))?;
            sink.write_all(&plain)?;
            sink.finish()?;
        }
        match &mut self.output {
            Output::Objects(objects) => objects.append(&frame).map_err(io::Error::other)?,
            Output::File(file) => {
                // Writes to a deleted file would succeed.
                std::fs::metadata(&self.path)?;
                file.write_all(&frame.encode())?;
                // A planted bug: the server is told of a frame that a power failure can still take.
                if !mutant("backup-frame-not-synced") {
                    file.sync_data()?;
                }
            }
        }
        self.last = frame.header;
        Ok(())
    }
}
