//! Reads a select batch by batch, for a caller that may want all of it.
//!
//! Invariant: between batches only a position or the candidates' ids are held, never records.

use super::fetch::Fetch;
use super::index_ids::CandidateIds;
use super::pieces::Pieces;
use super::{BATCH, Reader};
use crate::query::planner::access_path::Access;
use crate::query::{Cursor, Outputs, SelectPlan};
use crate::view::{Record, Tried};
use crate::{Code, TransactionError};
use vivarium_storage::Version;

/// The size of the first batch, and the factor by which batches grow: many callers stop early.
const FIRST_BATCH: usize = 64;
const GROWTH: usize = 4;

/// A select and how far it has been read.
pub(crate) struct Batches {
    pub(crate) plan: SelectPlan,
    size: usize,
    size_max: usize,
    state: State,
    is_new: bool,
    /// It walks along an index in place of a scan and a sort, so each page is an attempt.
    is_walk: bool,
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

impl State {
    fn for_all(plan: &SelectPlan) -> State {
        if plan.access_path.streams() { State::Streaming } else { State::Gathering }
    }
}

impl Batches {
    /// All records of a plan from [`crate::query::Planner::plan_all`]: in its order only if its access path streams.
    pub(crate) fn all(plan: SelectPlan) -> Batches {
        let state = State::for_all(&plan);
        Batches { plan, size: FIRST_BATCH, size_max: BATCH, state, is_new: true, is_walk: false }
    }

    /// At least the window of a plan, in its order.
    pub(crate) fn window(plan: SelectPlan) -> Batches {
        // Each page would sort its run of ties again.
        let state = if plan.access_path.needs_no_sort() { State::Streaming } else { State::Window };
        Batches { size: plan.window.count.clamp(1, BATCH), size_max: BATCH, plan, state, is_new: true, is_walk: false }
    }

    /// Makes it go on page by page after its window. See [`SelectPlan::has_cheap_pages`].
    pub(crate) fn read_past_window(&mut self) {
        self.state = State::Streaming;
        self.is_walk = matches!(self.plan.access_path.access, Access::Index { .. });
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
        (self.size, self.is_new) = (self.size_max.min(GROWTH * size), false);
        reader.check_deadline()?;
        Ok(Some(match &mut self.state {
            State::Ended => return Ok(None),
            // With own writes, records may share a unique key until a deferred constraint is checked.
            State::Streaming if is_first && plan.access_path.access.is_point_lookup() && !reader.view.has_writes() => {
                self.state = State::Ended;
                let candidates = reader.candidate_ids(&plan.access_path, usize::MAX).await?.without_cutoff();
                let mut fetch = Fetch::of_candidates(&plan.access_path, candidates);
                reader.fetch_matching(&mut fetch).await?.unwrap_or_default()
            }
            State::Streaming => self.next_page(reader, size).await?,
            State::Window => {
                self.state = State::Ended;
                reader.root_page(plan, outputs).await?.records
            }
            State::Dividing => {
                self.state = match Box::pin(try_pieces(reader, plan)).await? {
                    Tried::Done(pieces) => pieces.map_or(State::Gathering, State::Divided),
                    Tried::GaveUp => fall_back(plan),
                };
                Vec::new()
            }
            State::Divided(pieces) => {
                return Box::pin(pieces.next(reader, plan.access_path.residual.as_ref(), size)).await;
            }
            State::Gathering => {
                self.state = match reader.collect_ids(&plan.access_path, usize::MAX).await? {
                    Tried::Done(mut candidates) => {
                        candidates.ids.reverse();
                        State::Fetching(candidates)
                    }
                    Tried::GaveUp => fall_back(plan),
                };
                Vec::new()
            }
            State::Fetching(CandidateIds { ids, .. }) if ids.is_empty() => return Ok(None),
            State::Fetching(CandidateIds { ids, complete }) => {
                let path = &plan.access_path;
                reader.fetch_last(path.collection, ids, path.remaining_filter(*complete), size).await?
            }
        }))
    }

    /// The next page of an ordered access path. It is empty, and later ones are short, if its records are too large.
    async fn next_page(&mut self, reader: &mut Reader<'_>, size: usize) -> Result<Vec<Record>, TransactionError> {
        let plan = &mut self.plan;
        plan.window.count = size;
        let attempt = reader.view.attempt_if(self.is_walk);
        let records = match reader.root_page(plan, Outputs { records: true, ..Outputs::default() }).await {
            Err(TransactionError::Failed(failure)) if failure.code == Code::QueryTooComplex && size > 1 => {
                self.size = FIRST_BATCH.min(size.div_ceil(GROWTH));
                self.size_max = self.size;
                return Ok(Vec::new());
            }
            pages => pages?.records,
        };
        // The caller has taken the earlier pages in order, so no other path can take over from a walk.
        if let Some(attempt) = attempt {
            attempt.returning(records.len()).refund(&mut reader.view);
        }
        if records.len() < size {
            self.state = State::Ended;
        } else {
            let position = reader.sort_keys(&plan.order, &records[size - 1..]).await?.concat();
            plan.window.after = Some(Cursor { version: Version(0), signature: None, position, carried: Vec::new() });
        }
        Ok(records)
    }
}

/// As [`Pieces::of`]. The subqueries of a speculative path are an attempt.
async fn try_pieces(reader: &mut Reader<'_>, plan: &SelectPlan) -> Result<Tried<Option<Pieces>>, TransactionError> {
    let Some(attempt) = reader.view.attempt_if(plan.access_path.is_speculative) else { return Ok(Tried::GaveUp) };
    let pieces = Pieces::of(reader, &plan.access_path).await;
    attempt.finish(&mut reader.view, pieces.map(Tried::Done))
}

/// Begins again with the plan's next path.
fn fall_back(plan: &mut SelectPlan) -> State {
    plan.fall_back();
    State::for_all(plan)
}
