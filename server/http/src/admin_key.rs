//! The admin key that a data folder keeps for the command line on its machine.

use crate::{AppState, text_file};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use vivarium_schema::auth::Secret;
use vivarium_schema::{Session, TransactionError};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::BoxFuture;

/// The file that holds the key's token.
pub const FILE_NAME: &str = "admin-key";
/// Holds the name of a key that was created on a stopped folder, until a server has committed it.
pub const PENDING_FILE_NAME: &str = "admin-key.pending";

/// The key that the server has created because a schema has access rules.
pub struct FirstKey {
    /// Its token.
    pub token: Secret,
    /// The file that holds the token, unless it could not be written.
    pub file: Option<String>,
}

/// Creates and saves the first key, if there is none and one of `databases` has an access rule.
///
/// # Errors
/// Node errors.
pub fn create_first<'f>(
    state: &'f AppState,
    databases: &'f [DatabaseId],
) -> BoxFuture<'f, Result<Option<FirstKey>, TransactionError>> {
    Box::pin(async move {
        let Some(issued) = state.databases().create_first_key(databases).await? else { return Ok(None) };

        let file = save(state, issued.token.clone()).await;
        tracing::info!(
            name = issued.info.name,
            file,
            "created an admin key, because a schema has access rules: requests without a key now have the role public"
        );
        Ok(Some(FirstKey { token: issued.token, file }))
    })
}

/// As [`create_first`], after a request of `session` that may have added rules to `database`. Development mode needs no
/// key, and a caller with a credential shows that one exists.
///
/// # Errors
/// Node errors.
pub async fn create_first_after(
    state: &AppState,
    session: &Session,
    database: DatabaseId,
) -> Result<Option<FirstKey>, TransactionError> {
    if session.is_anonymous() { create_first(state, &[database]).await } else { Ok(None) }
}

/// Writes the key file and returns its path. A failure is only logged: the key is committed, and the caller needs its token.
pub fn save(state: &AppState, token: Secret) -> BoxFuture<'static, Option<String>> {
    let path = state.data_dir().join(FILE_NAME);
    Box::pin(async move {
        let write_token = move || write(&path, token.expose()).and_then(|()| path.canonicalize());
        let saved = tokio::task::spawn_blocking(write_token).await.ok()?;
        let path = saved
            .inspect_err(|error| tracing::warn!(%error, "cannot save the admin key in the data directory"))
            .ok()?;
        Some(path.display().to_string())
    })
}

/// Reads a one-line file.
///
/// # Errors
/// I/O errors.
pub fn read(path: &Path) -> io::Result<String> {
    Ok(text_file::read(path)?.trim().to_owned())
}

/// Replaces a one-line file atomically and durably, with mode 600.
///
/// # Errors
/// I/O errors.
pub fn write(path: &Path, line: &str) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let mut file = tempfile::NamedTempFile::new_in(dir)?;
    writeln!(file, "{line}")?;
    file.as_file().sync_all()?;
    file.persist(path)?;
    File::open(dir)?.sync_all()
}
