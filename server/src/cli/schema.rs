//! `vivarium schema`: print, diff, apply, migration, purge, history, indexes, types, check, infer and convert.

use super::each_database::{self, Format, Report, Targets};
use super::schema_progress;
use super::server_args::ServerArgs;
use crate::client::Client;
use crate::migration_folder::MigrationFolder;
use crate::module_file::{ModuleFile, render_errors};
use crate::project;
use crate::terminal::changes::{self, Change, table};
use crate::terminal::diagnostic::{Diagnostic, Source};
use crate::terminal::{CliError, Exit, output};
use clap::{Args, Subcommand};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::io::Read;
use std::path::{Path, PathBuf};
use vivarium_schema::counted;
use vivarium_schema::database::MigrationSource;

/// Inspect and change the schema of a database.
#[derive(Subcommand)]
pub enum Schema {
    /// Print the current schema
    Print(Print),
    /// Show what applying a schema file would change
    Diff(Diff),
    /// Run the pending data migrations beside a schema file, and then apply the file
    Apply(Apply),
    /// Create a data migration for the edit in vivarium/schema.graphql
    Migration(super::schema_migration::NewMigration),
    /// Delete the stored values of fields that were removed from the schema
    Purge(super::schema_purge::Purge),
    /// List the schemas applied so far, newest first
    History(History),
    /// List all indexes
    Indexes(Indexes),
    /// Print TypeScript declarations for the module of a schema file
    Types(super::schema_types::Types),
    /// Check a project's schema, and the operations of its module and its app, without a server
    Check(super::schema_check::Check),
    /// Infer a schema from CSV and JSON files
    Infer(super::infer::Infer),
    /// Convert a schema of Fauna, Dgraph, Amplify or Prisma
    Convert(super::convert::Convert),
}

#[derive(Args)]
pub struct Print {
    #[command(flatten)]
    server: ServerArgs,
    /// Print the generated API instead
    #[arg(long)]
    api: bool,
    /// Print the API of another caller: role=ROLE[,ROLE...] or user=LOGIN_OR_ID
    #[arg(long = "as", value_name = "CALLER", requires = "api", value_parser = super::query::view_as_header)]
    view_as: Option<String>,
    /// Print the SQL tables, as PostgreSQL DDL
    #[arg(long, conflicts_with = "api")]
    sql: bool,
    /// Print the JavaScript module of its functions
    #[arg(long, conflicts_with_all = ["api", "sql"])]
    functions: bool,
    /// Print the schema or the module of an earlier version, as `history` lists it
    #[arg(long, value_name = "VERSION", conflicts_with_all = ["api", "sql"])]
    schema_version: Option<u32>,
}

