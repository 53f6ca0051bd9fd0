//! A database with encrypted fields, whose values are canaries, and whose keys rotate and go missing.
//!
//! Its one writer repeats each write until it is acknowledged, so it knows exactly what the database holds.

use super::{Nodes, note};
use crate::check::Violation;
use crate::check::canary::{self, CANARY};
use crate::node::{MASTER_KEYS, NodeHandle, master_keys};
use crate::plan::VaultStep;
use madsim::time::{Instant, sleep, sleep_until};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::bulk::Bulk;
use vivarium_schema::database::{ApplyOptions, Quotas};
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::cipher::Sealed;
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{now, sometimes};
use vivarium_storage::{Space, key};

const NAME: &str = "vault";
const PATIENTS: &str = r#"type Patient @collection @history { id: ID!
  ssn: String! @unique @encrypted  note: String! @encrypted  loud: String @computed(expr: "upper(note)") @index }"#;
/// The errors of faults. The request is then sent again.
const TRANSIENT: [&str; 3] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "TRANSACTION_CONFLICT"];
const PATIENTS_MAX: u64 = 6;
const WRONG_KEY_TIME: Duration = Duration::from_millis(700);

/// The note of each patient, by the unique key.
type Patients = BTreeMap<String, String>;

struct Vault {
    nodes: Nodes,
    patients: Patients,
    /// After each write, with its version.
    history: Vec<(u64, Patients)>,
    has_encrypted_visits: bool,
}

/// Takes each step at its time, or when the one before has ended, and checks the database after each.
pub(super) async fn run(nodes: Nodes, steps: Vec<(Instant, VaultStep)>) -> Result<(), Violation> {
    canary::arm();
    let mut vault = Vault { nodes, patients: Patients::new(), history: Vec::new(), has_encrypted_visits: false };
    vault.declare().await;
    vault.write().await?;
    for (at, step) in steps {
        sleep_until(at).await;
        note(&format!("{step:?} in the vault"));
        match step {
            VaultStep::Write => vault.write().await?,
            VaultStep::Import => vault.import().await,
            VaultStep::Rotate => vault.try_with_drawn_key(rotate).await,
            VaultStep::Rewrite => vault.try_with_drawn_key(rewrite).await,
            VaultStep::Convert => vault.convert().await?,
            VaultStep::LoseKey => vault.lose_key().await?,
        }
        vault.check().await?;
    }
    match vault.insist(|database| async move { database.verify().await.ok() }).await.problems.first() {
        Some(problem) => Err(violation("inconsistent", problem.clone())),
        None => canary::check(),
    }
}

impl Vault {
    async fn declare(&self) {
        let mark = if self.has_encrypted_visits { "@encrypted" } else { "" };
        let sdl = format!("{PATIENTS} type Visit @collection {{ id: ID! code: Int! @unique {mark} }}");
        let apply = move |database: Database| async move {
            let applying = database.apply_schema(&sdl, ApplyOptions { force: true, ..ApplyOptions::default() });
            tokio::join!(applying, rotate(database.clone())).0.ok()
        };
        self.insist(apply).await;
    }

