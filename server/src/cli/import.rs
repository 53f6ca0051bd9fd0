//! `vivarium import`.

use super::server_args::ServerArgs;
use crate::client::Client;
use crate::import::{
    Destination, ImportOptions, ImportSource, Imported, Job, LinkFile, OnSummary, Rejects, SourceIdentity, Summary,
    import,
};
use crate::terminal::{CliError, Exit, output};
use clap::{Args, ValueEnum};
use serde::Deserialize;
use serde_json::json;
use std::path::{Path, PathBuf};
use vivarium_import::read::{self, LinkTable, ReadOptions, is_dump};
use vivarium_schema::bulk::{OnConflict, in_import_order};
use vivarium_schema::catalog::Collection;
use vivarium_schema::{Catalog, counted, sdl};
use vivarium_sql::dump::Selection;

/// Import CSV and JSON files, or a PostgreSQL database.
#[derive(Args)]
pub struct Import {
    #[command(flatten)]
    server: ServerArgs,
    /// The collection's type name, or a relation such as Post.tags for a table of links [default: from the file
    /// name, as in Artist.jsonl]
    #[arg(long, value_name = "NAME")]
    collection: Option<String>,
    /// The files to import, in any order; `-` for standard input
    #[arg(required_unless_present = "from")]
    files: Vec<PathBuf>,
    #[command(flatten)]
    read: ReadOptions,
    /// What to do if a record with the same unique key has different values [default: reject the line]
    #[arg(long, value_name = "WHAT")]
    on_conflict: Option<Conflict>,
    /// Import the records even if triggers watch them. An import never fires triggers
    #[arg(long)]
    without_triggers: bool,
    /// Write rejected lines to FILE.rejects.jsonl and continue
    #[arg(long)]
    keep_going: bool,
    /// Identify the files by this label instead of their path. If you change the label, lines without a unique key
    /// are imported again
    #[arg(long, default_value = "", hide_default_value = true)]
    label: String,
    /// Print a JSON summary, one line per file
    #[arg(long)]
    json: bool,
    /// Import the schema and rows of this database: postgres://user@host/name. The password is read from PGPASSWORD
    /// or ~/.pgpass
    #[arg(long, value_name = "URL", conflicts_with_all = ["files", "collection"], help_heading = "PostgreSQL")]
    from: Option<String>,
    /// Write the schema to NAME.graphql and list what cannot be converted; import nothing
    #[arg(long, help_heading = "PostgreSQL")]
    dry_run: bool,
    /// Fail if any part of the database cannot be converted exactly
    #[arg(long, help_heading = "PostgreSQL")]
    strict: bool,
    /// After the copy, replicate changes until Ctrl-C; run the same command again to resume
    #[arg(long, requires = "from", conflicts_with_all = ["files", "dry_run", "keep_going", "on_conflict"], help_heading = "PostgreSQL")]
    follow: bool,
    /// Replace the records of the imported collections with a new copy
    #[arg(long, requires = "follow", help_heading = "PostgreSQL")]
    restart: bool,
    /// Import the tables of this schema; may be repeated, and may have the wildcards * and ? [default: all]
    #[arg(long = "schema", value_name = "PATTERN", help_heading = "PostgreSQL")]
    schemas: Vec<String>,
    /// Import this table, as NAME or SCHEMA.NAME; may be repeated
    #[arg(long = "table", value_name = "PATTERN", help_heading = "PostgreSQL")]
    tables: Vec<String>,
    /// Leave this table out; may be repeated
    #[arg(long = "exclude-table", value_name = "PATTERN", help_heading = "PostgreSQL")]
    excluded_tables: Vec<String>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Conflict {
    /// Keep the existing record
    Ignore,
    /// Update the record from the line
    Update,
}

impl Import {
    /// Imports files, or a database.
    ///
    /// # Errors
    /// When a file is unreadable, the server fails, or a line is invalid.
    pub fn run(self) -> Result<(), CliError> {
        let is_url = |file: &PathBuf| file.starts_with("postgres:") || file.starts_with("postgresql:");
        if self.files.iter().any(is_url) {
            return Err(CliError::new(Exit::Usage, "A database is not a file. Specify it with --from URL."));
        }
        let client = self.server.client()?;
        let mut rejected = 0;
        let mut rejects_files = Vec::new();
        let mut tell = |summary: &Summary| {
            rejected += summary.rejected;
            rejects_files.extend(summary.rejects_file.iter().map(|path| path.display().to_string()));
            self.print_summary(summary)
        };
        let dumps = self.files.iter().filter(|file| is_dump(file, &self.read)).count();
        let selection = Selection::new(&self.schemas, &self.tables, &self.excluded_tables);
        let selection = selection.map_err(|reason| CliError::new(Exit::Usage, reason))?;
        match (self.from.is_some() || dumps > 0, self.dry_run || self.strict || !selection.is_all()) {
            (true, _) if dumps < self.files.len() || self.collection.is_some() => {
                let message =
                    "A dump specifies its own tables. Import it without other files, and without --collection.";
                return Err(CliError::new(Exit::Usage, message));
            }
            (true, _) => self.import_postgres(&client, selection, &mut tell)?,
            (false, true) => {
                let message =
                    "--dry-run, --strict, --schema, --table and --exclude-table apply only to a dump or --from.";
                return Err(CliError::new(Exit::Usage, message));
            }
            (false, false) => self.import_files(client, &mut tell)?,
        }
        let files = rejects_files.join(", ");
        let message = match rejected {
            0 => return Ok(()),
            1 => format!("1 line was rejected. The line and the reason are in {files}."),
            _ => format!("{rejected} lines were rejected. The lines and their reasons are in {files}."),
        };
        Err(CliError::new(Exit::Refused, message))
    }

