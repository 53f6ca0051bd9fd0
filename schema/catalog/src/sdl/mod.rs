//! Compiles SDL to a catalog, reporting every error with its source location.
//!
//! A document goes one way: parse -> `extension` and `condition` (inline both) -> `document` (sort into types) ->
//! `directive` (arguments) -> `shape` (what each field is) -> `relation` -> `ids` -> `build` (the catalog), each stage
//! adding its errors. `recent` then applies the rules that a stored text may break.

mod abstract_type;
mod access;
mod account;
mod alias;
pub(crate) mod annotation;
mod bucket;
mod build;
mod by_value;
mod caller_value;
mod carry_over;
mod column_type;
mod compiler;
mod computed;
mod condition;
mod constraint;
mod default;
mod derived;
mod directive;
pub(crate) mod document;
pub mod edit;
mod encryption;
mod entry_point;
mod excerpt;
pub(crate) mod extension;
mod file;
mod function;
mod holder;
mod ids;
mod index;
mod key_conversion;
mod lifetime;
mod link_rule;
mod login_rule;
pub mod outline;
mod parts;
mod plural;
mod previous;
mod recent;
pub mod redeclare;
mod relation;
mod repeated_records;
mod report;
mod rule_lines;
mod schedule;
mod search;
mod shape;
mod shared_item;
mod source;
mod spatial;
mod sql_schema;
mod table;
mod unpaired;
pub mod waypoint;
mod widen;

pub use annotation::is_annotated;
pub use caller_value::{editable_text, escape_warnings, escaped, unescaped};
pub use compiler::{BYTES_PER_SDL_BYTE, Compiler, CompilerWork};
pub use entry_point::{check_endpoint_name, check_exports};
pub use extension::without_extensions;
pub use holder::delete_rule_in_words;
pub use recent::{Exemption, stored_warnings};
pub use rule_lines::rule_lines;

use crate::Catalog;
use recent::Compiled;
use report::Report;
use serde::Serialize;
use vivarium_storage::cipher::Generation;

/// An error in an SDL document.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SchemaError {
    /// A message that describes the error and how to fix it.
    pub message: String,
    /// The line, from 1.
    pub line: u32,
    /// The column in characters, from 1.
    pub column: u32,
    /// Which rule was broken, for documentation: "unknown-type", "relation-inverse".
    pub rule: &'static str,
}

impl SchemaError {
    /// The rule of the errors whose line and column are in the JavaScript module.
    pub const MODULE: &'static str = "module";
}

impl std::fmt::Display for SchemaError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}: {} [{}]", self.line, self.column, self.message, self.rule)
    }
}

/// Compiles an SDL document to the successor of `previous`. Types and fields that keep their names (or use `@rename`)
/// keep their IDs. An unchanged text returns `previous`.
///
/// New indexes of existing collections are marked as not ready. The module of `previous` stays; see [`check_exports`].
///
/// # Errors
/// All errors, in source order.
pub fn declare(sdl: &str, previous: Option<&Catalog>) -> Result<Catalog, Vec<SchemaError>> {
    declare_exempt(sdl, previous, Exemption::None)
}

/// As [`declare`], for a text that we have derived from stored ones.
///
/// # Errors
/// As [`declare`], except those that are exempt.
pub fn declare_exempt(
    sdl: &str,
    previous: Option<&Catalog>,
    exemption: Exemption,
) -> Result<Catalog, Vec<SchemaError>> {
    if let Some(previous) = previous
        && previous.sdl == sdl
    {
        return Ok(previous.clone());
    }
    compile(sdl, previous, Origin::New)?.accept(exemption, previous.map_or("", |previous| &previous.sdl))
}

/// Compiles an edit of the text `original` without a predecessor, as with [`Exemption::Inherited`].
///
/// # Errors
/// As [`declare_exempt`].
pub fn declare_edited(sdl: &str, original: &str) -> Result<Catalog, Vec<SchemaError>> {
    compile(sdl, None, Origin::New)?.accept(Exemption::Inherited, original)
}

