//! Reads a select batch by batch, for a caller that may want all of it.
//!
//! Invariant: between batches only a position or the candidates' ids are held, never records.

use super::index_ids::CandidateIds;
use super::pieces::Pieces;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::query::planner::access_path::Access;
use crate::query::{Cursor, Outputs, SelectPlan};
use crate::view::Record;
use vivarium_storage::Version;

/// The size of the first batch, and the factor by which batches grow: many callers stop early.
const FIRST_BATCH: usize = 64;
const GROWTH: usize = 4;

/// A select and how far it has been read.
pub(crate) struct Batches {
    pub(crate) plan: SelectPlan,
    size: usize,
    state: State,
    is_new: bool,
}

enum State {
    /// Page after page of an ordered access path.
    Streaming,
    /// The plan's window, by a top-k sort.
    Window,
    /// The candidates of an unordered access path have to be collected.
    Gathering,
    /// The candidates have been collected, in descending order.
    Fetching(CandidateIds),
    /// As `Gathering`, but in pieces if the access path allows it.
    Dividing,
    Divided(Pieces),
    Ended,
}

impl Batches {
    /// All records of a plan from [`crate::query::Planner::plan_all`]: in its order only if its access path streams.
    pub(crate) fn all(plan: SelectPlan) -> Batches {
        let state = if plan.access_path.streams() { State::Streaming } else { State::Gathering };
        Batches { plan, size: FIRST_BATCH, state, is_new: true }
    }

    /// At least the window of a plan, in its order.
    pub(crate) fn window(plan: SelectPlan) -> Batches {
        // Each page would sort its run of ties again.
        let state = if plan.access_path.needs_no_sort() { State::Streaming } else { State::Window };
        Batches { size: plan.window.count.clamp(1, BATCH), plan, state, is_new: true }
    }

    /// Makes it go on page by page after its window. See `AccessPath::has_cheap_pages`.
    pub(crate) fn read_past_window(&mut self) {
        self.state = State::Streaming;
        self.plan.access_path.is_speculative = matches!(self.plan.access_path.access, Access::Index { .. });
    }

    /// Makes it return the first candidates of an unordered access path before it has collected all.
    pub(crate) fn read_in_pieces(&mut self) {
        if matches!(self.state, State::Gathering) {
            self.state = State::Dividing;
        }
    }

    /// Whether nothing has been read yet.
    pub(crate) fn is_new(&self) -> bool {
        self.is_new
    }

    /// Whether it is known that no records follow.
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, State::Ended)
    }

    /// The next records; `None` at the end. A batch may be empty even if more follow.
    pub(crate) async fn next(&mut self, reader: &mut Reader<'_>) -> Result<Option<Vec<Record>>, TransactionError> {
        let (size, is_first, plan) = (self.size, self.is_new, &mut self.plan);
        let outputs = Outputs { records: true, ..Outputs::default() };
        (self.size, self.is_new) = (BATCH.min(GROWTH * size), false);
        reader.check_deadline()?;
        Ok(Some(match &mut self.state {
            State::Ended => return Ok(None),
            // With own writes, records may share a unique key until a deferred constraint is checked.
            State::Streaming if is_first && plan.access_path.access.is_point_lookup() && !reader.view.has_writes() => {
                self.state = State::Ended;
                let ids = reader.all_candidate_ids(&plan.access_path).await?.ids;
                let records = reader.records(plan.access_path.collection, &ids).await?;
                reader.matching(plan.access_path.residual.as_ref(), records).await?
            }
            State::Streaming => {
                plan.window.count = size;
                let read_before = reader.view.rows_read();
                let records = reader.root_page(plan, outputs).await?.records;
                if plan.access_path.is_speculative {
                    // Half of the reads are index entries, which a plain scan does not need.
                    reader.view.count_as_speculative(read_before.midpoint(reader.view.rows_read()));
                }
                if records.len() < size {
                    self.state = State::Ended;
                } else {
                    let position = reader.sort_keys(&plan.order, &records[size - 1..]).await?.concat();
                    plan.window.after =
                        Some(Cursor { version: Version(0), signature: None, position, carried: Vec::new() });
                }
                records
            }
            State::Window => {
                self.state = State::Ended;
                reader.root_page(plan, outputs).await?.records
            }
            State::Dividing => {
                self.state =
                    Box::pin(Pieces::of(reader, &plan.access_path)).await?.map_or(State::Gathering, State::Divided);
                Vec::new()
            }
            State::Divided(pieces) => {
                return Box::pin(pieces.next(reader, plan.access_path.residual.as_ref(), size)).await;
            }
            State::Gathering => {
                let mut candidates = reader.all_candidate_ids(&plan.access_path).await?;
                candidates.ids.reverse();
                self.state = State::Fetching(candidates);
                Vec::new()
            }
            State::Fetching(CandidateIds { ids, .. }) if ids.is_empty() => return Ok(None),
            State::Fetching(CandidateIds { ids, complete }) => {
                let batch: Vec<_> = ids.drain(ids.len().saturating_sub(size)..).rev().collect();
                let records = reader.records(plan.access_path.collection, &batch).await?;
                reader.matching(plan.access_path.remaining_filter(*complete), records).await?
            }
        }))
    }
}
