//! Runs the blocks of the workload `ledger`, with the calls that the SQL port makes for the same statements.

use super::interactive::{BLOCK_TIME_MAX, Block, failed, may_retry};
use crate::workload::Reply;
use crate::workload::ledger::{ERA_NUMBERS, Extra, Task};
use madsim::time::sleep;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::Error;
use vivarium_schema::interactive::{AdvisoryLock, Attempts, LockHolder, Mode, Placeholder};
use vivarium_schema::{Code, Database, GlobalId, Input, TransactionError};
use vivarium_storage::runtime::{Instant, now, sometimes};
use vivarium_storage::{DocumentId, Value};

/// How often a lock that is taken is asked for, and the pause between.
const LOCK_TRIES_MAX: usize = 8;
const LOCK_PAUSE: Duration = Duration::from_millis(15);
/// The pieces of the schema that a migration swaps.
const FACTORS: [&str; 2] = ["\"2 * stamp\"", "\"3 * stamp\""];
const AMOUNTS: [&str; 2] = ["amount: Int!", "amount: Decimal!"];

pub(super) async fn run(database: &Database, task: Task, client: &oneshot::Sender<Reply>) -> Reply {
    let deadline = now() + BLOCK_TIME_MAX;
    let result = match task {
        Task::Bill { stamp, payer, with } => {
            bill(database, (stamp, &format!("p{payer}"), with), client, deadline).await
        }
        Task::Lock { lock, is_shared, pause_ms } => {
            let lock = AdvisoryLock { key: lock.cast_signed(), is_pair: false, is_shared };
            take_turns(database, lock, Duration::from_millis(pause_ms), deadline).await
        }
        Task::Visit(visit) => Box::pin(super::visits::run(database, visit, client, deadline)).await,
        Task::Deliver(delivery) => Box::pin(super::deliveries::run(database, delivery, client, deadline)).await,
        Task::Read => unreachable!("it is a GraphQL operation"),
    };
    result.map_or_else(failed, |data| Reply { data, errors: Vec::new(), version: None })
}

async fn bill(
    database: &Database,
    step: (u64, &str, Extra),
    client: &oneshot::Sender<Reply>,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let mut attempts = Attempts::default();
    loop {
        let attempt = async {
            let mut block = Block::begin(database, Mode::ReadWrite, deadline).await?;
            block.bill(step).await?;
            block.pause().await?;
            block.open.commit(Some(&mut attempts), deadline).await
        };
        match attempt.await {
            Ok(_) => return Ok(json!({ "committed": true })),
            Err(TransactionError::Failed(failure)) if failure.code == Code::ReferenceViolation => {
                return Ok(json!({ "committed": false, "reason": failure.message }));
            }
            Err(TransactionError::Consensus(Error::Conflict)) if may_retry(client, deadline) => {
                attempts.back_off(database).await
            }
            Err(abort) => return Err(abort),
        }
    }
}

async fn take_turns(
    database: &Database,
    lock: AdvisoryLock,
    pause: Duration,
    deadline: Instant,
) -> Result<Json, TransactionError> {
    let (holder, name) = (LockHolder::new(database, 0), format!("{:x}", database.node().runtime().random()));
    for _ in 0..LOCK_TRIES_MAX {
        if holder.hold([lock].into()).await? {
            for pause in [Duration::ZERO, pause] {
                take_turn(database, (&holder, &name, lock), pause, deadline).await?;
            }
            holder.hold(BTreeSet::new()).await?;
            break;
        }
        sometimes("a block waits for an advisory lock");
        sleep(LOCK_PAUSE).await;
    }
    Ok(json!({ "evicted": holder.is_evicted() }))
}

/// Commits a turn unless the holder is evicted. Half of the blocks are open during the pause.
async fn take_turn(
    database: &Database,
    (holder, name, lock): (&LockHolder, &str, AdvisoryLock),
    pause: Duration,
    deadline: Instant,
) -> Result<(), TransactionError> {
    let before = if database.node().runtime().random().is_multiple_of(2) { pause } else { Duration::ZERO };
    sleep(before).await;
    let mut block = Block::begin(database, Mode::ReadWrite, deadline).await?;
    let (key, is_shared) = (Input::Int(lock.key), Input::Bool(lock.is_shared));
    block.create("Turn", [("lock", key), ("holder", Input::String(name.into())), ("isShared", is_shared)]).await?;
    sleep(pause - before).await;
    let committed = match block.open.depend_on_locks(holder) {
        Ok(()) => block.open.commit(None, deadline).await.map(drop),
        Err(abort) => Err(abort),
    };
    match committed {
        Err(TransactionError::Consensus(Error::Conflict)) => Ok(()),
        committed => committed,
    }
}

