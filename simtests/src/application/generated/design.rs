//! Which features each collection of a drawn schema has, and the texts that follow from that.
//!
//! The features are data, in `simtests/workloads/features.toml`. Nothing here knows one by its name.

use crate::check::canary::CANARY;
use crate::rng::Rng;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// More collections would spread the steps of a run over more records.
const COLLECTIONS: [&str; 2] = ["Post", "Note"];

pub(super) static FEATURES: LazyLock<Vec<Feature>> = LazyLock::new(|| {
    let text = include_str!("../../../workloads/features.toml");
    toml::from_str::<File>(text).expect("the embedded file is valid").feature
});

#[derive(Deserialize)]
struct File {
    feature: Vec<Feature>,
}

/// What a collection may be given.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Feature {
    pub(super) name: String,
    /// Lines that each begin with a type or a field, and add to its declaration.
    pub(super) schema: String,
    /// Steps and invariants, beside those that `init` writes.
    pub(super) steps: String,
    /// Exports of the module.
    pub(super) module: String,
    /// Every collection has it.
    pub(super) is_always: bool,
    /// It commits without a step, which a replay cannot repeat.
    pub(super) commits_alone: bool,
    /// The records may not fit a schema change that adds or alters it.
    pub(super) may_be_refused: bool,
    /// A schema change may be refused because of its work in the background.
    pub(super) refuses_changes: bool,
    /// A collection that has it may have no cached columns.
    pub(super) prevents_columns: bool,
    /// It reads columns only with these `buggify` sites, since a run has few records.
    pub(super) column_sites: Vec<String>,
}

/// A feature on a collection, by their indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    feature: usize,
    collection: usize,
}

/// The slots that are filled, each with the seed of its choices.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Design(pub(super) BTreeMap<Slot, u64>);

impl Slot {
    pub(super) fn all() -> impl Iterator<Item = Slot> {
        (0..FEATURES.len())
            .flat_map(|feature| (0..COLLECTIONS.len()).map(move |collection| Slot { feature, collection }))
    }

    pub(super) fn feature(self) -> &'static Feature {
        &FEATURES[self.feature]
    }

    /// A text of its feature, with the choices made and the names filled in.
    fn fill(self, template: &str, seed: u64) -> String {
        let mut parts = template.split("<<");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (choice, rest) = part.split_once(">>").expect("each choice is closed");
            text.extend([*Rng::stream(seed, choice).pick(&Vec::from_iter(choice.split('|'))), rest]);
        }
        let other = COLLECTIONS[(self.collection + 1) % COLLECTIONS.len()];
        for (mark, name) in [("Thing", COLLECTIONS[self.collection]), ("Other", other)] {
            text = text.replace(mark, name).replace(&mark.to_lowercase(), &name.to_lowercase());
        }
        text.replace("CANARY", CANARY)
    }
}

impl Design {
    /// One text of all its features.
    pub(super) fn text(&self, of: fn(&Feature) -> &String) -> String {
        self.0.iter().map(|(slot, seed)| slot.fill(of(slot.feature()), *seed)).collect()
    }

    /// The schema, below a comment that names the features.
    pub(super) fn sdl(&self) -> String {
        let mut sdl = String::new();
        for (index, collection) in COLLECTIONS.iter().enumerate() {
            let own = self.0.keys().filter(|slot| slot.collection == index);
            let names = Vec::from_iter(own.map(|slot| slot.feature().name.as_str()));
            sdl += &format!("# {collection}: {}\n", names.join(", "));
        }
        let lines = self.text(|feature| &feature.schema);
        let declarations = merged(&lines);
        for owner in BTreeSet::from_iter(declarations.iter().filter_map(|(name, _)| name.split('.').next())) {
            let head = declarations.iter().find(|(name, _)| *name == owner).map_or("", |(_, rest)| rest.as_str());
            if owner == "schema" {
                sdl += &format!("extend schema{head}\n");
                continue;
            }
            if head.starts_with(" =") {
                sdl += &format!("union {owner}{head}\n");
                continue;
            }
            sdl += &format!("type {owner}{head} {{\n");
            for (name, rest) in &declarations {
                let field = name.strip_prefix(owner).and_then(|name| name.strip_prefix('.'));
                sdl.extend(field.map(|field| format!("  {field}{rest}\n")));
            }
            sdl += "}\n";
        }
        sdl
    }
}

/// Each type and field with all that the lines say of it, in the order of their first lines.
fn merged(lines: &str) -> Vec<(&str, String)> {
    let mut declarations: Vec<(&str, String)> = Vec::new();
    let mut seen = BTreeSet::new();
    for line in lines.lines().filter(|line| seen.insert(*line)) {
        let (name, rest) = line.split_at(line.find([' ', ':', '(']).unwrap_or(line.len()));
        match declarations.iter_mut().find(|(known, _)| *known == name) {
            Some((_, declared)) => declared.push_str(rest.trim_end()),
            None => declarations.push((name, rest.trim_end().to_owned())),
        }
    }
    declarations
}
