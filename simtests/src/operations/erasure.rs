//! A database of persons whose values are canaries, and who are erased.
//!
//! Its one writer repeats each request until it is acknowledged, so it knows which canaries must be where.

use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::erasure::{Canaries, violation};
use crate::node::NodeHandle;
use crate::plan::ErasureStep;
use crate::releases;
use madsim::time::{Instant, sleep, sleep_until};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use vivarium_backup::Decoder;
use vivarium_consensus::{Consistency, Node, Remnant};
use vivarium_schema::database::{ApplyOptions, Quotas};
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::runtime::{now, sometimes};

const NAME: &str = "persons";
const SCHEMA: &str = r#"
type Person @collection(plural: "persons") @history(retain: "P3000D") { id: ID! name: String! @unique city: String! @index
  letters: [Letter!]! @relation(inverse: "from", onDelete: CASCADE) }
type Letter @collection @history(retain: "P3000D") { id: ID! text: String! from: Person! @relation(inverse: "letters") }"#;
const READ: &str = "persons(orderBy: { name: ASC }) { totalCount nodes { name city } } letters { nodes { text } }";
/// The errors of faults, and of a member that is not upgraded yet. The request is then sent again.
const TRANSIENT: [&str; 4] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "TRANSACTION_CONFLICT", "PRECONDITION_FAILED"];
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(5);
/// Without workers, a compaction does not wait for the readers of old files.
const COMPACTIONS_MAX: usize = 3;

struct Person {
    id: String,
    /// The mutation that created it, and its commit.
    creation: String,
    version: u64,
    /// Its first name, city and letter.
    values: [String; 3],
    /// The name that it got afterwards.
    renamed: String,
    is_erased: bool,
}

struct Persons {
    nodes: Nodes,
    all: Vec<Person>,
}

/// Takes each step at its time, or when the one before has ended.
pub(super) async fn run(nodes: Nodes, steps: Vec<(Instant, ErasureStep)>) -> Result<(), Violation> {
    let mut persons = Persons { nodes, all: Vec::new() };
    persons.insist(|database| async move { database.apply_schema(SCHEMA, ApplyOptions::default()).await.ok() }).await;
    persons.create().await?;
    for (at, step) in steps {
        sleep_until(at).await;
        note(&format!("{step:?} among the persons"));
        match step {
            ErasureStep::Create => persons.create().await?,
            ErasureStep::Erase => persons.erase().await?,
            ErasureStep::Compact => persons.compact().await?,
            ErasureStep::BackUp => persons.back_up().await?,
        }
        persons.read().await?;
    }
    match persons.insist(|database| async move { database.verify().await.ok() }).await.problems.first() {
        Some(problem) => Err(violation("inconsistent", problem.clone())),
        None => Ok(()),
    }
}

