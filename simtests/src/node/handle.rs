//! The handle through which clients and checkers call a simulated node.

use super::shards::ShardRequest;
use super::{ANSWER_TIME_MAX, Pull, RETRY};
use crate::check::replica::Dump;
use crate::check::resources::Held;
use crate::simfs::Drive;
use crate::workload::schema_change::Declaration;
use crate::workload::task::{Part, Task};
use crate::workload::{Action, ReadOptions, Reply, Workload, Workloads, access, ledger, notes};
use madsim::time::{Instant, sleep, timeout};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::{mpsc, oneshot};
use vivarium_consensus::{QueueDepths, Token};
use vivarium_schema::bulk::BulkBatch;
use vivarium_schema::database::VerifyReport;
use vivarium_schema::{Databases, Request, Response};
use vivarium_storage::Version;
use vivarium_storage::runtime::{BoxFuture, Runtime};

/// One request to a node.
pub(super) enum NodeRequest {
    Execute(Box<Request>, oneshot::Sender<Response>),
    Import(BulkBatch, oneshot::Sender<Reply>),
    Access(access::Task, Box<Request>, oneshot::Sender<Reply>),
    Block(Vec<Part>, Option<String>, oneshot::Sender<Reply>),
    Ledger(ledger::Task, oneshot::Sender<Reply>),
    Notes(notes::Task, Box<Request>, oneshot::Sender<Reply>),
    Subscribe(notes::Viewer, Box<Request>, mpsc::Receiver<Pull>),
    Verify(oneshot::Sender<Result<VerifyReport, String>>),
    Declare(oneshot::Sender<Result<(), String>>),
    Schema(oneshot::Sender<Result<String, String>>),
    Revise(Declaration, oneshot::Sender<Reply>),
    Dump(oneshot::Sender<Result<Dump, String>>),
    Held(oneshot::Sender<Result<Held, String>>),
    QueueDepths(oneshot::Sender<Result<QueueDepths, String>>),
    Unready(oneshot::Sender<Result<usize, String>>),
    Close(oneshot::Sender<Result<(), String>>),
    Remove(u64, oneshot::Sender<AdminResult>),
    Transfer(Option<u64>, oneshot::Sender<AdminResult>),
    Shards(ShardRequest),
    Skew(i64),
    Run(Work),
}

/// Work that runs as a task of a node.
pub(super) type Work = Box<dyn FnOnce(Databases) -> BoxFuture<'static, ()> + Send>;

/// The result of a membership change or leadership transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AdminResult {
    /// It is done.
    Done,
    /// Nothing was changed, for this reason.
    Refused(String),
    /// The outcome is unknown.
    Unknown,
}

impl AdminResult {
    pub(super) fn of(answer: vivarium_consensus::Result<()>) -> AdminResult {
        match answer {
            Ok(()) => AdminResult::Done,
            Err(vivarium_consensus::Error::Refused(reason)) => AdminResult::Refused(reason),
            Err(_) => AdminResult::Unknown,
        }
    }
}

/// The handle of a node. Cheap to clone.
#[derive(Clone)]
pub struct NodeHandle {
    /// The number of its machine.
    pub number: u64,
    pub(super) requests: mpsc::UnboundedSender<NodeRequest>,
    pub(super) stopped: Arc<Mutex<Option<String>>>,
    pub(super) drive: Option<Drive>,
    /// False when the database has no schema yet.
    pub declared: bool,
    /// The join token, for the first node of a new cluster.
    pub token: Option<Token>,
    /// The store was found corrupt and rebuilt from the log. A crash alone must never cause that.
    pub rebuilt: bool,
    /// The workloads.
    pub workload: Workloads,
    /// Its clock.
    pub runtime: Runtime,
}

/// The request for an action.
fn request(action: &Action, key: Option<&str>, asked: ReadOptions) -> Request {
    Request {
        query: asked.document(action).into_owned(),
        variables: Some(action.variables().to_string()),
        at_least: asked.at_least.map(Version),
        idempotency_key: key.map(str::to_owned),
        ..Request::default()
    }
}

impl NodeHandle {
    /// Executes a client action with strong consistency. `None` if no response came.
    pub async fn act(&self, action: &Action, key: Option<&str>) -> Option<Result<Reply, String>> {
        self.act_as_asked(action, key, ReadOptions::default()).await
    }

    /// Executes a client action with the requested consistency. `None` if no response came.
    pub async fn act_as_asked(
        &self,
        action: &Action,
        key: Option<&str>,
        asked: ReadOptions,
    ) -> Option<Result<Reply, String>> {
        if let Some(declaration) = action.declares() {
            return self.ask(|answer| NodeRequest::Revise(declaration, answer)).await.map(Ok);
        }
        if let Some(body) = action.imports() {
            let batch = match serde_json::from_value(body) {
                Ok(batch) => batch,
                Err(error) => return Some(Err(format!("{action:?} is no batch: {error}"))),
            };
            return self.ask(|answer| NodeRequest::Import(batch, answer)).await.map(Ok);
        }
        if let Action::Task(Task::Transact { parts }) = action
            && self.workload.has(Workload::Interactive)
        {
            return self.ask(|answer| NodeRequest::Block(parts.clone(), key.map(str::to_owned), answer)).await.map(Ok);
        }
        if let Action::Ledger(task) = action
            && action.is_mutation()
        {
            return self.ask(|answer| NodeRequest::Ledger(*task, answer)).await.map(Ok);
        }
        let request = request(action, key, asked);
        if let Action::Access(task) = action {
            return self.ask(|answer| NodeRequest::Access(task.clone(), Box::new(request), answer)).await.map(Ok);
        }
        if let Action::Notes(task) = action {
            return self.ask(|answer| NodeRequest::Notes(task.clone(), Box::new(request), answer)).await.map(Ok);
        }
        self.execute(request).await
    }

