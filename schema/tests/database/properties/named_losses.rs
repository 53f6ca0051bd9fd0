//! After a drawn edit of a field, every record, value and link that could be read before is still there, or the plan has
//! named its loss. `vivarium dev` applies exactly the edits that lose nothing.
//!
//! The oracle compares the answers of GraphQL before and after, and knows nothing of catalogs.

use crate::auth::fixture::{Host, apply, ask, mutate};
use crate::fixtures::rng::Rng;
use serde_json::Value;
use std::collections::BTreeSet;
use vivarium_schema::Database;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const CASES: u64 = 120;
const EMPTY: &str = "type Other @collection { id: ID! n: Int }";
/// A plan that names a loss has one of these words.
const LOSS_WORDS: [&str; 5] = ["Deletes", "delete", "Replaces", "Alters", "Rounds"];

/// One way to declare the field `v` of `Item`.
#[derive(Clone, Copy)]
struct Form {
    field: &'static str,
    selection: &'static str,
    /// The inputs from which its value is drawn.
    values: &'static [&'static str],
    /// The field `back` of `Tag`, if there is one.
    back: &'static str,
    /// The members of the embedded type `Shot`, if there is one.
    shot: &'static str,
    /// The directives of `Item`.
    directives: &'static str,
}

const fn form(field: &'static str, values: &'static [&'static str]) -> Form {
    Form { field, selection: "v", values, back: "", shot: "", directives: "" }
}

const fn shot(members: &'static str, selection: &'static str, values: &'static [&'static str]) -> Form {
    Form { selection, shot: members, ..form("v: Shot", values) }
}

