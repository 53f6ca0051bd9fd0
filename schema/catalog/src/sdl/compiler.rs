//! Compiles a series of texts that differ little, as DDL makes them. It parses only the definitions that have changed,
//! compiles an excerpt around them where it can, and generates only the part of the API in which names could collide.
//!
//! Invariant: its results are those of [`declare_exempt`] with [`Exemption::Inherited`] and of
//! [`Outline::parse`], which it calls for every error.

use super::excerpt::Excerpt;
use super::outline::Outline;
use super::parts::{NextParts, Parts, definitions};
use super::{Exemption, Origin, SchemaError, compile_parsed, declare_exempt, editable_text, without_extensions};
use crate::catalog::CatalogEncoder;
use crate::{Catalog, api};
use apollo_compiler::ast;

/// The estimated memory of a parsed or compiled schema, for each byte of its SDL.
pub const BYTES_PER_SDL_BYTE: usize = 30;

/// Keeps the parsed definitions of the last text, and the stored form of the last catalog.
#[derive(Default)]
pub struct Compiler {
    parts: Parts,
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

impl Compiler {
    /// The text from which an edit of a stored catalog begins, with each type in one place.
    ///
    /// # Errors
    /// As [`Outline::parse`].
    pub fn outline(&mut self, catalog: &Catalog) -> Result<Outline, Vec<SchemaError>> {
        if !self.is_declared || self.parts.text != catalog.sdl {
            let text = editable_text(catalog);
            if self.parts.text != text {
                let Some(next) = self.parts.parse_next(&text, &mut self.work.parsed_bytes) else {
                    return self.outline_whole(&text);
                };
                self.parts.advance(&text, next);
                self.is_declared = false;
            }
        }
        if self.parts.all.iter().any(|part| part.has_extension) {
            return self.outline_whole(&self.parts.text.clone());
        }
        let mut whole = Outline::default();
        self.parts.all.iter().for_each(|part| whole.append(&part.outline));
        Ok(whole)
    }

    /// As [`declare_exempt`], for an edit of the text of `previous`, which must be a catalog that was declared.
    ///
    /// # Errors
    /// As [`declare_exempt`].
    pub fn declare(&mut self, sdl: &str, previous: Option<&Catalog>) -> Result<Catalog, Vec<SchemaError>> {
        let changed = previous.filter(|previous| previous.sdl != sdl);
        if let Some(catalog) = changed.and_then(|previous| self.declare_edit(sdl, previous)) {
            return Ok(catalog);
        }
        self.work.parsed_bytes += sdl.len();
        declare_exempt(sdl, previous, Exemption::Inherited)
            .inspect(|catalog| self.work.generated_collections += catalog.collections.len())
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
        self.parts.text.len() * BYTES_PER_SDL_BYTE + self.encoder.memory_bytes()
    }

    fn outline_whole(&mut self, text: &str) -> Result<Outline, Vec<SchemaError>> {
        self.work.parsed_bytes += text.len();
        Outline::parse(&without_extensions(text))
    }

    /// `None` if the text may have an error. The parts do not know their places in it.
    fn declare_edit(&mut self, sdl: &str, previous: &Catalog) -> Option<Catalog> {
        let next = self.parts.parse_next(sdl, &mut self.work.parsed_bytes)?;
        let catalog =
            self.compile_excerpt(sdl, &next, previous).or_else(|| self.compile_whole(sdl, &next, previous))?;
        let part = api::changed_part(previous, &catalog);
        self.work.generated_collections += part.collections.len();
        if !api::clashes(&part).is_empty() {
            return None;
        }
        self.parts.advance(sdl, next);
        self.is_declared = true;
        Some(catalog)
    }

    fn compile_excerpt(&mut self, sdl: &str, next: &NextParts, previous: &Catalog) -> Option<Catalog> {
        let (parts, changed) = (next.all(&self.parts), next.changed(&self.parts));
        let are_local = parts.iter().chain(&changed).all(|part| part.is_local);
        if !self.is_declared || self.parts.text != previous.sdl || !are_local {
            return None;
        }
        let names = definitions(&changed, |_| true).filter_map(|each| Some(each.name()?.as_str()));
        let excerpt = Excerpt::of(&parts, names.collect());
        self.work.compiled_definitions += excerpt.definition_count();
        excerpt.compile(sdl, previous)
    }

    fn compile_whole(&mut self, sdl: &str, next: &NextParts, previous: &Catalog) -> Option<Catalog> {
        let mut whole = ast::Document::new();
        whole.definitions.extend(definitions(&next.all(&self.parts), |_| true).cloned());
        self.work.compiled_definitions += whole.definitions.len();
        let compiled = compile_parsed((sdl, whole), Some(previous), Origin::Edit).ok()?;
        let mut catalog = compiled.accept(Exemption::Inherited, &previous.sdl).ok()?;
        // Later comparisons skip the collections that both share. Equal sealed ones may hold different keys.
        let mut unchanged = previous.collections.clone();
        unchanged.retain(|each| each.sealed.is_none() && catalog.collection(each.id) == Some(each));
        catalog.collections.merge(unchanged);
        Some(catalog)
    }
}