impl Persons {
    async fn create(&mut self) -> Result<(), Violation> {
        let [name, city, text, renamed] = [(); 4].map(|()| Canaries::draw(&mut self.nodes.rng.borrow_mut()));
        let creation = format!(
            r#"mutation {{ createPerson(data: {{ name: "{name}", city: "{city}", letters: {{ create: [{{ text: "{text}" }}] }} }}) {{
              person {{ id name }} commit {{ version }} }} }}"#
        );
        let created = &self.data(&creation, Some(self.all.len())).await?["createPerson"];
        let id = created["person"]["id"].to_string();
        let version =
            created["commit"]["version"].as_str().and_then(|it| it.parse().ok()).expect("a commit has a version");
        let rename = format!(
            r#"mutation {{ updatePerson(by: {{ id: {id} }}, data: {{ name: "{renamed}" }}) {{ __typename }} }}"#
        );
        self.data(&rename, None).await?;
        self.all.push(Person { id, creation, version, values: [name, city, text], renamed, is_erased: false });
        Ok(())
    }

    /// Erases a drawn person, perhaps again, and repeats its creation under the same key.
    async fn erase(&mut self) -> Result<(), Violation> {
        let nth = self.draw();
        self.data(&format!("mutation {{ erasePersons(ids: [{}]) {{ affectedCount }} }}", self.all[nth].id), None)
            .await?;
        self.all[nth].is_erased = true;
        let answer = self.ask(&self.all[nth].creation, Some(nth)).await;
        if answer["errors"][0]["extensions"]["outcome"] != "COMMITTED" {
            return Err(violation("answer", format!("the creation of an erased person answers {answer}")));
        }
        Ok(())
    }

    /// Reads the state in which a drawn person was created.
    async fn read(&self) -> Result<(), Violation> {
        let nth = self.draw();
        let data =
            self.data(&format!(r#"query @asOf(version: "{}") {{ {READ} }}"#, self.all[nth].version), None).await?;
        let kept = self.all[..=nth].iter().filter(|person| !person.is_erased);
        if data["persons"]["totalCount"] != kept.clone().count() {
            return Err(violation("count", format!("{} persons are left of {data}", kept.count())));
        }
        let kept = kept.flat_map(|person| &person.values[1..]).cloned().collect();
        Canaries { kept, ..self.canaries() }.check("a query of the past", data.to_string().as_bytes())
    }

    async fn compact(&self) -> Result<(), Violation> {
        let (handle, canaries) = (self.nodes.any().await, self.canaries());
        let checked = handle.run(|databases| async move { compact(databases.main().node(), canaries).await });
        checked.await.flatten().unwrap_or(Ok(()))
    }

    async fn back_up(&self) -> Result<(), Violation> {
        let rows = self.nodes.insist(async |handle: NodeHandle| unpack(&handle.back_up().await.ok()?.0)).await;
        sometimes("a backup is searched for erased values");
        self.canaries().check("a new backup", &rows)
    }

    fn canaries(&self) -> Canaries {
        let of = |is_erased| {
            let persons = self.all.iter().filter(|person| person.is_erased == is_erased);
            persons.flat_map(|person| person.values.iter().chain([&person.renamed])).cloned().collect()
        };
        Canaries { erased: of(true), kept: of(false) }
    }

    async fn data(&self, query: &str, key: Option<usize>) -> Result<Value, Violation> {
        match self.ask(query, key).await {
            answer if answer["errors"].is_null() => Ok(answer["data"].clone()),
            answer => Err(violation("refused", format!("{query} answers {answer}"))),
        }
    }

    async fn ask(&self, query: &str, key: Option<usize>) -> Value {
        let (query, idempotency_key) = (query.to_owned(), key.map(|key| key.to_string()));
        let ask = |database: Database| async move {
            let request = Request { query, idempotency_key, ..Request::default() };
            // A node that has not applied an erasure yet still has the stored answer.
            database.node().begin(Consistency::Strong, now() + CATCH_UP_TIME_MAX).await.ok()?;
            let response = database.execute(request.into(), &Session::admin()).await;
            Some(serde_json::from_slice::<Value>(&response.body).expect("a response is JSON"))
        };
        let attempt = async |handle: NodeHandle| {
            let answer = on_database(&handle, ask.clone()).await?;
            let code = answer["errors"][0]["extensions"]["code"].as_str().unwrap_or_default();
            let is_fault = TRANSIENT.contains(&code) || code == "INTERNAL_SERVER_ERROR" && handle.expects_errors();
            (!is_fault).then_some(answer)
        };
        self.nodes.insist(attempt).await
    }

    async fn insist<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
        &self,
        work: impl FnOnce(Database) -> F + Clone + Send + 'static,
    ) -> T {
        self.nodes.insist(async |handle: NodeHandle| on_database(&handle, work.clone()).await).await
    }

    fn draw(&self) -> usize {
        self.nodes.rng.borrow_mut().below(self.all.len() as u64) as usize
    }
}

/// Runs `work` on a node of this release, or creates the database for the next attempt.
async fn on_database<T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
    handle: &NodeHandle,
    work: impl FnOnce(Database) -> F + Send + 'static,
) -> Option<T> {
    let answer = handle.run(|databases| async move {
        match databases.get(NAME).await.ok().filter(|_| releases::of_caller() == releases::CURRENT)? {
            Some(database) => work(database).await,
            None => databases.create(&Session::admin(), NAME, Quotas::default()).await.ok().and(None),
        }
    });
    answer.await?
}

/// Searches the log and the store if the compaction reports nothing in them. `None` otherwise, or after a fault.
async fn compact(node: &Node, mut canaries: Canaries) -> Option<Result<(), Violation>> {
    for _ in 0..COMPACTIONS_MAX {
        let mut compaction = node.compact().await.ok()?;
        compaction.remnants.retain(|remnant| !matches!(remnant, Remnant::Copy(_)));
        note(&format!("compacted, with the remnants {:?}", compaction.remnants));
        match compaction.remnants[..] {
            [] if compaction.store.last_erasure.0 > 0 => {
                let (store, mut bytes) = (node.store().ok()?, Vec::new());
                read_files(store.dir(), &mut bytes)
                    .and(read_files(&store.dir().with_file_name("log"), &mut bytes))
                    .ok()?;
                canaries.kept.retain(|_| store.snapshot().holdings().is_complete());
                sometimes("a compacted folder is searched for erased values");
                return Some(canaries.check("a compacted folder", &bytes));
            }
            [Remnant::Readers] => sleep(RETRY_DELAY).await,
            _ => break,
        }
    }
    None
}

fn read_files(path: &Path, bytes: &mut Vec<u8>) -> std::io::Result<()> {
    if !path.is_dir() {
        return std::fs::read(path).map(|read| bytes.extend(read));
    }
    let mut paths = std::fs::read_dir(path)?.map(|entry| Ok(entry?.path())).collect::<std::io::Result<Vec<_>>>()?;
    paths.sort();
    paths.iter().try_for_each(|path| read_files(path, bytes))
}

/// The chunks of a backup; `None` if it was broken off.
fn unpack(backup: &[u8]) -> Option<Vec<u8>> {
    let ((_, mut decoder), mut rows) = (Decoder::begin(backup).ok()?, Vec::new());
    while let Some(chunk) = decoder.next_chunk().ok()? {
        rows.extend(chunk);
    }
    Some(rows)
}
