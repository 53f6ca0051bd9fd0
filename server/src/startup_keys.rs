//! Installs admin keys from files at startup, and checks or reports whether the database is open.
//!
//! Invariant: this finishes before the database answers its first request.

use crate::schema_file::StartError;
use crate::terminal::{CliError, Exit};
use std::fs;
use std::path::Path;
use vivarium_http::admin_key;
use vivarium_http::config::Settings;
use vivarium_schema::auth::{Installed, Secret, Token, TokenKind};
use vivarium_schema::{Databases, TransactionError};

/// The name of the key from `--admin-key-file`.
const KEY_NAME: &str = "admin";
/// That of a demo, which must not replace the key `admin` of a folder that it is given.
const DEMO_KEY_NAME: &str = "demo";

/// Installs the key of `--admin-key-file`, and one that `key create --data` has left in the folder.
///
/// # Errors
/// When a key cannot be read or committed, or an exposed server has none.
pub async fn secure(settings: &Settings, databases: &Databases) -> Result<(), StartError> {
    if let Some(path) = &settings.auth.admin_key_file {
        if !path.exists() {
            let (secret, _) = Token::generate(TokenKind::Key, databases.main().node().runtime());
            admin_key::write(path, secret.expose()).map_err(|error| file_error("write", path, &error))?;
        }
        install(databases, if settings.is_keyed_demo { DEMO_KEY_NAME } else { KEY_NAME }, path).await?;
    }
    let pending = settings.data.join(admin_key::PENDING_FILE_NAME);
    if pending.exists() {
        install(databases, read(&pending)?.as_str(), &settings.data.join(admin_key::FILE_NAME)).await?;
        fs::remove_file(&pending).map_err(|error| file_error("delete", &pending, &error))?;
    }
    let is_closed = databases.is_closed().map_err(start_error)?;
    if !is_closed && (settings.is_exposed() || settings.sql.is_exposed()) {
        return Err(StartError::Fatal(settings.missing_admin_key().into()));
    }
    if settings.auth.dev && !settings.is_project {
        tracing::info!("development mode: programs on this machine are admins without a key");
    } else if !is_closed {
        tracing::info!(
            "the database is open to every program on this machine: `vivarium key create admin --role admin` turns authentication on"
        );
    }
    if !is_closed && !settings.http.hosts.is_empty() {
        tracing::warn!(hosts = ?settings.http.hosts, "there is no key yet: clients that use these names are admins too");
    }
    Ok(())
}

async fn install(databases: &Databases, name: &str, path: &Path) -> Result<(), StartError> {
    let file = path.display();
    let secret = Secret::new(read(path)?);
    Token::parse(secret.expose()).filter(|token| matches!(token.kind, TokenKind::Key)).ok_or_else(|| {
        let message = format!(
            "{file} holds no API key (vivk_...). To generate one, pass --admin-key-file a file that does not exist."
        );
        StartError::Fatal(CliError::new(Exit::Usage, message))
    })?;
    match databases.install_key(name, &secret).await.map_err(start_error)? {
        Installed::Created => tracing::info!(name, %file, "admin key installed"),
        Installed::Unchanged => {}
        Installed::Revoked => {
            tracing::warn!(%file, "the key in this file was revoked or replaced, and is not restored")
        }
    }
    Ok(())
}

fn read(path: &Path) -> Result<String, StartError> {
    admin_key::read(path).map_err(|error| file_error("read", path, &error))
}

fn file_error(action: &str, path: &Path, error: &std::io::Error) -> StartError {
    StartError::Fatal(CliError::file(action, path, error))
}

fn start_error(abort: TransactionError) -> StartError {
    match abort {
        TransactionError::Consensus(error) => StartError::of(error.into(), |error| {
            CliError::new(Exit::Folder, format!("The keys cannot be read or written: {error}."))
        }),
        TransactionError::Failed(failure) => StartError::Fatal(CliError::new(
            Exit::Refused,
            format!("The admin key was not installed. {}", failure.message),
        )),
    }
}
