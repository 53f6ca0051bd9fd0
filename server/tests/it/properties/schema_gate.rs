//! Every schema change passes the same checks, and is whole.
//!
//! Drawn edits come as an SDL text, as DDL in a transaction, and as online DDL. No door lets one through that loses a
//! protection, breaks the module or rounds a value unasked. An accepted change has its effect, although the node
//! restarts after each of its commits, and no client sees a schema in between. Undrop brings the protections back.

use serde_json::{Value, json};
use std::future::poll_fn;
use std::path::PathBuf;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use vivarium_consensus::{Node, NodeOptions};
use vivarium_schema::database::{ApplyOptions, Error, MAIN, ModuleSource, ProgressReport, resume};
use vivarium_schema::interactive::{Interactive, Mode, SchemaEdit, SchemaRefusal};
use vivarium_schema::plan::Limits;
use vivarium_schema::reinstate::{Choice, Restores};
use vivarium_schema::{Database, Request, Session};
use vivarium_simtests::rng::Rng;
use vivarium_sql::ddl::Draft;
use vivarium_storage::cipher::MasterKeys;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};
use vivarium_storage::runtime::{self, Runtime};
use vivarium_storage::{DataFolder, StoreOptions, WalOptions};

const SDL: &str = r#"type Patient @collection @trigger(run: "audit") {
  id: ID!
  no: Int! @unique
  diagnosis: String @encrypted
  salary: Int @access(to: [READ], role: "payroll")
  state: String @default(value: "new")
  seen: DateTime
  price: Int
  priceNew: Int
  bed: Int
  age: Int
}
type Audit @collection { id: ID! what: String }
type Ward @collection @access(to: [READ], role: "nurse") { id: ID! name: String }
"#;
const MODULE: &str =
    r#"export const audit = (_, tx) => tx.admin(`mutation { createAudit(data: { what: "x" }) { audit { id } } }`);"#;
const PATIENT: &str = r#"mutation { createPatient(data: { no: 1, diagnosis: "flu", salary: 9, price: 1, priceNew: 150,
    seen: "2024-02-29T12:30:00.7Z", bed: 3, age: 40 }) { __typename } }"#;
/// Writes that need the default of `state`, and the trigger.
const VISIT: &str = "mutation { createPatient(data: { no: 2 }) { patient { state } }
    deletePatient(by: { no: 2 }) { __typename } }";
/// More than the commits of any drawn change.
const RESTARTS_MAX: u64 = 30;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Door {
    Text,
    Transaction,
    Online,
}

