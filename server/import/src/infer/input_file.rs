//! A file to infer from, which can be read several times.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::{Display, PathBuf};
use std::sync::Arc;

/// A file on disk or in memory.
#[derive(Clone)]
pub struct InputFile {
    /// Its name, which selects the format.
    pub path: PathBuf,
    /// Its bytes, if it is not on disk.
    pub content: Option<Arc<[u8]>>,
}

impl InputFile {
    /// Its name in messages.
    pub fn display(&self) -> Display<'_> {
        self.path.display()
    }

    /// Reads it from its beginning.
    pub fn open(&self) -> io::Result<Box<dyn Read + Send>> {
        Ok(match &self.content {
            Some(content) => Box::new(Cursor::new(Arc::clone(content))),
            None => Box::new(File::open(&self.path)?),
        })
    }
}
