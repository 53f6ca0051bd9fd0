//! The rows of a dump, compressed in a temporary file, so that tables can be written in the order of their references.

use crate::terminal::{CliError, Exit};
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use vivarium_sql::dump::{Datum, Row, copy};

/// Rows are compressed in frames of about this size.
const FRAME_BYTES: usize = 1 << 20;
/// The fastest level that still saves most of the space.
const LEVEL: i32 = 1;

/// Rows by table. The file is unnamed, so it is deleted when the process exits.
pub struct Spool {
    file: Arc<File>,
    length: u64,
    frames: BTreeMap<usize, VecDeque<Range<u64>>>,
    /// The table of `pending`.
    table: usize,
    /// Lines of `COPY`, each with the number of its line in the dump as a last cell.
    pending: Vec<u8>,
}

/// The compressed rows of one table.
pub struct Frames {
    file: Arc<File>,
    frames: VecDeque<Range<u64>>,
}

impl Spool {
    /// An empty spool.
    ///
    /// # Errors
    /// When there is no folder for temporary files.
    pub fn new() -> Result<Spool, CliError> {
        let file = Arc::new(tempfile::tempfile().map_err(failed)?);
        Ok(Spool { file, length: 0, frames: BTreeMap::new(), table: 0, pending: Vec::new() })
    }

    /// Adds a row.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn add(&mut self, mut row: Row) -> Result<(), CliError> {
        if row.table != self.table || self.pending.len() >= FRAME_BYTES {
            self.flush()?;
        }
        self.table = row.table;
        row.cells.push(Some(row.line.to_string()));
        copy::write(&row.cells, &mut self.pending);
        Ok(())
    }

    /// The rows of a table.
    ///
    /// # Errors
    /// As [`Spool::add`].
    pub fn frames(&mut self, table: usize) -> Result<Frames, CliError> {
        self.flush()?;
        Ok(Frames { file: Arc::clone(&self.file), frames: self.frames.get(&table).cloned().unwrap_or_default() })
    }

    fn flush(&mut self) -> Result<(), CliError> {
        if self.pending.is_empty() {
            return Ok(());
        }
        let frame = zstd::bulk::compress(&std::mem::take(&mut self.pending), LEVEL).map_err(failed)?;
        (&*self.file).write_all(&frame).map_err(failed)?;
        let start = self.length;
        self.length += frame.len() as u64;
        self.frames.entry(self.table).or_default().push_back(start..self.length);
        Ok(())
    }
}

impl Frames {
    /// How many bytes are left to read.
    pub fn length(&self) -> u64 {
        self.frames.iter().map(|frame| frame.end - frame.start).sum()
    }
}

impl Read for Frames {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(frame) = self.frames.front_mut() else { return Ok(0) };
        let length = (frame.end - frame.start).min(buffer.len() as u64);
        self.file.read_exact_at(&mut buffer[..length as usize], frame.start)?;
        frame.start += length;
        if frame.is_empty() {
            self.frames.pop_front();
        }
        Ok(length as usize)
    }
}

/// The rows in the bytes of [`Frames`], each with its line in the dump.
pub fn rows(frames: Box<dyn Read + Send>) -> io::Result<impl Iterator<Item = io::Result<(u64, Vec<Datum>)>>> {
    let row = |line: io::Result<Vec<u8>>| {
        let mut cells = copy::read(&line?).map_err(io::Error::other)?;
        let number = cells.pop().flatten().and_then(|number| number.parse().ok()).ok_or(io::ErrorKind::InvalidData)?;
        Ok((number, cells.into_iter().map(Datum::from).collect()))
    };
    Ok(BufReader::new(vivarium_import::decompress(frames)?).split(b'\n').map(row))
}

/// The failure of a temporary file.
pub fn failed(error: io::Error) -> CliError {
    let folder = std::env::temp_dir();
    CliError::new(
        Exit::File,
        format!("Cannot use a temporary file in {}: {error}. Set TMPDIR to use another directory.", folder.display()),
    )
}
