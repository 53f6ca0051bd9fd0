//! Rows deferred because of forward references. They spill to a temporary file to bound memory: only the hashes of
//! their keys stay, which hold back later rows for the same records.

use super::batch::BatchRow;
use crate::terminal::{CliError, Exit};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Seek, Write};
use tempfile::SpooledTempFile;
use vivarium_schema::bulk::RowKey;

/// The size at which rows spill to a file.
const MEMORY_BYTES: usize = 4 << 20;

/// Rows in arrival order.
pub struct DeferredRows {
    rows: SpooledTempFile,
    /// The number of rows.
    pub count: u64,
    /// How many of them have had their record created.
    pub begun: u64,
    /// The keys of the rows.
    pub keys: BTreeSet<RowKey>,
    /// The keys that several of them have.
    pub repeated_keys: BTreeSet<RowKey>,
}

impl DeferredRows {
    /// An empty queue.
    pub fn new() -> DeferredRows {
        DeferredRows {
            rows: SpooledTempFile::new(MEMORY_BYTES),
            count: 0,
            begun: 0,
            keys: BTreeSet::new(),
            repeated_keys: BTreeSet::new(),
        }
    }

    /// Adds a row that has these keys.
    ///
    /// # Errors
    /// When the temporary file cannot be written.
    pub fn add(&mut self, sent: &BatchRow, keys: Vec<RowKey>) -> Result<(), CliError> {
        self.repeated_keys.extend(keys.iter().filter(|key| self.keys.contains(key)));
        self.keys.extend(keys);
        self.count += 1;
        self.begun += u64::from(sent.begun);
        let mut line = serde_json::to_vec(sent).expect("texts and numbers have a JSON form");
        line.push(b'\n');
        self.rows.write_all(&line).map_err(|error| failed(&error))
    }

    /// All rows, from the first.
    ///
    /// # Errors
    /// When the temporary file cannot be read.
    pub fn read(mut self) -> Result<impl Iterator<Item = Result<BatchRow, CliError>>, CliError> {
        self.rows.rewind().map_err(|error| failed(&error))?;
        let row = |line: std::io::Result<String>| {
            let line = line.map_err(|error| failed(&error))?;
            Ok(serde_json::from_str(&line).expect("it was written by `add`"))
        };
        Ok(BufReader::new(self.rows).lines().map(row))
    }
}

fn failed(error: &std::io::Error) -> CliError {
    CliError::new(Exit::File, format!("The temporary file for rows that refer to later ones cannot be used: {error}."))
}
