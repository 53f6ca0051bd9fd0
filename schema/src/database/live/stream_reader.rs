//! One reader for all change streams whose keys compare the same part of a collection's records. It reads each written
//! record once, before and after its commit, and wakes only the streams that have one of the two values.
//!
//! Invariant: a stream is told of every commit after its position and up to the reader's that has one of its labels.

use super::message::Interruption;
use super::stream_keys::{Label, Selector};
use super::subscriber::begin_recent;
use super::subscription_registry::SubscriptionRegistry;
use crate::view::View;
use crate::{Database, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::Notify;
use vivarium_consensus::{ChangeKind, CommitChanges, ReadSet, WatchProbe};
use vivarium_storage::fair_queue::{Class, Party};
use vivarium_storage::runtime::{self, Task, mutant};
use vivarium_storage::{CollectionId, DatabaseId, Space, Version, key};

/// No more commits are added to a page once it has this many changes.
const CHANGES_MAX: usize = 1_000;
/// The least time between the starts of two pages, unless the reader is behind. Under load it gathers commits.
const PAUSE: Duration = Duration::from_millis(5);
/// A page that takes longer is left to the streams, which report a missing shard to their subscribers.
const PAGE_TIME_MAX: Duration = Duration::from_secs(2);
/// The reader of a quiet collection advances this often, so that its position stays within the retained history.
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);

/// The readers of a node. Each lives as long as it has streams.
#[derive(Default)]
pub(super) struct StreamReaders(Mutex<BTreeMap<ReaderKey, Weak<StreamReader>>>);

/// What a reader reads.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ReaderKey {
    pub(super) database: DatabaseId,
    /// The commit that wrote the catalog.
    pub(super) schema: Version,
    pub(super) collection: CollectionId,
    pub(super) selector: Selector,
}

/// A stream's place at a reader. Dropping it leaves the reader.
pub(super) struct Membership {
    reader: Arc<StreamReader>,
    id: u64,
}

struct StreamReader {
    key: ReaderKey,
    members: Arc<Mutex<Members>>,
    subscriptions: Arc<SubscriptionRegistry>,
    _task: Task,
}

/// The streams of a reader.
#[derive(Default)]
struct Members {
    /// The reader's position.
    through: Version,
    /// Of the watch that waits for the next commit after that.
    probe: Option<WatchProbe>,
    /// It reads no more, so its streams must read for themselves and join another one.
    has_ended: bool,
    by_id: BTreeMap<u64, Member>,
    by_label: BTreeSet<(Label, u64)>,
    next_id: u64,
}

struct Member {
    labels: Vec<Label>,
    position: Version,
    /// The first and the last commit that may concern the stream, if it has not passed the last.
    concerning: Option<[Version; 2]>,
    wake: Arc<Notify>,
}

/// The labels of consecutive commits.
struct Page {
    /// A commit without labels concerns all streams.
    commits: Vec<(Version, Option<BTreeSet<Label>>)>,
    through: Version,
    is_last: bool,
    took: Duration,
}

impl Membership {
    /// Joins a reader with a stream that has read through `position`. The reader starts if none runs.
    pub(super) fn new(
        database: &Database,
        key: ReaderKey,
        labels: &BTreeSet<Label>,
        position: Version,
        wake: Arc<Notify>,
    ) -> Membership {
        let reader = StreamReader::get_or_start(database, key, position);
        let mut members = lock(&reader.members);
        let id = members.next_id;
        members.next_id += 1;
        members.by_label.extend(labels.iter().map(|label| (*label, id)));
        // The reader has passed these commits without the stream's labels.
        let concerning = (position < members.through).then_some([Version(position.0 + 1), members.through]);
        members.by_id.insert(id, Member { labels: Vec::from_iter(labels.iter().copied()), position, concerning, wake });
        drop(members);
        Membership { reader, id }
    }

    pub(super) fn collection(&self) -> CollectionId {
        self.reader.key.collection
    }

    pub(super) fn has_ended(&self) -> bool {
        lock(&self.reader.members).has_ended
    }

    /// Whether the stream has to read.
    pub(super) fn is_due(&self) -> bool {
        let members = lock(&self.reader.members);
        members.has_ended || members.by_id[&self.id].concerning.is_some()
    }

    /// No commit after the stream's position and up to this version has one of its labels.
    pub(super) fn quiet_through(&self) -> Version {
        let members = lock(&self.reader.members);
        if let Some([first, _]) = members.by_id[&self.id].concerning {
            return Version(first.0 - 1);
        }
        let watched = members.probe.as_ref().and_then(WatchProbe::quiet_through);
        watched.map_or(members.through, |watched| watched.max(members.through))
    }

    /// Notes that the stream has read through `position`.
    pub(super) fn advance(&self, position: Version) {
        let mut members = lock(&self.reader.members);
        let member = members.by_id.get_mut(&self.id).expect("a membership has its member");
        member.position = position;
        member.concerning.take_if(|[_, last]| *last <= position);
    }
}

impl Drop for Membership {
    fn drop(&mut self) {
        let mut members = lock(&self.reader.members);
        for label in members.by_id.remove(&self.id).into_iter().flat_map(|member| member.labels) {
            members.by_label.remove(&(label, self.id));
        }
    }
}

