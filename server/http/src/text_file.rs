//! Reads keys and certificates as editors and shells save them: in UTF-8, or in UTF-16 with a byte order mark.

use std::io;
use std::path::Path;

/// Reads and [decodes](decode) a file.
///
/// # Errors
/// I/O errors.
pub fn read(path: &Path) -> io::Result<String> {
    Ok(decode(&std::fs::read(path)?))
}

/// Drops the byte order mark. Invalid bytes become U+FFFD, which the parsers of keys accept only in comments.
pub fn decode(bytes: &[u8]) -> String {
    encoding_rs::UTF_8.decode(bytes).0.into_owned()
}