    async fn write(&mut self) -> Result<(), Violation> {
        for _ in 0..2 {
            let code = self.history.len();
            let (ssn, text) = (format!("{CANARY}-{}", self.draw(PATIENTS_MAX)), format!("{CANARY} note {code}"));
            let query = format!(
                r#"mutation {{ upsertVisit(by: {{ code: {code} }}, create: {{ code: {code} }}) {{ __typename }}
                  upsertPatient(by: {{ ssn: "{ssn}" }}, create: {{ ssn: "{ssn}", note: "{text}" }}, update: {{ note: "{text}" }}) {{
                    patient {{ note }} }} }}"#
            );
            let (answer, version) = self.ask(query, Some(code.to_string())).await;
            expect(&answer, "/data/upsertPatient/patient/note", &json!(text))?;
            self.patients.insert(ssn, text);
            self.history.push((version, self.patients.clone()));
        }
        Ok(())
    }

    async fn import(&mut self) {
        let (ssn, text) =
            (format!("{CANARY}-imported-{}", self.patients.len()), format!("{CANARY} {}", self.patients.len()));
        let batch = json!({ "collection": "Patient", "rows": [{ "record": { "ssn": ssn, "note": text } }] });
        self.insist(move |database| async move {
            Bulk::of(&database).write(&serde_json::from_value(batch).ok()?).await.ok()
        })
        .await;
        self.patients.insert(ssn, text);
    }

    async fn convert(&mut self) -> Result<(), Violation> {
        self.has_encrypted_visits ^= true;
        self.declare().await;
        if !self.has_encrypted_visits {
            return Ok(());
        }
        sometimes("existing records are encrypted");
        match self.insist(plain_visits).await {
            0 => Ok(()),
            count => Err(violation("plain-record", format!("{count} visits are plain after their encryption"))),
        }
    }

    async fn lose_key(&self) -> Result<(), Violation> {
        let without_key = |database: Database| async move {
            database.node().set_master_keys(master_keys([MASTER_KEYS[0], u8::MAX]));
            let create =
                format!(r#"mutation {{ createPatient(data: {{ ssn: "x", note: "{CANARY}" }}) {{ __typename }} }}"#);
            let answers = [
                execute(&database, "{ patients { nodes { ssn } } }".to_owned(), None).await,
                execute(&database, create, None).await,
            ];
            sleep(WRONG_KEY_TIME).await;
            Some(answers)
        };
        for (answer, _) in self.responses(without_key).await {
            if !is_transient(&answer) {
                return Err(violation("wrong-key", format!("a node without the key answers {answer}")));
            }
            if answer.pointer("/errors/0/extensions/fingerprint").is_some() {
                sometimes("a node without the master key refuses");
            }
        }
        Ok(())
    }

    /// Reads through each index, now and as of a drawn write.
    async fn check(&self) -> Result<(), Violation> {
        let (version, earlier) = &self.history[self.draw(self.history.len() as u64) as usize];
        for (when, patients) in
            [(String::new(), &self.patients), (format!(r#"@asOf(version: "{version:016}")"#), earlier)]
        {
            let (ssn, text) = patients.iter().nth(self.draw(patients.len() as u64) as usize).expect("one was written");
            let query = format!(
                r#"query {when} {{ all: patients(orderBy: {{ ssn: ASC }}) {{ nodes {{ ssn note }} }} one: patient(by: {{ ssn: "{ssn}" }}) {{ note }}
                  loud: patients(where: {{ loud: {{ eq: "{}" }} }}) {{ nodes {{ ssn }} }} }}"#,
                text.to_uppercase()
            );
            let all = Vec::from_iter(patients.iter().map(|(ssn, note)| json!({ "ssn": ssn, "note": note })));
            let expected =
                json!({ "all": { "nodes": all }, "one": { "note": text }, "loud": { "nodes": [{ "ssn": ssn }] } });
            expect(&self.ask(query, None).await.0, "/data", &expected)?;
        }
        let visits = self.ask("{ visit(by: { code: 0 }) { code } visits { totalCount } }".to_owned(), None).await.0;
        expect(&visits, "/data", &json!({ "visit": { "code": 0 }, "visits": { "totalCount": self.history.len() } }))?;
        canary::check()
    }

    async fn ask(&self, query: String, key: Option<String>) -> (Value, u64) {
        let ask = move |database| async move {
            Some([execute(&database, query, key).await]).filter(|[(it, _)]| !is_transient(it))
        };
        let [response] = self.responses(ask).await;
        response
    }

    /// Repeats `work` until none of its responses is the error of a faulty disk.
    async fn responses<const N: usize, F: Future<Output = Option<[(Value, u64); N]>> + Send + 'static>(
        &self,
        work: impl FnOnce(Database) -> F + Clone + Send + 'static,
    ) -> [(Value, u64); N] {
        let attempt = async |handle: NodeHandle| {
            let responses = self.on(handle.clone(), work.clone()).await?;
            let has_failed =
                responses.iter().any(|(it, _)| it["errors"][0]["extensions"]["code"] == "INTERNAL_SERVER_ERROR");
            (!has_failed || !handle.expects_errors()).then_some(responses)
        };
        self.nodes.insist(attempt).await
    }

    /// Its outcome changes no answer, so it need not be known.
    async fn try_with_drawn_key<F: Future<Output = Option<()>> + Send + 'static>(&self, work: fn(Database) -> F) {
        self.on(self.nodes.any().await, work).await;
    }

    async fn insist<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        work: impl FnOnce(Database) -> F + Clone + Send + 'static,
    ) -> T {
        self.nodes.insist(async |handle| self.on(handle, work.clone()).await).await
    }

    /// Runs `work` on a node whose first master key is a drawn one, other than that of the workload.
    async fn on<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        handle: NodeHandle,
        work: impl FnOnce(Database) -> F + Send + 'static,
    ) -> Option<T> {
        let first = MASTER_KEYS[1 + self.draw(2) as usize];
        let answer = handle.run(move |databases| async move {
            let Some(database) = databases.get(NAME).await.ok()? else {
                return databases.create(&Session::admin(), NAME, Quotas::default()).await.ok().and(None);
            };
            database.node().set_master_keys(master_keys([first].into_iter().chain(MASTER_KEYS)));
            let answer = work(database.clone()).await;
            database.node().set_master_keys(master_keys(MASTER_KEYS));
            answer
        });
        answer.await?
    }

    fn draw(&self, end: u64) -> u64 {
        self.nodes.rng.borrow_mut().below(end)
    }
}