impl StreamReader {
    fn get_or_start(database: &Database, key: ReaderKey, position: Version) -> Arc<StreamReader> {
        let subscriptions = &database.inner.shared.subscriptions;
        // Declared first, so that it is dropped after the lock: dropping a reader takes that lock.
        let known;
        let mut readers = lock(&subscriptions.stream_readers.0);
        known = readers.get(&key).and_then(Weak::upgrade);
        if let Some(reader) = known.as_ref().filter(|reader| !lock(&reader.members).has_ended) {
            return reader.clone();
        }
        let members = Arc::new(Mutex::new(Members { through: position, ..Members::default() }));
        let task = runtime::spawn("stream reader", follow(database.clone(), key, members.clone()));
        let reader = Arc::new(StreamReader { key, members, subscriptions: subscriptions.clone(), _task: task });
        readers.insert(key, Arc::downgrade(&reader));
        reader
    }
}

impl Drop for StreamReader {
    fn drop(&mut self) {
        let mut readers = lock(&self.subscriptions.stream_readers.0);
        // A reader that had ended may have been replaced.
        if readers.get(&self.key).is_some_and(|reader| reader.strong_count() == 0) {
            readers.remove(&self.key);
        }
    }
}

impl Members {
    fn tell(&mut self, page: &Page) {
        for (version, labels) in &page.commits {
            let Some(labels) = labels else {
                self.by_id.values_mut().for_each(|member| member.tell(*version));
                continue;
            };
            for (_, id) in labels.iter().flat_map(|label| self.by_label.range((*label, 0)..=(*label, u64::MAX))) {
                self.by_id.get_mut(id).expect("a label has its member").tell(*version);
            }
        }
        self.through = page.through;
    }

    fn end(&mut self) {
        self.has_ended = true;
        self.by_id.values().for_each(|member| member.wake.notify_one());
    }
}

impl Member {
    fn tell(&mut self, commit: Version) {
        if commit > self.position {
            self.concerning.get_or_insert([commit; 2])[1] = commit;
            self.wake.notify_one();
        }
    }
}

/// Reads until the schema changes or a page fails. The streams then meet the cause themselves.
async fn follow(database: Database, key: ReaderKey, members: Arc<Mutex<Members>>) {
    let party = Party { class: Class::Client, database: key.database, name: "stream reader".to_owned() };
    let through = lock(&members).through;
    let mut page = Page { commits: Vec::new(), through, is_last: true, took: Duration::ZERO };
    let mut rested = runtime::now();
    loop {
        if page.is_last {
            let mut reads = ReadSet::default();
            reads.range(Space::Document, key::documents(key.database, key.collection));
            let Ok((probe, written)) = database.node().probed_watch(reads, page.through) else { break };
            lock(&members).probe = Some(probe);
            runtime::timeout(IDLE_TIME_MAX, written).await.unwrap_or(());
            if let Some(left) = rested.checked_duration_since(runtime::now()) {
                runtime::sleep(left).await;
            }
        }
        rested = runtime::now() + PAUSE;
        let reading = read_page(database.clone(), key, page.through);
        let reading = async move { runtime::timeout(PAGE_TIME_MAX, reading).await.unwrap_or(Ok(None)) };
        let subscriptions = &database.inner.shared.subscriptions;
        let Ok(Some(next)) = subscriptions.evaluate(&party, database.untimed_claim(), page.took, reading).await else {
            break;
        };
        lock(&members).tell(&next);
        page = Page { commits: Vec::new(), ..next };
    }
    lock(&members).end();
}

/// `None` under another schema.
async fn read_page(database: Database, key: ReaderKey, after: Version) -> Result<Option<Page>, Interruption> {
    let (mut transaction, schema) = begin_recent(&database, after).await?;
    if schema.version != key.schema {
        return Ok(None);
    }
    let began = runtime::now();
    transaction.read_only();
    let changes = transaction.changes(key.database, key.collection, after, CHANGES_MAX).await?;
    let is_last = changes.through == transaction.version();
    // An erased record has no values left, and streams report it whatever their filter.
    let has_erasures = transaction.last_erasure() > after;
    let view = View::new(database.node(), key.database, &schema.catalog, &mut transaction);
    let mut commits = Vec::new();
    for commit in &changes.commits {
        let labels = if has_erasures { None } else { labels_of(&view, key, commit).await? };
        commits.push((commit.version, labels));
    }
    let took = (runtime::now() - began).saturating_sub(view.remote_wait());
    Ok(Some(Page { commits, through: changes.through, is_last, took }))
}

/// The labels of the records that a commit wrote, before and after it; `None` if one of their values has no label.
async fn labels_of(
    view: &View<'_>,
    key: ReaderKey,
    commit: &CommitChanges,
) -> Result<Option<BTreeSet<Label>>, TransactionError> {
    let Selector::Field(field) = key.selector else {
        return Ok(Some(commit.changes.iter().map(|change| change.id.into()).collect()));
    };
    let before =
        if mutant("stream-reader-ignores-old-values") { commit.version } else { Version(commit.version.0 - 1) };
    let mut labels = BTreeSet::new();
    for (version, absent) in [(before, ChangeKind::Created), (commit.version, ChangeKind::Deleted)] {
        let ids = Vec::from_iter(commit.changes.iter().filter(|change| change.kind != absent).map(|change| change.id));
        let mut fork = view.fork(version)?;
        let mut state = view.through(&mut fork).including_expired();
        let mut rest = ids.as_slice();
        while !rest.is_empty() {
            for record in state.take_visible(key.collection, &mut rest).await? {
                let value = record.document().field(field);
                match Label::of(value) {
                    None if !value.is_null() => return Ok(None),
                    label => labels.extend(label),
                }
            }
        }
    }
    Ok(Some(labels))
}

/// Poisoning is harmless: a stream that misses a wake-up still reads at its next heartbeat.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
