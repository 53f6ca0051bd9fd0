//! A relation that a stream's filter or rules follow, and the way back along it from a related record that has changed.
//!
//! Invariant: the way back may find too many records, but never too few.

use super::way_back::{RouteChanges, WayBack};
use crate::TransactionError;
use crate::catalog::{Catalog, ForeignKey, foreign_keys};
use crate::field_path::referenced_ids;
use crate::filter::{Condition, Filter, Hop, Predicate, Quantifier, Read, Relation, RelationKind, Route, Way};
use crate::view::{IndexRef, Policy, Verdict, View, relation_prefix};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, IndexId, KeyRange, Version, key};

/// The records that one commit may concern through one relation: as many as one deletion may cascade to.
pub(super) const HOLDERS_MAX: usize = crate::write::CASCADE_MAX;
/// A condition that names more related records than this watches all links.
const NAMED_MAX: usize = 16;

pub(super) type Ids = BTreeSet<DocumentId>;

/// A related record that a condition counts.
#[derive(PartialEq, Eq)]
struct Counted {
    verdict: Verdict,
    /// Its holder, if it refers to that.
    holder: Option<DocumentId>,
}

/// Who follows a relation.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Follower {
    /// The stream's filter, which sees what the rules show, and expired records until they are deleted.
    Caller,
    /// A rule, which sees all records that have not expired.
    Rule,
}

impl Follower {
    /// What it sees of a state.
    pub(super) fn view<'v>(self, state: &'v mut View<'_>) -> View<'v> {
        match self {
            Follower::Caller => state.reborrow().including_expired(),
            Follower::Rule => state.without_rules(),
        }
    }
}

pub(super) struct Dependency<'a> {
    pub(super) relation: &'a Relation,
    pub(super) follower: Follower,
    /// The collection whose records the relation leads from.
    pub(super) holder: CollectionId,
    /// The earlier dependency that leads to that collection; `None` if it is the stream's own.
    pub(super) parent: Option<usize>,
}

/// The relations of a stream's filter and rules.
#[derive(Default)]
pub(super) struct Found<'a> {
    /// Each comes after its parent.
    pub(super) dependencies: Vec<Dependency<'a>>,
    /// The targets of the other relations, of which only the id is read.
    pub(super) referenced: BTreeSet<CollectionId>,
}

/// What a commit did at the far end of a relation.
struct Suspects {
    /// Related records that it may have changed.
    changed: Ids,
    /// Related records that lost all their links.
    unlinked: Ids,
}

/// Adds the relations that a filter follows, and those of the rules that it meets there.
pub(super) fn collect<'a>(
    (catalog, policy): (&Catalog, Option<&'a Policy>),
    filter: &'a Filter,
    (follower, parent): (Follower, Option<usize>),
    found: &mut Found<'a>,
) {
    for relation in &filter.relations {
        let dependency = Dependency { relation, follower, holder: filter.collection, parent };
        let policy_there = policy.filter(|_| follower == Follower::Caller);
        let may_be_hidden = match follower {
            Follower::Caller => policy_there.is_some_and(|policy| policy.hides(relation.target)),
            Follower::Rule => catalog.may_expire(relation.target),
        };
        let at = Some(found.dependencies.len());
        let targets = dependency.targets();
        // The holder has the id, and is written when its target is deleted.
        if matches!(relation.kind, RelationKind::Reference { .. }) && dependency.reads_only_id() && !may_be_hidden {
            found.referenced.insert(relation.target);
            continue;
        }
        found.dependencies.push(dependency);
        for read in relation.reads() {
            if let Read::Filter(inner) = read {
                collect((catalog, policy), inner, (follower, at), found);
            }
        }
        for target in targets {
            for rule in policy_there.into_iter().flat_map(|policy| policy.read_conditions(target)) {
                collect((catalog, policy), rule, (Follower::Rule, at), found);
            }
        }
    }
}