    fn import_postgres(&self, client: &Client, selection: Selection, tell: OnSummary<'_>) -> Result<(), CliError> {
        use crate::import::postgres::{PostgresOptions, import_database, import_files};
        let Import { without_triggers, keep_going, dry_run, strict, follow, restart, .. } = *self;
        let (read, on_conflict) = (self.read.clone(), self.on_conflict());
        let settings = PostgresOptions {
            read,
            on_conflict,
            without_triggers,
            keep_going,
            dry_run,
            strict,
            follow,
            restart,
            selection,
        };
        match &self.from {
            Some(url) => import_database(client, url, &settings, tell),
            None => import_files(client, &self.files, &settings, tell),
        }
    }

    fn import_files(&self, client: Client, tell: OnSummary<'_>) -> Result<(), CliError> {
        let catalog = fetch_catalog(&client)?;
        let mut files: Vec<(&Path, &Collection)> = Vec::with_capacity(self.files.len());
        let mut link_files = Vec::new();
        for file in &self.files {
            let name = self.collection_name(file, &catalog)?;
            match (read::collection(&catalog, &name), LinkTable::named(&catalog, &name)) {
                (Some(collection), _) => {
                    self.check_file_name(file, collection, &catalog)?;
                    files.push((file, collection));
                }
                (None, Some(table)) => {
                    let (source, rejects) = (ImportSource::open(file, "")?, self.rejects(file)?);
                    let surveyed = LinkFile::survey((&catalog, table), source, rejects, &self.read);
                    link_files.push(surveyed.map_err(|ended| ended.failure(Imported::default()))?);
                }
                (None, None) => return Err(CliError::new(Exit::Usage, self.unknown_file(file, &name, &catalog))),
            }
        }
        let order = in_import_order(&catalog);
        files.sort_by_key(|(_, collection)| order.iter().position(|one| one.id == collection.id));
        let mut jobs = Vec::with_capacity(files.len());
        let mut known: Vec<(String, SourceIdentity)> = Vec::with_capacity(files.len());
        for (file, collection) in files {
            let source = ImportSource::open(file, &self.label)?;
            if let Some((other, _)) = known.iter().find(|(_, identity)| *identity == source.identity) {
                let message = format!(
                    "{other} and {} would be treated as one file, and their identical lines as one record. Import them separately, each \
                     with its own --label.",
                    source.name
                );
                return Err(CliError::new(Exit::Usage, message));
            }
            known.push((source.name.clone(), source.identity.clone()));
            jobs.push(Job { collection: collection.id, source, rejects: self.rejects(file)?, parser: None });
        }
        let options = ImportOptions {
            read: self.read.clone(),
            on_conflict: self.on_conflict(),
            without_triggers: self.without_triggers,
            ..ImportOptions::default()
        };
        let destination = Destination::Server(client);
        import(&destination, &catalog, jobs, &options, |summary, _| tell(summary))
            .map_err(|(ended, imported)| ended.failure(imported))?;
        for file in link_files {
            tell(&file.import(&destination).map_err(|(ended, imported)| ended.failure(imported))?)?;
        }
        Ok(())
    }

    /// Asks for `--collection` if the name of a file has two collections.
    fn check_file_name(&self, file: &Path, first: &Collection, catalog: &Catalog) -> Result<(), CliError> {
        let Some(second) = second_collection(file, first, catalog).filter(|_| self.collection.is_none()) else {
            return Ok(());
        };

        let message = format!(
            "{0} is named after both {1} and {2}. Pass --collection {1} or --collection {2}.",
            file.display(),
            first.name,
            second.name
        );
        Err(CliError::new(Exit::Usage, message))
    }

