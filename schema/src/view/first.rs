//! Chooses the first record of a route in an order, for many starts at once.

use super::fold::Folded;
use super::follow::{Batch, Ends, Starts, pairs};
use super::gate::Evaluation;
use super::memo::{Remembered, Subject};
use super::{Record, View};
use crate::TransactionError;
use crate::filter::{Leg, Route, SortKey};
use vivarium_storage::{CollectionId, DocumentId, Value};

/// How the records at the end of a route are sorted.
#[derive(Clone, Copy)]
struct Ranking<'k> {
    target: CollectionId,
    keys: &'k [SortKey],
}

/// The first record of one start.
#[derive(Clone, Copy, Default)]
struct Choice {
    id: Option<DocumentId>,
    /// It is the unwritten start.
    is_unwritten: bool,
    /// A value that cannot be computed might have changed the choice.
    is_uncertain: bool,
}

/// What a record sorts by. A value that cannot be computed sorts as null.
#[derive(Clone, Default)]
pub(super) struct Position {
    pub(super) bytes: Vec<u8>,
    pub(super) is_uncertain: bool,
}

impl Remembered for Choice {}

impl View<'_> {
    pub(super) async fn first(
        &mut self,
        among: &Route,
        keys: &[SortKey],
        starts: Starts<'_>,
    ) -> Result<Ends, TransactionError> {
        if keys.is_empty() {
            return Ok(self.follow_in_order(&among.legs, starts).await?.into_first(starts));
        }
        let choices = self.choices(Ranking { target: among.target, keys }, &among.legs, starts).await?;
        Ok(Ends {
            lists: choices.iter().map(|choice| Vec::from_iter(choice.id)).collect(),
            is_uncertain: choices.iter().map(|choice| choice.is_uncertain).collect(),
            has_unwritten: choices.iter().any(|choice| choice.is_unwritten),
        })
    }

    /// Chooses once for each distinct record that a first step to one record leads to.
    fn choices<'f>(
        &'f mut self,
        ranking: Ranking<'f>,
        legs: &'f [Leg],
        starts: Starts<'f>,
    ) -> Evaluation<'f, Vec<Choice>> {
        Box::pin(async move {
            if let Some(step) = self.step_to_one(legs, starts).await? {
                let shared = self.choices(ranking, &legs[1..], step.next_starts(starts)).await?;
                let choice = |at: usize| {
                    let choice = step.place(at).map_or_else(Choice::default, |place| shared[place]);
                    Choice { is_uncertain: choice.is_uncertain || step.is_uncertain(at), ..choice }
                };
                return Ok((0..starts.ids.len()).map(choice).collect());
            }
            let subject = Subject::Compiled { serial: ranking.keys[0].fold.serial, legs_left: legs.len() };
            let recalled = self.recall::<Choice>(subject, starts);
            let chosen = self.choose(ranking, legs, recalled.missing()).await?;
            self.complete(recalled, chosen).await
        })
    }

    async fn choose(
        &mut self,
        ranking: Ranking<'_>,
        legs: &[Leg],
        starts: Starts<'_>,
    ) -> Result<Vec<Choice>, TransactionError> {
        let ends = self.follow_legs(legs, starts).await?;
        let unwritten = ends.unwritten(starts);
        let undecided = |is_uncertain: &bool| Choice { is_uncertain: *is_uncertain, ..Choice::default() };
        let mut choices = Vec::from_iter(ends.is_uncertain.iter().map(undecided));
        let mut best = vec![Vec::<u8>::new(); starts.ids.len()];
        let mut held = 0;
        let pairs = pairs(ends.lists);
        let mut rest = pairs.as_slice();
        while !rest.is_empty() {
            let Batch { pairs, records } = self.take_batch(ranking.target, &mut rest, unwritten).await?;
            let positions = self.positions(ranking.keys, &records).await?;
            let offer = |pair: usize| {
                let (id, start) = pairs[pair];
                let Ok(at) = records.binary_search_by_key(&id, |record| record.id) else { return 0 };
                choices[start].is_uncertain |= positions[at].is_uncertain;
                if choices[start].id.is_some() && positions[at].bytes >= best[start] {
                    return 0;
                }
                choices[start].id = Some(id);
                choices[start].is_unwritten = records[at].is_unwritten();
                let capacity = best[start].capacity();
                best[start].clone_from(&positions[at].bytes);
                best[start].capacity() - capacity
            };
            self.repeat_holding(pairs.len(), &mut held, offer).await?;
        }
        Ok(choices)
    }

    /// The position of each of the records, which ascend.
    pub(super) async fn positions(
        &mut self,
        keys: &[SortKey],
        records: &[Record],
    ) -> Result<Vec<Position>, TransactionError> {
        let ids = Vec::from_iter(records.iter().map(|record| record.id));
        let records = Vec::from_iter(records);
        let starts = Starts { ids: &ids, records: &records };
        let mut positions = vec![Position::default(); ids.len()];
        let mut held = 0;
        for key in keys {
            let summaries = self.fold(Folded::of(&key.fold), starts, &mut 0).await?;
            let holders = match &key.counted {
                Some(route) => Some(self.follow_legs(&route.legs, starts).await?.lists),
                None => None,
            };
            let append = |at: usize| {
                let summary = &summaries[at];
                let position = &mut positions[at];
                let length = position.bytes.len();
                position.is_uncertain |= summary.is_incomplete();
                match &holders {
                    _ if summary.is_incomplete() => key.encode(&Value::Null, &mut position.bytes),
                    Some(holders) if holders[at].is_empty() => key.encode(&Value::Null, &mut position.bytes),
                    Some(_) => key.encode(&Value::Int(summary.records()), &mut position.bytes),
                    None => key.encode(summary.tallies[0].only(), &mut position.bytes),
                }
                position.bytes.len() - length
            };
            self.repeat_holding(ids.len(), &mut held, append).await?;
        }
        Ok(positions)
    }
}
