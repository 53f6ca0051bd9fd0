//! The first records of each group. They are chosen in the pass that aggregates them, and only their ids are kept.

use super::Reader;
use super::groups::Aggregator;
use crate::TransactionError;
use crate::view::Record;
use std::collections::BinaryHeap;
use vivarium_storage::DocumentId;

/// The least sort keys of a group so far, each with its record.
#[derive(Clone, Default)]
pub(super) struct Leaders(BinaryHeap<(Vec<u8>, DocumentId)>);

impl Leaders {
    /// Keeps a record if it is among the `first`, and adjusts the bytes that all leaders take.
    fn offer(&mut self, (key, id): (Vec<u8>, DocumentId), first: usize, bytes: &mut usize) {
        let size = |key: &Vec<u8>| size_of::<(Vec<u8>, DocumentId)>() + key.capacity();
        *bytes += size(&key);
        self.0.push((key, id));
        if self.0.len() > first
            && let Some((last, _)) = self.0.pop()
        {
            *bytes -= size(&last);
        }
    }

    /// The records, in order.
    pub(super) fn into_ids(self) -> Vec<DocumentId> {
        self.0.into_sorted_vec().into_iter().map(|(_, id)| id).collect()
    }
}

impl Reader<'_> {
    /// Ranks the records that the aggregators were fed since the last call. Each list has those of one aggregate.
    pub(super) async fn rank_nodes(&mut self, aggregates: &mut [Vec<Aggregator<'_>>]) -> Result<(), TransactionError> {
        let mut bytes = 0;
        for aggregators in aggregates {
            let nodes = aggregators.first().map(|first| first.bound).map_or(&[][..], |plan| plan.nodes());
            if nodes.is_empty() {
                continue;
            }
            let (mut places, mut records): (Vec<(usize, usize)>, Vec<Record>) = (Vec::new(), Vec::new());
            for (parent, aggregator) in aggregators.iter_mut().enumerate() {
                for (group, record) in aggregator.unranked.drain(..) {
                    places.push((parent, group));
                    records.push(record);
                }
            }
            for (nth, wanted) in nodes.iter().enumerate() {
                let keys = Box::pin(self.sort_keys(&wanted.order, &records)).await?;
                for ((key, record), (parent, group)) in keys.into_iter().zip(&records).zip(&places) {
                    let Aggregator { groups, leader_bytes, .. } = &mut aggregators[*parent];
                    groups[*group].leaders[nth].offer((key, record.id), wanted.first, leader_bytes);
                }
            }
            bytes += aggregators.iter().map(|aggregator| aggregator.leader_bytes).sum::<usize>();
        }
        Ok(self.memory.check(bytes)?)
    }
}
