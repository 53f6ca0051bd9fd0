//! `reach`: a breadth-first search. The records within reach of all starts are read once, level by level, and each
//! start is then searched in memory.

use super::any_end::Reachable;
use super::filter_match::ascending;
use super::follow::Starts;
use super::held::ID_STEPS;
use super::memo::Subject;
use super::{Verdict, View};
use crate::catalog::AccessOperation;
use crate::filter::{Filter, Leg, Reach, Route};
use crate::{ApiError, Code, TransactionError};
use std::collections::{BTreeSet, HashMap, VecDeque};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DocumentId, meter};

/// The most records that one search may meet, apart from its start.
const REACHED_MAX: usize = 100_000;
/// A record in a graph takes as much memory as so many ids.
const NODE_IDS: usize = 6;

/// For each start: the records that it leads to, ascending, each with its distance.
pub(crate) type Reached = Vec<Vec<(DocumentId, u32)>>;

/// The records within reach, numbered as they were met. The starts come first.
pub(super) struct Graph {
    pub(super) ids: Vec<DocumentId>,
    /// Where one step leads. Records at the greatest distance have no entry.
    next: Vec<Vec<usize>>,
    /// The records whose step depends on a value that cannot be computed.
    uncertain: BTreeSet<usize>,
    /// The records where the search has stopped, because it is remembered what lies beyond them.
    pub(super) known: Vec<(usize, Reachable)>,
}

impl View<'_> {
    /// As [`View::follow`], with the depth of each record if the route is a `reach`, and otherwise 0.
    pub(crate) async fn follow_with_depths(
        &mut self,
        route: &Route,
        parents: &[DocumentId],
    ) -> Result<Reached, TransactionError> {
        let ([Leg::Reach(reach)], filter) = route.split_filter() else {
            let lists = self.follow(route, parents).await?;
            return Ok(lists.into_iter().map(|ids| ids.into_iter().map(|id| (id, 0)).collect()).collect());
        };
        let (mut reached, _) = self.reach(reach, Starts::of(parents)).await?;
        if let Some(filter) = filter {
            self.retain_matching(filter, &mut reached).await?;
        }
        Ok(reached)
    }

    /// Drops the records that do not match.
    pub(crate) async fn retain_matching(
        &mut self,
        filter: &Filter,
        reached: &mut Reached,
    ) -> Result<(), TransactionError> {
        let ids = ascending(reached.iter().flatten().map(|(id, _)| *id).collect());
        let verdicts = self.test_starts(filter, Starts::of(&ids)).await?;
        for found in reached {
            found.retain(|(id, _)| verdicts[ids.partition_point(|other| other < id)] == Verdict::Yes);
        }
        Ok(())
    }

    /// The records of each start, and whether they depend on a value that cannot be computed.
    pub(super) async fn reach(
        &mut self,
        reach: &Reach,
        starts: Starts<'_>,
    ) -> Result<(Reached, Vec<bool>), TransactionError> {
        let most = starts.ids.len().saturating_mul(REACHED_MAX + 1);
        let passes_hidden = mutant("reach-passes-hidden-record");
        let graph = self.unless_mutant(passes_hidden).explore(reach, starts, most, None).await?;
        // The last start that has met each record.
        let mut met_by = vec![usize::MAX; graph.ids.len()];
        let mut reached = Vec::with_capacity(starts.ids.len());
        let mut is_uncertain = Vec::with_capacity(starts.ids.len());
        let mut held = 0;
        for start in 0..starts.ids.len() {
            let met = self.compute(|| graph.search(start, reach.most, &mut met_by))?;
            if met.len() > REACHED_MAX + 1 {
                return Err(too_many().into());
            }
            self.hold_ids(&mut held, 2 * met.len()).await?;
            is_uncertain.push(met.iter().any(|(node, depth)| graph.is_uncertain(*node) && reach.most != Some(*depth)));
            let within = met.into_iter().filter(|(_, depth)| *depth >= reach.least);
            let mut found = Vec::from_iter(within.map(|(node, depth)| (graph.ids[node], depth)));
            found.sort_unstable();
            reached.push(found);
        }
        if passes_hidden {
            let visible = self.permitted(reach.step.target, AccessOperation::Read, graph.ids).await?;
            reached.iter_mut().for_each(|found| found.retain(|(id, _)| visible.binary_search(id).is_ok()));
        }
        Ok((reached, is_uncertain))
    }

    /// Reads the graph up to the records that have a result for `subject`. The starts have none.
    pub(super) async fn explore_unknown(
        &mut self,
        reach: &Reach,
        starts: Starts<'_>,
        subject: Subject,
    ) -> Result<Graph, TransactionError> {
        self.explore(reach, starts, usize::MAX, Some(subject)).await
    }

    /// The records that are within reach of any of these, ascending. A lower bound above 1 counts as 1.
    pub(super) async fn reach_from_any(
        &mut self,
        reach: &Reach,
        ids: &[DocumentId],
    ) -> Result<Vec<DocumentId>, TransactionError> {
        let graph = self.explore(reach, Starts::of(ids), usize::MAX, None).await?;
        let is_returned_to = match reach.least {
            0 => vec![true; ids.len()],
            _ => self.compute(|| graph.reached_from_another(ids.len(), reach.most))?,
        };
        let found = graph.ids.iter().enumerate().filter(|(at, _)| is_returned_to.get(*at) != Some(&false));
        Ok(ascending(found.map(|(_, id)| *id).collect()))
    }

    /// Reads the graph, which may have `nodes_max` records.
    async fn explore(
        &mut self,
        reach: &Reach,
        starts: Starts<'_>,
        nodes_max: usize,
        stops_at: Option<Subject>,
    ) -> Result<Graph, TransactionError> {
        let mut graph =
            Graph { ids: starts.ids.to_vec(), next: Vec::new(), uncertain: BTreeSet::new(), known: Vec::new() };
        let mut numbers: HashMap<DocumentId, usize> = starts.ids.iter().copied().zip(0..).collect();
        let mut held = 0;
        let mut depth = 0;
        while graph.next.len() < graph.ids.len() && reach.most.is_none_or(|most| depth < most) {
            let mut frontier = graph.ids[graph.next.len()..].to_vec();
            frontier.sort_unstable();
            if let Some(subject) = stops_at
                && depth > 0
            {
                let recalled = self.recall::<Reachable>(subject, Starts::of(&frontier));
                let known = frontier.iter().zip(&recalled.known);
                graph.known.extend(known.filter_map(|(id, known)| Some((numbers[id], (*known)?))));
                frontier = recalled.missing().ids.to_vec();
            }
            let level = if depth == 0 { starts } else { Starts::of(&frontier) };
            let ends = self.follow_legs(&reach.step.legs, level).await?;
            let uncertain = frontier.iter().zip(ends.is_uncertain).filter(|(_, is_uncertain)| *is_uncertain);
            graph.uncertain.extend(uncertain.map(|(id, _)| numbers[id]));
            let known = graph.ids.len();
            graph.next.resize(known, Vec::new());
            let mut edges = 0;
            for (id, targets) in frontier.iter().zip(ends.lists).filter(|(_, targets)| !targets.is_empty()) {
                edges += targets.len();
                let node = numbers[id];
                for target in targets {
                    let number = *numbers.entry(target).or_insert(graph.ids.len());
                    if number == graph.ids.len() {
                        graph.ids.push(target);
                    }
                    graph.next[node].push(number);
                }
            }
            if graph.ids.len() > nodes_max {
                return Err(too_many().into());
            }
            self.hold_ids(&mut held, edges + NODE_IDS * (graph.ids.len() - known)).await?;
            depth += 1;
        }
        Ok(graph)
    }
}

