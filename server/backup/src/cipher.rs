//! The seam to encryption. Traits, because only the command line may depend on age and see a private key.

use crate::{DecodeError, Error, Result};
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

/// How backups are encrypted.
pub trait Encryption {
    /// Identifies the set of public keys; `None` if nothing is encrypted.
    fn digest(&self) -> Option<String>;

    /// A writer that encrypts into `to`.
    ///
    /// # Errors
    /// An I/O error.
    fn sink<'a>(&self, to: Box<dyn Write + 'a>) -> io::Result<Box<dyn Sink + 'a>>;
}

/// A writer that must be finished.
pub trait Sink: Write {
    /// Writes what it holds back, and flushes.
    ///
    /// # Errors
    /// An I/O error.
    fn finish(self: Box<Self>) -> io::Result<()>;
}

/// How backups are read.
pub trait Decryption: Sync {
    /// Decrypts the input if it is encrypted.
    ///
    /// # Errors
    /// When no key matches, or the input is damaged.
    fn decrypt(&self, input: Box<dyn Read + Send>) -> std::result::Result<Box<dyn Read + Send>, DecodeError>;

    /// The plain bytes of a backup file.
    ///
    /// # Errors
    /// When the file is unreadable, and as [`Decryption::decrypt`].
    fn open(&self, path: &Path) -> Result<Box<dyn Read + Send>>;

    /// The plain bytes of a backup that is open already, and that messages call `name`.
    ///
    /// # Errors
    /// As [`Decryption::decrypt`].
    fn unpack(&self, name: &Path, input: Box<dyn Read + Send>) -> Result<Box<dyn Read + Send>> {
        self.decrypt(input).map_err(|fault| Error::unusable(name, &fault))
    }
}

/// No encryption.
pub struct Plain;

struct PlainSink<'a>(Box<dyn Write + 'a>);

impl Encryption for Plain {
    fn digest(&self) -> Option<String> {
        None
    }

    fn sink<'a>(&self, to: Box<dyn Write + 'a>) -> io::Result<Box<dyn Sink + 'a>> {
        Ok(Box::new(PlainSink(to)))
    }
}

impl Encryption for &dyn Encryption {
    fn digest(&self) -> Option<String> {
        (**self).digest()
    }

    fn sink<'a>(&self, to: Box<dyn Write + 'a>) -> io::Result<Box<dyn Sink + 'a>> {
        (**self).sink(to)
    }
}

impl Decryption for Plain {
    fn decrypt(&self, input: Box<dyn Read + Send>) -> std::result::Result<Box<dyn Read + Send>, DecodeError> {
        Ok(input)
    }

    fn open(&self, path: &Path) -> Result<Box<dyn Read + Send>> {
        Ok(Box::new(File::open(path).map_err(|error| Error::file("read", path, &error))?))
    }
}

impl Write for PlainSink<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Sink for PlainSink<'_> {
    fn finish(mut self: Box<Self>) -> io::Result<()> {
        self.0.flush()
    }
}
