//! The changes of one commit, for change streams and for a record's history.
//!
//! Each changed record is read just before the commit and at it. Filters, rules and selections see the whole database as of
//! the same version as the record.

use super::change_links::{LinkHistory, RelationWrites, Relinked};
use super::json::{JsonWriter, Null, Written};
use super::level::{Child, Resolver};
use super::weights::Weights;
use crate::catalog::{AccessOperation, ChangeKind};
use crate::filter::Filter;
use crate::plan::change::{ChangeField, ChangePlan};
use crate::plan::tree::{RecordPlan, Root, Selected};
use crate::query::Reader;
use crate::view::{ErasedRecords, Record};
use crate::{PathItem, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::{ChangeKind as WriteKind, CommitChanges};
use vivarium_storage::runtime::{self, mutant};
use vivarium_storage::{DocumentId, FieldId, Version};

/// What was read for a record's history.
#[derive(Debug, Default)]
pub(crate) struct HistoryLevel {
    /// Newest first. Each has one change.
    commits: Vec<CommitLevel>,
}

/// What a commit did to one collection.
#[derive(Clone, Copy)]
pub(crate) struct CommitWrites<'a> {
    pub(crate) commit: &'a CommitChanges,
    /// Records that it did not write, but for which it changed what a filter or a rule reads.
    pub(crate) concerned: &'a [DocumentId],
    pub(crate) links: &'a [RelationWrites],
}

/// The changes of a commit that are visible to the caller.
#[derive(Debug)]
struct CommitLevel {
    version: Version,
    changes: Vec<Change>,
    before: State,
    after: State,
    relinked: Relinked,
}

#[derive(Debug)]
struct Change {
    kind: ChangeKind,
    id: DocumentId,
    /// The record's positions in the two states.
    before: Option<usize>,
    after: Option<usize>,
}

/// The changed records at one version.
#[derive(Debug, Default)]
struct State {
    records: Vec<Record>,
    /// Their nested results, for each field of the plan.
    children: Vec<Vec<Child>>,
}

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Before,
    After,
}

/// The purpose of reading changes, which determines the rules that apply.
#[derive(Clone, Copy)]
pub(super) enum Purpose<'a> {
    Stream { filter: Option<&'a Filter>, kinds: &'a [ChangeKind] },
    History,
}

/// A record that the caller may see, and whether it matches the filter.
type Seen = Option<(Record, bool)>;

/// Appends a commit's changes to a stream's list, which has `written` elements so far.
pub(crate) async fn write_changes(
    resolver: &mut Resolver<'_>,
    root: &Selected<Root>,
    writes: CommitWrites<'_>,
    out: &mut JsonWriter<'_>,
    written: &mut usize,
) -> Result<(), TransactionError> {
    let Root::Changes(plan) = &root.kind else { unreachable!("a change stream has no other root field") };
    let bound = resolver.bound.changes(plan.slot);
    let purpose = Purpose::Stream { filter: bound.filter.as_ref(), kinds: &bound.kinds };
    resolver.bound.reset_count();
    let level = resolver.commit(plan, writes, purpose).await?;
    for change in &level.changes {
        out.answer.data.extend((*written > 0).then_some(b','));
        let failures = out.answer.failures.len();
        let write = || {
            out.change(plan, &level, change)?;
            out.check_size()?;
            if out.answer.failures.len() > failures {
                out.place(failures, &PathItem::Index(*written))?;
                out.place(failures, &PathItem::Name(root.key.to_string()))?;
            }
            Ok::<(), Null>(())
        };
        if resolver.reader.view.compute(write)?.is_err() {
            let refusal = out.refusal.take().expect("both records are nullable, so only a limit can fail a change");
            return Err(TransactionError::Failed(refusal));
        }
        *written += 1;
    }
    Ok(())
}

