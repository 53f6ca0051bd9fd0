//! The values that variables get.

use super::*;
use crate::application::file::Source;
use serde_json::json;
use vivarium_schema::{Input, scalar};

const SCHEMA: &str = r#"enum Size { SMALL MEDIUM LARGE }
type Parcel { grams: Int! @check(expr: { gt: 500 }) }
type Item @collection {
  id: ID!
  code: String! @unique @check(expr: { regex: "^[A-Z]{3}-\\d{4}$" })
  stars: Int! @check(expr: { gte: 1, lte: 5 })
  share: Decimal! @precision(digits: 2, scale: 2)
  size: Size! @check(expr: { ne: LARGE })
  note: String
  parcel: Parcel!
  tags: [String!]!
  parent: Item
}
"#;

fn application(schema: &str, workload: &str) -> Application {
    let source = Source { name: "w".to_owned(), text: format!("{schema}{workload}") };
    Application::parse(&[source]).unwrap_or_else(|errors| panic!("{errors}"))
}

fn draws(values: &mut Values, operation: &Operation) -> Vec<Json> {
    let mut rng = Rng::stream(1, "test");
    (0..300).map(|_| Json::Object(values.bind(operation, &mut Variables::new(), &mut rng).unwrap())).collect()
}

fn distinct(draws: &[Json], pointer: &str) -> Vec<String> {
    let found = draws.iter().filter_map(|draw| draw.pointer(pointer)).map(|value| value.to_string().replace('"', ""));
    Vec::from_iter(BTreeSet::from_iter(found))
}

#[test]
fn data_fits_checks_and_has_few_values_and_some_edges() {
    let application = application(SCHEMA, "mutation M($data: ItemCreate!) { createItem(data: $data) { item { id } } }");
    let operation = &application.flows[0].steps[0].operation;
    let all = draws(&mut Values::new(&application, 7), operation);
    assert_eq!(all, draws(&mut Values::new(&application, 7), operation));
    assert_ne!(all, draws(&mut Values::new(&application, 8), operation));
    let codes = distinct(&all, "/data/code");
    assert!((3..=5).contains(&codes.len()), "{codes:?}");
    assert!(codes.iter().all(|code| code.len() == 8 && code[4..].parse::<u32>().is_ok()), "{codes:?}");
    assert!(
        distinct(&all, "/data/stars").iter().all(|stars| ("1"..="5").contains(&stars.as_str()) && stars.len() == 1)
    );
    assert!(distinct(&all, "/data/parcel/grams").iter().all(|grams| grams.parse::<i32>().unwrap() > 500));
    assert_eq!(distinct(&all, "/data/size"), ["MEDIUM", "SMALL"]);
    let shares = distinct(&all, "/data/share");
    assert!(shares.iter().all(|share| share.starts_with('0')) && shares.contains(&"0.99".to_owned()), "{shares:?}");
    let notes = distinct(&all, "/data/note");
    assert!(notes.contains(&String::new()) && notes.contains(&"null".to_owned()), "{notes:?}");
    assert!(distinct(&all, "/data/tags").contains(&"[]".to_owned()));
    assert!(distinct(&all, "/data/parent").is_empty());
}

#[test]
fn an_upload_has_the_type_the_size_and_the_name_that_its_check_demands() {
    let schema = r#"type Paper @collection { id: ID! scan: File! @check(expr: {
        type: { eq: "application/pdf" }, size: { gt: 3000, lte: 5000000 }, name: { endsWith: ".pdf" } }) }"#;
    let workload = "mutation Add($scan: Upload!) { createPaper(data: { scan: $scan }) { paper { id } } }";
    let application = application(schema, workload);
    let all = draws(&mut Values::new(&application, 1), &application.flows[0].steps[0].operation);
    assert_eq!(distinct(&all, "/scan/type"), ["application/pdf"]);
    assert!(distinct(&all, "/scan/name").iter().all(|name| name.ends_with(".pdf")));
    // `%PDF-` and the rest of 3,001 bytes.
    assert!(distinct(&all, "/scan/base64").iter().all(|text| text.starts_with("JVBERi") && text.len() == 4004));
}

#[test]
fn every_scalar_has_valid_usual_and_unique_values() {
    let fields: String = Scalar::ALL.iter().map(|each| format!(" a{0}: {0}!", each.name())).collect();
    let open = Scalar::ALL.into_iter().filter(|each| !matches!(each, Scalar::Boolean | Scalar::CountryCode));
    let unique: String = open.clone().map(|each| format!(" $u{0}: {0}! @draw(unique: true)", each.name())).collect();
    let workload = format!("mutation M($data: AllCreate! {unique}) {{ createAll(data: $data) {{ __typename }} }}");
    let application = application(&format!("type All @collection {{ id: ID! {fields} }}"), &workload);
    let (mut values, mut rng) = (Values::new(&application, 1), Rng::stream(1, "test"));
    let mut seen = BTreeSet::new();
    for _ in 0..100 {
        let mut scope = Variables::new();
        values.bind(&application.flows[0].steps[0].operation, &mut scope, &mut rng).unwrap();
        let coerce = |each, value: &Json| scalar::coerce(each, None, &Input::from_json(&mut value.clone())).unwrap();
        for each in Scalar::ALL {
            coerce(each, &scope["data"][format!("a{}", each.name())]);
        }
        for each in open.clone() {
            let value = &scope[&format!("u{}", each.name())];
            assert!(seen.insert(format!("{each:?} {:?}", coerce(each, value))), "{value} came twice");
        }
    }
}

