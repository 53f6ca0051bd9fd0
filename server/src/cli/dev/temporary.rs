//! `vivarium dev --temporary`: one process that serves a project from a temporary folder, for its tests.
//!
//! Invariant: it changes no file of the project, and deletes its folder when its standard input ends or a signal arrives.
//! If it is killed, the next temporary server deletes that folder.

use super::seed::Seed;
use crate::cli::import::fetch_catalog;
use crate::client::{Client, ClientOptions, Credential};
use crate::import::Destination;
use crate::schema_file::{SchemaFile, SchemaPaths};
use crate::temporary_folder::{self, TemporaryFolder};
use crate::terminal::{CliError, Exit, output};
use crate::{project, serve};
use clap::Args;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use vivarium_http::admin_key;
use vivarium_http::config::{ServeFlags, Settings, Temporary};
use vivarium_schema::javascript::{SettingKind, missing_settings};
use vivarium_schema::{Catalog, Database, sdl};

/// The folder of a temporary server has this file, which is locked for as long as that server runs.
const LOCK_FILE: &str = "temporary-server.lock";

/// The options of a temporary server.
#[derive(Args, Clone)]
#[command(next_help_heading = "Tests")]
pub struct TemporaryArgs {
    /// Serve a seeded database from a temporary directory on a free port, until standard input closes. The server
    /// prints one line of JSON with its URL and admin key. testDatabase() of the TypeScript client uses this option
    #[arg(long, conflicts_with_all = ["reset", "accept", "types_as", "command"])]
    pub temporary: bool,
    /// The schema file; the seed data is read from the same directory [default: vivarium/schema.graphql]
    #[arg(long, value_name = "FILE", requires = "temporary")]
    schema: Option<PathBuf>,
    /// The module [default: functions.js or functions.ts beside the schema]
    #[arg(long, value_name = "FILE", requires = "temporary")]
    functions: Option<PathBuf>,
    /// The configuration [default: config.toml beside the schema]
    #[arg(long, value_name = "FILE", requires = "temporary")]
    config: Option<PathBuf>,
    /// The port on 127.0.0.1 that gets all requests of functions, and all email
    #[arg(long, value_name = "PORT", requires = "temporary")]
    capture: Option<u16>,
    /// A value of tx.env; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment, requires = "temporary")]
    env: Vec<(String, String)>,
    /// The value of a secret, in place of a generated one; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment, requires = "temporary")]
    secret: Vec<(String, String)>,
}

/// The files of the project. Any but the schema may be missing.
struct Sources {
    folder: PathBuf,
    schema: PathBuf,
    module: PathBuf,
    config: PathBuf,
}

impl TemporaryArgs {
    /// Serves until standard input ends.
    ///
    /// # Errors
    /// As `serve`, and when the seed fails.
    pub fn run(self) -> Result<(), CliError> {
        let folder = TemporaryFolder::new("test")?;
        let _lock = lock(folder.path()).map_err(|error| CliError::file("write", folder.path(), &error))?;
        exit_when_input_ends()?;
        delete_abandoned_folders();

        let sources = self.sources();
        let key_file = folder.path().join(admin_key::FILE_NAME);
        let mut settings = self.settings(&sources, folder.path(), &key_file)?;
        // As a project's schema, it would be written back to the project.
        let paths = SchemaPaths::of(&Settings { is_project: false, ..settings.clone() });
        let schema = paths.expect("the settings have a schema").read()?;
        let seed = Seed::find_in(&sources.folder)?;
        let files = sources.watched(&schema, seed.as_ref());

        let made = settings.make_temporary(self.outside(&schema), folder.path());
        let secrets = made.map_err(|error| CliError::file("write", folder.path(), &error))?;

        let folder_name = folder.path().display().to_string();
        let after_start = move |address: SocketAddr, _: Database| {
            let url = format!("http://{address}");
            let key = admin_key::read(&key_file).map_err(|error| CliError::file("read", &key_file, &error))?;
            let credential = Credential::given(Some(&key_file))?;
            let client = Client::with_options(&url, ClientOptions { credential, ..ClientOptions::default() })?;
            let catalog = fetch_catalog(&client)?;
            if let Some(seed) = seed {
                seed.write(&Destination::Server(client), &catalog)?;
            }

            output::json(&json!({
                "url": url,
                "key": key,
                "secrets": secrets,
                "account": describe_account(&catalog),
                "files": files,
                "folder": folder_name,
            }))?;
            Ok(None)
        };
        serve::run(settings, Some(schema), Some(Box::new(after_start)))
    }

