//! Drawn schemas whose fields each have two forms, with rules and records, for the laws about schema changes.

use crate::fixtures::rng::Rng;
use crate::live::fixture::{Database, Session, ask, values, write};
use serde_json::{Map, Value, json};

/// A time that no test reaches.
pub const NEVER: &str = "2999-01-01T00:00:00Z";

/// A field of `Item`.
pub struct Variant {
    pub name: &'static str,
    /// The selection below it.
    pub members: &'static str,
    forms: [Form; 2],
}

struct Form {
    declared: &'static str,
    /// The types that it needs.
    types: &'static str,
    /// A JSON list of values as they are read back. Empty if clients cannot write the field.
    values: &'static str,
}

const fn form(declared: &'static str, values: &'static str) -> Form {
    Form { declared, types: "", values }
}

const fn scalar(name: &'static str, first: Form, second: Form) -> Variant {
    Variant { name, members: "", forms: [first, second] }
}

/// The first is the field of `@ttl`, which every schema has.
static VARIANTS: [Variant; 14] = [
    scalar(
        "since",
        form("DateTime", r#"[null, "2999-01-01T00:00:00Z"]"#),
        form(r#"DateTime! @default(value: "2001-01-01T00:00:00Z")"#, r#"["2999-01-01T00:00:00Z"]"#),
    ),
    scalar("open", form("Boolean", "[null, true, false]"), form("Boolean! @default(value: true)", "[true, false]")),
    scalar("word", form("String @index", r#"[null, "a"]"#), form(r#"String! @default(value: "b") @index"#, r#"["a"]"#)),
    scalar("tags", form("[String!]", r#"[null, [], ["a"]]"#), form(r#"[String!]! @default(value: ["b"])"#, "[[]]")),
    scalar(
        "price",
        form("Decimal", r#"[null, "1.5", "2"]"#),
        form("Decimal @precision(digits: 8, scale: 2)", r#"[null, "1.25"]"#),
    ),
    scalar("seen", form("DateTime", r#"[null, "2020-01-01T00:00:00Z"]"#), form("DateTime! @updatedAt", "[]")),
    scalar("number", form("String", r#"[null, "7", "many"]"#), form("Int", "[null, 3]")),
    scalar("rank", form("Int", "[null, 1]"), form("[Int!]", "[null, [1], [2, 3]]")),
    scalar("big", form("Int", "[null, 5]"), form("BigInt", r#"[null, "6"]"#)),
    scalar("next", form("Int", "[null, 50]"), form(r#"Int @computed(expr: "base + 1")"#, "[]")),
    scalar(
        "scaled",
        form(r#"Int @computed(expr: "base * 2")"#, "[]"),
        form(r#"Int @computed(expr: "base * 3", stored: true)"#, "[]"),
    ),
    scalar(
        "mood",
        Form {
            declared: "Mood",
            types: r#"enum Mood { CALM WILD @rename(from: "LOUD") }"#,
            values: r#"[null, "WILD"]"#,
        },
        Form { declared: "Mood", types: r#"enum Mood { CALM LOUD @rename(from: "WILD") }"#, values: r#"["LOUD"]"# },
    ),
    Variant {
        name: "home",
        members: "{ zip }",
        forms: [
            Form {
                declared: "Home",
                types: "type Home { zip: String }",
                values: r#"[null, { "zip": null }, { "zip": "1" }]"#,
            },
            Form {
                declared: "Home",
                types: r#"type Home { zip: String! @default(value: "0") }"#,
                values: r#"[null, { "zip": "1" }]"#,
            },
        ],
    },
    Variant {
        name: "place",
        members: "{ town }",
        forms: [
            Form { declared: "Place", types: "type Place { town: String }", values: r#"[null, { "town": "Oslo" }]"# },
            Form {
                declared: r#"Place! @default(value: { town: "Rome" })"#,
                types: "type Place { town: String }",
                values: r#"[{ "town": "Bern" }]"#,
            },
        ],
    },
];

/// The rule by which users read items.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Rule {
    All,
    OwnTeam,
    /// For those whose stored role is `reader`.
    Readers,
    IsNull(&'static str, bool),
    /// One of [`RELATED`].
    Related(&'static str),
    /// By a claim of the caller's JWT.
    ClaimedTeam,
}

/// Conditions on items that follow each kind of relation. Only rules may use the first two.
pub const RELATED: [&str; 9] = [
    r#"{ readers: { some: { id: { eq: "$user.id" } } } }"#,
    r#"{ rack: { keepers: { some: { team: { eq: "$jwt.team" } } } } }"#,
    "{ rack: { lit: { eq: true } } }",
    "{ rack: { isNull: false } }",
    "{ spot: { rack: { lit: { eq: true } } } }",
    "{ racks: { some: { lit: { eq: true } } } }",
    "{ labels: { every: { lit: { eq: true } } } }",
    "{ labels: { count: { gt: 0 } } }",
    "{ rack: { items: { some: { base: { gt: 4 } } } } }",
];
/// How many racks and labels there are.
pub const RELATIVES: usize = 2;

#[derive(Clone)]
pub struct Schema {
    /// Each field, and the number of its form.
    pub fields: Vec<(&'static Variant, usize)>,
    pub rule: Rule,
    /// The directives of `Item.base`.
    pub base: &'static str,
    /// The directives of `Seat.no`. A backfill reaches seats after items.
    pub seat: &'static str,
}

impl Schema {
    /// A schema whose fields all have their first form.
    pub fn draw(rng: &mut Rng) -> Schema {
        let drawn = VARIANTS.iter().enumerate().filter(|(at, _)| *at == 0 || rng.percent(40));
        let fields = drawn.map(|(_, variant)| (variant, 0)).collect();
        let mut schema = Schema { fields, rule: Rule::All, base: "", seat: "" };
        schema.rule = schema.draw_rule(rng);
        schema
    }

    pub fn draw_rule(&self, rng: &mut Rng) -> Rule {
        let is_null = Rule::IsNull(self.draw_scalar(rng), rng.percent(50));
        let related = *rng.pick(&RELATED.map(Rule::Related));
        *rng.pick(&[Rule::All, Rule::OwnTeam, Rule::ClaimedTeam, Rule::Readers, is_null, is_null, related, related])
    }

    /// The name of a field that is not an embedded value.
    pub fn draw_scalar(&self, rng: &mut Rng) -> &'static str {
        let scalars = Vec::from_iter(self.fields.iter().filter(|(variant, _)| variant.members.is_empty()));
        rng.pick(&scalars).0.name
    }

    /// Gives a field its other form, and returns its name.
    pub fn flip(&mut self, rng: &mut Rng) -> &'static str {
        let at = rng.below(self.fields.len());
        let (variant, form) = &mut self.fields[at];
        *form = 1 - *form;
        variant.name
    }

    /// Users also see the item called `marker`, whatever the rule is.
    pub fn sdl(&self) -> String {
        let rule = match self.rule {
            Rule::All => r#"role: "user""#.to_owned(),
            Rule::OwnTeam => r#"role: "user", where: { team: { eq: "$user.team" } }"#.to_owned(),
            Rule::ClaimedTeam => r#"role: "user", where: { team: { eq: "$jwt.team" } }"#.to_owned(),
            Rule::Related(condition) => format!(r#"role: "user", where: {condition}"#),
            Rule::Readers => r#"role: "reader""#.to_owned(),
            Rule::IsNull(field, is_null) => format!(r#"role: "user", where: {{ {field}: {{ isNull: {is_null} }} }}"#),
        };
        let forms = || self.fields.iter().map(|(variant, form)| (variant.name, &variant.forms[*form]));
        let fields = Vec::from_iter(forms().map(|(name, form)| format!("{name}: {}", form.declared))).join("\n  ");
        let types = Vec::from_iter(forms().map(|(_, form)| form.types)).join(" ");
        let Schema { base, seat, .. } = self;
        let sdl = format!(
            r#"type Item @collection @ttl(field: "since") @access(to: [READ, SUBSCRIBE], {rule})
  @access(to: [READ, SUBSCRIBE], role: "user", where: {{ name: {{ eq: "marker" }} }}) {{
  id: ID! name: String! @unique team: String base: Int {base}
  rack: Rack @relation(inverse: "items") spot: Spot racks: [Rack!]! readers: [User!]!
  labels: [Label!]! @relation(inverse: "item", onDelete: SET_NULL)
  {fields}
}}
type Spot {{ rack: Rack }}
type Rack @collection
  @access(to: [READ], role: "user", where: {{ keepers: {{ some: {{ id: {{ eq: "$user.id" }} }} }} }}) {{
  id: ID! name: String! @unique lit: Boolean items: [Item!]! @relation(inverse: "rack") keepers: [User!]! }}
type Label @collection @access(to: [READ], role: "user") {{
  id: ID! name: String! @unique lit: Boolean item: Item @relation(inverse: "labels") }}
type Seat @collection {{ id: ID! no: Int {seat} }}
type User @collection @account(login: "name", role: "role") {{
  id: ID! name: String! @unique team: String role: String }}
{types}"#
        );
        // Every second case has encrypted fields.
        let count = self.fields.len() as u64;
        vivarium_oracle::encrypted::with_drawn_fields(&sdl, count % 2 * count)
    }

    /// A value for every field that clients can write.
    pub fn draw_item(&self, name: &str, rng: &mut Rng) -> Map<String, Value> {
        let common =
            [("name", json!(name)), ("team", json!(rng.pick(&["red", "blue"]))), ("base", json!(rng.below(9)))];
        let mut item = Map::from_iter(common.map(|(name, value)| (name.to_owned(), value)));
        for (variant, form) in &self.fields {
            let choices: Vec<Value> = serde_json::from_str(variant.forms[*form].values).unwrap();
            if !choices.is_empty() {
                item.insert(variant.name.to_owned(), rng.pick(&choices).clone());
            }
        }
        item
    }
}

/// A mutation that creates or overwrites the item, and its variables.
pub fn upsert(item: &Map<String, Value>) -> (&'static str, Value) {
    let mutation = "mutation ($name: String!, $create: ItemCreate!, $update: ItemUpdate!) {
        upsertItem(by: { name: $name }, create: $create, update: $update) { commit { version } } }";
    (mutation, json!({ "name": item["name"], "create": item, "update": item }))
}

/// A mutation that deletes the item if it exists, and its variables.
pub fn deletion(name: &str) -> (&'static str, Value) {
    (
        "mutation ($name: String!) { deleteItems(where: { name: { eq: $name } }) { affectedCount } }",
        json!({ "name": name }),
    )
}

/// Creates the racks and labels, which the user `ann` must precede.
pub async fn create_relatives(database: &Database) {
    let all =
        |more: &str| String::from_iter((0..RELATIVES).map(|at| format!(r#"{{ name: "{at}" lit: true {more} }}"#)));
    let racks = all(r#"keepers: { connect: { name: "ann" } }"#);
    write(database, &format!("createRacks(data: [{racks}]) {{ __typename }} createLabels(data: [{}])", all(""))).await;
}

/// Changes a relation of an item, or a rack or a label, and returns the mutation field. It may find nothing to change.
pub async fn relate(database: &Database, items: usize, rng: &mut Rng) -> String {
    let [item, one] = [format!("item{}", rng.below(items)), rng.below(RELATIVES).to_string()];
    let (verb, lit) = (if rng.percent(60) { "connect" } else { "disconnect" }, rng.percent(50));
    let link = |name: &str| format!("{{ {verb}: {{ name: {name:?} }} }}");
    let refer = |name: &str| if verb == "connect" { link(name) } else { "null".to_owned() };
    let (collection, name, data) = match rng.below(9) {
        0 | 1 => {
            let rack = ask(database, &Session::admin(), &format!("{{ rack(by: {{ name: {one:?} }}) {{ id }} }}")).await;
            ("Item", &item, format!("rack: {}, spot: {{ rack: {:?} }}", refer(&one), values(&rack)))
        }
        2 | 3 => ("Item", &item, format!("racks: {}, readers: {}", link(&one), link("ann"))),
        4 | 5 => ("Rack", &one, format!("lit: {lit}")),
        6 => ("Rack", &one, format!("keepers: {}", link("ann"))),
        7 => ("Label", &one, format!("lit: {lit}")),
        _ => ("Label", &one, format!("item: {}", refer(&item))),
    };
    let field = format!("update{collection}(by: {{ name: {name:?} }}, data: {{ {data} }})");
    let response = ask(database, &Session::admin(), &format!("mutation {{ {field} {{ __typename }} }}")).await;
    let code = &response["errors"][0]["extensions"]["code"];
    assert!(code.is_null() || code == "NOT_FOUND", "{field}: {response}");
    field
}
