//! Installs or creates admin keys at startup, and checks or reports whether the database is open.
//!
//! Invariant: this finishes before the database answers its first request.

use crate::schema_file::StartError;
use crate::terminal::{CliError, Exit};
use std::fs;
use std::path::Path;
use vivarium_http::config::Settings;
use vivarium_http::{AppState, admin_key};
use vivarium_schema::auth::{Installed, Secret, Token, TokenKind};
use vivarium_schema::database::MAIN;
use vivarium_schema::{Databases, TransactionError};
use vivarium_storage::DatabaseId;

/// The name of the key from `--admin-key-file`.
const KEY_NAME: &str = "admin";
/// That of a demo, which must not replace the key `admin` of a folder that it is given.
const DEMO_KEY_NAME: &str = "demo";

/// Installs the key of `--admin-key-file`, and one that `key create --data` has left in the folder. Creates the first key
/// if a stored schema has access rules.
///
/// # Errors
/// When a key cannot be read or committed, or an exposed server has none.
pub async fn secure(settings: &Settings, state: &AppState) -> Result<(), StartError> {
    let databases = state.databases();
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
    if databases.is_closed().map_err(start_error)? {
        return Ok(());
    }

    if settings.is_exposed() || settings.sql.is_exposed() {
        return Err(StartError::Fatal(settings.missing_admin_key().into()));
    }
    // A dropped database counts too: it is in every backup, and can be brought back.
    let all = Vec::from_iter(databases.list_local().map_err(start_error)?.iter().map(|info| info.id));
    create_first(settings, state, &all).await
}

/// Creates the first key if the startup schema has added access rules, and logs who is an admin without a key.
///
/// # Errors
/// When the key cannot be committed or saved.
pub async fn finish(settings: &Settings, state: &AppState) -> Result<(), StartError> {
    create_first(settings, state, &[MAIN]).await?;

    if settings.auth.dev && !settings.is_project {
        tracing::info!("development mode: programs on this machine are admins without a key");
    } else if !state.databases().is_closed().map_err(start_error)? {
        tracing::info!(
            "the database is open to every program on this machine: `vivarium key create admin --role admin` turns authentication on"
        );
    }
    Ok(())
}

async fn create_first(settings: &Settings, state: &AppState, databases: &[DatabaseId]) -> Result<(), StartError> {
    if settings.auth.dev {
        return Ok(());
    }

    let created = admin_key::create_first(state, databases).await.map_err(start_error)?;
    if created.is_some_and(|key| key.file.is_none()) {
        let folder = settings.data.display();
        let message = format!(
            "The first admin key could not be saved in {folder}. Make that directory writable, and run `vivarium key \
             create admin --role admin --data {folder}`."
        );
        return Err(StartError::Fatal(CliError::new(Exit::File, message)));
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