#[derive(Args)]
pub struct Diff {
    #[command(flatten)]
    server: ServerArgs,
    /// The schema file, or a directory with schema.graphql and optionally functions.js or .ts; `-` for standard input
    file: PathBuf,
    /// The JavaScript or TypeScript module of the schema's functions; an empty file removes it [default: keep the current module]
    #[arg(long, value_name = "FILE")]
    functions: Option<PathBuf>,
    /// Exit with 1 when there are differences
    #[arg(long)]
    exit_code: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct Apply {
    #[command(flatten)]
    targets: Targets,
    /// The schema file, or a directory with schema.graphql and optionally functions.js or .ts; `-` for standard input
    file: PathBuf,
    /// The JavaScript or TypeScript module of the schema's functions; an empty file removes it [default: keep the current module]
    #[arg(long, value_name = "FILE")]
    functions: Option<PathBuf>,
    /// Validate the change without applying it
    #[arg(long)]
    dry_run: bool,
    /// Allow breaking changes and data loss in this type or field, such as "Review.text"; may be repeated
    #[arg(long, value_name = "COORDINATE")]
    accept: Vec<String>,
    /// Allow all breaking changes and data loss
    #[arg(long)]
    force: bool,
    /// Fail unless the schema is at this version
    #[arg(long, value_name = "VERSION")]
    expected_version: Option<u32>,
    /// Apply the schema that this migration starts from, without functions. testDatabase() uses it
    #[arg(long, hide = true, value_name = "MIGRATION")]
    before: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct History {
    #[command(flatten)]
    server: ServerArgs,
    /// The maximum number of versions
    #[arg(long, default_value_t = 20)]
    limit: u32,
    /// Print JSON, including each version's SDL
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub struct Indexes {
    #[command(flatten)]
    server: ServerArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

impl Schema {
    /// Runs the command.
    ///
    /// # Errors
    /// When a file is unreadable, or the server is unreachable or refuses.
    pub fn run(self) -> Result<(), CliError> {
        match self {
            Schema::Print(print) => print.run(),
            Schema::Diff(diff) => diff.run(),
            Schema::Apply(apply) => apply.run(),
            Schema::Migration(migration) => migration.run(),
            Schema::Purge(purge) => purge.run(),
            Schema::History(history) => history.run(),
            Schema::Indexes(indexes) => indexes.run(),
            Schema::Types(types) => types.run(),
            Schema::Check(check) => check.run(),
            Schema::Infer(infer) => infer.run(),
            Schema::Convert(convert) => convert.run(),
        }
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

impl Print {
    fn run(self) -> Result<(), CliError> {
        if self.sql {
            return self.print_sql();
        }
        if let Some(version) = self.schema_version {
            return self.print_earlier(version);
        }
        if self.functions {
            return print_module(&self.server.client()?.admin_field("{ schema { functions { text } } }", &json!({}))?);
        }
        if self.view_as.is_some() {
            let client = self.server.client()?.with_view_as(self.view_as);
            let sdl = std::io::read_to_string(client.download("/schema.graphql")?);
            return output::data(&sdl.map_err(|_| client.silent("Run the command again."))?);
        }
        let field = if self.api { "api" } else { "schema" };
        let declared: SchemaResponse =
            self.server.client()?.admin(&format!("{{ schema: {field} {{ sdl }} }}"), &json!({}))?;
        output::data(&declared.schema.sdl)
    }

    fn print_earlier(&self, version: u32) -> Result<(), CliError> {
        let fields = if self.functions { "hasFunctions functions { text }" } else { "sdl" };
        let query = format!("{{ schemaHistory(limit: 100) {{ version {fields} }} }}");
        let history: Vec<Value> = self.server.client()?.admin_field(&query, &json!({}))?;
        let refuse = |message| Err(CliError::new(Exit::Refused, message));
        match history.iter().find(|past| past["version"] == version) {
            None => refuse(format!("The schema's last 100 versions have no version {version}.")),
            Some(past) if !self.functions => output::data(past["sdl"].as_str().unwrap_or_default()),
            Some(past) if past["hasFunctions"] == true && past["functions"].is_null() => {
                refuse(format!("The module of version {version} is gone: only those of the last ten are kept."))
            }
            Some(past) => print_module(past),
        }
    }

    fn print_sql(&self) -> Result<(), CliError> {
        output::data(&vivarium_sql::ddl::print(&super::import::fetch_catalog(&self.server.client()?)?))
    }
}

fn print_module(schema: &Value) -> Result<(), CliError> {
    match schema["functions"]["text"].as_str() {
        Some(text) => output::data(text),
        None => {
            output::print_info("The schema has no module.");
            Ok(())
        }
    }
}

#[derive(Deserialize)]
struct DiffResponse {
    #[serde(rename = "diffSchema")]
    result: ChangeResult,
}

#[derive(Deserialize)]
struct ApplyResponse {
    #[serde(rename = "applySchema")]
    result: ChangeResult,
}

/// The members of both result unions that we ask for.
#[derive(Deserialize)]
#[serde(tag = "__typename")]
enum ChangeResult {
    SchemaDiff {
        changes: Vec<Change>,
    },
    #[serde(rename_all = "camelCase")]
    AppliedSchema {
        version: u32,
        changes: Vec<Change>,
        backfilled: String,
        lost_values: Option<String>,
    },
    InvalidSchema {
        errors: Vec<Diagnostic>,
    },
    RefusedChange {
        reason: String,
        changes: Vec<Change>,
    },
    VersionMismatch {
        expected: u32,
        found: u32,
    },
}

const DIFF: &str = "query ($sdl: String!, $functions: ModuleInput) {
  diffSchema(sdl: $sdl, functions: $functions) { __typename
  ... on SchemaDiff { changes { coordinate description safety } }
  ... on InvalidSchema { errors { message line column rule } } } }";

const APPLY: &str = "mutation ($sdl: String!, $dryRun: Boolean!, $force: Boolean!, $accept: [String!]!,
    $expectedVersion: Int, $functions: ModuleInput) {
  applySchema(sdl: $sdl, functions: $functions, dryRun: $dryRun, force: $force, accept: $accept,
      expectedVersion: $expectedVersion) { __typename
    ... on AppliedSchema { version backfilled changes { coordinate description safety } }
    ... on InvalidSchema { errors { message line column rule } }
    ... on RefusedChange { reason changes { coordinate description safety } }
    ... on VersionMismatch { expected found } } }";

/// Advice for a schema change whose response was lost.
const LOST_RESPONSE_ADVICE: &str = "The change may continue without this command. Apply the same file again, to any node of the cluster: this waits \
                       for the change and reports its outcome.";

/// The files of a schema change.
struct Files {
    name: String,
    sdl: String,
    module: Option<ModuleFile>,
    /// The module is the blank one of a folder that has none.
    is_module_absent: bool,
    migrations: MigrationFolder,
}

/// What a database has made of a schema.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Outcome {
    version: u32,
    dry_run: bool,
    backfilled: String,
    lost_values: String,
    changes: Vec<Change>,
}

impl Outcome {
    /// A sentence about the values that `--force` sets to null, if there are any.
    fn loss(&self) -> Option<String> {
        let outcome = match self.lost_values.as_str() {
            "0" => return None,
            "1" if self.dry_run => "does not fit and would become",
            _ if self.dry_run => "do not fit and would become",
            _ => "did not fit and became",
        };
        Some(format!("{} {outcome} null.", counted(&self.lost_values, "value")))
    }

    fn into_report(self) -> Report {
        let state = match self.changes.iter().filter(|change| !change.is_warning()).count() {
            0 => "unchanged".to_owned(),
            count => format!("{}, {}", counted(count, "change"), if self.dry_run { "would be" } else { "now" }),
        };
        let text = format!("{state} at version {}", self.version);
        let text = self.loss().into_iter().fold(text, |text, loss| text + "\n  " + &loss);
        let text = changes::warnings(&self.changes).fold(text, |text, warning| text + "\n  " + warning);
        Report { has_changes: !self.changes.is_empty(), text, json: json!(self) }
    }
}

impl Files {
    fn read(schema: &Path, module: Option<&Path>) -> Result<Files, CliError> {
        if schema.is_dir() {
            return Files::of_folder(schema, module);
        }
        let sdl = read(schema)?;
        let is_input = schema == Path::new("-");
        Ok(Files {
            name: schema.display().to_string(),
            migrations: if is_input { MigrationFolder::default() } else { MigrationFolder::beside(schema, &sdl)? },
            sdl,
            module: module.map(ModuleFile::read).transpose()?,
            is_module_absent: false,
        })
    }

    /// The files of a folder as `vivarium dev` has it. One without a module removes the applied module.
    fn of_folder(folder: &Path, module: Option<&Path>) -> Result<Files, CliError> {
        let mut files = Files::read(&folder.join(project::SCHEMA), module)?;
        if module.is_none() {
            let own = project::module_in(folder);
            files.is_module_absent = !own.is_symlink() && !own.exists();
            files.module = Some(ModuleFile::read_or_blank(&own)?);
        }
        Ok(files)
    }

    /// Adds the files to the variables of an operation.
    fn add_to(&self, client: &Client, mut variables: Value) -> Result<Value, CliError> {
        variables["sdl"] = self.sdl.as_str().into();
        // Even a blank module needs more than a database's admin, so it is sent only to remove one.
        let is_needless = self.is_module_absent
            && client.admin_field::<Value>("{ schema { functions { name } } }", &json!({}))?["functions"].is_null();
        if let Some(module) = self.module.as_ref().filter(|_| !is_needless).map(ModuleFile::module) {
            variables["functions"] = json!({ "name": module.name, "text": module.text });
        }
        Ok(variables)
    }

    /// The migrations that a database has yet to run.
    fn pending(&self, client: &Client) -> Result<Vec<String>, CliError> {
        let names = self.migrations.names();
        if names.is_empty() {
            return Ok(names);
        }
        client
            .admin_field("query ($names: [String!]!) { pendingMigrations(names: $names) }", &json!({ "names": names }))
    }

    /// [`APPLY`] or [`DIFF`] with these files. A server of an earlier release does not take migrations, so it names them
    /// only if there are any.
    fn request(&self, client: &Client, operation: &str, variables: Value) -> Result<(String, Value), CliError> {
        let mut variables = self.add_to(client, variables)?;
        let sources = self.migrations.sources(&self.pending(client)?)?;
        if sources.is_empty() {
            return Ok((operation.to_owned(), variables));
        }

        let input = |MigrationSource { name, digest, sdl, module }| {
            let module = module.map(|module| json!({ "name": module.name, "text": module.text }));
            json!({ "name": name, "digest": digest, "sdl": sdl, "module": module })
        };
        variables["migrations"] = sources.into_iter().map(input).collect();
        let operation = operation.replace("($sdl:", "($migrations: [MigrationInput!], $sdl:");
        Ok((operation.replace("Schema(sdl:", "Schema(migrations: $migrations, sdl:"), variables))
    }

    /// The plan of a schema with pending migrations is that of a dry run.
    fn plan(&self, client: &Client) -> Result<ChangeResult, CliError> {
        if self.pending(client)?.is_empty() {
            let (operation, variables) = self.request(client, DIFF, json!({}))?;
            return Ok(client.admin::<DiffResponse>(&operation, &variables)?.result);
        }
        let options = json!({ "dryRun": true, "force": false, "accept": [] });
        let (operation, variables) = self.request(client, APPLY, options)?;
        Ok(client.admin::<ApplyResponse>(&operation, &variables)?.result)
    }
}

impl Diff {
    fn run(self) -> Result<(), CliError> {
        let (files, client) = (Files::read(&self.file, self.functions.as_deref())?, self.server.client()?);
        let changes = match files.plan(&client)? {
            ChangeResult::SchemaDiff { changes } | ChangeResult::AppliedSchema { changes, .. } => changes,
            other => return Err(refusal(other, &files, &[])),
        };
        if self.json {
            output::json(&changes)?;
        } else if changes.is_empty() {
            output::print_info("No differences.");
        } else {
            output::data(&table(&changes))?;
            changes::warnings(&changes).for_each(output::print_info);
        }
        if self.exit_code && !changes.is_empty() {
            return Err(CliError::new(Exit::Found, ""));
        }
        Ok(())
    }
}

impl Apply {
    fn run(self) -> Result<(), CliError> {
        let mut files = Files::read(&self.file, self.functions.as_deref())?;
        if let Some(name) = &self.before {
            files.sdl = files.migrations.rewind_to(name)?;
            files.module = None;
        }
        let client = self.targets.server.client()?;
        super::key::mentioning_first_key(&client, || {
            let Some(pattern) = &self.targets.databases else { return self.print(&self.send(&client, &files)?) };
            let format = if self.json { Format::JsonLines } else { Format::Text };
            each_database::run(&client, pattern, format, &|client| self.send(client, &files).map(Outcome::into_report))
        })
    }

    fn send(&self, client: &Client, files: &Files) -> Result<Outcome, CliError> {
        let variables = json!({
            "dryRun": self.dry_run,
            "force": self.force,
            "accept": self.accept,
            "expectedVersion": self.expected_version,
        });
        let (operation, variables) = files.request(client, APPLY, variables)?;
        // A node that is not upgraded yet does not have this field, and only a forced change needs it.
        let operation = if self.force { operation.replace("backfilled", "backfilled lostValues") } else { operation };
        let ask = move |client: &Client| client.change::<ApplyResponse>(&operation, &variables, LOST_RESPONSE_ADVICE);
        match schema_progress::follow(client, ask, || client.silent(LOST_RESPONSE_ADVICE))?.result {
            ChangeResult::AppliedSchema { version, changes, backfilled, lost_values } => {
                let lost_values = lost_values.unwrap_or_else(|| "0".to_owned());
                Ok(Outcome { version, dry_run: self.dry_run, backfilled, lost_values, changes })
            }
            other => Err(refusal(other, files, &self.accept)),
        }
    }

    fn print(&self, outcome: &Outcome) -> Result<(), CliError> {
        if self.json {
            return output::json(&json!(outcome));
        }
        let Outcome { version, changes, backfilled, .. } = outcome;
        if changes.is_empty() {
            output::print_info(&format!("Nothing to change: the schema is at version {version}."));
            return Ok(());
        }
        output::data(&table(changes))?;
        output::print_info(&if self.dry_run {
            format!("Nothing was applied (dry run). The schema would be at version {version}.")
        } else if backfilled == "0" {
            format!("The schema is at version {version}.")
        } else {
            format!("The schema is at version {version}. The change processed {}.", counted(backfilled, "record"))
        });
        outcome.loss().as_deref().into_iter().for_each(output::print_info);
        changes::warnings(changes).for_each(output::print_info);
        Ok(())
    }
}

fn refusal(result: ChangeResult, files: &Files, accepted: &[String]) -> CliError {
    let schema = Source { file: &files.name, text: &files.sdl };
    let message = match result {
        ChangeResult::InvalidSchema { errors } => render_errors(schema, files.module.as_ref(), &errors),
        ChangeResult::RefusedChange { reason, changes } if changes.is_empty() => reason,
        ChangeResult::RefusedChange { changes, .. } => {
            format!(
                "{}\nTo accept every change without naming it, use: --force",
                changes::breaking_refusal(accepted, &changes)
            )
        }
        ChangeResult::VersionMismatch { expected, found } => format!(
            "The schema is at version {found}, not {expected}: another client changed it. Run `vivarium schema diff` again."
        ),
        ChangeResult::SchemaDiff { .. } | ChangeResult::AppliedSchema { .. } => {
            "The server returned an unexpected response.".to_owned()
        }
    };
    CliError::new(Exit::Refused, message)
}

/// Reads a schema file, or standard input for `-`.
pub(super) fn read(path: &Path) -> Result<String, CliError> {
    if path == Path::new("-") {
        let mut text = String::new();
        std::io::stdin()
            .read_to_string(&mut text)
            .map_err(|error| CliError::new(Exit::File, format!("Cannot read standard input: {error}.")))?;
        return Ok(text);
    }
    std::fs::read_to_string(path).map_err(|error| CliError::file("read", path, &error))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct HistoryResponse {
    schema_history: Vec<PastSchema>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct PastSchema {
    version: u32,
    applied_micros: String,
    sdl: String,
}

/// The most versions that a server lists.
const HISTORY_MAX: u32 = 100;

impl History {
    fn run(self) -> Result<(), CliError> {
        let query = "query ($limit: Int!) { schemaHistory(limit: $limit) { version appliedMicros sdl } }";
        let past: HistoryResponse = self.server.client()?.admin(query, &json!({ "limit": self.limit }))?;
        output::mention_limit(past.schema_history.len(), self.limit.min(HISTORY_MAX) as usize);
        if self.json {
            return output::json(&past.schema_history);
        }
        if past.schema_history.is_empty() {
            output::print_info("No schema was applied yet.");
        }
        let line = |one: &PastSchema| {
            format!(
                "{:>7}  {}  {}\n",
                one.version,
                instant(&one.applied_micros),
                counted(one.sdl.lines().count(), "line")
            )
        };
        output::data(&past.schema_history.iter().map(line).collect::<String>())
    }
}

/// Microseconds since 1970 as RFC 3339 in UTC (Howard Hinnant's civil-from-days).
pub fn instant(micros: &str) -> String {
    let micros: i64 = micros.parse().unwrap_or_default();
    let seconds = micros.div_euclid(1_000_000);
    let (days, second) = (seconds.div_euclid(86_400), seconds.rem_euclid(86_400));
    let shifted = days + 719_468;
    let era = shifted.div_euclid(146_097);
    let day_of_era = shifted.rem_euclid(146_097);
    let year_of_era = (day_of_era - day_of_era / 1_460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_shifted = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month_shifted + 2) / 5 + 1;
    let month = if month_shifted < 10 { month_shifted + 3 } else { month_shifted - 9 };
    let year = year_of_era + era * 400 + i64::from(month <= 2);
    format!("{year:04}-{month:02}-{day:02}T{:02}:{:02}:{:02}Z", second / 3600, second / 60 % 60, second % 60)
}

#[derive(Deserialize, Serialize)]
struct IndexesResponse {
    indexes: Vec<Index>,
}

#[derive(Deserialize, Serialize)]
struct Index {
    collection: String,
    name: String,
    fields: Vec<String>,
    unique: bool,
    ready: bool,
    relation: bool,
}

impl Indexes {
    fn run(self) -> Result<(), CliError> {
        let query = "{ indexes { collection name fields unique ready relation } }";
        let listed: IndexesResponse = self.server.client()?.admin(query, &json!({}))?;
        if self.json {
            return output::json(&listed.indexes);
        }
        let line = |index: &Index| {
            let kind = if index.unique { "unique" } else { "index" };
            let origin = if index.relation { " (relation)" } else { "" };
            let state = if index.ready { "" } else { " (being built)" };
            format!("{:<6}  {}.{}  [{}]{origin}{state}\n", kind, index.collection, index.name, index.fields.join(", "))
        };
        output::data(&listed.indexes.iter().map(line).collect::<String>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instant_is_printed_in_utc() {
        assert_eq!(instant("0"), "1970-01-01T00:00:00Z");
        assert_eq!(instant("951782400000000"), "2000-02-29T00:00:00Z");
        assert_eq!(instant("1795217263000000"), "2026-11-20T23:27:43Z");
    }
}