async fn rotate(database: Database) -> Option<()> {
    database.rotate_encryption(&Session::admin()).await.ok().map(|_| sometimes("the keys of a database are rotated"))
}

async fn rewrite(database: Database) -> Option<()> {
    let generation = database.rotate_encryption(&Session::admin()).await.ok()?;
    let (rewritten, _) = tokio::join!(database.rewrite_encrypted(generation, String::new()), rotate(database.clone()));
    rewritten.ok().map(|_| sometimes("encrypted records are rewritten"))
}

async fn plain_visits(database: Database) -> Option<usize> {
    let (visits, _) = database.collections().await.ok()?.into_iter().find(|(_, name)| name == "Visit")?;
    let mut transaction = database.node().begin(Consistency::Strong, now() + WRONG_KEY_TIME).await.ok()?;
    transaction.leave_sealed();
    let scan = Scan { range: key::documents(database.id(), visits), reverse: false, limit: usize::MAX };
    let rows = transaction.scan_many(Space::Document, &[scan]).await.ok()?.concat();
    Some(rows.iter().filter(|(_, cell)| Sealed::document(&cell.value).is_none()).count())
}

/// The response, and its version.
async fn execute(database: &Database, query: String, idempotency_key: Option<String>) -> (Value, u64) {
    let request = Request { query, idempotency_key, ..Request::default() };
    let response = database.execute(request.into(), &Session::admin()).await;
    (serde_json::from_slice(&response.body).expect("a response is JSON"), response.version.map_or(0, |it| it.0))
}

fn is_transient(answer: &Value) -> bool {
    TRANSIENT.iter().any(|code| answer["errors"][0]["extensions"]["code"] == *code)
}

fn expect(answer: &Value, pointer: &str, expected: &Value) -> Result<(), Violation> {
    if answer.pointer(pointer) == Some(expected) {
        return Ok(());
    }
    Err(violation("wrong-answer", format!("expected {expected} at {pointer} of {answer}")))
}

fn violation(class: &'static str, detail: String) -> Violation {
    Violation::new("encryption", class, detail)
}