    /// Opens the subscription that begins with this message. It ends when the sender is dropped.
    pub fn subscribe(&self, message: &notes::Task) -> mpsc::Sender<Pull> {
        let (pulls, pulled) = mpsc::channel(1);
        let request = Request { query: message.document(), ..Request::default() };
        // If the node is gone, the first pull fails.
        let _ = self.requests.send(NodeRequest::Subscribe(message.viewer(), Box::new(request), pulled));
        pulls
    }

    /// The schema that is declared. `None` when no answer came.
    pub async fn schema(&self) -> Option<Result<String, String>> {
        self.ask(NodeRequest::Schema).await
    }

    pub(super) async fn ask<T>(&self, ask: impl FnOnce(oneshot::Sender<T>) -> NodeRequest) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        self.requests.send(ask(answer)).ok()?;
        timeout(ANSWER_TIME_MAX, answered).await.ok()?.ok()
    }

    /// Runs work as a task of the node, and waits for it without a timeout. `None` if the node dies first.
    pub async fn run<T: Send + 'static, F: Future<Output = T> + Send + 'static>(
        &self,
        work: impl FnOnce(Databases) -> F + Send + 'static,
    ) -> Option<T> {
        let (answer, mut answered) = oneshot::channel();
        // The receiver is dropped when the run ends.
        let work: Work = Box::new(|databases| Box::pin(async move { drop(answer.send(work(databases).await)) }));
        self.requests.send(NodeRequest::Run(work)).ok()?;
        while !self.is_off() {
            if let Ok(answer) = timeout(RETRY, &mut answered).await {
                // What a node says after its power was cut is not on its disk.
                return answer.ok().filter(|_| !self.is_off());
            }
        }
        None
    }

    /// Retries while the node reopens, which it does when a read finds corruption.
    async fn ask_after_reopen<T>(
        &self,
        ask: impl Fn(oneshot::Sender<Result<T, String>>) -> NodeRequest,
    ) -> Option<Result<T, String>> {
        let reopened = vivarium_consensus::Error::Reopened.to_string();
        let since = Instant::now();
        loop {
            match self.ask(&ask).await? {
                Err(error) if error == reopened && since.elapsed() < ANSWER_TIME_MAX => sleep(RETRY).await,
                answer => return Some(answer),
            }
        }
    }

    /// Runs a request. `None` when no answer came.
    pub async fn execute(&self, request: Request) -> Option<Result<Reply, String>> {
        let response = self.ask(|answer| NodeRequest::Execute(Box::new(request), answer)).await?;
        Some(Reply::parse(&response.body, response.version.map(|version| version.0)))
    }

    /// Compares indexes and documents. `None` when no answer came.
    pub async fn verify(&self) -> Option<Result<VerifyReport, String>> {
        self.ask_after_reopen(NodeRequest::Verify).await
    }

    /// Declares the schema. `None` when no answer came.
    pub async fn declare(&self) -> Option<Result<(), String>> {
        self.ask(NodeRequest::Declare).await
    }

    /// All cells of the store. `None` when no answer came.
    pub async fn dump(&self) -> Option<Result<Dump, String>> {
        self.ask_after_reopen(NodeRequest::Dump).await
    }

    /// What the node holds. `None` when no answer came.
    pub async fn held(&self) -> Option<Result<Held, String>> {
        self.ask(NodeRequest::Held).await
    }

    /// The node's queue depths. `None` if no response came.
    pub async fn queues(&self) -> Option<Result<QueueDepths, String>> {
        self.ask(NodeRequest::QueueDepths).await
    }

    /// How many indexes are not built yet. `None` when no answer came.
    pub async fn unready(&self) -> Option<Result<usize, String>> {
        self.ask(NodeRequest::Unready).await
    }

    /// Closes the node cleanly. `None` when no answer came.
    pub async fn close(&self) -> Option<Result<(), String>> {
        self.ask(NodeRequest::Close).await
    }

    /// Asks that a node be removed from the cluster.
    pub async fn remove(&self, number: u64) -> AdminResult {
        self.ask(|answer| NodeRequest::Remove(number, answer)).await.unwrap_or(AdminResult::Unknown)
    }

    /// Requests a leadership transfer.
    pub async fn transfer(&self, to: Option<u64>) -> AdminResult {
        self.ask(|answer| NodeRequest::Transfer(to, answer)).await.unwrap_or(AdminResult::Unknown)
    }

    /// Moves the node's wall clock.
    pub fn skew(&self, micros: i64) {
        let _ = self.requests.send(NodeRequest::Skew(micros));
    }

    /// Why the node stopped by itself, if it did.
    pub fn stopped(&self) -> Option<String> {
        self.stopped.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// True when its machine lost power, was killed or has rebooted.
    pub fn is_off(&self) -> bool {
        self.drive.is_some_and(Drive::is_cut)
    }

    /// Faults of its disk that fired.
    pub fn faults(&self) -> u64 {
        self.drive.map_or(0, Drive::fired)
    }

    /// True if disk faults were injected, so errors are expected.
    pub fn expects_errors(&self) -> bool {
        self.drive.is_some_and(Drive::expects_errors)
    }
}
