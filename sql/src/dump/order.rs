//! The names and write order of the source's tables: referenced tables come first, and cycles are broken.

use super::source::{ForeignKey, SourceSchema};
use super::tokens::Name;
use crate::tables::names::Scope;
use std::collections::{BTreeMap, BTreeSet};

impl SourceSchema {
    /// The tables in write order, each with its destination name: its own, or prefixed with its schema if that is
    /// taken.
    pub(super) fn named(&self) -> Vec<(usize, String)> {
        let order = self.order();
        let names = local_names(order.iter().map(|at| &self.tables[*at].name));
        order.into_iter().map(|at| (at, names[&self.tables[at].name].clone())).collect()
    }

    /// Whether a table is nothing but a set of pairs: two foreign keys, which are its primary key.
    pub(super) fn is_links(&self, at: usize) -> bool {
        let table = &self.tables[at];
        let [one, other] = table.foreign_keys.as_slice() else { return false };
        let is_end = |name: &String| one.columns.contains(name) != other.columns.contains(name);
        let is_target = self.tables.iter().flat_map(|each| &each.foreign_keys).any(|key| key.target == table.name);
        table.columns.iter().all(|column| is_end(&column.name) && table.key.contains(&column.name))
            && [one, other].iter().all(|key| self.refers_to_primary_key(key))
            && table.checks.is_empty()
            && table
                .indexes
                .iter()
                .all(|index| !index.is_unique || index.columns.as_ref().is_none_or(|all| all.len() == table.key.len()))
            && !is_target
    }

    /// Whether a table is selected, and not a partition.
    fn is_imported(&self, at: usize) -> bool {
        self.root(at) == at && self.is_selected(at)
    }

    /// The imported tables. A cycle is broken at a table whose references into it are nullable, if there is
    /// one.
    fn order(&self) -> Vec<usize> {
        let mut waiting: BTreeSet<usize> = (0..self.tables.len()).filter(|at| self.is_imported(*at)).collect();
        let mut order = Vec::with_capacity(waiting.len());
        while !waiting.is_empty() {
            let is_ready = |at: &usize| self.awaited(*at, &waiting).next().is_none();
            let next = waiting.iter().copied().find(is_ready).unwrap_or_else(|| self.entry(&waiting));
            waiting.remove(&next);
            order.push(next);
        }
        order
    }

    /// The imported table that a foreign key refers to.
    pub(super) fn target(&self, key: &ForeignKey) -> Option<usize> {
        self.find(&key.target).filter(|target| self.is_imported(*target))
    }

    /// Whether a foreign key refers to the primary key of an imported table, from which the ids of its records derive.
    pub(super) fn refers_to_primary_key(&self, key: &ForeignKey) -> bool {
        self.target(key).map(|target| &self.tables[target].key).is_some_and(|primary| {
            primary.len() == key.columns.len() && primary.iter().all(|name| key.target_columns.contains(name))
        })
    }

    /// Where to break a cycle that depends on no other cycle.
    fn entry(&self, waiting: &BTreeSet<usize>) -> usize {
        let reach = |from: usize| {
            let (mut reached, mut open) = (BTreeSet::from([from]), vec![from]);
            while let Some(at) = open.pop() {
                open.extend(
                    self.awaited(at, waiting).map(|(_, target)| target).filter(|target| reached.insert(*target)),
                );
            }
            reached
        };
        // The table that reaches the fewest tables reaches only tables in its own cycle.
        let circle = waiting.iter().map(|at| reach(*at)).min_by_key(BTreeSet::len).unwrap_or_default();
        let cost = |at: &usize| {
            let table = &self.tables[*at];
            let columns = || self.awaited(*at, waiting).flat_map(|(key, _)| &key.columns);
            let is_required = |name: &&String| table.column(name).is_some_and(|column| column.not_null);
            (columns().filter(|name| table.key.contains(name)).count(), columns().filter(is_required).count())
        };
        circle.into_iter().min_by_key(cost).expect("a table is waiting")
    }

    /// The foreign keys of a table that lead to other tables that are waiting.
    fn awaited(&self, at: usize, waiting: &BTreeSet<usize>) -> impl Iterator<Item = (&ForeignKey, usize)> {
        let keys = self.tables[at].foreign_keys.iter().filter_map(|key| Some((key, self.target(key)?)));
        keys.filter(move |(_, target)| *target != at && waiting.contains(target))
    }
}

/// Names without schemas. On a clash the one in `public` is kept, and the others are prefixed with their schema.
pub(super) fn local_names<'n>(names: impl Iterator<Item = &'n Name>) -> BTreeMap<Name, String> {
    let mut by_name: BTreeMap<&str, BTreeSet<&Name>> = BTreeMap::new();
    for name in names {
        by_name.entry(&name.name).or_default().insert(name);
    }
    let all =
        by_name.values().flat_map(|equal| equal.iter().map(|name| (equal.len() > 1 && name.schema != "public", *name)));
    let mut scope = Scope::default();
    let local = |(is_prefixed, name): (bool, &Name)| {
        let wanted = if is_prefixed { format!("{}_{}", name.schema, name.name) } else { name.name.clone() };
        (name.clone(), scope.take(&wanted))
    };
    BTreeSet::from_iter(all).into_iter().map(local).collect()
}
