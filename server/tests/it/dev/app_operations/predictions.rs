//! A property test of `schema check --against`, with a real server as its oracle.

use super::releases::{released, report};
use crate::harness::{Server, TestDir};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::ops::Range;
use vivarium_simtests::rng::Rng;

const NAMES: [&str; 4] = ["a", "b", "c", "d"];
const TYPES: [&str; 6] = ["String", "Int", "Int", "Boolean", "Size", "[String!]"];
const REJECTIONS: [&str; 3] = ["GRAPHQL_VALIDATION_FAILED", "BAD_USER_INPUT", "CHECK_VIOLATION"];

#[derive(Clone)]
struct Model {
    /// Each case has its own collection, so that the server converts nothing.
    seed: u64,
    actions: &'static str,
    sizes: &'static [&'static str],
    fields: BTreeMap<&'static str, Field>,
}

#[derive(Clone)]
struct Field {
    of: &'static str,
    is_required: bool,
    /// Of an `Int`.
    minimum: Option<i64>,
    restriction: &'static str,
}

/// A document, with variables that the schema of its release accepts.
struct Operation {
    text: String,
    samples: Vec<Value>,
}

impl Field {
    fn generate(rng: &mut Rng) -> Field {
        let of = *rng.pick(&TYPES);
        let is_required = rng.chance(1, 4);
        let minimum = rng.pick(&[None, Some(0), Some(5)]).filter(|_| of == "Int");
        let restrictions = ["", "", "", "@readOnly", "@access(to: [READ])", r#"@access(to: [READ], role: "editor")"#];
        Field { of, is_required, minimum, restriction: if is_required { "" } else { rng.pick(&restrictions) } }
    }

    /// The last value of an enum, and the lowest number, because those are what an edit takes away.
    fn sample(&self, model: &Model) -> Value {
        match self.of {
            "String" => json!("text"),
            "Int" => json!(self.minimum.unwrap_or(-1)),
            "Boolean" => json!(true),
            "Size" => json!(model.sizes.last()),
            _ => json!(["one", "two"]),
        }
    }
}

impl Model {
    fn generate(seed: u64, rng: &mut Rng) -> Model {
        let fields = NAMES[..3].iter().map(|name| (*name, Field::generate(rng))).collect();
        Model { seed, actions: "READ, CREATE, UPDATE, DELETE", sizes: &["S", "M"], fields }
    }

    fn edit(&mut self, rng: &mut Rng) {
        let name = *rng.pick(&NAMES);
        match rng.below(8) {
            0 => self.actions = *rng.pick(&["READ", "READ, CREATE, UPDATE", "READ, UPDATE, DELETE"]),
            1 => self.sizes = if rng.chance(1, 2) { &["S"] } else { &["S", "M", "L"] },
            2 => drop(self.fields.remove(name)),
            3 => self.fields.values_mut().filter(|it| it.of == "Int").for_each(|it| it.minimum = Some(3)),
            _ => drop(self.fields.insert(name, Field::generate(rng))),
        }
    }

    fn sdl(&self) -> String {
        let Model { seed, actions, .. } = self;
        let mut fields = String::new();
        for (name, Field { of, is_required, minimum, restriction }) in &self.fields {
            let check = minimum.map(|minimum| format!("@check(expr: {{ gte: {minimum} }})")).unwrap_or_default();
            fields += &format!("  {name}: {of}{} {check} {restriction}\n", if *is_required { "!" } else { "" });
        }
        format!(
            "enum Size {{ {} }}\ntype N{seed}Item @collection @access(to: [{actions}], role: \"user\") {{\n  id: ID!\n  \
             fixed: Int\n{fields}}}",
            self.sizes.join(" ")
        )
    }

    /// Adds a record, because an update of none breaks no check.
    fn add_record(&self, server: &Server) {
        let required = self.fields.iter().filter(|(_, field)| field.is_required);
        let record = Map::from_iter(required.map(|(name, field)| ((*name).to_owned(), field.sample(self))));
        let create =
            format!("mutation ($d: N{0}ItemCreate!) {{ createN{0}Item(data: $d) {{ __typename }} }}", self.seed);
        as_admin(server, "/graphql", &create, &json!({ "d": record }));
    }

