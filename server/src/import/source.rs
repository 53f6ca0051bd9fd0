//! Import sources: a file, standard input, or embedded data.

use crate::terminal::CliError;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A file that is to be imported.
pub struct ImportSource {
    /// For messages and format detection.
    pub name: String,
    /// Distinguishes its lines from equal lines of other files, across runs.
    pub identity: SourceIdentity,
    /// Its bytes.
    pub reader: Box<dyn Read + Send>,
    /// Its length, if it is known.
    pub bytes: Option<u64>,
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
                reader: Box::new(io::stdin()),
                bytes: None,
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
        Ok(ImportSource { name: path.display().to_string(), identity, reader: Box::new(file), bytes })
    }

    /// Counts the bytes that are read, for a progress bar.
    pub fn count(&mut self) -> Arc<AtomicU64> {
        let position = Arc::new(AtomicU64::new(0));
        let inner = std::mem::replace(&mut self.reader, Box::new(io::empty()));
        self.reader = Box::new(CountingReader { inner, position: Arc::clone(&position) });
        position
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
