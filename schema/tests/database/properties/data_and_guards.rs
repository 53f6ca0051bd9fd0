//! Data is never syntax, and a guard cannot fail: whatever a function, a trigger, a hook or a job passes on keeps its
//! meaning, and nothing commits after `tx.fail`.

use crate::fixtures::rng::Rng;
use crate::fixtures::server::{json, request};
use crate::functions::fixture::*;
use crate::live::fixture::user_id;
use serde_json::json;
use std::collections::BTreeMap;
use vivarium_schema::database::{HookRequest, JobState};
use vivarium_storage::runtime::mutation_testing::law_seeds;

const CASES: u64 = 60;
const PROBES: &str = r#"
    type Thing @collection { id: ID! owner: User other: ID any: JSON }
    type Probe @collection @trigger(run: "probed") @access(to: [CREATE], role: "public") { id: ID! code: String! }"#;
const PROBED: &str = "export const probed = ([{ after }], tx) => write(after, tx);";
const VERIFY: &str =
    "tx.verify('The quick brown fox jumps over the lazy dog', '97yD9DBThCSxMpjmqm+xQ+9NWaFJRhdZl0edvC0aPNg=');";

/// Each gives the id of the user that `v` names, among other things.
const ID_USES: [&str; 6] = [
    "tx.admin('query ($v: ID!) { user(by: { id: $v }) { id } }', { v })",
    "tx.admin('query ($v: ID!) { node(id: $v) { id } }', { v })",
    "tx.admin('query ($v: [ID!]) { users(where: { id: { in: $v } }) { nodes { id } } }', { v: [v] })",
    "tx.admin('query ($v: UserWhere) { users(where: $v) { nodes { id } } }', { v: { or: [{ id: { eq: v } }] } })",
    "tx.admin('mutation ($v: ThingCreate!) { createThing(data: $v) { thing { owner { id } } } }', { v: { owner: { connect: { id: v } } } })",
    "tx.admin('mutation ($v: ID) { createThing(data: { other: $v }) { thing { other } } }', { v })",
];
/// Each gives `v` back.
const VALUE_USES: [&str; 2] = [
    "tx.admin('mutation ($v: JSON) { createThing(data: { any: $v }) { thing { any } } }', { v }).then((data) => data.createThing.thing.any)",
    "(async () => (tx.later('echo', v), v))()",
];

const TEXTS: [&str; 4] = ["'NO'", "'a😀'.slice(0, 2)", "'😀'.slice(1) + '\"}\\0'", "'é'.repeat(1000)"];
const NO_TEXTS: [&str; 8] = [
    "NaN",
    "Symbol()",
    "new Map()",
    "() => 1",
    "{ get a() { throw 1 } }",
    "{ a: '😀'.slice(1) }",
    "((a) => (a.a = a))({})",
    "JSON.parse('['.repeat(150) + ']'.repeat(150))",
];
const TAMPERINGS: [&str; 3] = [
    "Object.prototype.toJSON = () => 'user';",
    "String.prototype.toWellFormed = null;",
    "globalThis.Promise = globalThis.Map = 1;",
];
const CATCHES: [&str; 3] =
    ["try { FAIL } catch {}", "try { FAIL } finally { return 1 }", "await (async () => FAIL)().catch(() => {})"];

/// What the line that a case logs must be.
#[derive(Debug)]
enum Expected {
    /// There is none.
    RolledBack {
        is_rejected: bool,
    },
    FindsUser(bool),
    Value(Json),
    ValueOrRefusal(Json),
}

fn draw_value(rng: &mut Rng, id: &str) -> Json {
    let text =
        *rng.pick(&[id, id, "$user.id", "$user.id", "$user.id", "$$user.id", "$user.name", "$jwt.sub", "$v", "P1D"]);
    match rng.below(10) {
        0 => json!({ "$serde_json::private::RawValue": json!(text).to_string() }),
        1 => json!([{ "$serde_json::private::Number": "1" }]),
        2 => json!({ *rng.pick(&["__proto__", "toJSON", "then", "errors", "abort"]): text }),
        _ => json!(text),
    }
}

fn draw_use(rng: &mut Rng, id: &str, number: u64) -> (String, Expected) {
    let value = draw_value(rng, id);
    let text = value.to_string();
    let (used, expected) = match rng.percent(70) {
        true => (*rng.pick(&ID_USES), Expected::FindsUser(value == id)),
        false if text.contains("::private::") => (*rng.pick(&VALUE_USES), Expected::ValueOrRefusal(value)),
        false => (*rng.pick(&VALUE_USES), Expected::Value(value)),
    };
    let code = format!(
        "const v = JSON.parse({}); await log(tx, [{number}, await {used}.catch(() => 'refused')]);",
        json!(text)
    );
    (code, expected)
}

