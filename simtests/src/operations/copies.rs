//! Copies of a database whose one writer goes on meanwhile.
//!
//! It repeats each request until that has taken effect, so it knows all states of the source.

use super::databases::Tenants;
use super::request::{code, execute, is_fault, on_database};
use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::copies::{CopiedPeriod, READ, violation};
use crate::node::NodeHandle;
use crate::plan::CopyKind;
use crate::releases;
use madsim::time::{Instant, sleep, sleep_until};
use serde_json::Value;
use vivarium_schema::database::{ApplyOptions, CopyState, Moment};
use vivarium_schema::{Code, CopyOptions, Database, Request, Session, TransactionError};
use vivarium_storage::Version;
use vivarium_storage::runtime::sometimes;

const SOURCE: &str = "original";
const SCHEMA: &str = "type Item @collection { id: ID! number: Int! @unique stamp: Int! @index
  previous: Item @relation(onDelete: SET_NULL) related: [Item!]! @relation(inverse: null) }";
/// The items that the source has at least when a copy begins: more than are erased until its end.
const ITEMS_MIN: u64 = 5;
/// The writes and erasures during one copy, which makes about as many commits.
const STEPS_MAX: u64 = 8;

struct Source {
    nodes: Nodes,
    tenants: Tenants,
    writes: u64,
    erasures: u64,
}

/// Makes each copy at its time, or when the one before has ended.
pub(super) async fn run(nodes: Nodes, tenants: Tenants, copies: Vec<(Instant, CopyKind)>) -> Result<(), Violation> {
    let declare = |database: Database| async move { database.apply_schema(SCHEMA, ApplyOptions::default()).await.ok() };
    nodes.insist(async |handle: NodeHandle| on_database(current(&handle).await?, SOURCE, declare).await).await;
    let mut source = Source { nodes, tenants, writes: 0, erasures: 0 };
    for (nth, (at, kind)) in copies.into_iter().enumerate() {
        while source.writes - source.erasures < ITEMS_MIN {
            source.write().await?;
        }
        sleep_until(at).await;
        source.copy(&format!("copy-{nth}"), kind).await?;
    }
    Ok(())
}

impl Source {
    async fn copy(&mut self, name: &str, kind: CopyKind) -> Result<(), Violation> {
        note(&format!("{name} is to be a {kind:?} copy"));
        let (mut at, chosen) = (None, (kind == CopyKind::Past).then_some(self.writes));
        if chosen.is_some() {
            let version = self.nodes.insist(async |handle: NodeHandle| handle.newest_version().await).await;
            at = Some(Moment::Commit(Version(version)));
            self.write().await?;
            self.erase().await?;
        }
        let (writes, erasures) = (self.writes, self.erasures);
        if !self.begin(name, at).await? {
            return Ok(());
        }
        let drawn_step = self.nodes.rng.borrow_mut().below(STEPS_MAX / 2);
        for step in 0..STEPS_MAX {
            match kind {
                CopyKind::Cancelled if step == drawn_step => return self.cancel(name).await,
                _ if step == drawn_step + 1 => self.erase().await?,
                _ => self.write().await?,
            }
            if step == drawn_step {
                self.state(name).await?;
            }
        }
        loop {
            match self.state(name).await?.1 {
                CopyState::Unfinished => sleep(RETRY_DELAY).await,
                // A leader whose clock is far ahead can end the history before the hold reaches it.
                CopyState::Failed(reason) if at.is_some() && reason.contains("history") => return Ok(()),
                CopyState::Failed(reason) => return Err(violation("copy-fails", format!("{name}: {reason}"))),
                CopyState::Whole(_) => break,
            }
        }
        let problems = self.on(name, |copy| async move { copy.verify().await.ok() }, |_, _| true).await.problems;
        if let Some(problem) = problems.first() {
            return Err(violation("copy-inconsistent", format!("{name}: {problem}")));
        }
        sometimes("a copy is compared with its source");
        let period = CopiedPeriod { writes: writes..=self.writes, erasures: erasures..=self.erasures, chosen };
        period.check(&self.ask(name, READ.to_owned(), "").await?)
    }

    /// False if the chosen moment is no longer kept.
    async fn begin(&self, name: &str, at: Option<Moment>) -> Result<bool, Violation> {
        let attempt = async |handle: NodeHandle| {
            let name = name.to_owned();
            let begun = current(&handle).await?.run(move |databases| async move {
                let options = CopyOptions { source: SOURCE, at, ..CopyOptions::default() };
                databases.copy(&Session::admin(), &name, options, &std::convert::identity).await
            });
            match begun.await? {
                Ok(_) => Some(Ok(true)),
                Err(TransactionError::Consensus(_)) => None,
                Err(TransactionError::Failed(failure)) => match failure.code {
                    Code::UniqueViolation => Some(Ok(true)),
                    Code::InvalidCursor if at.is_some() => Some(Ok(false)),
                    Code::PreconditionFailed | Code::Unavailable => None,
                    _ => Some(Err(violation("copy-refused", failure.message))),
                },
            }
        };
        self.nodes.insist(attempt).await
    }

