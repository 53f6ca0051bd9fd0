//! Candidates that combine several accesses: index intersections and unions.

use super::access_path::{Access, AccessPath, ElementBound};
use super::candidate::{Candidate, PathEnumerator};
use super::cost;
use super::filter_to_index_range::conjuncts;
use super::optimizer::cheapest;
use crate::filter::Predicate;

/// Maximum accesses in an intersection: another one usually costs more than it saves.
const PARTS_MAX: usize = 4;
/// Maximum branches of one `or` in a union, each with its own access.
const BRANCHES_MAX: usize = 16;
/// The most `or` conjuncts that are considered for a union. The others stay in the residual filter.
const UNIONS_MAX: usize = 4;
/// The most records that the pages of a merge's branches hold. Beyond that, a top-k sort is used.
const MERGED_MAX: usize = 20_000;

impl<'a> PathEnumerator<'a> {
    /// Intersects accesses over disjoint conjuncts, as long as each saves more fetches than it costs.
    pub(super) fn intersection(&self, candidates: &[Candidate]) -> Option<Candidate> {
        let meets = |candidate: &&Candidate| {
            matches!(candidate.access, Access::Index { .. } | Access::SemiJoin { .. }) && !candidate.used.is_empty()
        };
        let mut parts: Vec<&Candidate> = candidates.iter().filter(meets).collect();
        parts.sort_by(|one, other| cost::gathering(one).total_cmp(&cost::gathering(other)));
        let (first, others) = parts.split_first()?;
        let follows = self.conjuncts.iter().any(|conjunct| conjunct.follows_relations());
        let mut whole = Candidate { startup_cost: cost::gathering(first), ..(*first).clone() };
        let mut chosen = vec![*first];
        for other in others {
            if chosen.len() == PARTS_MAX {
                break;
            }
            let is_further_trigram = other.is_trigram && chosen.iter().any(|part| part.is_trigram);
            if !is_further_trigram && other.used.iter().any(|conjunct| whole.used.contains(conjunct)) {
                continue;
            }
            let narrowed = whole.rows * (other.rows / self.records).min(1.0);
            let price = if is_further_trigram { cost::narrowing(other, whole.rows) } else { cost::gathering(other) };
            if price < cost::fetching(whole.rows - narrowed, follows) {
                whole.rows = narrowed;
                whole.startup_cost += price;
                whole.covered.extend(&other.covered);
                // Trigrams of one index share its leading elements.
                whole.covered.sort_unstable();
                whole.covered.dedup();
                whole.used.extend(&other.used);
                chosen.push(other);
            }
        }
        if chosen.len() < 2 {
            return None;
        }
        let parts =
            chosen.into_iter().map(|part| ids_only(self.access_path(part.clone()), cost::gathering(part))).collect();
        whole.access = Access::Intersection(parts);
        whole.ordered = self.requirements.order.by_id();
        whole.sorts_ties = false;
        whole.width = 1;
        whole.cost = self.cost(&whole);
        Some(whole)
    }

    /// For each `or`: a union of one access per branch, and a merge if some branch can be read in order.
    pub(super) fn unions(&self) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        let alternatives = |(at, conjunct): (usize, &&'a Predicate)| match conjunct {
            Predicate::Any(branches) => Some((at, branches.as_slice())),
            _ => None,
        };
        for (at, branches) in self.conjuncts.iter().enumerate().filter_map(alternatives).take(UNIONS_MAX) {
            let branches = disjuncts(branches);
            if branches.is_empty() || branches.len() > BRANCHES_MAX {
                continue;
            }
            let (mut gathered, mut merged) = (Some(Vec::new()), Some(Vec::new()));
            for branch in branches {
                let branch = Branch::of(self, at, branch);
                gathered = gathered.zip(branch.gathered()).map(pushed);
                merged = merged.zip(branch.sorted()).map(pushed);
            }
            candidates.extend(gathered.map(|parts| self.union(at, parts)));
            let limit = self.requirements.limit.filter(|_| !self.requirements.counted);
            let stops = |parts: &Vec<AccessPath>| {
                limit.is_some_and(|limit| parts.len().saturating_mul(limit) <= MERGED_MAX)
                    && parts.iter().any(AccessPath::streams)
            };
            candidates.extend(merged.filter(stops).map(|parts| self.merge(at, parts)));
        }
        candidates
    }

    fn union(&self, at: usize, parts: Vec<(AccessPath, f64)>) -> Candidate {
        let startup_cost = parts.iter().map(|(_, gathering)| gathering).sum();
        let rows = parts.iter().map(|(part, _)| part.rows).sum();
        let whole = parts.iter().all(|(part, _)| part.residual.is_none());
        let parts = parts.into_iter().map(|(part, gathering)| ids_only(part, gathering)).collect();
        let access = Access::Union { parts, merged: false };
        // Unless each part guarantees its branch and all other conjuncts, the whole filter is applied again.
        let covered = if whole { (0..self.conjuncts.len()).collect() } else { Vec::new() };
        let union = Candidate { startup_cost, ..Candidate::new(access, covered, rows) };
        let union = Candidate { used: vec![at], ordered: self.requirements.order.by_id(), ..union };
        Candidate { cost: self.cost(&union), ..union }
    }

    fn merge(&self, at: usize, parts: Vec<AccessPath>) -> Candidate {
        let rows = parts.iter().map(|part| part.rows).sum();
        let sorts_ties = parts.iter().any(|part| part.sorts_ties);
        let access = Access::Union { parts, merged: true };
        let merge = Candidate { used: vec![at], ordered: true, sorts_ties, ..Candidate::new(access, Vec::new(), rows) };
        Candidate { cost: self.cost(&merge), ..merge }
    }
}

