//! Says who is deleted with whom, for each cascade that a schema change adds.

use super::exposure::members;
use super::{Differ, Safety};
use crate::catalog::{Catalog, ForeignKey, OnDelete, foreign_keys};
use std::collections::BTreeSet;

impl Differ<'_> {
    pub(super) fn cascades(&mut self) {
        let identity = |key: &ForeignKey<'_>| (key.collection.id, key.path.clone(), key.target);
        let known = BTreeSet::from_iter(cascades(self.previous).map(|key| identity(&key)));
        let next = self.next;
        for key in cascades(next).filter(|key| !known.contains(&identity(key))) {
            let holder = &key.collection.name;
            let target = &next.collection(key.target).expect("a catalog resolves its own relations").name;
            let names = names(next, &key);
            let which = if key.index.unique { "the" } else { "every" };
            let sentence = format!(
                "Deleting a record of {target} also deletes {which} {holder} whose {} refers to it.",
                names.join(".")
            );
            self.add(format!("{holder}.{}", names[0]), Safety::Safe, sentence);
        }
    }
}

fn cascades(catalog: &Catalog) -> impl Iterator<Item = ForeignKey<'_>> {
    foreign_keys(catalog).into_iter().filter(|key| key.on_delete == OnDelete::Cascade)
}

/// The names of the fields that lead from a record to its reference.
fn names<'c>(catalog: &'c Catalog, key: &ForeignKey<'c>) -> Vec<&'c str> {
    let mut fields = key.collection.fields.as_slice();
    let mut names = Vec::new();
    for id in &key.path {
        let field = fields.iter().find(|field| field.id == *id).expect("a catalog resolves its own paths");
        names.push(field.name.as_str());
        fields = members(catalog, field);
    }
    names
}
