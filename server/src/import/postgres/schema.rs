//! The schema of an import: the server's own if it has the source's tables, otherwise extended with their translation.

use super::PostgresOptions;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use serde::Deserialize;
use serde_json::{Value, json};
use std::io::Write;
use std::path::Path;
use vivarium_schema::{Catalog, sdl};
use vivarium_sql::dump::{Mapping, Remark, SourceSchema, Timestamps, Translation, extend, lacking, summary, translate};

const APPLY: &str =
    "mutation ($sdl: String!, $version: Int) { applySchema(sdl: $sdl, expectedVersion: $version) { __typename
  ... on InvalidSchema { errors { message } } ... on RefusedChange { reason } } }";

#[derive(Deserialize)]
struct Declared {
    sdl: String,
    version: u32,
}

/// Writes the SDL of a source to a file in the working folder, for `--dry-run`.
///
/// # Errors
/// When the file has other content, which may be the user's edits; those of [`prepare`].
pub fn propose(source: &SourceSchema, name: &str, settings: &PostgresOptions) -> Result<(), CliError> {
    let translation = translated(source, &Catalog::default(), settings)?;
    let file = format!("{}.graphql", name.replace(|letter: char| !letter.is_alphanumeric() && letter != '-', "_"));
    let path = Path::new(&file);
    if std::fs::read(path).ok().as_deref() != Some(translation.sdl.as_bytes()) {
        let written = std::fs::File::create_new(path).and_then(|mut new| new.write_all(translation.sdl.as_bytes()));
        written.map_err(|error| CliError::file("create", path, &error))?;
    }
    output::print_info(&format!(
        "The schema is in {file}. Nothing was imported. To change it first: edit it, then `vivarium schema apply {file}`."
    ));
    Ok(())
}

/// Declares the source's tables unless the server has them, and maps the source to them.
///
/// # Errors
/// When a new schema would lose a relation, or with `--strict` anything else. When the server's tables do not match the
/// source's.
pub fn prepare(client: &Client, source: &SourceSchema, settings: &PostgresOptions) -> Result<Mapping, CliError> {
    let (catalog, version) = fetch(client)?;
    let sdl = if Mapping::overlaps(source, &catalog) {
        let sdl = extension(source, &catalog, settings)?;
        announce(&remarks(source, &extended(sdl.as_deref(), &catalog), settings)?, settings)?;
        let Some(sdl) = sdl else {
            output::print_info("The database already has these tables. Its schema is unchanged.");
            return map(source, &catalog, settings);
        };
        output::print_info("The missing tables, columns and enum labels are added to the schema.");
        sdl
    } else {
        let translation = translated(source, &catalog, settings)?;
        check_relations(&translation.remarks)?;
        translation.sdl
    };
    let applied: Value = client.admin_field(APPLY, &json!({ "sdl": sdl, "version": version }))?;
    if applied["__typename"] != "AppliedSchema" {
        let reason = applied["reason"].as_str().or(applied["errors"][0]["message"].as_str());
        let message = format!("The server rejected the schema: {}", reason.unwrap_or("Another client has changed it."));
        return Err(CliError::new(Exit::Refused, message));
    }
    map(source, &fetch(client)?.0, settings)
}

/// Maps the source to the server's tables; `None` if it has none of them.
///
/// # Errors
/// When it has some that do not match.
pub fn existing(
    client: &Client,
    source: &SourceSchema,
    settings: &PostgresOptions,
) -> Result<Option<Mapping>, CliError> {
    let (catalog, _) = fetch(client)?;
    Mapping::overlaps(source, &catalog).then(|| map(source, &catalog, settings)).transpose()
}

/// Whether the server has tables of the source. Changes nothing.
///
/// # Errors
/// When they would not match after [`prepare`]. At a restart, also when that would refuse the source's declarations.
pub fn check(client: &Client, source: &SourceSchema, settings: &PostgresOptions) -> Result<bool, CliError> {
    let (catalog, _) = fetch(client)?;
    let has_tables = Mapping::overlaps(source, &catalog);
    let remarks = if has_tables {
        let catalog = extended(extension(source, &catalog, settings)?.as_deref(), &catalog);
        map(source, &catalog, settings)?;
        settings.restart.then(|| remarks(source, &catalog, settings))
    } else {
        settings.restart.then(|| translation(source, &catalog, settings).map(|translation| translation.remarks))
    };
    // Without `--strict` they are reported later, with those of the rows.
    if let Some(remarks) = remarks.transpose()?.filter(|_| settings.strict) {
        announce(&remarks, settings)?;
    }
    Ok(has_tables)
}