impl Block<'_> {
    async fn bill(&mut self, (stamp, payer, with): (u64, &str, Extra)) -> Result<(), TransactionError> {
        let migrates_first = self.draw(2) == 0;
        match with {
            Extra::Restart => self.restart(stamp).await?,
            Extra::Migration if migrates_first => self.migrate().await?,
            Extra::UndoneRestart | Extra::UndoneMigration => {
                let savepoint = self.open.savepoint()?;
                if with == Extra::UndoneRestart {
                    self.restart(stamp).await?
                } else {
                    self.migrate().await?
                }
                self.create_invoice(0, payer).await?;
                self.open.roll_back_to(savepoint);
            }
            _ => {}
        }
        self.pause().await?;
        let id = self.create_invoice(stamp, payer).await?;
        self.pause().await?;
        match with {
            Extra::Migration if !migrates_first => self.migrate().await?,
            Extra::NewPayer | Extra::UndoneNewPayer => {
                let placeholder = self.placeholder(payer)?;
                self.repoint(id, placeholder).await?;
                self.open.delete(self.field("Payer", "name").0, &[id]).await?;
                let savepoint = self.open.savepoint()?;
                self.create_payer(payer, placeholder).await?;
                if with == Extra::UndoneNewPayer {
                    self.open.roll_back_to(savepoint);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Creates an invoice, and then its payer if that is absent. Returns the payer's id.
    async fn create_invoice(&mut self, stamp: u64, payer: &str) -> Result<DocumentId, TransactionError> {
        let found = self.find(("Payer", "name"), Value::String(payer.into())).await?.pop().map(|record| record.id);
        let document = match found {
            Some(id) => id,
            None => self.placeholder(payer)?,
        };
        let id = GlobalId { collection: self.field("Payer", "name").0, document }.to_string();
        let object = |name: &str, value| Input::Object(vec![(name.to_owned(), value)]);
        let fields = [
            ("stamp", Input::Int(stamp.cast_signed())),
            ("amount", Input::Int(stamp.cast_signed())),
            ("era", Input::Int(self.era().await?)),
            ("payer", object("connect", object("id", Input::String(id)))),
            ("payerName", Input::String(payer.into())),
        ];
        self.create("Invoice", fields).await?;
        if found.is_some() { Ok(document) } else { self.create_payer(payer, document).await }
    }

    fn placeholder(&mut self, payer: &str) -> Result<DocumentId, TransactionError> {
        let (collection, field) = self.field("Payer", "name");
        let key = vec![(vec![field], payer.to_owned())];
        Ok(self.open.placeholder(collection, Placeholder { key, was_removed: false })?)
    }

    /// Creates the payer that a placeholder stands for.
    async fn create_payer(&mut self, payer: &str, placeholder: DocumentId) -> Result<DocumentId, TransactionError> {
        sometimes("a block settles a deferred reference");
        let id = self.create("Payer", [("name", Input::String(payer.into()))]).await?;
        self.repoint(placeholder, id).await?;
        let payers = self.field("Payer", "name").0;
        self.open.references().close(payers, placeholder);
        Ok(id)
    }

    async fn repoint(&mut self, from: DocumentId, to: DocumentId) -> Result<(), TransactionError> {
        let field = self.field("Invoice", "payer");
        let invoices = self.open.referrers(field, &[from]).await?.concat();
        self.open.repoint(&Vec::from_iter(invoices.into_iter().map(|invoice| (field, invoice, to)))).await
    }

    /// The number of restarts so far.
    async fn era(&mut self) -> Result<i64, TransactionError> {
        Ok(self.select(self.field("Era", "stamp").0, Vec::new()).await?.len() as i64)
    }

    async fn restart(&mut self, stamp: u64) -> Result<(), TransactionError> {
        sometimes("a block restarts a sequence");
        self.create("Era", [("stamp", Input::Int(stamp.cast_signed()))]).await?;
        let next = self.era().await? * ERA_NUMBERS;
        self.open.restart_sequence(self.field("Invoice", "number"), next).await
    }

    async fn migrate(&mut self) -> Result<(), TransactionError> {
        self.swap_in_schema(if self.draw(2) == 0 { FACTORS } else { AMOUNTS }).await
    }
}