    /// The message for a file that is named after no collection and no table of links.
    fn unknown_file(&self, file: &Path, name: &str, catalog: &Catalog) -> String {
        let mut message = unknown_collection(name, catalog);
        if let Some(table) = LinkTable::all(catalog).first() {
            message = format!("{message} For a table of links, name its relation, as in {}.", table.name());
        }
        let shown = file.display().to_string();
        match read::format(&shown, &self.read) {
            // No option would make the file readable.
            Err(refusal) if refusal.option.is_none() => format!("{shown}: {} {message}", refusal.reason),
            _ => message,
        }
    }

    fn rejects(&self, file: &Path) -> Result<Option<Rejects>, CliError> {
        let base = if file == Path::new("-") { Path::new("stdin") } else { file };
        self.keep_going.then(|| Rejects::to(PathBuf::from(format!("{}.rejects.jsonl", base.display())))).transpose()
    }

    fn on_conflict(&self) -> OnConflict {
        match self.on_conflict {
            None => OnConflict::Refuse,
            Some(Conflict::Ignore) => OnConflict::Ignore,
            Some(Conflict::Update) => OnConflict::Update,
        }
    }

    fn collection_name(&self, file: &Path, catalog: &Catalog) -> Result<String, CliError> {
        match &self.collection {
            Some(name) => Ok(name.clone()),
            None if file == Path::new("-") => {
                Err(CliError::new(Exit::Usage, "Specify the collection for standard input with --collection."))
            }
            None => Ok(read::declared_stem(file, |name| {
                read::collection(catalog, name).is_some() || LinkTable::named(catalog, name).is_some()
            })),
        }
    }

    fn print_summary(&self, summary: &Summary) -> Result<(), CliError> {
        if self.json {
            return output::json(summary);
        }
        let Summary {
            collection, source, records, created, there, differ, updated, seconds, is_known_by_lines, ..
        } = summary;
        if let Some(links) = summary.links {
            output::print_info(&format!("{collection}: {} from {source} in {seconds:.1} s", counted(links, "link")));
            print_reading(summary);
            return Ok(());
        }
        let rate = *records as f64 / seconds.max(0.001);
        let parts = [(created, "new"), (there, "there already"), (updated, "updated")];
        let parts: Vec<String> =
            parts.iter().filter(|(count, _)| **count > 0).map(|(count, what)| format!("{count} {what}")).collect();
        let parts = if created == records { String::new() } else { format!(", {},", parts.join(", ")) };
        output::print_info(&format!(
            "{collection}: {} from {source}{parts} in {seconds:.1} s ({rate:.0} a second)",
            counted(records, "record")
        ));
        print_reading(summary);
        if *there > 0 && *created > 0 && *is_known_by_lines {
            output::print_info(&format!(
                "{collection} has no unique key here, so lines are identified by file and content: a line changed since its \
                 import becomes a new record, and --label NAME imports identical lines as new records."
            ));
        }
        if let Some(note) = summary.note_on_hashes() {
            output::print_info(&format!("{note}. `vivarium user set-password --hash` replaces a user's password."));
        }
        if *differ > 0 {
            output::print_info(&format!(
                "{} {} different values: --on-conflict update overwrites them.",
                counted(differ, "existing record"),
                if *differ == 1 { "has" } else { "have" }
            ));
        }
        Ok(())
    }
}

/// The other collection that a file such as `shop.tasks.json` may be named after.
pub fn second_collection<'c>(file: &Path, first: &Collection, catalog: &'c Catalog) -> Option<&'c Collection> {
    read::collection(catalog, &read::second_stem(file)?).filter(|second| second.id != first.id)
}

fn print_reading(summary: &Summary) {
    if !summary.reading.is_empty() {
        output::print_info(&format!("Read as: {}.", summary.reading.join("; ")));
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
/// When the server is unreachable, has no schema, or has one that this release cannot parse.
pub fn fetch_catalog(client: &Client) -> Result<Catalog, CliError> {
    let declared: SchemaResponse = client.admin("{ schema { sdl } }", &json!({}))?;
    if declared.schema.sdl.is_empty() {
        let message = "The server has no schema yet. Apply one first: vivarium schema apply schema.graphql";
        return Err(CliError::new(Exit::Refused, message));
    }
    sdl::declare_stored(&declared.schema.sdl).map_err(|_| {
        let message =
            "The server's schema uses syntax that this release does not support. Use the server's own release.";
        CliError::new(Exit::Refused, message)
    })
}

/// The message for an unknown collection name.
pub fn unknown_collection(name: &str, catalog: &Catalog) -> String {
    let names: Vec<&str> = catalog.collections.iter().map(|collection| collection.name.as_str()).collect();
    if names.is_empty() {
        return "The schema has no collection: add @collection after the name of each type to store.".to_owned();
    }
    format!("There is no collection {name}. Specify one with --collection; available: {}.", names.join(", "))
}
