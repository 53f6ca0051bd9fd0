//! `vivarium import`.

use super::server_args::ServerArgs;
use crate::client::Client;
use crate::import::{
    Destination, ImportError, Job, Options, ReadOptions, Rejects, Source, SourceIdentity, Summary, import,
};
use crate::terminal::{Exit, Failure, output};
use clap::{Args, ValueEnum};
use serde::Deserialize;
use serde_json::json;
use std::path::{Path, PathBuf};
use vivarium_schema::catalog::Collection;
use vivarium_schema::database::bulk::{OnConflict, in_import_order};
use vivarium_schema::{Catalog, sdl};

/// Create records from files: CSV, JSON lines, JSON arrays.
#[derive(Args)]
pub struct Import {
    #[command(flatten)]
    server: ServerArgs,
    /// The collection's type name [default: from the file name, as in Artist.jsonl]
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    /// Files, in any order; - reads standard input
    #[arg(required = true)]
    files: Vec<PathBuf>,
    #[command(flatten)]
    read: ReadOptions,
    /// What to do if a record with the same unique key has different values [default: reject the line]
    #[arg(long, value_name = "WHAT")]
    on_conflict: Option<Conflict>,
    /// Write rejected lines to FILE.rejects.jsonl and continue
    #[arg(long)]
    keep_going: bool,
    /// Identify the files by this label instead of their path; under a new label, lines without a unique key are imported again
    #[arg(long, default_value = "", hide_default_value = true)]
    label: String,
    /// Print a JSON summary, one line per file
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum Conflict {
    /// Keep the existing record
    Ignore,
    /// Update the record from the line
    Update,
}

impl Import {
    /// Imports file after file.
    ///
    /// # Errors
    /// A file, the server, or a line that does not fit.
    pub fn run(self) -> Result<(), Failure> {
        let client = self.server.client()?;
        let catalog = fetch_catalog(&client)?;
        let mut files: Vec<(&Path, &Collection)> = Vec::with_capacity(self.files.len());
        for file in &self.files {
            files.push((file, self.collection(&catalog, file)?));
        }
        let order = in_import_order(&catalog);
        files.sort_by_key(|(_, collection)| order.iter().position(|one| one.id == collection.id));
        let mut jobs = Vec::with_capacity(files.len());
        let mut known: Vec<(String, SourceIdentity)> = Vec::with_capacity(files.len());
        for (file, collection) in files {
            let source = Source::open(file, &self.label)?;
            if let Some((other, _)) = known.iter().find(|(_, identity)| *identity == source.identity) {
                let message = format!(
                    "{other} and {} would be known as one file, and their equal lines as one record. Import them one by one, each \
                     with a --label of its own.",
                    source.name
                );
                return Err(Failure::new(Exit::Usage, message));
            }
            known.push((source.name.clone(), source.identity.clone()));
            let rejects = self.keep_going.then(|| {
                let base = if file == Path::new("-") { Path::new("stdin") } else { file };
                Rejects::to(PathBuf::from(format!("{}.rejects.jsonl", base.display())))
            });
            let rejects = rejects.transpose()?;
            jobs.push(Job { collection: collection.id, source, rejects });
        }
        let on_conflict = match self.on_conflict {
            None => OnConflict::Refuse,
            Some(Conflict::Ignore) => OnConflict::Ignore,
            Some(Conflict::Update) => OnConflict::Update,
        };
        let options = Options { read: self.read.clone(), on_conflict, ..Options::default() };
        let mut rejected = 0;
        let ended = import(&Destination::Server(client), &catalog, jobs, &options, |summary, _| {
            rejected += summary.rejected;
            self.print_summary(summary)
        });
        ended.map_err(|(ended, records)| import_failure(ended, records))?;
        if rejected > 0 {
            let message = match rejected {
                1 => "1 line did not fit. It is in the rejects file, with its reason.".to_owned(),
                _ => format!("{rejected} lines did not fit. They are in the rejects files, each with its reason."),
            };
            return Err(Failure::new(Exit::Refused, message));
        }
        Ok(())
    }