/// A report of the source's defaults, constraints and indexes that a schema lacks; `None` if it has them all.
pub fn lacks(source: &SourceSchema, here: &Catalog, settings: &PostgresOptions) -> Option<String> {
    match translation(source, &Catalog::default(), settings).and_then(|it| missing(&it.sdl, here)) {
        Ok(remarks) => (!remarks.is_empty()).then(|| summary(&remarks)),
        Err(failure) => Some(format!("The schemas cannot be compared. {failure}")),
    }
}

fn missing(translated: &str, here: &Catalog) -> Result<Vec<Remark>, CliError> {
    let invalid = |_| CliError::new(Exit::Refused, "The source's schema cannot be declared. --dry-run writes it.");
    Ok(lacking(&sdl::declare(translated, None).map_err(invalid)?, here))
}

/// The catalog of an [`extension`], or else the present one.
fn extended(sdl: Option<&str>, catalog: &Catalog) -> Catalog {
    sdl.and_then(|sdl| sdl::declare_stored(sdl).ok()).unwrap_or_else(|| catalog.clone())
}

/// What is not carried over into a schema that has the source's tables, and the foreign keys that this schema is missing.
/// With `--restart`, also everything else that it is missing.
fn remarks(source: &SourceSchema, here: &Catalog, settings: &PostgresOptions) -> Result<Vec<Remark>, CliError> {
    let Translation { sdl, mut remarks } = translation(source, &Catalog::default(), settings)?;
    remarks.extend(missing(&sdl, here)?.into_iter().filter(|remark| settings.restart || remark.loses_relation));
    Ok(remarks)
}

/// With `--restart`: the schema with what the source has gained, if it has gained anything.
fn extension(source: &SourceSchema, catalog: &Catalog, settings: &PostgresOptions) -> Result<Option<String>, CliError> {
    if !settings.restart {
        return Ok(None);
    }
    extend(source, catalog, timestamps(settings)).map_err(|reason| {
        let advice = "Apply a matching schema: --dry-run writes one.";
        CliError::new(Exit::Refused, format!("The schema cannot be extended for the source: {reason}.\n{advice}"))
    })
}

fn timestamps(settings: &PostgresOptions) -> Timestamps {
    if settings.read.time_zone.is_some() { Timestamps::Zoned } else { Timestamps::Unzoned }
}

fn map(source: &SourceSchema, catalog: &Catalog, settings: &PostgresOptions) -> Result<Mapping, CliError> {
    let mapping = Mapping::new(source, catalog, settings.zone()?).map_err(|reason| {
        let advice = "Import into an empty database, or apply a matching schema: --dry-run writes one.";
        CliError::new(
            Exit::Refused,
            format!("The database has tables of the source, but its schema does not match. {reason}\n{advice}"),
        )
    })?;
    settings.check_triggers(&mapping)?;
    Ok(mapping)
}

fn fetch(client: &Client) -> Result<(Catalog, u32), CliError> {
    let Declared { sdl, version } = client.admin_field("{ schema { sdl version } }", &json!({}))?;
    let catalog = if sdl.trim().is_empty() { Ok(Catalog::default()) } else { sdl::declare_stored(&sdl) };
    let unknown =
        |_| CliError::new(Exit::Refused, "The server's schema uses syntax that this release does not support.");
    Ok((catalog.map_err(unknown)?, version))
}

/// Translates the schema and reports what is not carried over.
fn translated(source: &SourceSchema, catalog: &Catalog, settings: &PostgresOptions) -> Result<Translation, CliError> {
    let translation = translation(source, catalog, settings)?;
    announce(&translation.remarks, settings)?;
    Ok(translation)
}

fn translation(source: &SourceSchema, catalog: &Catalog, settings: &PostgresOptions) -> Result<Translation, CliError> {
    translate(source, catalog, timestamps(settings)).map_err(|reason| CliError::new(Exit::Refused, reason))
}

/// Rejects a schema that loses a relation. To accept the loss, a user applies that schema before the import.
fn check_relations(remarks: &[Remark]) -> Result<(), CliError> {
    let lost = Vec::from_iter(remarks.iter().filter(|remark| remark.loses_relation).map(|it| it.object.as_str()));
    if lost.is_empty() {
        return Ok(());
    }

    let message = format!(
        "Nothing was imported, because these foreign keys cannot be enforced here: {}.\nTo import their columns as plain \
         values, write the schema with --dry-run, apply it with `vivarium schema apply`, and run the import again.",
        lost.join(", ").replace(char::is_control, " ")
    );
    Err(CliError::new(Exit::Refused, message))
}

/// Prints the remarks, if there are any, which `--strict` then refuses.
fn announce(remarks: &[Remark], settings: &PostgresOptions) -> Result<(), CliError> {
    if remarks.is_empty() {
        return Ok(());
    }
    output::print_info(&summary(remarks));
    if settings.strict {
        return Err(CliError::new(
            Exit::Refused,
            "--strict rejects anything that is not carried over unchanged. Nothing was imported.",
        ));
    }
    Ok(())
}