/// What an edit costs, at which coordinate.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Cost {
    None,
    /// A text needs `accept`. A statement asks for it.
    Asked(&'static str),
    /// A text needs `accept`, and DDL is refused.
    Protection(&'static str),
    /// As `Protection`. The law never accepts it.
    Module,
}

/// One edit, in the words of each door that has them.
#[derive(Debug)]
struct Edit {
    sql: Option<&'static str>,
    /// A part of the text, and its replacement.
    text: Option<(&'static str, &'static str)>,
    cost: Cost,
    /// A field of the patient, and its value afterwards as JSON.
    result: (&'static str, &'static str),
}

/// Those that can fail on a record come first, as online DDL demands.
const EDITS: [Edit; 12] = [
    Edit {
        sql: Some("ALTER TABLE patients ALTER state SET NOT NULL"),
        text: Some(("state: String ", "state: String! ")),
        cost: Cost::None,
        result: ("state", r#""new""#),
    },
    Edit {
        sql: Some("ALTER TABLE patients ALTER seen TYPE timestamptz(0)"),
        text: Some(("seen: DateTime", r#"seen: DateTime @column(type: "timestamptz(0)")"#)),
        cost: Cost::Asked("Patient.seen"),
        result: ("seen", r#""2024-02-29T12:30:01Z""#),
    },
    Edit {
        sql: Some("CREATE INDEX ON patients (age); ALTER TABLE patients ALTER age TYPE numeric"),
        text: Some(("age: Int", "age: Decimal @index")),
        cost: Cost::Asked("Patient.age"),
        result: ("age", r#""40""#),
    },
    Edit {
        sql: None,
        text: Some(("price: Int\n  priceNew: Int", r#"price: Int @rename(from: "priceNew")"#)),
        cost: Cost::Asked("Patient.price"),
        result: ("price", "150"),
    },
    Edit {
        sql: Some("ALTER TABLE patients ADD level int DEFAULT 5"),
        text: Some(("no: Int!", "level: Int! @default(value: 5) no: Int!")),
        cost: Cost::None,
        result: ("level", "5"),
    },
    Edit {
        sql: Some("ALTER TABLE patients DROP bed, ADD bed int DEFAULT 7"),
        text: None,
        cost: Cost::None,
        result: ("bed", "7"),
    },
    Edit {
        sql: Some("ALTER TABLE patients ADD code int DEFAULT 6; ALTER TABLE patients ALTER code TYPE text"),
        text: None,
        cost: Cost::None,
        result: ("code", r#""6""#),
    },
    Edit {
        sql: Some("ALTER TABLE patients DROP diagnosis, ADD diagnosis text"),
        text: Some(("diagnosis: String @encrypted", "")),
        cost: Cost::Protection("Patient.diagnosis"),
        result: ("no", "1"),
    },
    Edit {
        sql: Some("ALTER TABLE patients RENAME salary TO old; ALTER TABLE patients DROP old"),
        text: Some((r#"salary: Int @access(to: [READ], role: "payroll")"#, "")),
        cost: Cost::Protection("Patient.salary"),
        result: ("no", "1"),
    },
    Edit {
        sql: Some("DROP TABLE wards; CREATE TABLE wards (name text)"),
        text: Some((r#"type Ward @collection @access(to: [READ], role: "nurse") { id: ID! name: String }"#, "")),
        cost: Cost::Protection("Ward"),
        result: ("no", "1"),
    },
    Edit {
        sql: Some("ALTER TABLE audits DROP what"),
        text: Some(("what: String", "other: String @rename(from: \"what\")")),
        cost: Cost::Module,
        result: ("no", "1"),
    },
    Edit {
        sql: Some("ALTER TABLE patients RENAME price TO fee; ALTER TABLE patients RENAME TO people"),
        text: None,
        cost: Cost::None,
        result: ("price", "1"),
    },
];

#[tokio::test]
async fn every_door_has_the_same_checks_and_a_change_is_whole() {
    for seed in law_seeds(2, 3) {
        let mut rng = Rng::stream(seed, "schema gate");
        for door in [Door::Text, Door::Online, Door::Transaction] {
            let edits = Vec::from_iter(EDITS.iter().filter(|edit| edit.passes(door) && rng.chance(2, 3)));
            println!("seed {seed}, {door:?}: {edits:#?}");
            let mut site = Site::new().await;
            let (refused, allowed): (Vec<&Edit>, Vec<&Edit>) = edits.iter().partition(|edit| edit.is_refused(door));
            // Alone, so that no other edit is the reason, and among the allowed ones, of which nothing may stay.
            for edit in &edits {
                site.assert_refused(door, &[*edit]).await;
            }
            if let Some(last) = refused.last() {
                let is_drawn = |edit: &&Edit| std::ptr::eq(*edit, *last) || !edit.is_refused(door);
                site.assert_refused(door, &Vec::from_iter(edits.iter().copied().filter(is_drawn))).await;
            }
            site = site.change(door, &allowed).await;
            site.assert_results(&allowed).await;
            site.undrop(&allowed).await;
            assert_eq!(site.database.verify().await.unwrap().problems, [""; 0]);
            site.database.node().close().await.unwrap();
        }
    }
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_of_the_gate_are_found() {
    for bug in [
        "ddl-drops-protections",
        "ddl-breaks-the-module",
        "rounding-is-not-breaking",
        "rename-yields-to-a-namesake",
        "schema-change-ends-after-its-backfill",
    ] {
        assert_killed(bug, "properties::schema_gate::every_door_has_the_same_checks_and_a_change_is_whole");
    }
}

impl Edit {
    fn passes(&self, door: Door) -> bool {
        if door == Door::Text { self.text.is_some() } else { self.sql.is_some() }
    }

    /// Whether it stays refused when the caller accepts what its door can.
    fn is_refused(&self, door: Door) -> bool {
        self.cost == Cost::Module || door != Door::Text && matches!(self.cost, Cost::Protection(_))
    }

    fn coordinate(&self) -> Option<&'static str> {
        match self.cost {
            Cost::None => None,
            Cost::Asked(coordinate) | Cost::Protection(coordinate) => Some(coordinate),
            Cost::Module => Some("functions"),
        }
    }
}

/// A node with the schema, the module and one patient.
struct Site {
    database: Database,
    dir: tempfile::TempDir,
}

/// The texts of a change.
struct Steps {
    texts: Vec<String>,
    /// No statement builds on the result of another.
    is_one_stage: bool,
}

impl Site {
    async fn new() -> Site {
        let dir = tempfile::tempdir().unwrap();
        let site = Site { database: open(dir.path().join("data"), 0).await, dir };
        let functions = Some(ModuleSource { name: "app.js".to_owned(), text: MODULE.to_owned() });
        site.database.apply_schema(SDL, ApplyOptions { functions, ..ApplyOptions::default() }).await.unwrap();
        site.data(PATIENT).await;
        site
    }

    async fn restarted(self, start: u64) -> Site {
        let Site { database, dir } = self;
        database.node().close().await.unwrap();
        drop(database);
        let (folder, deadline) = (dir.path().join("data"), deadline());
        while DataFolder::open(&folder).is_err() {
            assert!(runtime::now() < deadline, "the folder is not released");
            runtime::sleep(Duration::from_millis(2)).await;
        }
        Site { database: open(folder, start).await, dir }
    }

    async fn data(&self, query: &str) -> Value {
        let request = Request { query: query.to_owned(), ..Request::default() };
        let response = self.database.execute(request.into(), &Session::admin()).await;
        let mut answer: Value = serde_json::from_slice(&response.body).unwrap();
        assert_eq!(answer.get("errors"), None, "{query}");
        answer["data"].take()
    }

    async fn sdl(&self) -> String {
        self.database.schema().await.unwrap().0
    }

    async fn steps(&self, door: Door, edits: &[&Edit]) -> Steps {
        if door == Door::Text {
            let parts = edits.iter().filter_map(|edit| edit.text);
            let text = parts.fold(SDL.to_owned(), |text, (old, new)| text.replace(old, new));
            return Steps { texts: vec![text], is_one_stage: true };
        }
        let open = Interactive::begin(&self.database, &Session::admin(), Mode::ReadOnly, deadline()).await.unwrap();
        let draft = Draft::new(open.whole_catalog()).unwrap();
        let mut draft = if door == Door::Transaction { draft.atomic(None) } else { draft };
        for sql in edits.iter().filter_map(|edit| edit.sql) {
            for statement in vivarium_sql_engine::parse(sql).unwrap() {
                draft.apply(&statement).unwrap();
            }
        }
        let texts = draft.finish().unwrap().into_iter().map(|step| step.sdl).collect();
        Steps { texts, is_one_stage: draft.earlier_steps() == 0 }
    }

    /// Asks for the edits without accepting anything, if that must be refused.
    async fn assert_refused(&self, door: Door, edits: &[&Edit]) {
        let costly = edits.iter().filter(|edit| door == Door::Text || edit.is_refused(door));
        let coordinates = Vec::from_iter(costly.filter_map(|edit| edit.coordinate()));
        if coordinates.is_empty() {
            return;
        }
        let Steps { texts, .. } = self.steps(door, edits).await;
        let reason = match door {
            Door::Transaction => self.transact(&texts).await.expect_err("the transaction is refused"),
            _ => match self.database.apply_schema(&texts[0], options(door, &texts, &[])).await {
                Err(error @ Error::Breaking(_)) => error.to_string(),
                other => panic!("{other:?} for {edits:?}"),
            },
        };
        for coordinate in coordinates {
            assert!(reason.contains(&format!("{coordinate}: ")), "{coordinate} in {reason}");
        }
        assert_eq!(self.database.schema().await.unwrap(), (SDL.to_owned(), 1));
    }

    async fn transact(&self, texts: &[String]) -> Result<(), String> {
        let mut open =
            Interactive::begin(&self.database, &Session::admin(), Mode::ReadWrite, deadline()).await.unwrap();
        for sdl in texts {
            open.change_schema(SchemaEdit { sdl, records_max: usize::MAX }).await.map_err(|refusal| match refusal {
                SchemaRefusal::Invalid(error) => error.to_string(),
                other => format!("{other:?}"),
            })?;
        }
        open.commit(None, deadline()).await.map(drop).map_err(|abort| abort.into_failure().message)
    }

    /// Makes the change. Online, the node restarts after each commit.
    async fn change(mut self, door: Door, edits: &[&Edit]) -> Site {
        let Steps { texts, is_one_stage } = self.steps(door, edits).await;
        let last = texts.last().unwrap();
        let report = ProgressReport::default();
        let mut has_ended = if door == Door::Transaction {
            self.transact(&texts).await.unwrap();
            true
        } else {
            self.until_commit(self.database.apply_schema(&texts[0], options(door, &texts, edits))).await
        };
        for start in 1..RESTARTS_MAX {
            if has_ended {
                break;
            }
            self = self.restarted(start).await;
            let served = self.sdl().await;
            assert!(!is_one_stage || served == SDL || served == *last, "after {start} commits:\n{served}");
            assert_eq!(self.data(VISIT).await["createPatient"]["patient"]["state"], "new");
            has_ended = self.until_commit(resume(self.database.node(), MAIN, &report)).await;
        }
        assert!(has_ended, "the change makes no progress");
        assert_eq!(self.sdl().await, *last);
        self
    }

    /// Drops a call at its first commit, as a crash would. Returns whether it has ended before.
    async fn until_commit<T>(&self, call: impl Future<Output = Result<T, Error>>) -> bool {
        let newest = || self.database.node().store().unwrap().position().version;
        let (mut call, before) = (pin!(call), newest());
        poll_fn(|context| {
            if newest() != before {
                return Poll::Ready(false);
            }
            call.as_mut().poll(context).map(|outcome| outcome.map(|_| true).unwrap())
        })
        .await
    }

    async fn patient(&self, field: &str) -> Value {
        self.data(&format!("{{ patient(by: {{ no: 1 }}) {{ {field} }} }}")).await["patient"][field].take()
    }

    async fn assert_results(&self, edits: &[&Edit]) {
        for Edit { result: (field, value), .. } in edits {
            assert_eq!(self.patient(field).await, serde_json::from_str::<Value>(value).unwrap(), "{field}");
        }
        assert_eq!(self.data(VISIT).await["createPatient"]["patient"]["state"], "new");
    }

    /// Brings back what was dropped with its protection. All protected values are then as at the start.
    async fn undrop(&self, edits: &[&Edit]) {
        let dropped = edits.iter().filter(|edit| matches!(edit.cost, Cost::Protection(_)));
        let names = Vec::from_iter(dropped.filter_map(|edit| edit.coordinate()).map(str::to_owned));
        if !names.is_empty() {
            let choice = Choice { names, ..Choice::default() };
            Restores::of(&self.database).undrop(&Session::admin(), &choice, None).await.unwrap();
        }
        let sdl = self.sdl().await;
        assert!(["@encrypted", "payroll", "nurse"].iter().all(|word| sdl.contains(word)), "{sdl}");
        assert_eq!([self.patient("diagnosis").await, self.patient("salary").await], [json!("flu"), json!(9)]);
    }
}

fn options(door: Door, texts: &[String], accepted: &[&Edit]) -> ApplyOptions {
    if door == Door::Online {
        return ApplyOptions { ddl_steps: Some(texts[1..].to_vec()), ..ApplyOptions::default() };
    }
    let accept = accepted.iter().filter_map(|edit| edit.coordinate()).map(str::to_owned).collect();
    ApplyOptions { accept, ..ApplyOptions::default() }
}

fn deadline() -> runtime::Instant {
    runtime::now() + Duration::from_secs(120)
}

async fn open(dir: PathBuf, start: u64) -> Database {
    let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
    let store = StoreOptions { workers: 0, ..StoreOptions::default() };
    let node =
        Node::open(NodeOptions { dir, store, wal, runtime: Runtime::seeded(start), cluster: None }).await.unwrap();
    node.set_master_keys(MasterKeys::parse(&format!("{:064x}\n", 1)).unwrap());
    Database::open(node, MAIN, Limits::default()).await.unwrap()
}