    fn collection<'c>(&self, catalog: &'c Catalog, file: &Path) -> Result<&'c Collection, Failure> {
        let name = match &self.collection {
            Some(name) => name.clone(),
            None if file == Path::new("-") => {
                return Err(Failure::new(Exit::Usage, "Say with --collection what standard input holds."));
            }
            // Artist.csv.gz also names the collection Artist.
            None => {
                let name = file.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
                name.split('.').next().unwrap_or_default().to_owned()
            }
        };
        catalog.collection_named(&name).ok_or_else(|| Failure::new(Exit::Usage, unknown_collection(&name, catalog)))
    }

    fn print_summary(&self, summary: &Summary) -> Result<(), Failure> {
        if self.json {
            return output::json(summary);
        }
        let Summary {
            collection, source, records, created, there, differ, updated, seconds, is_known_by_lines, ..
        } = summary;
        let rate = *records as f64 / seconds.max(0.001);
        let parts = [(created, "new"), (there, "there already"), (updated, "updated")];
        let parts: Vec<String> =
            parts.iter().filter(|(count, _)| **count > 0).map(|(count, what)| format!("{count} {what}")).collect();
        let parts = if created == records { String::new() } else { format!(", {},", parts.join(", ")) };
        output::print_info(&format!(
            "{collection}: {records} records from {source}{parts} in {seconds:.1} s ({rate:.0} a second)"
        ));
        if *there > 0 && *created > 0 && *is_known_by_lines {
            output::print_info(&format!(
                "{collection} has no unique key here, so lines are known by their file and content: one that was changed since it was \
                 imported is another record, and --label NAME imports equal lines as others."
            ));
        }
        if *differ > 0 {
            output::print_info(&format!(
                "{differ} of those that were there have other values: --on-conflict update writes the file's."
            ));
        }
        Ok(())
    }
}

/// Converts an import error to a failure with location and advice.
fn import_failure(ended: ImportError, records: u64) -> Failure {
    let resume = match records {
        0 => "Nothing is in yet.".to_owned(),
        _ => format!("{records} records are in; run the same command again and none of them is imported twice."),
    };
    match ended {
        ImportError::Row(problem, name, option) => {
            let field = if problem.field.is_empty() { String::new() } else { format!(", field {}", problem.field) };
            let way_out = match option {
                Some(_) => String::new(),
                None => "Correct the line where it stands, or collect such lines with --keep-going. ".to_owned(),
            };
            let message = format!("{name}, line {}{field}: {}\n{way_out}{resume}", problem.line, problem.reason);
            Failure::new(Exit::Refused, message)
        }
        ImportError::InputError(input_error, name) => {
            let exit = if input_error.option == Some("format") { Exit::Usage } else { Exit::Refused };
            Failure::new(exit, format!("{name}: {}", input_error.reason))
        }
        ImportError::Fatal(failure) => Failure::new(failure.exit, format!("{}\n{resume}", failure.message)),
    }
}

#[derive(Deserialize)]
struct SchemaResponse {
    schema: DeclaredSchema,
}

#[derive(Deserialize)]
struct DeclaredSchema {
    sdl: String,
}

/// The schema that the server has applied, resolved.
///
/// # Errors
/// No server, no schema, or one that this release does not understand.
pub fn fetch_catalog(client: &Client) -> Result<Catalog, Failure> {
    let declared: SchemaResponse = client.admin("{ schema { sdl } }", &json!({}))?;
    if declared.schema.sdl.is_empty() {
        let message = "The server has no schema yet. Apply one first: vivarium schema apply schema.graphql";
        return Err(Failure::new(Exit::Refused, message));
    }
    sdl::declare(&declared.schema.sdl, None).map_err(|_| {
        let message = "The server's schema has words that this release does not know. Use the server's own release.";
        Failure::new(Exit::Refused, message)
    })
}

/// The message for an unknown collection name.
pub fn unknown_collection(name: &str, catalog: &Catalog) -> String {
    let names: Vec<&str> = catalog.collections.iter().map(|collection| collection.name.as_str()).collect();
    if names.is_empty() {
        return "The schema has no collection: write @collection behind the name of a type whose records are stored."
            .to_owned();
    }
    format!("There is no collection {name}. Say which with --collection; there are {}.", names.join(", "))
}
