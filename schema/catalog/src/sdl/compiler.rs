//! Compiles a series of texts that differ little, as DDL makes them. It parses only the definitions that have changed,
//! and generates only the part of the API in which names could newly collide.
//!
//! Invariant: its results are those of [`declare`] and [`Outline::parse`], which it calls for every error.

use super::outline::Outline;
use super::{Origin, SchemaError, compile_parsed, declare, document, editable_text, extension, without_extensions};
use crate::{Catalog, api};
use apollo_compiler::ast;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A text is cut after this. Inside a string or a value it leaves a part that does not parse.
const DEFINITION_END: &str = "\n}";
/// The estimated memory of a part for each byte of its text.
const BYTES_PER_TEXT_BYTE: usize = 30;

/// Keeps the parsed definitions of the last text.
#[derive(Default)]
pub struct Compiler {
    /// By their texts.
    parts: BTreeMap<String, Arc<Part>>,
    work: CompilerWork,
}

/// The work of a [`Compiler`] so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CompilerWork {
    /// The bytes of SDL that it has parsed.
    pub parsed_bytes: usize,
    /// The collections whose API it has generated.
    pub generated_collections: usize,
}

/// Whole definitions.
struct Part {
    definitions: Vec<ast::Definition>,
    outline: Outline,
}

impl Compiler {
    /// The text from which an edit of a stored catalog begins, with each type in one place.
    ///
    /// # Errors
    /// As [`Outline::parse`].
    pub fn outline(&mut self, catalog: &Catalog) -> Result<Outline, Vec<SchemaError>> {
        let text = editable_text(catalog);
        let extends = |part: &Arc<Part>| part.definitions.iter().any(extension::is_extension);
        let Some(parts) = self.parse(&text).filter(|parts| !parts.iter().any(extends)) else {
            self.work.parsed_bytes += text.len();
            return Outline::parse(&without_extensions(&text));
        };
        let mut whole = Outline::default();
        parts.iter().for_each(|part| whole.append(&part.outline));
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

    /// Its work so far.
    pub fn work(&self) -> CompilerWork {
        self.work
    }

    /// The estimated memory of what it keeps.
    pub fn memory_bytes(&self) -> usize {
        self.parts.keys().map(String::len).sum::<usize>() * BYTES_PER_TEXT_BYTE
    }

    /// `None` if the text may have an error. The parts do not know their places in it.
    fn declare_edit(&mut self, sdl: &str, previous: &Catalog) -> Option<Catalog> {
        let mut whole = ast::Document::new();
        whole.definitions.extend(self.parse(sdl)?.iter().flat_map(|part| part.definitions.iter().cloned()));
        let (catalog, _) = compile_parsed((sdl, whole), Some(previous), Origin::Edit).ok()?;
        let part = api::changed_part(previous, &catalog);
        self.work.generated_collections += part.collections.len();
        api::clashes(&part).is_empty().then_some(catalog)
    }

    /// The parts of a text, in their order; `None` if one does not parse.
    fn parse(&mut self, sdl: &str) -> Option<Vec<Arc<Part>>> {
        if sdl.len() > document::SDL_BYTES_MAX {
            return None;
        }
        let mut earlier = std::mem::take(&mut self.parts);
        let mut parts = Vec::new();
        for text in sdl.split_inclusive(DEFINITION_END) {
            let (text, part) = match earlier.remove_entry(text) {
                Some(known) => known,
                None => {
                    self.work.parsed_bytes += text.len();
                    let parsed = document::parse(text).ok()?;
                    let outline = Outline::of_parsed(text, &parsed);
                    (text.to_owned(), Arc::new(Part { definitions: parsed.definitions, outline }))
                }
            };
            self.parts.insert(text, part.clone());
            parts.push(part);
        }
        Some(parts)
    }
}