const fn to_one(field: &'static str, back: &'static str) -> Form {
    Form { selection: "v { id }", back, ..form(field, &[r#"{ connect: { name: "a" } }"#]) }
}

const fn to_many(field: &'static str, back: &'static str) -> Form {
    Form { selection: "v(first: 9) { nodes { id } }", ..to_one(field, back) }
}

const PAST: &str = r#""2020-01-01T10:00:00.700000Z""#;
const FUTURE: &str = r#""2200-01-01T10:00:00Z""#;
const REMOVED: Form = Form { selection: "", ..form("", &[]) };
const COMPUTED: Form = form(r#"v: String @computed(expr: "name")"#, &[]);

const NUMBERS: &[Form] = &[
    form("v: String", &[r#""7""#, r#""1.10""#]),
    Form { selection: "v: w", ..form(r#"w: String @rename(from: "v")"#, &[]) },
    form("v: Int", &["7", "16777217"]),
    form("v: Float", &["1.5", "0.123456789012"]),
    form(r#"v: Float @column(type: "real")"#, &["0.5"]),
    form("v: Decimal", &[r#""1.5""#]),
    form("v: [Float!]", &["[0.123456789012]", "[0.5, 2.5]"]),
    form("v: Vector", &["[0.5]"]),
    form("v: JSON", &[r#""1.10""#, "[16777217]"]),
    COMPUTED,
    REMOVED,
];
const TIMES: &[Form] = &[
    form("v: String", &[PAST, r#""2200-01-01T10:00:00+02:00""#]),
    form("v: DateTime", &[PAST, FUTURE]),
    form(r#"v: DateTime @column(type: "timestamp(0)")"#, &[FUTURE]),
    form(r#"v: DateTime @computed(expr: "team.until")"#, &[]),
    Form { directives: r#"@ttl(field: "v")"#, ..form("v: DateTime", &[FUTURE]) },
];
const OBJECTS: &[Form] = &[
    form("v: JSON", &["{ size: [16777217] }", "{ size: [0.5] }", r#"{ at: "2020-01-01T10:00:00.700000Z" }"#]),
    shot(
        "size: [Float!] at: String",
        "v { size at }",
        &["{ size: [0.123456789012] }", r#"{ at: "2020-01-01T10:00:00+02:00" }"#],
    ),
    shot("size: Vector at: DateTime", "v { size at }", &[r#"{ size: [0.5], at: "2020-01-01T10:00:00.7Z" }"#]),
    shot(r#"at: DateTime @column(type: "timestamp(0)")"#, "v { at }", &[r#"{ at: "2020-01-01T10:00:00Z" }"#]),
    shot("size: Vector at: Tag", "v { size at { id } }", &["{ size: [0.5] }"]),
];
const RELATIONS: &[Form] = &[
    to_one("v: Tag", ""),
    to_one(r#"v: Tag @relation(inverse: "back")"#, r#"[Item!]! @relation(inverse: "v")"#),
    to_one(r#"v: Tag @relation(inverse: "back", holdsReference: true)"#, r#"Item @relation(inverse: "v")"#),
    to_one(r#"v: Tag @relation(inverse: "back")"#, r#"Item @relation(inverse: "v", holdsReference: true)"#),
    to_many("v: [Tag!]!", ""),
    to_many(r#"v: [Tag!]! @relation(inverse: "back")"#, r#"[Item!]! @relation(inverse: "v")"#),
    to_many(r#"v: [Tag!]! @relation(inverse: "back")"#, r#"Item @relation(inverse: "v")"#),
    Form { back: "[Item!]!", ..REMOVED },
    form("v: String", &[r#""7""#]),
    COMPUTED,
    REMOVED,
];
const FAMILIES: [&[Form]; 4] = [NUMBERS, TIMES, OBJECTS, RELATIONS];

impl Form {
    fn sdl(self) -> String {
        let Form { field, directives, .. } = self;
        let shot = if self.shot.is_empty() { String::new() } else { format!("type Shot {{ {} }}", self.shot) };
        let back = if self.back.is_empty() { String::new() } else { format!("back: {}", self.back) };
        format!(
            "type Item @collection {directives} {{ id: ID! name: String! team: Tag @relation(inverse: null) {field} }}
             type Tag @collection {{ id: ID! name: String! @unique until: DateTime {back} }}
             {shot}"
        )
    }

    fn is_computed(self) -> bool {
        self.field.contains("@computed")
    }

    /// One line for each item, and for each of its values and links. A link counts from either side.
    async fn facts(self, database: &Database) -> BTreeSet<String> {
        let back = match self.back {
            "" => "",
            list if list.starts_with('[') => "back(first: 9) { nodes { name } }",
            _ => "back { name }",
        };
        let items = format!("items(first: 9) {{ nodes {{ name {} }} }}", self.selection);
        let answer = ask(database, &format!("{{ {items} tags(first: 9) {{ nodes {{ id {back} }} }} }}")).await;
        assert_eq!(answer.get("errors"), None, "{}", self.sdl());

        let mut facts = BTreeSet::new();
        for item in answer["data"]["items"]["nodes"].as_array().unwrap() {
            let name = item["name"].as_str().unwrap();
            facts.insert(name.to_owned());
            facts.extend(leaves(&item["v"]).iter().map(|leaf| format!("{name} {leaf}")));
        }
        for tag in answer["data"]["tags"]["nodes"].as_array().unwrap() {
            let id = tag["id"].as_str().unwrap();
            facts.extend(leaves(&tag["back"]).iter().map(|name| format!("{name} {id}")));
        }
        facts
    }
}

/// The scalars in a value, as texts without their types, each behind the member of `Shot` that it is in.
fn leaves(value: &Value) -> Vec<String> {
    match value {
        Value::Null => Vec::new(),
        Value::String(text) => vec![text.clone()],
        Value::Bool(_) | Value::Number(_) => vec![value.to_string().trim_end_matches(".0").to_owned()],
        Value::Array(items) => items.iter().flat_map(leaves).collect(),
        Value::Object(members) => {
            let mut all = Vec::new();
            for (name, member) in members {
                let prefix = if ["size", "at"].contains(&name.as_str()) { name } else { "" };
                all.extend(leaves(member).iter().map(|leaf| format!("{prefix}{leaf}")));
            }
            all
        }
    }
}

#[tokio::test]
async fn an_edit_keeps_all_data_or_its_plan_names_the_loss() {
    for seed in law_seeds(1, CASES) {
        let mut rng = Rng::new(seed);
        let host = Host::open(EMPTY).await;
        let mut lossy = 0;
        for case in 0..CASES {
            let family = *rng.pick(&FAMILIES);
            let target_family = if rng.percent(85) { family } else { *rng.pick(&FAMILIES) };
            let old = *rng.pick(family);
            let new = *rng.pick(target_family);
            let value = (!old.values.is_empty() && rng.percent(90)).then(|| *rng.pick(old.values));
            let context = format!("seed {seed}, case {case}, {value:?} in\n{}\nbecomes\n{}", old.sdl(), new.sdl());

            fill(&host.main, old, value).await;
            lossy += u64::from(check_edit(&host.main, old, new, &context).await);
        }
        assert!(lossy > 0, "seed {seed}: no edit has lost data");
    }
}

/// Starts anew with two items, of which one has the value.
async fn fill(database: &Database, form: Form, value: Option<&str>) {
    apply(database, EMPTY).await;
    apply(database, &form.sdl()).await;
    mutate(database, r#"createTag(data: { name: "a", until: "2001-01-01T00:00:00Z" })"#).await;
    let value = value.map(|value| format!("v: {value}")).unwrap_or_default();
    let first = format!(r#"{{ name: "first", team: {{ connect: {{ name: "a" }} }} {value} }}"#);
    mutate(database, &format!(r#"createItems(data: [{first}, {{ name: "second" }}])"#)).await;
}

/// Applies the edit as `vivarium dev` does, and then with its losses accepted. Returns whether it has lost data.
async fn check_edit(database: &Database, old: Form, new: Form, context: &str) -> bool {
    // The values of a computed field follow from others.
    let stored = if old.is_computed() { Form { selection: "", ..old } } else { old };
    let before = stored.facts(database).await;
    let sdl = new.sdl();
    let plan = database.diff_schema(&sdl, None).await.unwrap_or_else(|error| panic!("{error}: {context}"));

    let mut options = ApplyOptions { accepts_lossless: true, ..ApplyOptions::default() };
    let mut applied = database.apply_schema(&sdl, options.clone()).await;
    if let Err(Error::Breaking(losses)) = &applied {
        options.accept = losses.iter().map(|loss| loss.coordinate.clone()).collect();
        applied = database.apply_schema(&sdl, options.clone()).await;
    }
    if let Err(error) = applied {
        assert!(matches!(error, Error::Refused(_)), "{error}: {context}");
        assert_eq!(stored.facts(database).await, before, "{context}");
        return false;
    }

    let lost = &before - &new.facts(database).await;
    if lost.is_empty() {
        // The sweeper may not have deleted a due record yet. Whether a computed time is due is not known beforehand.
        let expires = !new.directives.is_empty();
        let is_due = expires && before.iter().any(|fact| fact.contains("2020-01-01"));
        assert!(!is_due || !options.accept.is_empty(), "dev lets a record expire: {context}");
        let may_be_refused = is_due || (expires && old.is_computed());
        assert!(options.accept.is_empty() || may_be_refused, "dev refuses {plan:#?}, which loses nothing: {context}");
        return false;
    }
    let mut refused = plan.iter().filter(|change| options.accept.contains(&change.coordinate));
    let is_named = refused.any(|change| LOSS_WORDS.iter().any(|word| change.description.contains(word)));
    assert!(is_named, "{lost:?} is lost, dev has refused {:?}, and the plan is {plan:#?}: {context}", options.accept);
    true
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_a_plan_that_overlooks_a_loss_are_found() {
    for bug in ["plan-overlooks-dropped-links", "plan-overlooks-altered-values"] {
        assert_killed(bug, "properties::named_losses::an_edit_keeps_all_data_or_its_plan_names_the_loss");
    }
}
