//! Enumerates the access paths that a filter and an order allow.

use super::Planner;
use super::access_path::{Access, AccessPath, Element, ElementBound, RANGES_MAX, SemiJoinRelation};
use super::cost::{self, DEFAULT_SELECTIVITY, FIRST_EQUALITY_SELECTIVITY, ResidualWork, selectivity};
use super::filter_to_index_range::{IndexablePredicate, conjuncts, extract_indexable, narrow_end};
use super::index_order::OrderMatch;
use super::key_ranges::key_ranges;
use super::optimizer::{Requirements, SubqueryPlanner};
use crate::catalog::{Collection, Index, IndexElement};
use crate::filter::{
    CONDITION_STEPS, Condition, Filter, ListOrder, Operator, Predicate, Quantifier, Read, RelationKind, Route,
};
use crate::query::select::RelationPath;
use crate::view::EntryCount;
use std::sync::Arc;
use vivarium_storage::FieldId;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::meter;

/// The words and regions of one filter after which no further ones are looked at.
const PARTS_MAX: usize = 256;

/// A possible access with its estimates.
#[derive(Clone)]
pub(super) struct Candidate {
    pub(super) access: Access,
    /// Conjuncts that the access guarantees.
    pub(super) covered: Vec<usize>,
    /// Conjuncts that it makes use of.
    pub(super) used: Vec<usize>,
    pub(super) ordered: bool,
    /// See [`AccessPath::sorts_ties`].
    pub(super) sorts_ties: bool,
    /// It reads one trigram of a pattern, so the other trigrams narrow it further.
    pub(super) is_trigram: bool,
    /// Sorted streams that are merged.
    pub(super) width: usize,
    pub(super) rows: f64,
    /// The startup cost: subqueries, and the inputs of an intersection or union.
    pub(super) startup_cost: f64,
    pub(super) cost: f64,
}

impl Candidate {
    pub(super) fn new(access: Access, covered: Vec<usize>, rows: f64) -> Candidate {
        let used = covered.clone();
        Candidate {
            access,
            covered,
            used,
            ordered: false,
            sorts_ties: false,
            is_trigram: false,
            width: 1,
            rows,
            startup_cost: 0.0,
            cost: 0.0,
        }
    }

    /// As [`AccessPath::streams`].
    pub(super) fn streams(&self) -> bool {
        let streams = match &self.access {
            Access::Index { .. } | Access::Documents { .. } | Access::Links { .. } => true,
            Access::Union { merged, .. } => *merged,
            Access::Ids(_) | Access::Route(_) | Access::SemiJoin { .. } | Access::Intersection(_) => false,
        };
        self.ordered && streams
    }

    /// Whether the index yields entries in the requested order.
    pub(super) fn is_ordered_index(&self) -> bool {
        self.ordered && !self.sorts_ties && self.width == 1 && matches!(self.access, Access::Index { .. })
    }
}

/// The bounds on the leading elements of an index.
pub(super) struct KnownPrefix {
    pub(super) elements: Vec<Element>,
    pub(super) covered: Vec<usize>,
    pub(super) used: Vec<usize>,
    pub(super) rows: f64,
    pub(super) startup_cost: f64,
    ranges: usize,
}

/// Generates the candidates of one select.
pub(super) struct PathEnumerator<'a> {
    pub(super) planner: &'a Planner<'a>,
    pub(super) collection: &'a Collection,
    pub(super) requirements: &'a Requirements<'a>,
    /// The filter, split at its top-level `and`.
    pub(super) conjuncts: Vec<&'a Predicate>,
    /// Which of the conjuncts come from rules.
    pub(super) of_rules: Vec<usize>,
    /// Only this many leading conjuncts may become subqueries. The rest belong to the enclosing union.
    pub(super) own: usize,
    pub(super) indexable: Vec<IndexablePredicate>,
    /// The estimated size of the collection.
    pub(super) records: f64,
    /// Row counts from probes and subqueries, each with the conjuncts that it accounts for.
    pub(super) sizes: Vec<(Vec<usize>, f64)>,
}