impl Resolver<'_> {
    /// Reads one page of a record's history. Changes that the caller may not see do not count.
    pub(super) async fn history(&mut self, plan: &ChangePlan) -> Result<HistoryLevel, TransactionError> {
        let (bound, mut level) = (self.bound.history(plan.slot), HistoryLevel::default());
        let Some(id) = self.reader.view.resolve(plan.collection, &bound.key).await? else { return Ok(level) };
        let LinkHistory { commits: linked, too_large } = Box::pin(self.link_history(plan, id)).await?;
        let mut through = bound.before.map_or(self.reader.view.version(), preceding);
        while level.commits.len() < bound.first {
            let wanted = bound.first - level.commits.len();
            let written = self.reader.view.versions(plan.collection, id, through, wanted).await?;
            // Before the last of a full batch, there may be more writes of the record.
            let oldest = written.last().filter(|_| written.len() == wanted).map(|commit| commit.version);
            let relinking = linked.range(oldest.unwrap_or_default()..=through).map(|(version, _)| *version);
            let mut commits =
                BTreeMap::from_iter(relinking.map(|version| (version, CommitChanges { version, changes: Vec::new() })));
            commits.extend(written.into_iter().map(|commit| (commit.version, commit)));
            for commit in commits.values().rev() {
                if level.commits.len() == bound.first {
                    break;
                }
                let links = linked.get(&commit.version).map_or(&[][..], Vec::as_slice);
                let found = self.commit(plan, CommitWrites { commit, concerned: &[], links }, Purpose::History).await?;
                level.commits.extend((!found.changes.is_empty()).then_some(found));
            }
            let Some(oldest) = oldest else { break };
            through = preceding(oldest);
        }
        self.bound.check_whole(plan.slot, [level.commits.len()])?;
        // Without a visible change, the record may be hidden.
        if let Some(error) = too_large.filter(|_| !level.commits.is_empty()) {
            return Err(error.into());
        }
        Ok(level)
    }

    async fn commit(
        &mut self,
        plan: &ChangePlan,
        writes: CommitWrites<'_>,
        purpose: Purpose<'_>,
    ) -> Result<CommitLevel, TransactionError> {
        let (version, collection) = (writes.commit.version, self.reader.view.collection(plan.collection));
        let earlier = if mutant("feed-reads-old-state-at-commit") { version } else { preceding(version) };
        let relinked = Box::pin(self.relinked(writes.links, version, purpose)).await?;
        let writes = writes.records(&relinked);
        let ids_unless = |absent| writes.iter().map(move |(id, write)| (*write != Some(absent)).then_some(*id));
        let filtered_at = if mutant("feed-filters-relations-after-commit") { version } else { earlier };
        let old = self.seen(plan, ids_unless(WriteKind::Created).collect(), (earlier, filtered_at), purpose).await?;
        let new = self.seen(plan, ids_unless(WriteKind::Deleted).collect(), (version, version), purpose).await?;
        let (mut changes, mut before, mut after) = (Vec::new(), State::default(), State::default());
        for ((&(id, write), mut old), new) in writes.iter().zip(old).zip(new) {
            let is_due =
                |record: &Record| collection.expiry(record.document()).is_some_and(|at| at <= runtime::micros(version));
            let is_erased = self.reader.view.is_erased_since(plan.collection, id, version)?;
            let kind = match (&old, &new) {
                _ if is_erased && self.leaves_erased(write, [&old, &new]) => ChangeKind::Deleted,
                _ if is_erased => continue,
                (None, Some((_, true))) => ChangeKind::Created,
                (Some((_, false)), Some((_, true))) => ChangeKind::Entered,
                // Without a write, the documents differ only if the rule of a field has begun or ceased to mask it.
                (Some((old, true)), Some((new, true)))
                    if write.is_some() || relinked.contains_key(&id) || old.bytes() != new.bytes() =>
                {
                    ChangeKind::Updated
                }
                (Some((_, true)), Some((_, false))) if !mutant("feed-omits-record-leaving-filter") => ChangeKind::Left,
                (Some((record, true)), None) if write == Some(WriteKind::Deleted) && is_due(record) => {
                    ChangeKind::Expired
                }
                (Some((_, true)), None) => ChangeKind::Deleted,
                _ => continue,
            };
            if matches!(purpose, Purpose::Stream { kinds, .. } if !kinds.contains(&kind)) {
                continue;
            }
            if is_erased {
                changes.push(Change { kind, id, before: None, after: None });
                continue;
            }
            // A record that a rule now hides is reported without its content.
            old.take_if(|_| new.is_none() && write != Some(WriteKind::Deleted));
            changes.push(Change { kind, id, before: before.push(old), after: after.push(new) });
        }
        if !changes.is_empty() {
            self.bound.count(1.0)?;
        }
        let differing = differing_fields(plan, &changes, [&before, &after]);
        self.read_below(plan, (&mut before, &differing), (Side::Before, earlier), purpose, changes.len()).await?;
        self.read_below(plan, (&mut after, &differing), (Side::After, version), purpose, changes.len()).await?;
        Ok(CommitLevel { version, changes, before, after, relinked })
    }

    /// Whether a commit takes a record that has since been erased out of the stream. Nothing else of it is reported.
    /// The stream's filter has no say: it could test guesses at the erased values.
    fn leaves_erased(&self, write: Option<WriteKind>, states: [&Seen; 2]) -> bool {
        match self.reader.view.includes_erased() {
            true => states.map(Option::is_some) == [true, false],
            false => write == Some(WriteKind::Deleted),
        }
    }

    /// The record of each given id, at a version.
    async fn seen(
        &mut self,
        plan: &ChangePlan,
        ids: Vec<Option<DocumentId>>,
        (version, filtered_at): (Version, Version),
        purpose: Purpose<'_>,
    ) -> Result<Vec<Seen>, TransactionError> {
        let existing: Vec<DocumentId> = ids.iter().flatten().copied().collect();
        if existing.is_empty() {
            return Ok(vec![None; ids.len()]);
        }
        let mut newest = self.reader.view.reborrow().including_expired();
        let then = &mut newest.fork(version)?;
        let found = match purpose {
            Purpose::Stream { .. } => {
                newest.through(then).records_for(AccessOperation::Subscribe, plan.collection, &existing).await?
            }
            Purpose::History => newest.past(then).records(plan.collection, &existing).await?,
        };
        let records: Vec<Record> = found.into_iter().flatten().collect();
        let matches = match purpose {
            Purpose::Stream { filter: Some(filter), .. } => {
                let mut then = newest.fork(filtered_at)?;
                newest.through(&mut then).matches(filter, &records).await?
            }
            _ => vec![true; records.len()],
        };
        let mut seen = records.into_iter().zip(matches).peekable();
        Ok(ids.iter().map(|id| seen.next_if(|(record, _)| Some(record.id) == *id)).collect())
    }

    /// Reads what the plan selects below the records of one side of a commit, whose `changes` cost their average.
    async fn read_below(
        &mut self,
        plan: &ChangePlan,
        (state, differing): (&mut State, &[FieldId]),
        (side, version): (Side, Version),
        purpose: Purpose<'_>,
        changes: usize,
    ) -> Result<(), TransactionError> {
        if state.records.is_empty() {
            return Ok(());
        }
        let Reader { view, analysis, deadline, memory } = &mut self.reader;
        memory.keep(&state.records, &[])?;
        let mut view = view.reborrow().with_erased(ErasedRecords::Omitted);
        let mut then = view.fork(version)?;
        let view = match purpose {
            Purpose::Stream { .. } => view.through(&mut then),
            Purpose::History => view.past(&mut then),
        };
        let reader =
            Reader { view: view.including_expired(), analysis: *analysis, deadline: *deadline, memory: memory.clone() };
        let mut resolver = Resolver { reader, bound: self.bound };
        let weights = Weights::shared(self.bound, state.records.len(), changes);
        for field in &plan.fields {
            state.children.push(match (&field.kind, side) {
                (ChangeField::Previous(record), Side::Before) | (ChangeField::Record(record), Side::After) => {
                    resolver.children(record, &state.records, &weights).await?
                }
                // References to hidden records all read as null, so they do not differ.
                (ChangeField::ChangedFields(_), _) => {
                    resolver.reader.view.mask_references(plan.collection, differing, &mut state.records).await?;
                    Vec::new()
                }
                _ => Vec::new(),
            });
        }
        *memory = resolver.reader.memory;
        Ok(())
    }
}

