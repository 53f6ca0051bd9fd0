//! The first records of a project's database: the files `seed/*.jsonl`, and then the operations of `seed.graphql`.

use crate::cli::demo::count;
use crate::cli::import::{fetch_catalog, second_collection};
use crate::cli::query::Response;
use crate::client::Client;
use crate::import::{Destination, ImportOptions, ImportSource, Job, import};
use crate::project;
use crate::terminal::{CliError, Exit, output};
use serde_json::json;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use vivarium_import::read;
use vivarium_schema::bulk::in_import_order;
use vivarium_schema::{Catalog, Request, api};

/// The files of a seed.
pub struct Seed {
    records: Vec<PathBuf>,
    operations: Option<PathBuf>,
    /// The data folder was missing or empty before the server opened it.
    is_data_new: bool,
}

impl Seed {
    /// `None` if the project has none.
    ///
    /// # Errors
    /// When the folder `seed` cannot be listed.
    pub fn find() -> Result<Option<Seed>, CliError> {
        Seed::find_in(Path::new(project::FOLDER))
    }

    /// As [`Seed::find`], in the folder that has a project's schema.
    ///
    /// # Errors
    /// As [`Seed::find`].
    pub fn find_in(parent: &Path) -> Result<Option<Seed>, CliError> {
        let folder = parent.join("seed");
        let records = record_files(&folder).map_err(|error| CliError::file("read", &folder, &error))?;
        let operations = Some(parent.join("seed.graphql")).filter(|path| path.exists());
        let is_data_new = project::data().read_dir().into_iter().flatten().next().is_none();
        Ok((!records.is_empty() || operations.is_some()).then_some(Seed { records, operations, is_data_new }))
    }

    /// The files in its folder `seed`.
    pub fn record_files(&self) -> &[PathBuf] {
        &self.records
    }

    /// Seeds the database, unless it has records.
    ///
    /// # Errors
    /// The first failure. The caller must then undo what was written.
    pub fn run(&self, client: &Client) -> Result<(), CliError> {
        let catalog = fetch_catalog(client)?;
        for collection in &catalog.collections {
            if !self.is_data_new && count(client, &collection.plural)? != 0 {
                let vivarium = project::command();
                output::print_info(&format!(
                    "The database has records, so the seed is not run. To run it: {vivarium} dev --reset"
                ));
                return Ok(());
            }
        }
        self.write(&Destination::Server(client.clone()), &catalog).map_err(|failure| {
            let advice =
                "The seed failed, and the database is as it was before this start. Correct the file, and start again.";
            CliError::new(failure.exit, format!("{}\n{advice}", failure.message))
        })?;
        output::print_info("The database is seeded.");
        Ok(())
    }

    /// Writes the records, and runs the operations.
    ///
    /// # Errors
    /// The first failure.
    pub fn write(&self, destination: &Destination, catalog: &Catalog) -> Result<(), CliError> {
        let mut jobs = self.records.iter().map(|file| job(catalog, file)).collect::<Result<Vec<_>, _>>()?;
        let order = in_import_order(catalog);
        jobs.sort_by_key(|job| order.iter().position(|collection| collection.id == job.collection));
        let options = ImportOptions { without_triggers: true, ..ImportOptions::default() };
        import(destination, catalog, jobs, &options, |_, _| Ok(())).map_err(|(ended, _)| ended.without_advice())?;
        self.operations.iter().try_for_each(|file| run_operations(destination, file))
    }
}

fn record_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match folder.read_dir() {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    // Editors keep their locks in hidden files.
    let is_hidden = |file: &Path| file.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    files.retain(|file| !is_hidden(file));
    files.sort();
    Ok(files)
}

fn job(catalog: &Catalog, file: &Path) -> Result<Job, CliError> {
    if file.extension().is_none_or(|extension| extension != "jsonl") {
        let message = format!(
            "{} is not a .jsonl file. Write its records to COLLECTION.jsonl, one JSON object on each line, or move it \
             out of the directory.",
            file.display()
        );
        return Err(CliError::new(Exit::Refused, message));
    }
    let name = read::declared_stem(file, |name| read::collection(catalog, name).is_some());
    let Some(collection) = read::collection(catalog, &name) else {
        let names = Vec::from_iter(catalog.collections.iter().map(|collection| collection.name.as_str()));
        let message = format!("{} must have the name of a collection: {}.", file.display(), names.join(", "));
        return Err(CliError::new(Exit::Refused, message));
    };
    if let Some(second) = second_collection(file, collection, catalog) {
        let message = format!(
            "{0} is named after both {1} and {2}. Rename it to {1}.jsonl or {2}.jsonl.",
            file.display(),
            collection.name,
            second.name
        );
        return Err(CliError::new(Exit::Refused, message));
    }
    Ok(Job { collection: collection.id, source: ImportSource::open(file, "")?, rejects: None, parser: None })
}

fn run_operations(destination: &Destination, file: &Path) -> Result<(), CliError> {
    let text = std::fs::read_to_string(file).map_err(|error| CliError::file("read", file, &error))?;
    let mut lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    if lines.all(|line| line.is_empty() || line.starts_with('#')) {
        return Ok(());
    }
    for name in api::operation_names(&text) {
        let response: Response = match destination {
            Destination::Server(client) => {
                let answer =
                    client.graphql(json!({ "query": text, "operationName": name }).to_string().as_bytes(), None)?;
                serde_json::from_slice(&answer.body).map_err(|_| client.not_vivarium(answer.status))?
            }
            Destination::InProcess(database, session, runtime) => {
                let request = Request { query: text.clone(), operation_name: name, ..Request::default() };
                let answer = runtime.block_on(database.execute(Arc::new(request), session));
                serde_json::from_slice(&answer.body).expect("the database writes a response")
            }
        };
        let errors = Vec::from_iter(response.error_lines().iter().map(|line| format!("{}: {line}", file.display())));
        if !errors.is_empty() {
            return Err(CliError::new(Exit::Refused, [errors, response.pointers()].concat().join("\n")));
        }
    }
    Ok(())
}