fn draw_failure(rng: &mut Rng, number: u64) -> (String, Expected) {
    let arguments = [(); 2].map(|()| if rng.percent(70) { *rng.pick(&TEXTS) } else { *rng.pick(&NO_TEXTS) });
    let tampering = if rng.percent(20) { *rng.pick(&TAMPERINGS) } else { "" };
    let caught = rng.pick(&CATCHES).replace("FAIL", &format!("tx.fail({})", arguments.join(", ")));
    let is_rejected = tampering.is_empty() && arguments.iter().all(|each| TEXTS.contains(each));
    (format!("await log(tx, [{number}, 1]); {tampering} {caught}"), Expected::RolledBack { is_rejected })
}

/// Runs `code` in a drawn kind of call. Returns the code of its error, or null; `None` for a job, which runs later.
async fn run_somehow(rng: &mut Rng, database: &Database, caller: &Session, code: &str) -> Option<Json> {
    let kind = rng.below(8);
    let response = match kind {
        0 => {
            values(&call(database, caller, &format!("tx.later('write', {})", json!({ "code": code }))).await);
            return None;
        }
        1 => {
            let headers = vec![("code".to_owned(), format!("{VERIFY} {code}"))];
            let answer = database.call_hook(HookRequest { name: "in".into(), headers, ..HookRequest::default() }).await;
            return Some(json!(answer.err().map(|failure| failure.code)));
        }
        2..5 => {
            let mutation = "mutation ($code: String!) { createProbe(data: { code: $code }) { __typename } }";
            json(&database.execute(request(mutation, json!({ "code": code })).into(), caller).await)
        }
        _ => call(database, caller, code).await,
    };
    Some(response["errors"][0]["extensions"]["code"].clone())
}

async fn check_seed(seed: u64) {
    let mut rng = Rng::new(seed);
    let host = open_with(PROBES, PROBED).await;
    let db = &host.main;
    let ann = user(db, "ann", "a").await;
    let id = user_id(db, "ann").await.to_string();
    let mut cases = Vec::new();
    for number in 0..CASES {
        let (code, expected) =
            if rng.percent(60) { draw_use(&mut rng, &id, number) } else { draw_failure(&mut rng, number) };
        let error = run_somehow(&mut rng, db, &ann, &code).await;
        cases.push((number, code, expected, error));
    }
    let waiting = async || db.jobs(&Session::admin(), JobState::Waiting, 100).await.unwrap();
    until("each job has run", async || waiting().await.iter().all(|job| job.attempts > 0)).await;
    let lines: BTreeMap<u64, String> = BTreeMap::from_iter(logged(db).await.iter().map(|line| {
        let (number, rest) = line[1..line.len() - 1].split_once(',').unwrap();
        (number.parse().unwrap(), rest.to_owned())
    }));
    for (number, code, expected, error) in cases {
        let line = lines.get(&number).map(String::as_str);
        let holds = match &expected {
            Expected::RolledBack { is_rejected } => {
                let wanted = if *is_rejected { "REJECTED" } else { "FUNCTION_FAILED" };
                line.is_none() && error.as_ref().is_none_or(|error| error == wanted || error == "REJECTED")
            }
            Expected::FindsUser(finds) => line.is_some_and(|line| line.contains(&id) == *finds),
            Expected::Value(value) => line == Some(&value.to_string()),
            Expected::ValueOrRefusal(value) => line == Some(&value.to_string()) || line == Some("\"refused\""),
        };
        assert!(holds, "seed {seed}: {code}\nlogs {line:?} with the error {error:?}, against {expected:?}");
    }
}

#[test]
fn data_keeps_its_meaning_and_a_failure_rolls_back() {
    law_seeds(2, CASES).for_each(|seed| run(check_seed(seed)));
}

#[test]
fn the_user_id_text_in_a_variable_is_data_also_if_the_module_has_it() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let ann = user(db, "ann", "a").await;
        let find = "return (await tx.run('query ($id: ID!) { users(where: { id: { eq: $id } }) { totalCount } }', { id: '$user.id' })).users.totalCount";
        apply(db, SCHEMA, Some(&format!("const ME = '$user.id';{MODULE}"))).await.unwrap();
        assert_eq!(values(&call(db, &ann, find).await), "0");

        let literal =
            r#"return (await tx.run('{ users(where: { id: { eq: "$user.id" } }) { totalCount } }')).users.totalCount"#;
        assert_eq!(values(&call(db, &ann, literal).await), "1");
    });
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::data_and_guards::";
        function_variable_names_caller: "data_keeps_its_meaning_and_a_failure_rolls_back",
        malformed_fail_can_be_caught: "data_keeps_its_meaning_and_a_failure_rolls_back",
    }
}