impl<'a> PathEnumerator<'a> {
    /// An enumerator for the whole filter, which is `given` followed by rules.
    pub(super) fn of(
        planner: &'a Planner<'a>,
        collection: &'a Collection,
        requirements: &'a Requirements<'a>,
        given: Option<&Filter>,
    ) -> PathEnumerator<'a> {
        let first_rule = planner.policy.map(|_| given.map_or(0, |given| conjuncts(&given.root).len()));
        let conjuncts = requirements.filter.map(|filter| conjuncts(&filter.root)).unwrap_or_default();
        let of_rules = (first_rule.unwrap_or(conjuncts.len())..conjuncts.len()).collect();
        let (own, records) = (conjuncts.len(), planner.statistics.estimated_records(planner.database, collection.id));
        let mut enumerator = PathEnumerator {
            planner,
            collection,
            requirements,
            conjuncts,
            of_rules,
            own,
            indexable: Vec::new(),
            records,
            sizes: Vec::new(),
        };
        enumerator.extract_predicates();
        enumerator
    }

    /// Extracts the indexable predicates of its own conjuncts.
    pub(super) fn extract_predicates(&mut self) {
        let Some(filter) = self.requirements.filter else { return };
        let mut parts = 0;
        for (at, conjunct) in self.conjuncts.iter().enumerate().take(self.own) {
            // Parts guarantee no condition, so the records are checked against those that are left out.
            let is_of_parts = match conjunct {
                Predicate::Value { test, .. } => matches!(test.operators[..], [Operator::Within(_)]),
                other => matches!(other, Predicate::Words { .. }),
            };
            if is_of_parts && parts >= PARTS_MAX {
                continue;
            }
            let before = self.indexable.len();
            extract_indexable(self.subqueries(at), filter, conjunct, at, &[], &mut self.indexable);
            parts += self.indexable[before..].iter().filter(|term| !term.kind.is_value()).count();
        }
    }

    /// All candidates that use a single access, costed with default selectivities.
    pub(super) fn single_accesses(&mut self) -> Vec<Candidate> {
        let requirements = self.requirements;
        if let Some(RelationPath::Links { index }) = requirements.via {
            let reverse = requirements.order.ids == Direction::Descending;
            let links =
                Candidate::new(Access::Links { index, reverse }, Vec::new(), self.records * FIRST_EQUALITY_SELECTIVITY);
            return self.with_costs(vec![Candidate { ordered: requirements.order.by_id(), ..links }]);
        }
        if let Some(RelationPath::Computed { collection, field, branch }) = requirements.via {
            let catalog = self.planner.catalog;
            let holder = catalog.collection(collection).expect("a select is planned with its own catalog");
            let relation = holder.derived_field(field).and_then(|it| it.computed_relation()).expect("it is computed");
            let route = match requirements.order.is_by_place().then(|| ListOrder::of(catalog, holder, relation)) {
                Some(Ok(ListOrder::Places(route))) => Ok(route),
                _ => Route::of_branch(catalog, holder, relation, &relation.branches[branch]),
            };
            let access = Access::Route(Arc::new(route.expect("it was compiled when it was declared")));
            return self.with_costs(vec![Candidate::new(
                access,
                Vec::new(),
                self.records * FIRST_EQUALITY_SELECTIVITY,
            )]);
        }
        let indexes = self.collection.indexes.iter().filter(|index| index.ready);
        let mut candidates = Vec::new();
        indexes.for_each(|index| self.add_by_index(index, &mut candidates));
        if requirements.via.is_none() {
            candidates.extend(self.by_ids());
            let back = self.semi_join();
            self.sizes.extend(back.iter().map(|back| (back.used.clone(), back.rows)));
            candidates.extend(back);
            let reverse = requirements.order.ids == Direction::Descending;
            let scan = Candidate::new(Access::Documents { reverse }, Vec::new(), self.records);
            candidates.push(Candidate { ordered: requirements.order.by_id(), ..scan });
        }
        self.with_costs(candidates)
    }

    /// Probes the index ranges for their real sizes and recomputes the costs.
    pub(super) fn refine_estimates(&mut self, mut candidates: Vec<Candidate>) -> Vec<Candidate> {
        for candidate in &mut candidates {
            let Access::Index { index, elements, .. } = &candidate.access else { continue };
            let plain = |element: &Element| !matches!(element.bound, ElementBound::Parent | ElementBound::Selected(_));
            if elements.is_empty() || !elements.iter().all(plain) {
                continue;
            }
            let ranges = key_ranges(key::index(self.planner.database, *index), elements, None);
            let entries = match ranges.as_slice() {
                [range] if candidate.is_trigram => self.planner.statistics.listed_entries(range),
                _ => self.planner.statistics.entries(&ranges),
            };
            match entries {
                Some(EntryCount::Exactly(entries)) => candidate.rows = entries as f64,
                Some(EntryCount::MoreThan(entries)) => candidate.rows = candidate.rows.max(2.0 * entries as f64),
                None => match self.planner.statistics.sample(&ranges) {
                    Some(sample) => candidate.rows = cost::sampled_rows(candidate.rows, sample, self.records),
                    None => continue,
                },
            }
            self.sizes.push((candidate.used.clone(), candidate.rows));
        }
        self.with_costs(candidates)
    }

    pub(super) fn with_costs(&self, mut candidates: Vec<Candidate>) -> Vec<Candidate> {
        for candidate in &mut candidates {
            candidate.cost = self.cost(candidate);
        }
        candidates
    }

    pub(super) fn cost(&self, candidate: &Candidate) -> f64 {
        meter::charge((self.conjuncts.len() + self.indexable.len()) * (CONDITION_STEPS + self.sizes.len()));
        let left = self.conjuncts.iter().enumerate().filter(|(at, _)| !candidate.covered.contains(at));
        let left = ResidualWork {
            filters: candidate.covered.len() < self.conjuncts.len(),
            follows: left.into_iter().any(|(_, conjunct)| conjunct.follows_relations()),
            selectivity: self.selectivity(&candidate.covered),
        };
        cost::cost(candidate, &left, self.requirements)
    }

    /// See [`AccessPath::scans`].
    pub(super) fn scans(&self, candidate: &Candidate) -> bool {
        let is_bound = match &candidate.access {
            Access::Index { elements, .. } => elements.iter().any(|element| !element.bound.is_not_null()),
            Access::Documents { .. } => false,
            _ => true,
        };
        let is_filtered = || (0..self.conjuncts.len()).any(|at| !candidate.covered.contains(&at));
        // An order that an index serves stops early, unless a filter rejects too many records.
        !is_bound && (!candidate.ordered || self.requirements.filter.is_some() && is_filtered())
    }

    /// Completes a candidate with its residual filter.
    pub(super) fn access_path(&self, candidate: Candidate) -> AccessPath {
        let scans = self.scans(&candidate);
        let Candidate { access, covered, ordered, sorts_ties, rows, cost, .. } = candidate;
        let residual = self.residual(&covered);
        let full_filter = match &access {
            Access::Intersection(_) => self.residual(&[]),
            Access::Union { parts, .. } if parts.iter().any(|part| part.full_filter.is_some()) => self.residual(&[]),
            _ => None,
        };
        let collection = self.collection.id;
        AccessPath {
            collection,
            access,
            residual,
            full_filter,
            ordered,
            sorts_ties,
            scans,
            is_of_rule: false,
            rows,
            cost,
            is_speculative: false,
        }
    }

    fn subqueries(&self, conjunct: usize) -> SubqueryPlanner<'a> {
        SubqueryPlanner { planner: self.planner, is_of_rule: self.of_rules.contains(&conjunct) }
    }

    fn by_ids(&self) -> Option<Candidate> {
        let among = |(at, conjunct): (usize, &&Predicate)| match conjunct {
            Predicate::Id { ids, among: true } => Some((at, ids.clone())),
            _ => None,
        };
        let (at, ids) = self.conjuncts.iter().enumerate().find_map(among)?;
        let rows = ids.len() as f64;
        Some(Candidate { ordered: self.requirements.order.by_id(), ..Candidate::new(Access::Ids(ids), vec![at], rows) })
    }

    /// The cheapest semi-join, for a conjunct that needs some related record to match.
    fn semi_join(&self) -> Option<Candidate> {
        let filter = self.requirements.filter?;
        let candidate = |(at, conjunct): (usize, &&Predicate)| {
            let Predicate::Related(number) = conjunct else { return None };
            let relation = &filter.relations[*number];
            let (Condition::Quantified(Quantifier::Some, inner) | Condition::Matches(inner)) = &relation.condition
            else {
                return None;
            };
            let mut covered = vec![at];
            let relation_back = match relation.kind {
                RelationKind::Many { field, .. } | RelationKind::Unique { field, .. } => {
                    SemiJoinRelation::Reference(field)
                }
                RelationKind::Links { inverse, .. } => SemiJoinRelation::Links(inverse),
                RelationKind::Route(ref route) if self.can_return(route) => {
                    covered.retain(|_| route.has_exact_inverse());
                    SemiJoinRelation::Route(Arc::new(route.inverse(self.collection.id)))
                }
                RelationKind::Reference { .. } | RelationKind::Route(_) => return None,
            };
            let from = self.subqueries(at).plan(relation.target, inner);
            if from.scans {
                return None;
            }
            let (rows, startup_cost) = (from.rows * 2.0, from.cost);
            let access = Access::SemiJoin { relation: relation_back, from: Box::new(from) };
            let back = Candidate { startup_cost, used: vec![at], ..Candidate::new(access, covered, rows) };
            Some(Candidate { cost: self.cost(&back), ..back })
        };
        let candidates = self.conjuncts.iter().enumerate().take(self.own).filter_map(candidate);
        candidates.min_by(|one, other| one.cost.total_cmp(&other.cost))
    }

    /// Whether the indexes that lead back along a route are complete.
    fn can_return(&self, route: &Route) -> bool {
        route.reads().into_iter().all(|read| !matches!(read, Read::Hop(hop) if !hop.can_return(self.planner.catalog)))
    }

    /// An index-only access, if the index contains `fields` and guarantees the whole filter.
    pub(super) fn covering_candidate(&self, index: &Index, fields: &[FieldId]) -> Option<Candidate> {
        let whole_values = index.elements.iter().filter(|element| element.json.is_empty() && element.blind.is_none());
        let has = |field: &FieldId| whole_values.clone().any(|element| element.path == [*field]);
        if index.elements.iter().any(|element| element.each) || !fields.iter().all(has) {
            return None;
        }
        let KnownPrefix { elements, covered, used, rows, startup_cost, .. } = self.known_prefix(index)?;
        if self.residual(&covered).is_some() {
            return None;
        }
        let (rest, keys) = (Vec::new(), Vec::new());
        let access = Access::Index { index: index.id, unique: index.unique, elements, rest, keys, reverse: false };
        let cost = startup_cost + cost::aggregating(rows, index.elements.len());
        Some(Candidate { used, startup_cost, cost, ..Candidate::new(access, covered, rows) })
    }

    /// The bounds on an index's leading elements; `None` if the select has parents and the index is not keyed by them.
    pub(super) fn known_prefix(&self, index: &Index) -> Option<KnownPrefix> {
        let mut known = KnownPrefix {
            elements: Vec::new(),
            covered: Vec::new(),
            used: Vec::new(),
            rows: self.records,
            startup_cost: 0.0,
            ranges: 1,
        };
        let is_sorted_page = self.requirements.limit.is_some() && !self.requirements.order.by_id();
        for element in index.elements.iter().take_while(|element| element.kind.is_value()) {
            let Some((mut bound, term)) = self.bound(element, known.ranges) else { break };
            let implied = self.narrow_range(element, &mut bound, term);
            // Without the key of a blind index the records are read, which reports that it is missing.
            let Ok(encoder) = element.encoder() else { break };
            match &bound {
                ElementBound::Values(values) => known.ranges *= values.len().max(1),
                ElementBound::Selected(access_path) => known.startup_cost += access_path.cost,
                _ => {}
            }
            known.rows *= selectivity(&bound, known.elements.is_empty());
            if let Some(keys) = cost::listed_keys(&bound).filter(|_| self.planner.lists_are_keys && !is_sorted_page) {
                known.rows = known.rows.min(keys);
            }
            for term in term.into_iter().chain(implied) {
                let unknown = |known: &Vec<usize>| !known.contains(&term.conjunct);
                known.covered.extend((term.whole && unknown(&known.covered)).then_some(term.conjunct));
                known.used.extend(unknown(&known.used).then_some(term.conjunct));
            }
            let element = Element { encoder, bound };
            let last = !element.is_equal();
            known.elements.push(element);
            if last {
                break;
            }
        }
        if let Some(RelationPath::Reference { .. }) = self.requirements.via
            && !matches!(known.elements.first(), Some(Element { bound: ElementBound::Parent, .. }))
        {
            return None;
        }
        Some(known)
    }

    /// Adds the candidates for one index. One that merges several streams also gets an unordered variant.
    fn add_by_index(&self, index: &Index, candidates: &mut Vec<Candidate>) {
        if index.is_text() {
            return candidates.extend(self.text_candidates(index));
        }
        let Some(one) = self.index_candidate(index) else { return };
        if one.width != 1 {
            let mut gathered = Candidate { ordered: false, sorts_ties: false, width: 1, ..one.clone() };
            if let Access::Index { keys, reverse, .. } = &mut gathered.access {
                (*keys, *reverse) = (Vec::new(), false);
            }
            candidates.push(gathered);
        }
        candidates.push(one);
    }

    fn index_candidate(&self, index: &Index) -> Option<Candidate> {
        let KnownPrefix { elements, covered, used, mut rows, startup_cost, ranges } = self.known_prefix(index)?;
        // A multi-valued index has any number of entries for a record, so its list element must be bound.
        let each = index.elements.iter().position(|element| element.each);
        if each.is_some_and(|at| at >= elements.len()) {
            return None;
        }
        let full = index.unique && elements.len() == index.elements.len() && elements.iter().all(Element::is_equal);
        if full && !elements.iter().any(|element| matches!(element.bound, ElementBound::Selected(_))) {
            rows = ranges as f64;
        }
        let served = if each.is_some() { None } else { self.serves_order(index, &elements) };
        if elements.iter().all(|element| element.bound.is_not_null()) && served.is_none() {
            return None;
        }
        let fixed = elements.iter().take_while(|element| element.is_equal()).count();
        let rest = index.elements[fixed..].iter().map(|element| element.direction).collect();
        let ordered = served.is_some();
        let OrderMatch { reverse, keys, streams, sorts_ties } = served.unwrap_or(OrderMatch::NONE);
        let access = Access::Index { index: index.id, unique: index.unique, elements, rest, keys, reverse };
        Some(Candidate {
            used,
            startup_cost,
            ordered,
            sorts_ties,
            width: streams,
            ..Candidate::new(access, covered, rows)
        })
    }

    /// The bound of an element, and the predicate that it comes from.
    fn bound(&self, element: &IndexElement, ranges: usize) -> Option<(ElementBound, Option<&IndexablePredicate>)> {
        if let Some(RelationPath::Reference { field, .. }) = self.requirements.via
            && element.path == [field]
        {
            return Some((ElementBound::Parent, None));
        }
        let is_sorted_by =
            || self.requirements.order.keys.iter().any(|key| key.own_path().as_ref() == Some(&element.path));
        let preference = |term: &IndexablePredicate| match &term.bound {
            ElementBound::Values(values) => (ranges * values.len() <= RANGES_MAX).then_some(0),
            _ if element.blind.is_some() => None,
            // Leaving out the nulls pays only for a read in order, which would otherwise pass them all.
            bound if bound.is_not_null() => is_sorted_by().then_some(2),
            ElementBound::Range { .. } | ElementBound::Prefix(_) => Some(1),
            _ => Some(0),
        };
        let terms = self.indexable.iter().filter(|term| term.is_on(element));
        let (_, term) = terms.filter_map(|term| Some((preference(term)?, term))).min_by_key(|(rank, _)| *rank)?;
        Some((term.bound.clone(), Some(term)))
    }

    /// Narrows a range to those of the other conjuncts on its element, which are returned.
    fn narrow_range(
        &self,
        element: &IndexElement,
        bound: &mut ElementBound,
        own: Option<&IndexablePredicate>,
    ) -> Vec<&IndexablePredicate> {
        let mut implied = Vec::new();
        // Two conjuncts on a list may hold for different elements.
        let (ElementBound::Range { lower, upper }, false, []) = (bound, element.each, &element.json[..]) else {
            return implied;
        };
        for term in &self.indexable {
            if let ElementBound::Range { lower: from, upper: to } = &term.bound
                && term.is_on(element)
                && !own.is_some_and(|own| std::ptr::eq(own, term))
            {
                narrow_end(lower, from.as_ref(), Direction::Ascending);
                narrow_end(upper, to.as_ref(), Direction::Descending);
                implied.push(term);
            }
        }
        implied
    }

    /// The estimated selectivity of the residual filter.
    fn selectivity(&self, covered: &[usize]) -> f64 {
        let known = |conjunct: usize| self.sizes.iter().any(|(used, _)| *used == [conjunct]);
        let guesses = |term: &&IndexablePredicate| {
            term.kind.is_value() && !covered.contains(&term.conjunct) && !known(term.conjunct)
        };
        let guessed = self.indexable.iter().filter(guesses).map(|term| selectivity(&term.bound, true));
        let open = |used: &[usize]| used.iter().any(|conjunct| !covered.contains(conjunct));
        let sizes = self.sizes.iter().filter(|(used, _)| open(used)).map(|(_, rows)| rows / self.records);
        guessed.chain(sizes).fold(DEFAULT_SELECTIVITY, f64::min).max(1.0 / self.records)
    }

    fn residual(&self, covered: &[usize]) -> Option<Filter> {
        let filter = self.requirements.filter?;
        meter::charge(self.conjuncts.len() * covered.len());
        let mut uncovered = (0..self.conjuncts.len()).filter(|at| !covered.contains(at)).peekable();
        uncovered.peek()?;
        let left: Vec<Predicate> =
            uncovered.filter(|at| !self.of_rules.contains(at)).map(|at| self.conjuncts[at].clone()).collect();
        let relations =
            if left.iter().any(Predicate::follows_relations) { filter.relations.clone() } else { Vec::new() };
        let residual = Filter { root: Predicate::All(left), relations, ..*filter };
        meter::keep(residual.bytes());
        Some(residual)
    }
}