/// One branch of an `or`, together with the other conjuncts.
struct Branch<'a> {
    enumerator: PathEnumerator<'a>,
    candidates: Vec<Candidate>,
}

impl<'a> Branch<'a> {
    fn of(whole: &PathEnumerator<'a>, at: usize, branch: &'a Predicate) -> Branch<'a> {
        let mut all = conjuncts(branch);
        let own = all.len();
        let beside = whole.conjuncts.iter().enumerate().filter(|(other, _)| *other != at);
        let origins = std::iter::repeat_n(at, own).chain(beside.clone().map(|(other, _)| other));
        let of_rules =
            origins.enumerate().filter(|(_, origin)| whole.of_rules.contains(origin)).map(|(at, _)| at).collect();
        all.extend(beside.map(|(_, conjunct)| *conjunct));
        let (planner, collection, requirements) = (whole.planner, whole.collection, whole.requirements);
        let (indexable, records, sizes) = (Vec::new(), whole.records, Vec::new());
        let mut enumerator = PathEnumerator {
            planner,
            collection,
            requirements,
            conjuncts: all,
            of_rules,
            own,
            indexable,
            records,
            sizes,
        };
        enumerator.extract_predicates();
        // Subqueries of the other conjuncts are not repeated for each branch.
        let plain = whole
            .indexable
            .iter()
            .filter(|term| term.conjunct != at && !matches!(term.bound, ElementBound::Selected(_)));
        enumerator.indexable.extend(plain.cloned().map(|mut term| {
            term.conjunct = own + if term.conjunct < at { term.conjunct } else { term.conjunct - 1 };
            term
        }));
        let candidates = enumerator.single_accesses();
        let mut candidates = enumerator.refine_estimates(candidates);
        candidates.extend(enumerator.intersection(&candidates));
        candidates.retain(|candidate| candidate.used.iter().any(|conjunct| *conjunct < own));
        Branch { enumerator, candidates }
    }

    /// The cheapest access in any order, and the cost of collecting its ids.
    fn gathered(&self) -> Option<(AccessPath, f64)> {
        let price = |candidate: &Candidate| cost::gathering(candidate) + cost::fetching(candidate.rows, false);
        let cheapest = self.candidates.iter().min_by(|one, other| price(one).total_cmp(&price(other)))?;
        Some((self.enumerator.access_path(cheapest.clone()), cost::gathering(cheapest)))
    }

    /// The cheapest access to a page: in the requested order, or else from indexes that serve the branch.
    fn sorted(&self) -> Option<AccessPath> {
        let at = cheapest(&self.candidates, Candidate::streams).or_else(|| cheapest(&self.candidates, |_| true))?;
        let path = self.enumerator.access_path(self.candidates[at].clone());
        (path.streams() || !path.has_scan()).then_some(path)
    }
}

/// An input that only supplies ids. Filtering and sorting happen after the inputs are combined.
fn ids_only(part: AccessPath, gathering: f64) -> AccessPath {
    AccessPath { residual: None, ordered: false, sorts_ties: false, cost: gathering, ..part }
}

/// The disjuncts: at least one must hold.
fn disjuncts(branches: &[Predicate]) -> Vec<&Predicate> {
    let mut all = Vec::with_capacity(branches.len());
    for branch in branches {
        match branch {
            Predicate::Any(inner) => all.extend(disjuncts(inner)),
            other => all.push(other),
        }
    }
    all
}

fn pushed<T>((mut all, one): (Vec<T>, T)) -> Vec<T> {
    all.push(one);
    all
}
