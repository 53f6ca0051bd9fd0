//! On every way in, an operation really holds at most a few times its limit, or it is refused before it does.

use super::forum::{Forum, Listed, MODULE, fill};
use crate::peak::{peak_during, run_alone};
use crate::rng::Rng;
use crate::server::{Server, json, request};
use serde_json::{Value, json};
use std::time::Duration;
use vivarium_schema::access::Principal;
use vivarium_schema::database::{ApplyOptions, ModuleSource};
use vivarium_schema::interactive::{Interactive, Mode, Query};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Code, Database, Response, Session, TransactionError};
use vivarium_storage::runtime;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const LIMIT_BYTES: usize = 2 << 20;
/// The limit holds for a batch, for the values of relations and for the results, and each is checked after it has grown.
const BOUND_BYTES: usize = 5 * LIMIT_BYTES;
const SCHEMAS: usize = 3;
const ROUNDS_PER_SCHEMA: usize = 2;
/// A few drawn operations copy the long values for minutes, because the small limit leaves no room to remember them.
/// Their batches repeat, so their peak is known long before their end.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(10);
/// At most one of so many operations may end by its deadline, because the law has not seen the rest of its work.
const LATE_PARTS: usize = 8;
const SCAN_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug)]
enum Way {
    Query,
    Function,
    MutationPayload,
    BulkUpdate,
    LiveStart,
    LiveLaterRun,
    ChangeStream,
    /// The interface on which SQL runs.
    Interactive,
}

const WAYS: [Way; 8] = [
    Way::Query,
    Way::Function,
    Way::MutationPayload,
    Way::BulkUpdate,
    Way::LiveStart,
    Way::LiveLaterRun,
    Way::ChangeStream,
    Way::Interactive,
];

/// A caller without a credential, on a database with small limits.
struct Visitor<'a> {
    admin: &'a Server,
    database: Database,
    session: Session,
    /// The last value of the topic's `round`, which each write raises.
    round: usize,
}

/// What one operation has done.
struct Outcome {
    operation: String,
    /// The response; only its errors for an interactive transaction.
    response: Value,
    peak_bytes: usize,
}

impl Visitor<'_> {
    /// The peak is that of the whole process, to which a merge of the store's files can add several MB. The store merges
    /// seldom, and an operation without caches needs the same memory each time, so a high peak is measured again.
    async fn measure(&mut self, way: Way, listed: &Listed, rng: &mut Rng) -> Outcome {
        let mut same_draws = rng.clone();
        let outcome = self.try_way(way, listed, rng).await;
        if outcome.peak_bytes <= BOUND_BYTES {
            return outcome;
        }
        self.try_way(way, listed, &mut same_draws).await
    }

    async fn try_way(&mut self, way: Way, listed: &Listed, rng: &mut Rng) -> Outcome {
        self.round += 1;
        let read = listed.read(rng);
        let round = self.round;
        match way {
            Way::Query => self.execute(format!("{{ {read} }}")).await,
            Way::Function => self.execute(format!("{{ ask(text: {}) }}", json!(format!("{{ {read} }}")))).await,
            Way::MutationPayload => {
                let update = format!("updateTopic(by: {{ number: 0 }}, data: {{ round: {round} }})");
                self.execute(format!("mutation {{ {update} {{ topic {{ {read} }} }} }}")).await
            }
            Way::BulkUpdate => {
                let filter = format!("{{ and: [{}, {{ likes: {{ lt: 0 }} }}] }}", listed.condition(rng));
                let update = format!("update{}s(where: {filter}, data: {{ likes: 0 }})", listed.name);
                self.execute(format!("mutation {{ {update} {{ affectedCount }} }}")).await
            }
            Way::LiveStart => self.subscribe(format!("subscription {{ {read} }}"), 1).await,
            Way::LiveLaterRun => {
                let topics = format!("topics(first: 1, where: {{ round: {{ eq: {round} }} }})");
                self.subscribe(format!("subscription {{ {topics} {{ nodes {{ {read} }} }} }}"), 2).await
            }
            Way::ChangeStream => {
                self.subscribe(format!("subscription {{ topicChanges {{ topic {{ {read} }} }} }}"), 2).await
            }
            Way::Interactive => {
                let (scanned, peak_bytes) = peak_during(self.scan(listed.name)).await;
                let response = match scanned.map_err(TransactionError::into_failure) {
                    Ok(()) => json!({}),
                    Err(failure) if failure.code == Code::QueryTooComplex => {
                        json!({ "errors": [{ "message": failure.message }] })
                    }
                    Err(failure) => panic!("{failure:?}"),
                };
                Outcome { operation: format!("a scan of {}", listed.list), response, peak_bytes }
            }
        }
    }

    async fn execute(&self, operation: String) -> Outcome {
        let request = request(&operation, json!({}));
        let (response, peak_bytes) = peak_during(self.database.execute(request.into(), &self.session)).await;
        Outcome { operation, response: json(&response), peak_bytes }
    }

    /// Takes so many messages. Before each but the first, a write brings the topic to the present round.
    async fn subscribe(&self, operation: String, messages: usize) -> Outcome {
        let last_message = async {
            let mut subscription = self.database.subscribe(request(&operation, json!({})), &self.session).await?;
            let mut message = subscription.next().await.map_err(|end| end.response)?;
            for _ in 1..messages {
                let update =
                    "mutation($round: Int) { updateTopic(by: { number: 0 }, data: { round: $round }) { __typename } }";
                self.admin.data(update, json!({ "round": self.round })).await;
                message = subscription.next().await.map_err(|end| end.response)?;
            }
            Ok::<_, Response>(message)
        };
        let (last_message, peak_bytes) = peak_during(last_message).await;
        let response = match last_message {
            Ok(message) => serde_json::from_slice(&message.body).unwrap(),
            Err(refusal) => json(&refusal),
        };
        Outcome { operation, response, peak_bytes }
    }

    async fn scan(&self, name: &str) -> Result<(), TransactionError> {
        let deadline = runtime::now() + SCAN_TIMEOUT;
        let mut transaction = Interactive::begin(&self.database, &self.session, Mode::ReadOnly, deadline).await?;
        let collection = transaction.catalog().collection_named(name).unwrap().id;
        let mut scan = transaction.scan(&Query { collection, criteria: Vec::new(), order: Vec::new(), limit: None })?;
        while !transaction.next(&mut scan).await?.is_empty() {}
        Ok(())
    }
}