impl CommitWrites<'_> {
    /// The records that may have changed, each with its write, if it had one.
    fn records(self, relinked: &Relinked) -> Vec<(DocumentId, Option<WriteKind>)> {
        let mut unwritten = BTreeSet::from_iter(self.concerned.iter().chain(relinked.keys()).copied());
        for change in &self.commit.changes {
            unwritten.remove(&change.id);
        }
        let written = self.commit.changes.iter().map(|change| (change.id, Some(change.kind)));
        written.chain(unwritten.into_iter().map(|id| (id, None))).collect()
    }
}

impl CommitLevel {
    /// The names of the relations in which the two states of a record differ, as JSON.
    fn changed_links<'p>(&self, plan: &'p ChangePlan, change: &Change) -> Vec<&'p [u8]> {
        let fields = self.relinked.get(&change.id).filter(|_| change.before.is_some() && change.after.is_some());
        let changed = plan.links.iter().filter(|(field, _)| fields.is_some_and(|fields| fields.contains(field)));
        changed.map(|(_, name)| &**name).collect()
    }
}

impl Change {
    /// Whether the record is in both states, and has different values in the field.
    fn alters(&self, field: FieldId, [before, after]: [&State; 2]) -> bool {
        let value = |state: &State, at: usize| state.records[at].document().field(field).to_value();
        self.before.zip(self.after).is_some_and(|(old, new)| value(before, old) != value(after, new))
    }
}

