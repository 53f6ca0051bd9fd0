//! A catalog as its difference from the one before it. The reasons are in docs/decisions/sql.md#catalog-deltas.
//!
//! Invariant: applied to its predecessor, it gives the catalog that it was made of.

use super::encoder::without_tables;
use super::{Catalog, TextDelta};
use serde::{Deserialize, Serialize};
use vivarium_storage::{CollectionId, Version};

/// How the JSON of a delta begins. That of a catalog begins with its version.
const START: &[u8] = b"{\"link\":";
/// The most deltas that a reader applies to one whole catalog.
const DEPTH_MAX: usize = 128;

/// The place of a delta in the chain that begins with a whole catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeltaLink {
    /// The commit that stored its predecessor.
    pub after: Version,
    /// The commit that stored the whole catalog.
    pub base: Version,
    /// The deltas of the chain, up to this one.
    pub depth: usize,
}

/// What turns one catalog into the next.
#[derive(Debug, Serialize, Deserialize)]
pub struct CatalogDelta {
    link: DeltaLink,
    sdl: TextDelta,
    removed: Vec<CollectionId>,
    keeps_enums: bool,
    /// The next catalog without its text, its module, its unchanged collections, and its enums if it keeps them.
    catalog: Catalog,
}

impl DeltaLink {
    /// The link of a stored delta; `None` for any other bytes.
    pub fn of(stored: &[u8]) -> Option<DeltaLink> {
        let rest = stored.strip_prefix(START)?;
        serde_json::from_slice(&rest[..=rest.iter().position(|byte| *byte == b'}')?]).ok()
    }

    /// The link of a delta that follows the catalog or the delta that a commit has stored.
    pub fn following(version: Version, stored: &[u8]) -> DeltaLink {
        let (base, depth) = DeltaLink::of(stored).map_or((version, 0), |link| (link.base, link.depth));
        DeltaLink { after: version, base, depth: depth + 1 }
    }
}

impl CatalogDelta {
    /// `None` where `next` is better stored whole. A chain has no more deltas than there are collections, so neither
    /// the whole catalogs cost a writer much more than the deltas, nor these a reader much more than a whole one.
    pub fn between(link: DeltaLink, previous: &Catalog, next: &Catalog) -> Option<CatalogDelta> {
        let [old_module, module] = [previous, next].map(|each| each.logic.module.as_ref().map(|it| &it.digest));
        // Only the decoder drops the keys that a sealed catalog holds in memory.
        if link.depth > next.collections.len().min(DEPTH_MAX) || old_module != module || previous.is_sealed() {
            return None;
        }
        let changed = next.collections.not_in(&previous.collections);
        if 2 * changed.len() > next.collections.len() || changed.iter().any(|each| each.sealed.is_some()) {
            return None;
        }
        let replaced = previous.collections.not_in(&next.collections).into_iter().map(|each| each.id);
        let removed = replaced.filter(|id| next.collection(*id).is_none());
        let keeps_enums = previous.enums == next.enums;
        let mut catalog = without_tables(next);
        catalog.collections.extend(changed.into_iter().cloned());
        catalog.logic.module = None;
        if keeps_enums {
            catalog.enums.clear();
        }
        let sdl = TextDelta::between(&previous.sdl, &next.sdl);
        Some(CatalogDelta { link, sdl, removed: removed.collect(), keeps_enums, catalog })
    }

    /// The change of the SDL.
    pub fn sdl(&self) -> &TextDelta {
        &self.sdl
    }

    /// The next catalog, which shares its unchanged collections; `None` if `previous` cannot be the predecessor.
    pub fn apply(self, previous: Catalog) -> Option<Catalog> {
        let (mut next, mut collections) = (self.catalog, previous.collections);
        if !self.removed.is_empty() {
            collections.retain(|each| !self.removed.contains(&each.id));
        }
        collections.merge(std::mem::take(&mut next.collections));
        next.collections = collections;
        next.sdl = self.sdl.apply(previous.sdl)?;
        next.logic.module = previous.logic.module;
        if self.keeps_enums {
            next.enums = previous.enums;
        }
        Some(next)
    }
}