/// Only the limits on bytes and on time can end an operation.
fn limits() -> Limits {
    Limits {
        memory_bytes_max: LIMIT_BYTES,
        answer_bytes_max: LIMIT_BYTES / 2,
        cost_max: u64::MAX / 4,
        subscription_cost_max: u64::MAX / 4,
        timeout_ms: OPERATION_TIMEOUT.as_millis() as u64,
        ..Limits::default()
    }
}

#[test]
fn an_operation_holds_at_most_a_few_times_its_limit() {
    run_alone(async {
        let seeds = law_seeds(1, (SCHEMAS * ROUNDS_PER_SCHEMA * WAYS.len()) as u64);
        // Without caches, all that an operation allocates is its own.
        let admin = Server::with_cache(&Forum::plain_sdl(), Limits::default(), 0).await;
        fill(&admin, &mut Rng::new(seeds.start)).await;
        let database = Database::open(admin.database.node().clone(), admin.database.id(), limits()).await.unwrap();
        let session = Session::assume(Principal::default());
        let mut visitor = Visitor { admin: &admin, database, session, round: 0 };
        let mut answered = 0;
        let mut refused = 0;
        let mut late = Vec::new();
        let mut violations = Vec::new();
        for seed in seeds {
            let mut rng = Rng::new(seed);
            for _ in 0..SCHEMAS {
                let forum = Forum::draw(&mut rng);
                let functions = Some(ModuleSource { name: "forum.js".into(), text: MODULE.into() });
                let options = ApplyOptions { force: true, functions, ..ApplyOptions::default() };
                admin.database.apply_schema(&forum.sdl, options).await.unwrap();
                // The compiled schema and the engine stay in memory, and belong to no operation.
                let first = visitor.execute(r#"{ ask(text: "{ __typename }") }"#.to_owned()).await;
                assert_eq!(first.response["data"]["ask"], "done", "{}", first.response);
                admin.data("{ __typename }", json!({})).await;
                for way in WAYS.repeat(ROUNDS_PER_SCHEMA) {
                    let listed = rng.pick(&forum.lists);
                    let Outcome { operation, response, peak_bytes } = visitor.measure(way, listed, &mut rng).await;
                    let context = format!("seed {seed}, {way:?}: {operation}\n{:.300}", response.to_string());
                    println!("{peak_bytes} bytes, {context}");
                    match response["errors"][0]["message"].as_str() {
                        None => answered += 1,
                        Some(message) if message.contains("_bytes_max") => refused += 1,
                        Some(_) if response["errors"][0]["extensions"]["code"] == "DEADLINE_EXCEEDED" => {
                            late.push(context.clone())
                        }
                        // A visitor is not told why a function has failed.
                        Some(_) if matches!(way, Way::Function) => refused += 1,
                        Some(_) => violations.push(format!("unexpected error, {context}")),
                    }
                    if peak_bytes > BOUND_BYTES {
                        violations.push(format!("{peak_bytes} bytes, {context}"));
                    }
                }
                println!("{}", forum.sdl);
            }
        }
        assert!(violations.is_empty(), "{}", violations.join("\n\n"));
        assert!(answered > 0 && refused > 0, "{answered} answered, {refused} refused");
        let count = answered + refused + late.len();
        println!("{answered} answered, {refused} refused, {} late", late.len());
        assert!(late.len() * LATE_PARTS <= count, "of {count}, these have met their deadline:\n{}", late.join("\n\n"));
    });
}

#[test]
#[ignore = "make mutants"]
fn planted_bugs_are_killed() {
    for bug in [
        "long-documents-are-not-limited",
        "filtered-page-is-not-counted",
        "point-reads-ignore-bytes",
        "background-reads-have-no-claim",
    ] {
        assert_killed(bug, "properties::real_memory::an_operation_holds_at_most_a_few_times_its_limit");
    }
}
