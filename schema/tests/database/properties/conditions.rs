//! A condition means the same wherever it stands: as a filter, as a rule's `where`, as a `check`, and as an `if`.
//!
//! A `check` finds the old version of the written record behind a relation that leads back to it. A drawn condition
//! therefore goes either up or down the tree.

use crate::access::fixture::{App, Client};
use crate::fixtures::rng::Rng;
use serde_json::json;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const CONDITIONS: usize = 20;
const PAGES: usize = 6;

const FIELDS: &str = r#"{
  id: ID! no: Int! @unique level: Int flag: Boolean! scale: BigInt!
  parent: Page @relation(inverse: "children") children: [Page!]! @relation(inverse: "parent")
  notes: [Note!]! @relation(inverse: "page")

  total: Int! @computed(expr: "sum(notes.size)")
  scaled: BigInt! @computed(expr: "scale * (count(notes) + 1)")
  ratio: Decimal @computed(expr: "count(notes) / level")

  ancestors: [Page!]! @computed(expr: "reach(parent)")
  lineage: [Page!]! @computed(expr: "reach(parent, 0)")
  near: [Page!]! @computed(expr: "reach(parent, 0, 1)")
  flagged: [Page!]! @computed(expr: "lineage", where: { flag: { eq: true } })
  scaledLineage: [Page!]! @computed(expr: "lineage", where: { scaled: { gt: 1 } })
  parents: [Page!]! @computed(expr: "flagged.parent")
  either: [Page!]! @computed(expr: "union(flagged, parents)")
  highest: Page @computed(expr: "lineage", orderBy: [{ level: DESC }, { flag: ASC }, { total: ASC }, { no: ASC }])
  levelsAbove: Int! @computed(expr: "sum(lineage.level)")
  flagsAbove: Int! @computed(expr: "count(flagged)")
  parentTotal: Int @computed(expr: "parent.total")

  subtree: [Page!]! @computed(expr: "reach(children, 0)")
  descendants: [Page!]! @computed(expr: "reach(children)")
  levelsBelow: Int! @computed(expr: "sum(subtree.level)")
  totalBelow: Int! @computed(expr: "sum(subtree.total)")
}
type Note @collection @access(to: [READ], role: "user") { id: ID! size: Int! page: Page! @relation(inverse: "notes") }"#;

/// The fields that lead in one direction of the tree.
struct Direction {
    numbers: &'static [&'static str],
    lists: &'static [&'static str],
    singles: &'static [&'static str],
}

const UP: Direction = Direction {
    numbers: &["level", "total", "scaled", "ratio", "levelsAbove", "flagsAbove", "parentTotal"],
    lists: &["lineage", "lineage", "ancestors", "near", "flagged", "scaledLineage", "parents", "either"],
    singles: &["parent", "highest"],
};
const DOWN: Direction = Direction {
    numbers: &["level", "total", "scaled", "levelsBelow", "totalBelow"],
    lists: &["subtree", "subtree", "descendants", "children"],
    singles: &[],
};

#[test]
fn a_condition_selects_the_same_records_in_all_four_places() {
    for seed in law_seeds(1, CONDITIONS as u64) {
        let rng = &mut Rng::new(seed);
        let conditions =
            Vec::from_iter((0..CONDITIONS).map(|at| condition(if at % 3 == 2 { &DOWN } else { &UP }, 2, rng)));
        let app = App::open(&schema(&conditions));
        let admin = app.admin();
        let pages = Vec::from_iter((0..PAGES).map(|no| page(no, rng)));
        for (no, fields) in pages.iter().enumerate() {
            let notes = if no + 1 == PAGES { String::new() } else { notes(rng) };
            admin.write(&format!("createPage(data: {{ no: {no}, {fields} {notes} }})"));
        }

        let mut selected = Vec::new();
        for (at, condition) in conditions.iter().enumerate() {
            let list =
                |arguments: &str| format!("{{ pages({arguments} orderBy: {{ no: ASC }}) {{ nodes {{ no }} }} }}");
            let filtered = admin.values(&list(&format!("where: {condition},")));
            let reader = app.jwt(json!({ format!("where{at}"): 0 }));
            assert_eq!(reader.values(&list("")), filtered, "seed {seed}, as a where: {condition}");
            selected.push(Vec::from_iter(filtered.split_whitespace().map(|no| no.parse::<usize>().unwrap())));
        }
        let count: usize = selected.iter().map(Vec::len).sum();
        assert!(0 < count && count < CONDITIONS * PAGES, "seed {seed}: the conditions tell records apart");

        for (no, fields) in pages.iter().enumerate() {
            let update = |arguments: &str| format!("updatePage(by: {{ no: {no} }}, {arguments})");
            for (condition, selected) in conditions.iter().zip(&selected) {
                let guarded = update(&format!("if: {condition}, data: {{ no: {no} }}"));
                let holds = passes(&admin, &guarded, "PRECONDITION_FAILED");
                assert_eq!(holds, selected.contains(&no), "seed {seed}, as an if of {no}: {condition}");
            }
            // The checked write gives the record the fields that the filter has seen. The last record is created anew.
            let restoring = if no + 1 == PAGES {
                admin.write(&format!("deletePage(by: {{ no: {no} }})"));
                format!("createPage(data: {{ no: {no}, {fields} }})")
            } else {
                admin.write(&update(&format!("data: {{ {} }}", page(no, rng))));
                update(&format!("data: {{ {fields} }}"))
            };
            for (at, condition) in conditions.iter().enumerate() {
                let writer = app.jwt(json!({ "all": 0, format!("check{at}"): 0 }));
                let holds = passes(&writer, &restoring, "FORBIDDEN");
                assert_eq!(holds, selected[at].contains(&no), "seed {seed}, as a check of {no}: {condition}");
            }
            admin.write(&restoring);
        }
    }
}