impl State {
    fn push(&mut self, seen: Seen) -> Option<usize> {
        self.records.push(seen?.0);
        Some(self.records.len() - 1)
    }
}

impl JsonWriter<'_> {
    pub(super) fn history(&mut self, plan: &ChangePlan, level: &HistoryLevel) -> Written {
        let was_past = std::mem::replace(&mut self.is_past, true);
        let written = self.list(level.commits.iter(), |out, commit| out.change(plan, commit, &commit.changes[0]));
        self.is_past = was_past;
        written
    }

    fn change(&mut self, plan: &ChangePlan, level: &CommitLevel, change: &Change) -> Written {
        let CommitLevel { version, before, after, .. } = level;
        self.object(&plan.fields, |out, at, field| match &field.kind {
            ChangeField::Typename(name) => out.raw(name),
            ChangeField::Kind => ["\"", change.kind.name(), "\""].iter().try_for_each(|part| out.raw(part.as_bytes())),
            ChangeField::Id => out.id(plan.collection, change.id),
            ChangeField::Record(record) => out.changed_record((record, at), after, change.after, *version),
            ChangeField::Previous(record) => {
                out.changed_record((record, at), before, change.before, preceding(*version))
            }
            ChangeField::ChangedFields(fields) => {
                let changed = fields.iter().filter(|(field, _)| change.alters(*field, [before, after]));
                let names = changed.map(|(_, name)| &**name).chain(level.changed_links(plan, change));
                out.list(names, |out, name| out.raw(name))
            }
            ChangeField::ChangedLinks => {
                out.list(level.changed_links(plan, change).into_iter(), |out, name| out.raw(name))
            }
            ChangeField::Commit(fields) => out.commit(fields, *version),
        })
    }

    fn changed_record(
        &mut self,
        (plan, field): (&RecordPlan, usize),
        state: &State,
        at: Option<usize>,
        version: Version,
    ) -> Written {
        let Some(at) = at else { return self.null() };
        let shown = std::mem::replace(&mut self.shown, version);
        let written = self.nullable(|out| out.record(plan, &state.records[at], &state.children[field], at));
        self.shown = shown;
        written
    }
}

/// The candidates for `changedFields`. The targets of other references are not read, so they need no history.
fn differing_fields(plan: &ChangePlan, changes: &[Change], states: [&State; 2]) -> Vec<FieldId> {
    let listed = plan.fields.iter().find_map(|field| match &field.kind {
        ChangeField::ChangedFields(fields) => Some(fields),
        _ => None,
    });
    let fields = listed.into_iter().flatten().map(|(field, _)| *field);
    fields.filter(|field| changes.iter().any(|change| change.alters(*field, states))).collect()
}

pub(super) fn preceding(version: Version) -> Version {
    Version(version.0.saturating_sub(1))
}