    fn sources(&self) -> Sources {
        let schema = self.schema.clone().unwrap_or_else(|| project::path(project::SCHEMA));
        let folder = schema.parent().map(Path::to_owned).unwrap_or_default();
        Sources {
            module: self.functions.clone().unwrap_or_else(|| project::module_in(&folder)),
            config: self.config.clone().unwrap_or_else(|| folder.join(project::CONFIG)),
            schema,
            folder,
        }
    }

    fn settings(&self, sources: &Sources, folder: &Path, key_file: &Path) -> Result<Settings, CliError> {
        // A file that an option names must exist.
        let present = |path: &Path, is_given: bool| (is_given || path.exists()).then(|| path.to_owned());
        let flags = ServeFlags {
            data: Some(folder.join("data")),
            config: present(&sources.config, self.config.is_some()),
            admin_key_file: Some(key_file.to_owned()),
            schema: Some(sources.schema.clone()),
            functions: present(&sources.module, self.functions.is_some()),
            dev: true,
            is_project: true,
            listen: Some("127.0.0.1:0".to_owned()),
            ..ServeFlags::default()
        };
        let settings = Settings::resolve(flags, crate::cli::serve::DATA_DEFAULT)?;
        if settings.is_exposed() || settings.cluster.is_some() || settings.http.tls.certificate.is_some() {
            return Err(super::only_local());
        }
        Ok(settings)
    }

    fn outside(&self, schema: &SchemaFile) -> Temporary {
        let mut outside = Temporary {
            listener: self.capture.map(|port| SocketAddr::from(([127, 0, 0, 1], port))),
            secret_values: self.secret.iter().cloned().collect(),
            env: self.env.iter().cloned().collect(),
            ..Temporary::default()
        };

        // The errors of an invalid schema are reported when it is applied.
        if let Ok(catalog) = sdl::declare_stored(&schema.sdl) {
            outside.secrets.extend(catalog.logic.hooks.iter().map(|hook| hook.secret.clone()));
        }
        if let Some(module) = schema.module.as_ref().map(|file| file.module()) {
            for setting in missing_settings(&module.name, &module.text, &|_, _| false) {
                match setting.kind {
                    SettingKind::Destination => outside.destinations.insert(setting.name),
                    SettingKind::Secret => outside.secrets.insert(setting.name),
                    SettingKind::Value => continue,
                };
            }
        }
        outside
    }
}

impl Sources {
    /// The files and folders whose change outdates the server, also those that do not exist yet.
    fn watched(&self, schema: &SchemaFile, seed: Option<&Seed>) -> BTreeSet<String> {
        let names = [project::MODULE, project::TYPESCRIPT_MODULE, "seed", "seed.graphql"];
        let mut paths = Vec::from(names.map(|name| self.folder.join(name)));
        paths.extend([&self.schema, &self.module, &self.config].map(PathBuf::clone));
        paths.extend(schema.module.iter().flat_map(|module| module.inputs()).cloned());
        paths.extend(seed.into_iter().flat_map(Seed::record_files).cloned());
        paths.iter().map(|path| path.display().to_string()).collect()
    }
}

/// What a test must know to create a user. Null without `@account`.
fn describe_account(catalog: &Catalog) -> Value {
    let (Some(account), Some(users)) = (catalog.account, catalog.users()) else { return Value::Null };
    let name = |id| users.field(id).map(|field| field.name.clone());
    json!({
        "createField": users.create_field(),
        "createType": users.create_type(),
        "login": account.login.or(account.subject).and_then(name),
        "verified": account.verified.and_then(name),
    })
}

/// The file gets its name only after it is locked. Otherwise another server could take the folder for abandoned.
fn lock(folder: &Path) -> io::Result<File> {
    let unnamed = folder.join("lock");
    let file = File::create(&unnamed)?;
    file.lock()?;
    fs::rename(unnamed, folder.join(LOCK_FILE))?;
    Ok(file)
}

/// Deletes the folders of temporary servers that were killed.
fn delete_abandoned_folders() {
    let entries = fs::read_dir(std::env::temp_dir()).into_iter().flatten().flatten();
    for entry in entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("vivarium-test-")) {
        let lock = entry.path().join(LOCK_FILE);
        if lock.is_file() && File::open(lock).is_ok_and(|file| file.try_lock().is_ok()) {
            // The folder may belong to another user, or another server may be deleting it.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// The input also ends when the process that started this one is killed. The data is of no value, so nothing is closed.
fn exit_when_input_ends() -> Result<(), CliError> {
    let wait = || {
        // An error means the same as the end.
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        let _deleted = temporary_folder::delete_all();
        std::process::exit(0);
    };
    let spawned = std::thread::Builder::new().name("input".to_owned()).spawn(wait);
    spawned.map(drop).map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))
}

fn assignment(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}