    async fn cancel(&self, name: &str) -> Result<(), Violation> {
        let (id, state) = self.state(name).await?;
        if state == CopyState::Unfinished {
            sometimes("an unfinished copy is dropped");
        }
        self.tenants.discard(id, name).await
    }

    /// The id and the state of a copy, which a drawn node must not serve while it is unfinished.
    async fn state(&self, name: &str) -> Result<(u32, CopyState), Violation> {
        let (handle, asked) = (self.nodes.any().await, name.to_owned());
        let is_served = handle.run(|databases| async move { matches!(databases.get(&asked).await, Ok(Some(_))) }).await;
        let info = self.tenants.registry().await.into_iter().rfind(|info| info.name == name);
        match info.and_then(|info| Some((info.id.0, info.origin?.state))) {
            None => Err(violation("registry", format!("{name} was begun, and is not listed as a copy"))),
            Some((_, CopyState::Unfinished)) if is_served == Some(true) => {
                Err(violation("copy-served-early", format!("{name} is served, and unfinished")))
            }
            Some(found) => Ok(found),
        }
    }

    async fn write(&mut self) -> Result<(), Violation> {
        let (before, number) = (self.writes, self.writes + 1);
        let (mut relations, mut deletion) = (String::new(), String::new());
        if before > 0 {
            relations = format!(
                "previous: {{ connect: {{ number: {before} }} }} related: {{ connect: [{{ number: {before} }}] }}"
            );
            deletion = format!(r#"deleteKv(bucket: "stamps", key: "only-{before}") {{ __typename }}"#);
        }
        let mutation = format!(
            r#"mutation {{ createItem(data: {{ number: {number} stamp: 0 {relations} }}) {{ __typename }}
              updateItems(where: {{ number: {{ gt: 0 }} }}, data: {{ stamp: {number} }}) {{ __typename }}
              first: putKv(bucket: "stamps", key: "first", value: {number}) {{ __typename }}
              only: putKv(bucket: "stamps", key: "only-{number}", value: {number}) {{ __typename }}
              third: putKv(bucket: "stamps", key: "third", value: {number}) {{ __typename }} {deletion} }}"#
        );
        self.ask(SOURCE, mutation, "UNIQUE_VIOLATION").await.map(|_| self.writes = number)
    }

    async fn erase(&mut self) -> Result<(), Violation> {
        let oldest =
            self.ask(SOURCE, format!("{{ item(by: {{ number: {} }}) {{ id }} }}", self.erasures + 1), "").await?;
        let mutation = format!("mutation {{ eraseItems(ids: [{}]) {{ __typename }} }}", oldest["item"]["id"]);
        self.ask(SOURCE, mutation, "").await.map(|_| self.erasures += 1)
    }

    /// The data of the answer. The error `repeated` means that an earlier attempt has committed.
    async fn ask(&self, name: &str, query: String, repeated: &str) -> Result<Value, Violation> {
        let sent = query.clone();
        let ask = |database: Database| async move {
            Some(execute(&database, Request { query: sent, ..Request::default() }, &Session::admin()).await.0)
        };
        let mut answer = self.on(name, ask, |answer, handle| !is_fault(code(answer), handle)).await;
        if ["", repeated].contains(&code(&answer)) {
            return Ok(answer["data"].take());
        }
        Err(violation("refused", format!("in {name}, {query} answers {answer}")))
    }

    /// Repeats `work` on drawn nodes until it has a result that `is_final`.
    async fn on<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(Database) -> F + Clone + Send + 'static,
        is_final: fn(&T, &NodeHandle) -> bool,
    ) -> T {
        let attempt = async |handle: NodeHandle| {
            let (name, work) = (name.to_owned(), work.clone());
            let result = current(&handle).await?.run(|databases| async move {
                let database = databases.get(&name).await.ok()??;
                work(database).await
            });
            result.await?.filter(|result| is_final(result, &handle))
        };
        self.nodes.insist(attempt).await
    }
}

/// The node, if it runs this release.
async fn current(handle: &NodeHandle) -> Option<&NodeHandle> {
    (!releases::are_mixed() || handle.run(|_| async { releases::of_caller() }).await? == releases::CURRENT)
        .then_some(handle)
}
