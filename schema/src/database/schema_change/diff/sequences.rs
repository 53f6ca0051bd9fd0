//! Compares the SQL sequences that no column owns. The catalog has only their names, so the rest is read from its text.

use super::effect::Effect;
use super::{Differ, Safety};
use crate::sdl::outline::Outline;
use crate::{Catalog, Input};
use std::collections::BTreeMap;

/// The arguments of `@sequence` that decide its numbers.
const OPTIONS: [&str; 6] = ["bytes", "start", "min", "max", "cycle", "cache"];

impl Differ<'_> {
    pub(super) fn sequences(&mut self) {
        let before = declared(self.previous);
        let after = declared(self.next);
        for name in before.keys().filter(|name| !after.contains_key(*name)) {
            let what = "Deletes the sequence. If it is created again, it repeats its numbers. To keep it, copy its \
                        declaration from `vivarium schema print`.";
            self.add_with(name, Safety::Breaking, what, Effect::LosesSequence);
        }
        for (name, options) in &after {
            match before.get(name) {
                None => self.add(name, Safety::Safe, "Adds the sequence."),
                Some(old) if old != options => self.add(name, Safety::Safe, "Changes the options of the sequence."),
                Some(_) => {}
            }
        }
    }
}

/// The [`OPTIONS`] of each sequence, by its name in SQL.
fn declared(catalog: &Catalog) -> BTreeMap<String, Vec<Option<Input>>> {
    let mut sequences = BTreeMap::new();
    if catalog.unowned_sequences.is_empty() {
        return sequences;
    }
    let outline = Outline::parse(&catalog.sdl).expect("the SDL of a catalog has been parsed before");
    for directive in outline.items().filter_map(|item| item.directive("sequence")) {
        let name = match (directive.argument("schema"), directive.argument("name")) {
            (Some(Input::String(schema)), Some(Input::String(name))) if schema != "public" => {
                format!("{schema}.{name}")
            }
            (_, Some(Input::String(name))) => name.clone(),
            _ => continue,
        };
        sequences.insert(name, OPTIONS.iter().map(|option| directive.argument(option).cloned()).collect());
    }
    sequences
}
