//! Whether a route leads to some record that passes a test, without listing the records of each start.
//!
//! The question is asked leg by leg, once for each distinct record on the way. Along a `reach`, each record inherits the
//! answers of the records one step further, so a rule that is inherited down a tree reads every record once.

use super::filter_match::ascending;
use super::follow::Starts;
use super::gate::Evaluation;
use super::memo::{Remembered, Subject};
use super::{Verdict, View};
use crate::TransactionError;
use crate::filter::{Filter, Leg, Reach, Serial};
use vivarium_storage::DocumentId;

/// The test of the records at the end of a route.
#[derive(Clone, Copy)]
pub(super) struct EndTest<'t> {
    /// Identifies the route and the test.
    pub(super) serial: Serial,
    /// `None` if every record passes.
    pub(super) filter: Option<&'t Filter>,
    /// Whether the records pass that match the filter, or the others.
    pub(super) wanted: bool,
}

/// What a `reach` finds from one record, which is included.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Reachable {
    passing: Witnesses,
    undecided: Witnesses,
    /// A step depends on a value that cannot be computed.
    is_uncertain: bool,
}

/// As much of a set of records as tells whether it has another record than a given one.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Witnesses {
    #[default]
    Nobody,
    One(DocumentId),
    Several,
}

impl Remembered for Reachable {}

impl View<'_> {
    /// The answer for each start. Boxed, because it recurs for each leg.
    pub(super) fn any_end<'f>(
        &'f mut self,
        test: EndTest<'f>,
        legs: &'f [Leg],
        starts: Starts<'f>,
    ) -> Evaluation<'f, Vec<Verdict>> {
        Box::pin(async move {
            match (legs, test.filter) {
                _ if starts.ids.is_empty() => Ok(Vec::new()),
                ([], None) => Ok(vec![Verdict::Yes; starts.ids.len()]),
                ([], Some(filter)) => {
                    let verdicts = self.test_starts(filter, starts).await?;
                    Ok(verdicts.into_iter().map(|verdict| verdict.is(test.wanted)).collect())
                }
                ([Leg::Reach(reach), ..], _)
                    if reach.least <= 1 && reach.most.is_none() && starts.unwritten().is_none() =>
                {
                    Box::pin(self.any_within_reach(test, reach, legs, starts)).await
                }
                _ => {
                    let subject = Subject::Compiled { serial: test.serial, legs_left: legs.len() };
                    let recalled = self.recall::<Verdict>(subject, starts);
                    let verdicts = Box::pin(self.any_beyond_leg(test, legs, recalled.missing())).await?;
                    self.complete(recalled, verdicts).await
                }
            }
        })
    }

    /// Follows the first leg, and asks about the others from where it ends.
    async fn any_beyond_leg(
        &mut self,
        test: EndTest<'_>,
        legs: &[Leg],
        starts: Starts<'_>,
    ) -> Result<Vec<Verdict>, TransactionError> {
        let mut ends = self.follow_legs(&legs[..1], starts).await?;
        let mut of_unwritten = Verdict::No;
        if ends.take_unwritten(starts) {
            of_unwritten = self.any_end(test, &legs[1..], starts).await?[0];
        }
        let frontier = ascending(ends.lists.concat());
        let further = self.any_end(test, &legs[1..], Starts::of(&frontier)).await?;
        let mut verdicts = Vec::with_capacity(starts.ids.len());
        for (ids, is_uncertain) in ends.lists.iter().zip(ends.is_uncertain) {
            let of_ends = ids.iter().map(|id| further[frontier.partition_point(|other| other < id)]);
            let verdict = Verdict::any(of_ends).max(of_unwritten);
            verdicts.push(if is_uncertain { doubted(verdict, &legs[0]) } else { verdict });
        }
        Ok(verdicts)
    }

    /// As [`View::any_beyond_leg`], for a first leg that is `reach`, and has all records at any distance from 0 or 1 on.
    async fn any_within_reach(
        &mut self,
        test: EndTest<'_>,
        reach: &Reach,
        legs: &[Leg],
        starts: Starts<'_>,
    ) -> Result<Vec<Verdict>, TransactionError> {
        let subject = Subject::Compiled { serial: test.serial, legs_left: legs.len() };
        let recalled = self.recall::<Reachable>(subject, starts);
        let graph = self.explore_unknown(reach, recalled.missing(), subject).await?;
        let mut found = vec![Reachable::default(); graph.ids.len()];
        let mut is_known = vec![false; graph.ids.len()];
        for (node, known) in &graph.known {
            found[*node] = *known;
            is_known[*node] = true;
        }
        let nodes = Vec::from_iter((0..graph.ids.len()).filter(|node| !is_known[*node]));
        let ids = Vec::from_iter(nodes.iter().map(|node| graph.ids[*node]));
        let tested = ascending(ids.clone());
        let verdicts = self.any_end(test, &legs[1..], Starts::of(&tested)).await?;
        for (node, id) in nodes.iter().zip(&ids) {
            let verdict = verdicts[tested.partition_point(|other| other < id)];
            found[*node] = Reachable { is_uncertain: graph.is_uncertain(*node), ..Reachable::only(*id, verdict) };
        }
        self.compute(|| graph.pass_back(&mut found, Reachable::union))?;
        let results = Vec::from_iter(nodes.iter().map(|node| found[*node]));
        self.remember(subject, &ids, &results).await?;

        found.truncate(recalled.missing().ids.len());
        let mut verdicts = Vec::with_capacity(starts.ids.len());
        for (reachable, id) in recalled.merged(found).into_iter().zip(starts.ids) {
            let verdict = reachable.verdict((reach.least == 1).then_some(*id));
            verdicts.push(if reachable.is_uncertain { doubted(verdict, &legs[0]) } else { verdict });
        }
        Ok(verdicts)
    }
}

impl Reachable {
    fn only(id: DocumentId, verdict: Verdict) -> Reachable {
        match verdict {
            Verdict::No => Reachable::default(),
            Verdict::Undecided => Reachable { undecided: Witnesses::One(id), ..Reachable::default() },
            Verdict::Yes => Reachable { passing: Witnesses::One(id), ..Reachable::default() },
        }
    }

    fn union(self, other: Reachable) -> Reachable {
        Reachable {
            passing: self.passing.union(other.passing),
            undecided: self.undecided.union(other.undecided),
            is_uncertain: self.is_uncertain || other.is_uncertain,
        }
    }

    /// Whether a record other than `excluded` passes.
    fn verdict(self, excluded: Option<DocumentId>) -> Verdict {
        if self.passing.has_other_than(excluded) {
            Verdict::Yes
        } else if self.undecided.has_other_than(excluded) {
            Verdict::Undecided
        } else {
            Verdict::No
        }
    }
}

impl Witnesses {
    fn union(self, other: Witnesses) -> Witnesses {
        match (self, other) {
            (Witnesses::Nobody, only) | (only, Witnesses::Nobody) => only,
            _ if self == other => self,
            _ => Witnesses::Several,
        }
    }

    fn has_other_than(self, excluded: Option<DocumentId>) -> bool {
        match self {
            Witnesses::Nobody => false,
            Witnesses::One(id) => Some(id) != excluded,
            Witnesses::Several => true,
        }
    }
}

/// The verdict on the ends of a leg that depends on a value that cannot be computed. Such a leg may lack records. If
/// it chooses among records, it may also have the wrong ones.
fn doubted(verdict: Verdict, leg: &Leg) -> Verdict {
    if leg.has_exact_inverse() { verdict.max(Verdict::Undecided) } else { Verdict::Undecided }
}