impl<'a> Dependency<'a> {
    /// The collections that the relation leads to, also on its way.
    pub(super) fn targets(&self) -> BTreeSet<CollectionId> {
        match self.relation.kind {
            RelationKind::Route(_) => self.hops().map(|hop| hop.target).collect(),
            _ => BTreeSet::from([self.relation.target]),
        }
    }

    /// The links that it follows: those keyed by the holder, and those keyed by the related record.
    pub(super) fn links(&self) -> BTreeSet<(IndexId, IndexId)> {
        let links = |hop: &Hop| if let Way::Links { index, inverse } = hop.way { Some((index, inverse)) } else { None };
        match self.relation.kind {
            RelationKind::Links { index, inverse } => BTreeSet::from([(index, inverse)]),
            _ => self.hops().filter_map(links).collect(),
        }
    }

    fn hops(&self) -> impl Iterator<Item = &'a Hop> {
        self.relation.reads().into_iter().filter_map(|read| if let Read::Hop(hop) = read { Some(hop) } else { None })
    }

    /// The holders for which a commit may have changed the relation's condition. `None` if they are too many, or their
    /// index did not exist yet.
    pub(super) async fn holders(
        &self,
        view: &View<'_>,
        commit: Version,
        mut changes: RouteChanges,
    ) -> Result<Option<Ids>, TransactionError> {
        if let RelationKind::Route(route) = &self.relation.kind {
            return Box::pin(self.holders_of_route(view, commit, route, &changes)).await;
        }
        let changed = changes.records.remove(&self.relation.target).unwrap_or_default();
        let (linked, unlinked) = changes.links.pop_first().map(|(_, ids)| ids).unwrap_or_default();
        let found = self.holders_of_relation(view, commit, Suspects { changed, unlinked }).await?;
        Ok(found.map(|found| &found | &linked))
    }

    async fn holders_of_route(
        &self,
        view: &View<'_>,
        commit: Version,
        route: &Route,
        changes: &RouteChanges,
    ) -> Result<Option<Ids>, TransactionError> {
        let (mut before, mut after) = (view.fork(Version(commit.0 - 1))?, view.fork(commit)?);
        let mut way =
            WayBack { states: [view.through(&mut before), view.through(&mut after)], follower: self.follower };
        way.holders(route, &self.relation.condition, changes).await
    }

    /// The entries of `inverse` whose writes matter. Their keys end in the holder's id.
    pub(super) fn link_ranges(&self, database: DatabaseId, inverse: IndexId) -> Vec<KeyRange> {
        let named = match &self.relation.condition {
            _ if matches!(self.relation.kind, RelationKind::Route(_)) => None,
            Condition::Quantified(Quantifier::Some | Quantifier::None, filter) => named_ids(&filter.root),
            _ => None,
        };
        match named.filter(|ids| ids.len() <= NAMED_MAX) {
            Some(ids) => ids.iter().map(|id| KeyRange::prefix(&relation_prefix(database, inverse, *id))).collect(),
            None => vec![KeyRange::prefix(&key::index(database, inverse))],
        }
    }

    /// As [`Dependency::holders`] for a stored relation, apart from the holders that the commit wrote or linked.
    async fn holders_of_relation(
        &self,
        view: &View<'_>,
        commit: Version,
        Suspects { changed, unlinked }: Suspects,
    ) -> Result<Option<Ids>, TransactionError> {
        let ids: Vec<DocumentId> = changed.union(&unlinked).copied().collect();
        if ids.is_empty() {
            return Ok(Some(Ids::new()));
        }
        let (mut before, mut after) = (view.fork(Version(commit.0 - 1))?, view.fork(commit)?);
        let (mut before, mut after) = (view.through(&mut before), view.through(&mut after));
        let (old, new) = (self.counting(&mut before, &ids).await?, self.counting(&mut after, &ids).await?);
        let differs = |id: &DocumentId| old.get(id) != new.get(id) || unlinked.contains(id) && old.contains_key(id);
        let ids: Vec<DocumentId> = ids.into_iter().filter(differs).collect();
        if ids.is_empty() {
            return Ok(Some(Ids::new()));
        }
        let Some(indexes) = self.indexes_back(view.catalog()) else { return Ok(None) };
        let mut holders: Ids = ids
            .iter()
            .flat_map(|id| [old.get(id), new.get(id)])
            .flatten()
            .filter_map(|counted| counted.holder)
            .collect();
        for index in indexes {
            holders.extend(before.including_hidden().relatives(index, &ids, HOLDERS_MAX + 1).await?.concat());
        }
        Ok((holders.len() <= HOLDERS_MAX).then_some(holders))
    }

    pub(super) fn reads_only_id(&self) -> bool {
        !matches!(self.relation.kind, RelationKind::Route(_))
            && self.filter().is_none_or(|inner| matches!(inner.root, Predicate::Id { .. }))
    }

    fn filter(&self) -> Option<&'a Filter> {
        match &self.relation.condition {
            Condition::Matches(filter) | Condition::Quantified(_, filter) => Some(&**filter),
            Condition::Exists(_) | Condition::Count(_) | Condition::Aggregate(..) | Condition::Value(..) => None,
        }
    }

    /// Those of the related records that the condition counts: the ones that match, or for `every` the ones that do
    /// not. Both count the undecided ones.
    async fn counting(
        &self,
        view: &mut View<'_>,
        ids: &[DocumentId],
    ) -> Result<BTreeMap<DocumentId, Counted>, TransactionError> {
        let mut view = self.follower.view(view);
        let target = self.relation.target;
        let records = view.visible(target, ids).await?;
        let verdicts = match self.filter() {
            Some(filter) => Box::pin(view.verdicts(filter, &records)).await?,
            None => vec![Verdict::Yes; records.len()],
        };
        let is_every = matches!(self.relation.condition, Condition::Quantified(Quantifier::Every, _));
        let ignored = if is_every { Verdict::Yes } else { Verdict::No };
        let mut counting = BTreeMap::new();
        for (record, verdict) in records.iter().zip(verdicts) {
            if verdict != ignored {
                counting.insert(record.id, Counted { verdict, holder: None });
            }
        }
        if let RelationKind::Unique { field, .. } | RelationKind::Many { field, .. } = self.relation.kind {
            // A rule may mask the reference.
            let ids = Vec::from_iter(counting.keys().copied());
            for record in view.including_hidden().visible(target, &ids).await? {
                let holder = referenced_ids(record.document(), &[field]).pop();
                counting.entry(record.id).and_modify(|counted| counted.holder = holder);
            }
        }
        Ok(counting)
    }

    /// The indexes from related records to their holders; `None` if one is incomplete.
    fn indexes_back(&self, catalog: &Catalog) -> Option<Vec<IndexRef>> {
        match self.relation.kind {
            RelationKind::Reference { field, .. } => {
                // The field may be one of an embedded type, which a collection can hold in several places.
                let is_it = |key: &ForeignKey<'_>| {
                    (key.collection.id, key.target, key.path.last())
                        == (self.holder, self.relation.target, Some(&field))
                };
                let keys = foreign_keys(catalog).into_iter().filter(is_it);
                keys.map(|key| key.index.ready.then(|| IndexRef::new(key.index.id, self.holder))).collect()
            }
            RelationKind::Links { inverse, .. } => Some(vec![IndexRef::new(inverse, self.holder)]),
            RelationKind::Unique { .. } | RelationKind::Many { .. } => Some(Vec::new()),
            RelationKind::Route(_) => unreachable!("a route has its own way back"),
        }
    }
}

/// The only records that can satisfy a predicate, if it names them.
fn named_ids(predicate: &Predicate) -> Option<&[DocumentId]> {
    match predicate {
        Predicate::Id { ids, among: true } => Some(ids),
        Predicate::All(parts) => parts.iter().find_map(named_ids),
        _ => None,
    }
}