/// Each condition has two rules. A rule applies only to the callers that have its claim.
fn schema(conditions: &[String]) -> String {
    let mut rules = String::from(r#"@access(to: [READ], where: { no: { gte: "$jwt.all" } })"#);
    for (at, condition) in conditions.iter().enumerate() {
        let guarded = |claim: &str| format!(r#"{{ and: [{{ no: {{ gte: "$jwt.{claim}{at}" }} }}, {condition}] }}"#);
        rules += &format!(r#" @access(to: [READ], role: "user", where: {})"#, guarded("where"));
        rules += &format!(r#" @access(to: [CREATE, UPDATE], role: "user", check: {})"#, guarded("check"));
    }
    format!("type Page @collection {rules} {FIELDS}")
}

/// Whether a write passes. A second field then fails, so that nothing is committed.
fn passes(client: &Client<'_>, write: &str, refusal: &str) -> bool {
    let absent = "updatePage(by: { no: -1 }, data: { no: -1 })";
    let answer =
        client.ask(&format!("mutation {{ tried: {write} {{ __typename }} absent: {absent} {{ __typename }} }}"));
    let error = &answer["errors"][0];
    let has_passed = error["path"][0] == "absent";
    assert_eq!(error["extensions"]["code"], if has_passed { "NOT_FOUND" } else { refusal }, "{write}\n{answer}");
    has_passed
}

/// The fields of a record. Its parent has a lower number.
fn page(no: usize, rng: &mut Rng) -> String {
    let level = rng.pick(&["null", "0", "1", "2", "3"]);
    let scale = rng.pick(&["1", "1", "2", "9000000000000000000"]);
    let parent = match no {
        0 => String::new(),
        _ => format!("parent: {{ connect: {{ no: {} }} }}", no - 1 - rng.below(no.min(2))),
    };
    format!(r#"level: {level}, flag: {}, scale: "{scale}", {parent}"#, rng.percent(50))
}

fn notes(rng: &mut Rng) -> String {
    let sizes: &[&[i64]] = &[&[1], &[2], &[1, 3], &[2_000_000_000, 2_000_000_000]];
    let notes = Vec::from_iter(rng.pick(sizes).iter().map(|size| format!("{{ size: {size} }}")));
    format!("notes: {{ create: [{}] }}", notes.join(", "))
}

fn comparison(rng: &mut Rng) -> String {
    match rng.below(7) {
        0 => format!("{{ isNull: {} }}", rng.percent(50)),
        _ => format!("{{ {}: {} }}", rng.pick(&["gte", "lte", "ne"]), rng.between(1, 3)),
    }
}

fn condition(direction: &Direction, depth: usize, rng: &mut Rng) -> String {
    let inner = |rng: &mut Rng| condition(direction, depth - 1, rng);
    let list = rng.pick(direction.lists);
    let member = match if depth == 0 { rng.below(3) } else { rng.between(1, 12) } {
        0 => format!("flag: {{ eq: {} }}", rng.percent(50)),
        1 | 2 => format!("{}: {}", rng.pick(direction.numbers), comparison(rng)),
        3 => format!("not: {}", inner(rng)),
        4 => format!("{}: [{}, {}]", rng.pick(&["and", "or"]), inner(rng), inner(rng)),
        5 => format!("{list}: {{ where: {}, count: {{ gte: {} }} }}", inner(rng), rng.between(1, 2)),
        6 => format!("{list}: {{ having: {{ level: {{ {}: {} }} }} }}", rng.pick(&["sum", "max"]), comparison(rng)),
        7 if !direction.singles.is_empty() => format!("{}: {}", rng.pick(direction.singles), inner(rng)),
        _ => format!("{list}: {{ {}: {} }}", rng.pick(&["some", "every", "none"]), inner(rng)),
    };
    format!("{{ {member} }}")
}

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::conditions::";
        check_reads_its_start_from_the_store: "a_condition_selects_the_same_records_in_all_four_places",
    }
}
