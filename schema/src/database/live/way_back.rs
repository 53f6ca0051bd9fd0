//! The way back along a route or a derived value: from the records that a commit changed to those whose condition on
//! them may have changed.
//!
//! Invariant: it may find too many records, but never too few. A change that no step reads finds none.

use super::dependency::{Follower, HOLDERS_MAX, Ids};
use crate::TransactionError;
use crate::field_path::collect;
use crate::filter::{Condition, Derivation, Filter, Hop, Leg, Measure, Route, Source, Way};
use crate::view::View;
use std::collections::BTreeMap;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DocumentId, FieldId, IndexId, Value};

/// What a commit did to the records and links of a route.
#[derive(Default)]
pub(super) struct RouteChanges {
    /// The records that it may have changed.
    pub(super) records: BTreeMap<CollectionId, Ids>,
    /// By the index of a hop: the records at its start that gained or lost links, and those at its end that lost all.
    pub(super) links: BTreeMap<IndexId, (Ids, Ids)>,
}

/// The two states around one commit.
pub(super) struct WayBack<'v> {
    pub(super) states: [View<'v>; 2],
    pub(super) follower: Follower,
}

/// Why the way back ends early.
enum Stop {
    /// It meets too many records, or lacks an index.
    Lost,
    Failed(TransactionError),
}

impl From<TransactionError> for Stop {
    fn from(failure: TransactionError) -> Stop {
        Stop::Failed(failure)
    }
}

