//! Reads the file of `--functions` as one module without imports, for the server and for the simulator.
//!
//! Invariant: the module is the same wherever it is read from. Its source map has no absolute path and no source text.

mod esbuild;
mod map_file;

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use vivarium_catalog::javascript::{has_imports, split_map_url};

/// Far more than a module may have, since a bundler's map holds the text of all sources.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// A module, with its source map if it has one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bundle {
    /// As it is applied.
    pub text: String,
    /// The files that it is made of. Empty if it is simply the text of one.
    pub inputs: Vec<PathBuf>,
    /// Why a file that is named as TypeScript was taken as JavaScript. It explains the errors of one that has types.
    pub note: Option<String>,
}

/// Why there is no module.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file cannot be read.
    #[error("cannot read {}: {}", .0.display(), .1)]
    Unreadable(PathBuf, io::Error),
    /// The file is in another encoding.
    #[error("{0}")]
    Encoding(String),
    /// esbuild is missing.
    #[error("{0}")]
    NoBundler(String),
    /// esbuild has failed.
    #[error("{0}")]
    Bundler(String),
}

/// Reads a file in UTF-8, or in UTF-16 with a byte order mark. One that is TypeScript, or has imports, is bundled.
/// Without esbuild, a file without imports is taken as JavaScript, whatever its name.
///
/// # Errors
/// [`Error`].
pub fn read(path: &Path) -> Result<Bundle, Error> {
    let text = read_text(path)?;
    let is_typescript = path.extension().is_some_and(|it| ["ts", "mts", "cts", "tsx"].iter().any(|each| it == *each));
    if has_imports(split_map_url(&text).0) {
        return esbuild::bundle(path);
    }
    if is_typescript && !text.trim().is_empty() {
        return match esbuild::bundle(path) {
            Err(Error::NoBundler(note)) => Ok(Bundle { text, inputs: Vec::new(), note: Some(note) }),
            bundle => bundle,
        };
    }
    Ok(map_file::embed(&text, path, folder_of(path)).unwrap_or(Bundle { text, ..Bundle::default() }))
}

/// The text of a file, without its imports.
///
/// # Errors
/// [`Error`].
pub fn read_text(path: &Path) -> Result<String, Error> {
    decode(path, &read_bytes(path)?)
}

/// The folder of a file, which the names in a module's source map are relative to.
pub fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn read_bytes(path: &Path) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes));
    match read {
        Ok(length) if (length as u64) < FILE_BYTES_MAX => Ok(bytes),
        Ok(_) => Err(Error::Unreadable(path.to_owned(), io::ErrorKind::FileTooLarge.into())),
        Err(error) => Err(Error::Unreadable(path.to_owned(), error)),
    }
}

fn decode(path: &Path, bytes: &[u8]) -> Result<String, Error> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if is_malformed {
        let line = text.split('\u{fffd}').next().unwrap_or_default().matches('\n').count() + 1;
        return Err(Error::Encoding(format!(
            "Line {line} of {} is not valid {}. Save the file as UTF-8.",
            path.display(),
            encoding.name()
        )));
    }
    Ok(text.into_owned())
}
