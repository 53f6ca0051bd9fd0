//! Compiles a series of texts that differ little, as DDL makes them. It parses only the definitions that have changed,
//! compiles an excerpt around them where it can, and generates only the part of the API in which names could collide.
//!
//! Invariant: its results are those of [`declare`] and [`Outline::parse`], which it calls for every error.

use super::excerpt::{self, Excerpt};
use super::outline::Outline;
use super::{Origin, SchemaError, compile_parsed, declare, document, editable_text, extension, without_extensions};
use crate::catalog::CatalogEncoder;
use crate::{Catalog, api};
use apollo_compiler::ast;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The estimated memory of a parsed or compiled schema, for each byte of its SDL.
pub const BYTES_PER_SDL_BYTE: usize = 30;
/// A text is cut after this. Inside a string or a value it leaves a part that does not parse.
const DEFINITION_END: &str = "\n}";

/// Keeps the parsed definitions of the last text, and the stored form of the last catalog.
#[derive(Default)]
pub struct Compiler {
    /// In the order of the text.
    parts: Vec<Arc<Part>>,
    /// It has compiled that text itself. An earlier release may have made another catalog of it.
    is_declared: bool,
    encoder: CatalogEncoder,
    work: CompilerWork,
}

/// The work of a [`Compiler`] so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompilerWork {
    /// The bytes of SDL that it has parsed.
    pub parsed_bytes: usize,
    /// The definitions that it has compiled.
    pub compiled_definitions: usize,
    /// The collections whose API it has generated.
    pub generated_collections: usize,
}

/// Whole definitions.
struct Part {
    text: String,
    definitions: Vec<ast::Definition>,
    outline: Outline,
    /// See [`excerpt::is_local`].
    is_local: bool,
}

impl Compiler {
    /// The text from which an edit of a stored catalog begins, with each type in one place.
    ///
    /// # Errors
    /// As [`Outline::parse`].
    pub fn outline(&mut self, catalog: &Catalog) -> Result<Outline, Vec<SchemaError>> {
        let text = editable_text(catalog);
        if !self.has_text(&text) {
            self.parts = self.parse(&text).unwrap_or_default();
            self.is_declared = false;
        }
        if !self.has_text(&text) || definitions(&self.parts).any(extension::is_extension) {
            self.work.parsed_bytes += text.len();
            return Outline::parse(&without_extensions(&text));
        }
        let mut whole = Outline::default();
        self.parts.iter().for_each(|part| whole.append(&part.outline));
        Ok(whole)
    }

    /// As [`declare`]. `previous` must be a catalog that was declared.
    ///
    /// # Errors
    /// As [`declare`].
    pub fn declare(&mut self, sdl: &str, previous: Option<&Catalog>) -> Result<Catalog, Vec<SchemaError>> {
        let changed = previous.filter(|previous| previous.sdl != sdl);
        if let Some(catalog) = changed.and_then(|previous| self.declare_edit(sdl, previous)) {
            return Ok(catalog);
        }
        self.work.parsed_bytes += sdl.len();
        declare(sdl, previous).inspect(|catalog| self.work.generated_collections += catalog.collections.len())
    }

    /// Encodes the catalogs of this series.
    pub fn encoder(&self) -> &CatalogEncoder {
        &self.encoder
    }

    /// Its work so far.
    pub fn work(&self) -> CompilerWork {
        self.work
    }

    /// The estimated memory of what it keeps.
    pub fn memory_bytes(&self) -> usize {
        self.parts.iter().map(|part| part.text.len()).sum::<usize>() * BYTES_PER_SDL_BYTE + self.encoder.memory_bytes()
    }

    /// `None` if the text may have an error. The parts do not know their places in it.
    fn declare_edit(&mut self, sdl: &str, previous: &Catalog) -> Option<Catalog> {
        let parts = self.parse(sdl)?;
        let catalog =
            self.compile_excerpt(sdl, &parts, previous).or_else(|| self.compile_whole(sdl, &parts, previous))?;
        let part = api::changed_part(previous, &catalog);
        self.work.generated_collections += part.collections.len();
        if !api::clashes(&part).is_empty() {
            return None;
        }
        self.parts = parts;
        self.is_declared = true;
        Some(catalog)
    }

    fn compile_excerpt(&mut self, sdl: &str, parts: &[Arc<Part>], previous: &Catalog) -> Option<Catalog> {
        let both = || self.parts.iter().chain(parts);
        if !self.is_declared || !self.has_text(&previous.sdl) || !both().all(|part| part.is_local) {
            return None;
        }
        let [before, after] = [&self.parts[..], parts].map(|all| BTreeSet::from_iter(all.iter().map(Arc::as_ptr)));
        let changed = both().filter(|part| before.contains(&Arc::as_ptr(part)) != after.contains(&Arc::as_ptr(part)));
        let names = changed.flat_map(|part| &part.definitions).filter_map(|each| Some(each.name()?.as_str()));
        let excerpt = Excerpt::of(&Vec::from_iter(definitions(parts)), names.collect());
        self.work.compiled_definitions += excerpt.definition_count();
        excerpt.compile(sdl, previous)
    }

    fn compile_whole(&mut self, sdl: &str, parts: &[Arc<Part>], previous: &Catalog) -> Option<Catalog> {
        let mut whole = ast::Document::new();
        whole.definitions.extend(definitions(parts).cloned());
        self.work.compiled_definitions += whole.definitions.len();
        compile_parsed((sdl, whole), Some(previous), Origin::Edit).ok().map(|(catalog, _)| catalog)
    }

    fn has_text(&self, sdl: &str) -> bool {
        self.parts.iter().try_fold(sdl, |rest, part| rest.strip_prefix(part.text.as_str())) == Some("")
    }

    /// The parts of a text, in their order; `None` if one does not parse. One that it repeats is parsed again.
    fn parse(&mut self, sdl: &str) -> Option<Vec<Arc<Part>>> {
        if sdl.len() > document::SDL_BYTES_MAX {
            return None;
        }
        let mut earlier = BTreeMap::from_iter(self.parts.iter().map(|part| (part.text.as_str(), part)));
        let mut parts = Vec::new();
        for text in sdl.split_inclusive(DEFINITION_END) {
            parts.push(match earlier.remove(text) {
                Some(known) => known.clone(),
                None => {
                    self.work.parsed_bytes += text.len();
                    Arc::new(Part::parse(text)?)
                }
            });
        }
        Some(parts)
    }
}

impl Part {
    fn parse(text: &str) -> Option<Part> {
        let parsed = document::parse(text).ok()?;
        Some(Part {
            text: text.to_owned(),
            outline: Outline::of_parsed(text, &parsed),
            is_local: parsed.definitions.iter().all(excerpt::is_local),
            definitions: parsed.definitions,
        })
    }
}

fn definitions(parts: &[Arc<Part>]) -> impl Iterator<Item = &ast::Definition> {
    parts.iter().flat_map(|part| &part.definitions)
}