impl Graph {
    pub(super) fn is_uncertain(&self, node: usize) -> bool {
        self.uncertain.contains(&node)
    }

    /// Unites the value of each record with the values of all records that it leads to. A value may grow only a few
    /// times, which bounds the work.
    pub(super) fn pass_back<T: Copy + PartialEq>(&self, values: &mut [T], union: fn(T, T) -> T) {
        let mut previous = vec![Vec::<usize>::new(); self.ids.len()];
        for node in 0..self.next.len() {
            self.next_of(node).iter().for_each(|next| previous[*next].push(node));
        }
        let mut changed = Vec::from_iter(0..self.ids.len());
        while let Some(node) = changed.pop() {
            meter::charge((previous[node].len() + 1) * ID_STEPS);
            for earlier in &previous[node] {
                let united = union(values[*earlier], values[node]);
                if united != values[*earlier] {
                    values[*earlier] = united;
                    changed.push(*earlier);
                }
            }
        }
    }

    fn next_of(&self, node: usize) -> &[usize] {
        let next = self.next.get(node).map_or(&[][..], Vec::as_slice);
        meter::charge((next.len() + 1) * ID_STEPS);
        next
    }

    /// The records within reach of one start, itself included, with their distances.
    fn search(&self, start: usize, most: Option<u32>, met_by: &mut [usize]) -> Vec<(usize, u32)> {
        let mut met = vec![(start, 0)];
        met_by[start] = start;
        let mut at = 0;
        while let Some((node, depth)) = met.get(at).copied().filter(|(_, depth)| most.is_none_or(|most| *depth < most))
        {
            for next in self.next_of(node) {
                if std::mem::replace(&mut met_by[*next], start) != start {
                    met.push((*next, depth + 1));
                }
            }
            at += 1;
        }
        met
    }

    /// For each start, whether another start leads to it. Each record passes on the two nearest starts, of which one
    /// differs from any given start.
    fn reached_from_another(&self, starts: usize, most: Option<u32>) -> Vec<bool> {
        let mut nearest: Vec<[Option<usize>; 2]> = vec![[None; 2]; self.ids.len()];
        let mut ahead = VecDeque::from_iter((0..starts).map(|start| (start, start, 0_u32)));
        (0..starts).for_each(|start| nearest[start][0] = Some(start));
        while let Some((node, start, depth)) = ahead.pop_front().filter(|(.., depth)| most.is_none_or(|it| *depth < it))
        {
            for next in self.next_of(node) {
                let known = &mut nearest[*next];
                if known[0] != Some(start) && known[1].is_none() {
                    let free = usize::from(known[0].is_some());
                    known[free] = Some(start);
                    ahead.push_back((*next, start, depth + 1));
                }
            }
        }
        nearest[..starts].iter().map(|known| known[1].is_some()).collect()
    }
}

fn too_many() -> ApiError {
    let message = format!(
        "A relation that is computed with reach() leads from one record to more than {REACHED_MAX}: begin further down, \
         give reach() a maximum number of steps, or list the collection with a filter on the opposite relation."
    );
    ApiError::new(Code::QueryTooComplex, message).with("limit", REACHED_MAX)
}
