//! Small text files that end with a checksum line.

use super::DataFolder;
use crate::disk::io;
use crate::{Error, Result};

/// The last line of a small text file: a checksum of the preceding lines.
const CHECKSUM: &str = "crc32c ";

impl DataFolder {
    /// The lines of a small text file, without its checksum; `None` if the file is missing.
    pub(super) fn read_checked(&self, file: &str, what: &'static str) -> Result<Option<String>> {
        let path = self.dir.join(file);
        if !path.exists() {
            return Ok(None);
        }
        let bytes = std::fs::read(&path).map_err(io("read", &path))?;
        let text = String::from_utf8_lossy(&bytes);
        let lines = text.rfind(CHECKSUM).map(|at| text[..at].to_owned());
        match lines.filter(|lines| with_checksum(lines.clone()) == text) {
            Some(lines) => Ok(Some(lines)),
            None => Err(self.corrupt(file, what, "its checksum does not match")),
        }
    }
    pub(super) fn corrupt(&self, file: &str, what: &'static str, detail: &str) -> Error {
        Error::Corrupt { what, path: self.dir.join(file), detail: detail.into() }
    }
}

pub(super) fn with_checksum(lines: String) -> String {
    let checksum = crc32c::crc32c(lines.as_bytes());
    format!("{lines}{CHECKSUM}{checksum:08x}\n")
}

pub(super) fn unhex<const N: usize>(text: &str) -> Option<[u8; N]> {
    if text.len() != 2 * N || !text.is_ascii() {
        return None;
    }
    let mut bytes = [0; N];
    for (nth, byte) in bytes.iter_mut().enumerate() {
        *byte = u8::from_str_radix(&text[2 * nth..2 * nth + 2], 16).ok()?;
    }
    Some(bytes)
}
