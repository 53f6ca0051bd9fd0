//! Import sources: a file, standard input, or embedded data.

use crate::terminal::CliError;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A stream up to this size is kept in memory, a longer one in a temporary file.
const MEMORY_BYTES_MAX: u64 = 4 << 20;

/// A file that is to be imported.
pub struct ImportSource {
    /// For messages and format detection.
    pub name: String,
    /// Distinguishes its lines from equal lines of other files, across runs.
    pub identity: SourceIdentity,
    /// Its bytes.
    pub content: SourceContent,
}

/// The bytes of a source.
pub enum SourceContent {
    /// Bytes that can be read again.
    Stored(StoredBytes),
    /// Bytes that come once, and their length if it is known.
    Stream(Option<u64>, Box<dyn Read + Send>),
}

/// Bytes that can be read any number of times. Cheap to clone.
#[derive(Clone)]
pub enum StoredBytes {
    /// The first bytes of a file: what is appended during the import is left for the next one.
    File(Arc<File>, u64),
    /// In memory.
    Memory(Arc<dyn AsRef<[u8]> + Send + Sync>),
}

/// Identifies a file across imports. The command line knows its path; an upload knows only its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceIdentity {
    /// The identity by the current route.
    pub source: String,
    /// The identity that an earlier import by the other route would have stored.
    pub seen_as: Option<String>,
    /// The identity that a later import by the other route will look up.
    pub kept_as: Option<String>,
}

impl SourceIdentity {
    /// For a source with only one route.
    pub fn of(source: impl Into<String>) -> SourceIdentity {
        SourceIdentity { source: source.into(), seen_as: None, kept_as: None }
    }

    /// For an uploaded file.
    pub fn uploaded(name: &str) -> SourceIdentity {
        SourceIdentity { source: format!("upload\n{name}"), seen_as: Some(format!("file\n{name}")), kept_as: None }
    }

    fn at(path: &Path) -> SourceIdentity {
        let name = path.file_name().unwrap_or_default().display();
        let (seen_as, kept_as) = (Some(format!("upload\n{name}")), Some(format!("file\n{name}")));
        SourceIdentity { source: format!("\n{}", path.display()), seen_as, kept_as }
    }
}

impl ImportSource {
    /// Opens a file; `-` is standard input. A label replaces the path in its identity.
    ///
    /// # Errors
    /// A file that cannot be opened.
    pub fn open(path: &Path, label: &str) -> Result<ImportSource, CliError> {
        if path == Path::new("-") {
            let identity = SourceIdentity::of(format!("{label}\n-"));
            return Ok(ImportSource {
                name: "standard input".to_owned(),
                identity,
                content: SourceContent::Stream(None, Box::new(io::stdin())),
            });
        }
        let failed = |error: io::Error| CliError::file("read", path, &error);
        let file = File::open(path).map_err(failed)?;
        let bytes = file.metadata().ok().filter(std::fs::Metadata::is_file).map(|metadata| metadata.len());
        let whole = path.canonicalize().map_err(failed)?;
        let identity = match label {
            "" => SourceIdentity::at(&whole),
            label => SourceIdentity::of(format!("{label}\n{}", whole.file_name().unwrap_or_default().display())),
        };
        let content = match bytes {
            // Some files, such as those of /proc, have content and no length.
            Some(bytes @ 1..) => SourceContent::Stored(StoredBytes::File(Arc::new(file), bytes)),
            _ => SourceContent::Stream(None, Box::new(file)),
        };
        Ok(ImportSource { name: path.display().to_string(), identity, content })
    }
}

impl SourceContent {
    /// Bytes in memory.
    pub fn memory(bytes: impl AsRef<[u8]> + Send + Sync + 'static) -> SourceContent {
        SourceContent::Stored(StoredBytes::Memory(Arc::new(bytes)))
    }

    /// The number of bytes, if it is known.
    pub fn length(&self) -> Option<u64> {
        match self {
            SourceContent::Stored(StoredBytes::File(_, length)) => Some(*length),
            SourceContent::Stored(StoredBytes::Memory(bytes)) => Some((**bytes).as_ref().len() as u64),
            SourceContent::Stream(length, _) => *length,
        }
    }

    /// The bytes, for reading them once.
    pub fn into_reader(self) -> Box<dyn Read + Send> {
        match self {
            SourceContent::Stored(bytes) => bytes.reader(),
            SourceContent::Stream(_, reader) => reader,
        }
    }

    /// The bytes, for reading them again. A stream is read to its end.
    ///
    /// # Errors
    /// When the stream or the temporary file fails.
    pub fn into_stored(self) -> io::Result<StoredBytes> {
        let mut reader = match self {
            SourceContent::Stored(bytes) => return Ok(bytes),
            SourceContent::Stream(_, reader) => reader,
        };
        let mut first = Vec::new();
        if (reader.by_ref().take(MEMORY_BYTES_MAX).read_to_end(&mut first)? as u64) < MEMORY_BYTES_MAX {
            return Ok(StoredBytes::Memory(Arc::new(first)));
        }
        let failed = |error: io::Error| io::Error::other(format!("while copying it to a temporary file: {error}"));
        let mut file = tempfile::tempfile().map_err(failed)?;
        let length = io::copy(&mut first.as_slice().chain(reader), &mut file).map_err(failed)?;
        Ok(StoredBytes::File(Arc::new(file), length))
    }
}

impl StoredBytes {
    /// A reader at their beginning.
    pub fn reader(&self) -> Box<dyn Read + Send> {
        Box::new(StoredReader { bytes: self.clone(), at: 0 })
    }
}

/// Counts the bytes that are read, for a progress bar.
pub fn with_position(inner: Box<dyn Read + Send>) -> (Box<dyn Read + Send>, Arc<AtomicU64>) {
    let position = Arc::new(AtomicU64::new(0));
    (Box::new(CountingReader { inner, position: Arc::clone(&position) }), position)
}

struct StoredReader {
    bytes: StoredBytes,
    at: u64,
}

impl Read for StoredReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let taken = match &self.bytes {
            StoredBytes::File(file, length) => {
                let wanted = buffer.len().min(usize::try_from(length - self.at).unwrap_or(usize::MAX));
                match file.read_at(&mut buffer[..wanted], self.at)? {
                    0 if wanted > 0 => return Err(io::Error::other("it has become shorter")),
                    taken => taken,
                }
            }
            StoredBytes::Memory(bytes) => (&(**bytes).as_ref()[self.at as usize..]).read(buffer)?,
        };
        self.at += taken as u64;
        Ok(taken)
    }
}

struct CountingReader {
    inner: Box<dyn Read + Send>,
    position: Arc<AtomicU64>,
}

impl Read for CountingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let taken = self.inner.read(buffer)?;
        self.position.fetch_add(taken as u64, Ordering::Relaxed);
        Ok(taken)
    }
}
