//! Compiles a series of texts that differ little, as DDL makes them. It parses only the definitions that have changed,
//! compiles an excerpt around them where it can, and generates only the part of the API in which names could collide.
//!
//! Invariant: its results are those of [`declare`] and [`Outline::parse`], which it calls for every error.

use super::excerpt::{self, Excerpt};
use super::outline::Outline;
use super::{Origin, SchemaError, compile_parsed, declare, document, editable_text, extension, without_extensions};
use crate::catalog::CatalogEncoder;
use crate::{Catalog, api};
use apollo_compiler::{Name, ast};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The estimated memory of a parsed or compiled schema, for each byte of its SDL.
pub const BYTES_PER_SDL_BYTE: usize = 30;
/// A text is cut after this. Inside a string or a value it leaves a part that does not parse.
const DEFINITION_END: &str = "\n}";

/// Keeps the parsed definitions of the last text, and the stored form of the last catalog.
#[derive(Default)]
pub struct Compiler {
    text: String,
    /// All of that text, in its order.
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
    has_extension: bool,
    /// See [`excerpt::is_local`].
    is_local: bool,
    /// See [`excerpt::targets`].
    targets: Vec<Name>,
}

/// A text, beside the last one.
#[derive(Default)]
struct Parsed {
    parts: Vec<Arc<Part>>,
    /// Those that only one of the two texts has in its place.
    changed: Vec<Arc<Part>>,
}

impl Compiler {
    /// The text from which an edit of a stored catalog begins, with each type in one place.
    ///
    /// # Errors
    /// As [`Outline::parse`].
    pub fn outline(&mut self, catalog: &Catalog) -> Result<Outline, Vec<SchemaError>> {
        if !self.is_declared || self.text != catalog.sdl {
            let text = editable_text(catalog);
            if self.text != text {
                let Some(parsed) = self.parse(&text) else { return self.outline_whole(&text) };
                (self.text, self.parts, self.is_declared) = (text, parsed.parts, false);
            }
        }
        if self.parts.iter().any(|part| part.has_extension) {
            return self.outline_whole(&self.text.clone());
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
        self.text.len() * BYTES_PER_SDL_BYTE + self.encoder.memory_bytes()
    }

    fn outline_whole(&mut self, text: &str) -> Result<Outline, Vec<SchemaError>> {
        self.work.parsed_bytes += text.len();
        Outline::parse(&without_extensions(text))
    }

    /// `None` if the text may have an error. The parts do not know their places in it.
    fn declare_edit(&mut self, sdl: &str, previous: &Catalog) -> Option<Catalog> {
        let parsed = self.parse(sdl)?;
        let catalog = self
            .compile_excerpt(sdl, &parsed, previous)
            .or_else(|| self.compile_whole(sdl, &parsed.parts, previous))?;
        let part = api::changed_part(previous, &catalog);
        self.work.generated_collections += part.collections.len();
        if !api::clashes(&part).is_empty() {
            return None;
        }
        (self.text, self.parts) = (sdl.to_owned(), parsed.parts);
        self.is_declared = true;
        Some(catalog)
    }

    fn compile_excerpt(&mut self, sdl: &str, parsed: &Parsed, previous: &Catalog) -> Option<Catalog> {
        let Parsed { parts, changed } = parsed;
        if !self.is_declared || self.text != previous.sdl || !parts.iter().chain(changed).all(|part| part.is_local) {
            return None;
        }
        let names = BTreeSet::from_iter(definitions(changed).filter_map(|each| Some(each.name()?.as_str())));
        let is_any = names.iter().any(|name| excerpt::is_scalar(name));
        let may_refer = |part: &&Arc<Part>| is_any || part.targets.iter().any(|name| names.contains(name.as_str()));
        let near = Vec::from_iter(parts.iter().filter(may_refer).flat_map(|part| &part.definitions));
        let excerpt = Excerpt::of(&Vec::from_iter(definitions(parts)), &near, names);
        self.work.compiled_definitions += excerpt.definition_count();
        excerpt.compile(sdl, previous)
    }

    fn compile_whole(&mut self, sdl: &str, parts: &[Arc<Part>], previous: &Catalog) -> Option<Catalog> {
        let mut whole = ast::Document::new();
        whole.definitions.extend(definitions(parts).cloned());
        self.work.compiled_definitions += whole.definitions.len();
        let (mut catalog, _) = compile_parsed((sdl, whole), Some(previous), Origin::Edit).ok()?;
        // Later comparisons skip the collections that both share. Equal sealed ones may hold different keys.
        let mut unchanged = previous.collections.clone();
        unchanged.retain(|each| each.sealed.is_none() && catalog.collection(each.id) == Some(each));
        catalog.collections.merge(unchanged);
        Some(catalog)
    }

    /// `None` if a part does not parse. One that the text repeats or has moved forward is parsed again.
    fn parse(&mut self, sdl: &str) -> Option<Parsed> {
        if sdl.len() > document::SDL_BYTES_MAX {
            return None;
        }
        let (mut parsed, mut rest, mut earlier) = (Parsed::default(), sdl, &self.parts[..]);
        while !rest.is_empty() {
            let length = match earlier {
                // Only the last part may lack its end.
                [next, _, ..] if rest.starts_with(next.text.as_str()) => next.text.len(),
                _ => rest.find(DEFINITION_END).map_or(rest.len(), |at| at + DEFINITION_END.len()),
            };
            let text;
            (text, rest) = rest.split_at(length);
            if let Some(at) = earlier.iter().position(|part| part.text == text) {
                parsed.changed.extend_from_slice(&earlier[..at]);
                parsed.parts.push(earlier[at].clone());
                earlier = &earlier[at + 1..];
            } else {
                self.work.parsed_bytes += text.len();
                let part = Arc::new(Part::parse(text)?);
                parsed.changed.push(part.clone());
                parsed.parts.push(part);
            }
        }
        parsed.changed.extend_from_slice(earlier);
        Some(parsed)
    }
}

impl Part {
    fn parse(text: &str) -> Option<Part> {
        let parsed = document::parse(text).ok()?;
        Some(Part {
            text: text.to_owned(),
            outline: Outline::of_parsed(text, &parsed),
            has_extension: parsed.definitions.iter().any(extension::is_extension),
            is_local: parsed.definitions.iter().all(excerpt::is_local),
            targets: parsed.definitions.iter().flat_map(excerpt::targets).collect(),
            definitions: parsed.definitions,
        })
    }
}

fn definitions(parts: &[Arc<Part>]) -> impl Iterator<Item = &ast::Definition> {
    parts.iter().flat_map(|part| &part.definitions)
}
