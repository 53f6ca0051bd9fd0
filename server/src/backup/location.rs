//! Turns an argument into a file or a folder, which may be in an object store.

use crate::terminal::{CliError, output};
use std::path::Path;
use vivarium_backup::Location;
use vivarium_http::backup::S3Store;
use vivarium_http::config::BackupSettings;

/// A local path, or `s3://BUCKET/KEY` in the store that the environment names. Sends nothing.
///
/// # Errors
/// An invalid URL or variable, or missing credentials.
pub fn locate(path: &Path) -> Result<Location, CliError> {
    if !Location::is_url(path) {
        return Ok(path.into());
    }
    let store = S3Store::new(&BackupSettings::from_environment()?)?;
    if let Some(warning) = store.warning() {
        output::print_info(&warning);
    }
    Ok(store.at(path)?)
}