/// As [`declare`] without a predecessor. A text that an earlier release accepted has a catalog beside its errors. As on
/// a server that has the schema `applied`, a text that only closes access may leave a grant unusable.
///
/// # Errors
/// As [`declare`], if the text has no catalog.
pub fn declare_with_errors(
    sdl: &str,
    applied: Option<&Catalog>,
) -> Result<(Catalog, Vec<SchemaError>), Vec<SchemaError>> {
    let Compiled { catalog, mut recent } = compile(sdl, None, Origin::New)?;
    if applied.is_some_and(|applied| access::unusable::opens_nothing(applied, &catalog)) {
        recent.retain(|each| each.error.rule != access::unusable::RULE);
    }
    Ok((catalog, recent::listed(recent)))
}

/// As [`declare`] without a predecessor, for a text that is applied already. It may have what only earlier releases
/// accepted.
///
/// # Errors
/// As [`declare`].
pub fn declare_stored(sdl: &str) -> Result<Catalog, Vec<SchemaError>> {
    compile(sdl, None, Origin::Stored).map(|compiled| compiled.catalog)
}

/// The successor of a catalog with the same text, in which exactly the collections with an encrypted field are sealed,
/// and which uses the data key of `generation`.
///
/// # Errors
/// As [`declare`].
pub fn resealed(catalog: &Catalog, generation: Generation) -> Result<Catalog, Vec<SchemaError>> {
    let mut basis = Catalog { key_generation: Some(generation), ..catalog.clone() };
    basis.collections.iter_mut().for_each(|collection| collection.sealed = None);
    compile(&catalog.sdl, Some(&basis), Origin::Stored).map(|compiled| compiled.catalog)
}

/// Where a text comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    New,
    /// It is new too, and the caller checks the names of its API.
    Edit,
    /// It was applied, perhaps by an earlier release.
    Stored,
}

fn compile(sdl: &str, previous: Option<&Catalog>, origin: Origin) -> Result<Compiled, Vec<SchemaError>> {
    compile_parsed((sdl, document::parse(sdl)?), previous, origin)
}

fn compile_parsed(
    (sdl, mut parsed): (&str, apollo_compiler::ast::Document),
    previous: Option<&Catalog>,
    origin: Origin,
) -> Result<Compiled, Vec<SchemaError>> {
    let sources = parsed.sources.clone();
    let mut report = Report::new(&sources);
    extension::merge(&mut parsed);
    condition::inline(&mut parsed, &mut report);
    alias::drop_applied_renames(&mut parsed, previous);
    let file_names = file::declare(&mut parsed);
    let document = document::sort(&parsed, &mut report);
    let shapes = shape::resolve(&document, file_names, &mut report);
    let relations = relation::resolve(&shapes, previous::PreviousCatalog(previous), &mut report);
    report.stop_on_errors()?;
    let carry = carry_over::resolve(&shapes, &relations, previous::PreviousCatalog(previous));
    let numbers = ids::assign(&shapes, (&relations, &carry), previous, &mut report);
    let catalog = build::catalog((sdl, origin), &shapes, (&relations, &carry), &numbers, previous, &mut report);
    if let Some(previous) = previous.filter(|_| origin != Origin::Stored && report.count() == 0) {
        source::check(&catalog, (&shapes, &numbers), previous, &mut report);
    }
    report.stop_on_errors()?;
    recent::check(&catalog, &shapes, &numbers, previous, &mut report);
    search::check_first_analyzer(&shapes, &numbers, previous, &mut report);
    Ok(Compiled { catalog, recent: report.into_recent() })
}

/// A stored catalog with its `@table`, `@column`, `@sql` and annotations, even if a member of an older release stored it
/// without them.
pub fn with_sql_names(mut catalog: Catalog) -> Catalog {
    let is_declared = ["@table", "@column", "@sql"].iter().any(|name| catalog.sdl.contains(name));
    let lacks_names = is_declared && !table::is_used(&catalog);
    if lacks_names || annotation::may_lack_annotations(&catalog) {
        let sdl = std::mem::take(&mut catalog.sdl);
        if let Ok(Compiled { catalog: declared, .. }) = compile(&sdl, Some(&catalog), Origin::Stored) {
            if lacks_names {
                table::copy(&declared, &mut catalog);
            }
            if is_annotated(&declared) {
                annotation::copy_annotations(&declared, &mut catalog);
            }
        }
        catalog.sdl = sdl;
    }
    catalog
}

/// A type's default singular and plural root fields, which `@collection` can override.
pub fn root_fields(type_name: &str) -> (String, String) {
    let singular = plural::singular(type_name);
    let plural = plural::plural(&singular);
    (singular, plural)
}