#[test]
fn lookups_take_written_values_mostly_hot_ones_until_they_are_deleted() {
    let workload = "mutation Set($code: String!) { updateItems(where: { stars: { eq: 1 } }, data: { code: $code }) { affectedCount } }
        query Get($by: String!, $after: String) { item(by: { code: $by }) { id } items(after: $after) { totalCount } }
        mutation Delete($code: String!) { deleteItem(by: { code: $code }) { deletedId } }";
    let application = application(SCHEMA, workload);
    let [set, get, delete] = [0, 1, 2].map(|at| &application.flows[at].steps[0].operation);
    let code = |code: &str| Variables::from_iter([("code".to_owned(), json!(code))]);
    let mut values = Values::new(&application, 1);
    for written in ["a", "gone", "b", "c", "d", "e", "f"] {
        values.learn(set, &code(written), &json!({ "data": {} }));
    }
    values.learn(set, &code("refused"), &json!({ "errors": [{ "message": "" }] }));
    values.learn(delete, &code("a"), &json!({ "data": {} }));
    let missing = json!({ "code": "NOT_FOUND", "type": "Item", "key": { "code": "gone" } });
    values.learn(delete, &code("gone"), &json!({ "errors": [{ "extensions": missing }] }));
    let all = draws(&mut values, get);
    let count = |codes: &[&str]| all.iter().filter(|draw| codes.contains(&draw["by"].as_str().unwrap())).count();
    assert_eq!(count(&["a", "gone", "refused"]), 0);
    assert!(count(&["b", "c", "d"]) > 220 && count(&["e", "f"]) > 10 && count(&["b", "c", "d", "e", "f"]) < 290);
    assert!(distinct(&all, "/after").is_empty());
}

#[test]
fn a_reference_takes_an_id_from_an_answer() {
    let workload = "mutation M($id: ID!, $to: ItemKey!) @setup {
          updateItem(by: { id: $id }, data: { parent: { connect: $to } }) { item { id } } }
        query Q { items { totalCount } }";
    let application = application(SCHEMA, workload);
    let collection = application.catalog.collections[0].id;
    let id = GlobalId { collection, document: vivarium_storage::DocumentId([7; 16]) }.to_string();
    let mut values = Values::new(&application, 1);
    let answer = json!({ "data": { "items": { "nodes": [{ "id": id, "code": "ABC-0001" }] } } });
    values.learn(&application.surveys[0], &Variables::new(), &answer);
    let all = draws(&mut values, &application.setup[0].operation);
    assert_eq!(distinct(&all, "/id"), [id.as_str()]);
    assert_eq!(distinct(&all, "/to"), ["{code:ABC-0001}".to_owned(), format!("{{id:{id}}}")]);
}

#[test]
fn the_value_of_the_flow_comes_before_a_draw() {
    let workload = r#"query A @step(flow: "f") { items { nodes { stars @export(as: "stars") } } }
        query B($stars: Int! @draw(of: [9]), $twice: Int! @draw(expr: "stars * 2"), $size: Size @draw(of: [LARGE]),
          $share: Decimal! @draw(min: "0.1", max: "0.12"), $day: Date @draw(min: "2026-02-28", max: "2026-03-01"))
        @step(flow: "f") { items(first: $twice) { totalCount } }"#;
    let application = application(SCHEMA, workload);
    let [first, second] = [0, 1].map(|at| &application.flows[0].steps[at].operation);
    let (mut values, mut rng) = (Values::new(&application, 1), Rng::stream(1, "test"));
    let mut run = |nodes: Json| {
        let mut scope = Variables::new();
        assert!(first.export(&json!({ "items": { "nodes": nodes } }), &mut scope));
        values.bind(second, &mut scope, &mut rng).map(|sent| json!({ "sent": sent, "scope": scope }))
    };
    assert_eq!(run(json!([])), None);
    let all: Vec<Json> = (0..50).map(|_| run(json!([{ "stars": 2 }, { "stars": 3 }])).unwrap()).collect();
    assert_eq!(distinct(&all, "/sent"), ["{twice:4}", "{twice:6}"]);
    assert_eq!(distinct(&all, "/scope/size"), ["LARGE"]);
    assert_eq!(distinct(&all, "/scope/share"), ["0.10", "0.11", "0.12"]);
    assert_eq!(distinct(&all, "/scope/day"), ["2026-02-28", "2026-03-01"]);
}

#[test]
fn a_flow_ends_once_its_unique_values_have_run_out() {
    let workload = "mutation Rate($stars: Int! @draw(unique: true)) {
        updateItems(where: { note: { eq: \"a\" } }, data: { stars: $stars }) { affectedCount } }";
    let application = application(SCHEMA, workload);
    let (mut values, mut rng) = (Values::new(&application, 1), Rng::stream(1, "test"));
    let operation = &application.flows[0].steps[0].operation;
    let sent = (0..10).filter_map(|_| values.bind(operation, &mut Variables::new(), &mut rng));
    let mut stars: Vec<f64> = sent.map(|sent| sent["stars"].as_f64().unwrap()).collect();
    stars.sort_by(f64::total_cmp);
    assert_eq!(stars, [1.0, 2.0, 3.0, 4.0, 5.0]);
    assert_eq!(Vec::from_iter(values.exhausted("Rate")), ["stars"]);
}