    fn operations(&self) -> Vec<Operation> {
        let item = format!("N{}Item", self.seed);
        let list = format!("n{}Items", self.seed);
        let all = "where: { id: { isNull: false } }";
        let mut operations = Vec::new();
        let mut add = |text: String, samples: Vec<Value>| operations.push(Operation { text, samples });
        let mut filters = Vec::new();
        let mut record = Map::new();

        for (name, field) in self.fields.iter().filter(|(_, field)| !field.restriction.contains("editor")) {
            let sample = field.sample(self);
            let literal = if field.of == "Size" { sample.to_string().replace('"', "") } else { sample.to_string() };
            add(format!("{{ {list}(first: 1) {{ nodes {{ {name} }} }} }}"), vec![json!({})]);
            if !field.of.starts_with('[') {
                add(
                    format!("{{ {list}(where: {{ {name}: {{ eq: {literal} }} }}) {{ totalCount }} }}"),
                    vec![json!({})],
                );
                filters.push(json!({ "w": { *name: { "eq": sample } } }));
            }
            if field.restriction.is_empty() {
                let update = |value: &str| {
                    format!("{{ update{item}s({all}, data: {{ {name}: {value} }}) {{ affectedCount }} }}")
                };
                add(format!("mutation {}", update(&literal)), vec![json!({})]);
                add(format!("mutation ($v: {}!) {}", field.of, update("$v")), vec![json!({ "v": sample })]);
                record.insert((*name).to_owned(), sample);
            }
        }

        let changes = record.iter().map(|(name, value)| json!({ "d": { name.as_str(): value } })).collect();
        add(format!("query ($w: {item}Where!) {{ {list}(where: $w) {{ totalCount }} }}"), filters);
        add(format!("mutation ($d: {item}Update!) {{ update{item}s({all}, data: $d) {{ affectedCount }} }}"), changes);
        add(
            format!("mutation ($d: {item}Create!) {{ create{item}(data: $d) {{ __typename }} }}"),
            vec![json!({ "d": record })],
        );
        add(format!("mutation {{ delete{item}s({all}) {{ affectedCount }} }}"), vec![json!({})]);
        operations
    }
}

fn as_admin(server: &Server, path: &str, query: &str, variables: &Value) {
    let response = server.post_as_admin(path, &json!({ "query": query, "variables": variables })).json();
    assert!(response["errors"].is_null(), "{query} with {variables}: {response}");
}

fn is_rejected(server: &Server, query: &str, variables: &Value) -> bool {
    let body = json!({ "query": query, "variables": variables });
    let key = server.admin_key();
    let response = server.call("/graphql", key.as_deref(), &[("vivarium-as", "role=user")], Some(&body)).json();
    let code = response["errors"][0]["extensions"]["code"].as_str();
    assert!(code.is_none_or(|code| REJECTIONS.contains(&code)), "{body}: {response}");
    code.is_some()
}

fn check_predictions(seeds: Range<u64>) {
    let test_dir = TestDir::new();
    let server = Server::start(&["--data", &test_dir.text("data")]);
    let mut rejections = 0;
    let mut passes = 0;

    for seed in seeds {
        let rng = &mut Rng::stream(seed, "saved operations");
        let mut model = Model::generate(seed, rng);
        let operations = model.operations();
        let source = String::from_iter(operations.iter().map(|each| format!("graphql('{}');\n", each.text)));
        let project = released(&model.sdl(), &source);

        (0..rng.between(1, 3)).for_each(|_| model.edit(rng));
        let sdl = model.sdl();
        let report = report(&project, &sdl, &[]);
        assert_eq!(report["operations"], operations.len(), "seed {seed}: {report}");
        let apply = "mutation ($sdl: String!) { applySchema(sdl: $sdl, force: true) { __typename } }";
        as_admin(&server, "/admin/graphql", apply, &json!({ "sdl": sdl }));
        model.add_record(&server);

        for (at, Operation { text, samples }) in operations.iter().enumerate() {
            let place = format!("src/a.ts:{}", at + 1);
            let predicted = report["failures"].as_array().unwrap().iter().find(|failure| failure["place"] == place);
            for variables in samples {
                let is_rejected = is_rejected(&server, text, variables);
                let is_right =
                    predicted.map_or(!is_rejected, |failure| is_rejected || failure["severity"] == "MAY_FAIL");
                assert!(is_right, "seed {seed}: {text} with {variables}, predicted {predicted:?}, under\n{sdl}");
                rejections += usize::from(is_rejected);
                passes += usize::from(predicted.is_none());
            }
        }
    }
    assert!(rejections > 0 && passes > rejections, "{rejections} rejections, and {passes} requests without a finding");
}

#[test]
fn every_rejection_of_a_saved_operation_was_predicted() {
    check_predictions(0..6);
}

#[test]
#[ignore = "make long"]
fn long_every_rejection_of_a_saved_operation_was_predicted() {
    check_predictions(6..200);
}