/// What a step reads of a record, apart from whether it is visible.
#[derive(Clone, Copy)]
enum Probe<'a> {
    Nothing,
    Matches(&'a Filter),
    Values(&'a [FieldId]),
}

type Found<'f> = BoxFuture<'f, Result<Ids, Stop>>;

impl WayBack<'_> {
    /// The records for which the condition may differ; `None` if they are too many, or an index did not exist yet.
    pub(super) async fn holders(
        &mut self,
        route: &Route,
        condition: &Condition,
        changes: &RouteChanges,
    ) -> Result<Option<Ids>, TransactionError> {
        match self.of_condition(route, condition, changes).await {
            Ok(holders) => Ok(Some(holders)),
            Err(Stop::Lost) => Ok(None),
            Err(Stop::Failed(failure)) => Err(failure),
        }
    }

    async fn of_condition(
        &mut self,
        route: &Route,
        condition: &Condition,
        changes: &RouteChanges,
    ) -> Result<Ids, Stop> {
        let at_end = match condition {
            Condition::Matches(filter) | Condition::Quantified(_, filter) => {
                self.differing(route.target, Probe::Matches(filter), changes).await?
            }
            Condition::Aggregate(measures, _) => self.of_measures(route.target, measures, changes).await?,
            Condition::Value(derivation, _) => self.of_derivation(derivation, changes).await?,
            Condition::Exists(_) | Condition::Count(_) => Ids::new(),
        };
        self.along(route, at_end, changes).await
    }

    /// The records of a collection that have another value for a measure.
    async fn of_measures(
        &mut self,
        collection: CollectionId,
        measures: &[Measure],
        changes: &RouteChanges,
    ) -> Result<Ids, Stop> {
        let mut found = Ids::new();
        for measure in measures {
            match &measure.source {
                Source::Own(path) => found.extend(self.differing(collection, Probe::Values(path), changes).await?),
                Source::Derived(derivation) => found.extend(self.of_derivation(derivation, changes).await?),
                Source::Id => {}
            }
        }
        Ok(found)
    }

    fn of_derivation<'f>(&'f mut self, derivation: &'f Derivation, changes: &'f RouteChanges) -> Found<'f> {
        Box::pin(async move {
            let mut own = Vec::new();
            derivation.field.computed.iter().for_each(|computed| computed.expression.fields(&mut own));
            let mut found = Ids::new();
            for field in own {
                found.extend(self.differing(derivation.collection, Probe::Values(&[field]), changes).await?);
            }
            for fold in &derivation.folds {
                let at_end = self.of_measures(fold.route.target, &fold.measures, changes).await?;
                found.extend(self.along(&fold.route, at_end, changes).await?);
            }
            Ok(found)
        })
    }

    /// The records from which a route leads to one of `found`, or to other records than before.
    fn along<'f>(&'f mut self, route: &'f Route, mut found: Ids, changes: &'f RouteChanges) -> Found<'f> {
        Box::pin(async move {
            for leg in route.legs.iter().rev() {
                found = self.across(leg, found, changes).await?;
                if found.len() > HOLDERS_MAX {
                    return Err(Stop::Lost);
                }
            }
            Ok(found)
        })
    }

    async fn across(&mut self, leg: &Leg, mut found: Ids, changes: &RouteChanges) -> Result<Ids, Stop> {
        match leg {
            Leg::Hop(hop) => return self.across_hop(hop, found, changes).await,
            Leg::Keep(filter) => {
                found.extend(self.differing(filter.collection, Probe::Matches(filter), changes).await?)
            }
            Leg::Union(routes) | Leg::Coalesce(routes) => {
                let at_end = std::mem::take(&mut found);
                for route in routes {
                    found.extend(self.along(route, at_end.clone(), changes).await?);
                }
            }
            Leg::First(among, keys) | Leg::Sorted(among, keys, _) => {
                for key in keys {
                    let at_end = self.of_measures(key.fold.route.target, &key.fold.measures, changes).await?;
                    found.extend(self.along(&key.fold.route, at_end, changes).await?);
                }
                return self.along(among, found, changes).await;
            }
            Leg::Reach(reach) => {
                // The first step finds the records whose own step has changed.
                let mut frontier = self.along(&reach.step, found.clone(), changes).await?;
                let none = RouteChanges::default();
                for depth in 1.. {
                    frontier.retain(|id| found.insert(*id));
                    if frontier.is_empty() || found.len() > HOLDERS_MAX || reach.most.is_some_and(|most| depth >= most)
                    {
                        break;
                    }
                    frontier = self.along(&reach.step, frontier, &none).await?;
                }
            }
        }
        Ok(found)
    }

    async fn across_hop(&mut self, hop: &Hop, mut targets: Ids, changes: &RouteChanges) -> Result<Ids, Stop> {
        let mut holders = Ids::new();
        let mut probe = Probe::Nothing;
        match &hop.way {
            Way::Forward { path, .. } => holders = self.differing(hop.from, Probe::Values(path), changes).await?,
            Way::Backward { path, .. } => probe = Probe::Values(path),
            Way::Links { index, .. } => {
                if let Some((linked, unlinked)) = changes.links.get(index) {
                    holders.extend(linked);
                    targets.extend(unlinked);
                }
            }
        }
        targets.extend(self.differing(hop.target, probe, changes).await?);
        if targets.is_empty() {
            return Ok(holders);
        }
        if !hop.can_return(self.states[0].catalog()) {
            return Err(Stop::Lost);
        }
        let (inverse, targets) = (hop.inverse(), Vec::from_iter(targets));
        for state in &mut self.states {
            holders.extend(state.including_hidden().neighbours(&inverse, &targets).await?);
        }
        Ok(holders)
    }

    /// The changed records of a collection that the probe tells apart in the two states.
    async fn differing(
        &mut self,
        collection: CollectionId,
        probe: Probe<'_>,
        changes: &RouteChanges,
    ) -> Result<Ids, Stop> {
        let Some(ids) = changes.records.get(&collection).filter(|ids| !ids.is_empty()) else { return Ok(Ids::new()) };
        let ids = Vec::from_iter(ids.iter().copied());
        let mut seen: Vec<BTreeMap<DocumentId, Vec<Value>>> = Vec::new();
        for state in &mut self.states {
            let mut view = self.follower.view(state);
            let records = view.visible(collection, &ids).await?;
            let mut read = vec![Vec::new(); records.len()];
            match probe {
                Probe::Nothing => {}
                Probe::Matches(filter) => {
                    let verdicts = Box::pin(view.verdicts(filter, &records)).await?;
                    read.iter_mut().zip(verdicts).for_each(|(read, verdict)| read.push(Value::Int(verdict as i64)));
                }
                Probe::Values(path) => {
                    for (read, record) in read.iter_mut().zip(&records) {
                        let mut values = Vec::new();
                        collect(record.document(), path, &mut values);
                        read.extend(values.iter().map(|value| value.to_value()));
                    }
                }
            }
            seen.push(records.iter().map(|record| record.id).zip(read).collect());
        }
        Ok(ids.into_iter().filter(|id| seen[0].get(id) != seen[1].get(id)).collect())
    }
}
