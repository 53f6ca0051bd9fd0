//! Rules of the GraphQL specification that the parser library does not enforce: a document for each rule, and a fuzz
//! test of the parser.

use crate::fixtures::rng::Rng;
use crate::fixtures::server::{self, Server, run};
use apollo_compiler::parser::Parser;
use apollo_parser::{Lexer, TokenKind};
use serde_json::{Value, json};
use vivarium_schema::plan::Limits;

const SCHEMA: &str = "type Probe @collection {
  id: ID! no: Int! @unique text: String real: Float json: JSON ref: ID at: DateTime }";

/// Records 1 to 5.
async fn open() -> Server {
    let server = Server::with(
        SCHEMA,
        Limits { directives_max: 100, aliases_max: 100, root_fields_max: 100, ..Limits::default() },
    )
    .await;
    let create = "mutation ($data: [ProbeCreate!]!) { createProbes(data: $data) { affectedCount } }";
    let data: Vec<Value> = (1..=5).map(|no| json!({ "no": no, "text": format!("t{no}"), "real": 0.5 })).collect();
    server.data(create, json!({ "data": data })).await;
    server
}

async fn count(server: &Server) -> Value {
    server.data("{ probes { totalCount } }", json!({})).await["probes"]["totalCount"].clone()
}

#[test]
fn documents_that_the_specification_refuses_do_nothing() {
    run(async {
        let server = open().await;
        let invalid = [
            // 5.3.2: arguments are the same only when lists have the same length.
            "mutation { createProbes(data: [{no: 10}]) { affectedCount }
                createProbes(data: [{no: 10}, {no: 11}]) { affectedCount } }",
            "{ nodes(ids: [\"a\"]) { id } nodes(ids: [\"a\", \"b\"]) { id } }",
            "{ ...A ...B } fragment A on Query { probes(where: {no: {in: [1]}}) { totalCount } }
                fragment B on Query { probes(where: {no: {in: [1, 2]}}) { totalCount } }",
            "{ probes { nodes { id } } probes { nodes { id json(path: [\"a\"]) json(path: [\"a\", \"b\"]) } } }",
            // 5.6.3: a field is given once.
            "mutation { createProbe(data: {no: 10, no: 11}) { probe { no } } }",
            "{ probes(where: {no: {gt: 1, gt: 2}}) { totalCount } }",
            "{ probes(where: {json: {eq: {a: 1, a: 2}}}) { totalCount } }",
            "query ($w: ProbeWhere = {no: {eq: 1}, no: {eq: 2}}) { probes(where: $w) { totalCount } }",
            // 5.8.3: variables are defined, also within the values of scalars.
            "{ probes(where: {json: {eq: {a: $nope}}}) { totalCount } }",
            "{ probes(where: {json: {eq: [{a: [$nope]}]}}) { totalCount } }",
            "mutation { createProbe(data: {no: 10, json: {a: $nope}}) { probe { no } } }",
            "query ($a: Int) { ...F } query B { ...F } fragment F on Query { probes(where: {json: {eq: {a: $a}}}) { totalCount } }",
            // 5.8.5: a null default does not count in a non-null position.
            "query ($v: ID = null) { node(id: $v) { id } }",
            "mutation ($v: Int = null) { createProbe(data: {no: $v}) { probe { no } } }",
        ];
        for query in invalid {
            let error = server.error(query, json!({})).await;
            assert_eq!(error["extensions"]["code"], "GRAPHQL_VALIDATION_FAILED", "{query}\n{error:#}");
            assert!(error["locations"][0]["line"].is_u64(), "{error:#}");
        }
        let unreadable = [
            // 2.7 and 2.10.8: a name has a value.
            "mutation { deleteProbes(where: {no: {gt: 1} text}) { affectedCount } }",
            "mutation { deleteProbes(where: {no: {gt: 1}} maxAffected) { affectedCount } }",
            "{ probes(first: 1 last) { totalCount } }",
            "{ probes(first: 1) @include(if) { totalCount } }",
            // 2.5: a selection set is not empty.
            "{}",
            "{ probes {} }",
            "mutation { deleteProbes(where: {no: {gt: 1}}) {} }",
            "{ ... on Query {} }",
            "{ probes(where: {no: {in: [1, 2) { totalCount } }",
            "query ($a) { __typename }",
            "query ($a: Int = $b, $b: Int) { __typename }",
            "{ a: }",
            "{ probes() { totalCount } }",
        ];
        for query in unreadable {
            let error = server.error(query, json!({})).await;
            assert_eq!(error["extensions"]["code"], "GRAPHQL_PARSE_FAILED", "{query}\n{error:#}");
        }
        assert_eq!(count(&server).await, 5);
        let error = server.error("{ probes(first: 1 last) { totalCount } }", json!({})).await;
        assert_eq!(error["message"], "Syntax error: expected \":\", found \")\".");
        assert_eq!(error["locations"], json!([{ "line": 1, "column": 23 }]));
    });
}

#[test]
fn documents_that_the_specification_allows_are_answered() {
    run(async {
        let server = open().await;
        let cases = [
            // Fields with one key and the same arguments merge, regardless of argument order.
            (
                "{ probes(first: 1, where: {no: {in: [1, 2]}}) { totalCount } probes(where: {no: {in: [1, 2]}}, first: 1) { totalCount } }",
                json!({}),
                "/probes/totalCount",
                json!(2),
            ),
            // 4.2: introspection can be combined with other fields.
            (
                "query ($v: Float) { __schema { queryType { name } } probes(where: {real: {eq: $v}}) { totalCount } }",
                json!({ "v": 0.5 }),
                "/probes/totalCount",
                json!(5),
            ),
            (
                "query ($n: Int, $t: String!, $all: Boolean!) { __type(name: $t) { name fields @include(if: $all) { name } } probes(first: $n) { totalCount } }",
                json!({ "n": 5.0, "t": "Probe", "all": false }),
                "/__type",
                json!({ "name": "Probe" }),
            ),
            // 6.4.1: an argument without a value has its default.
            (
                "mutation ($m: Int @optional) { deleteProbes(where: {no: {gt: 90}}, maxAffected: $m) { affectedCount } }",
                json!({}),
                "/deleteProbes/affectedCount",
                json!(0),
            ),
            // 2.1.4: commas are insignificant everywhere.
            ("{ ,..., on Query ,{ ,a,: ,__typename, } , },", json!({}), "/a", json!("Query")),
            ("{ probes(where: {text: {eq: \"a,b\"}}) { totalCount } }", json!({}), "/probes/totalCount", json!(0)),
            // 3.5.5: an ID is an integer of any length.
            (
                "mutation { createProbe(data: {no: 20, ref: 9223372036854775808}) { probe { ref } } }",
                json!({}),
                "/createProbe/probe/ref",
                json!("9223372036854775808"),
            ),
        ];
        for (query, variables, path, wanted) in cases {
            let data = server.data(query, variables).await;
            assert_eq!(data.pointer(path), Some(&wanted), "{query}\n{data:#}");
        }
    });
}

#[test]
fn null_for_a_non_null_argument_is_a_field_error() {
    run(async {
        let server = open().await;
        let by = "query ($v: ProbeKey = {no: 1}) { __typename probe(by: $v) { no } }";
        assert_eq!(server.data(by, json!({})).await["probe"]["no"], 1);
        let answer = server.ask(by, json!({ "v": null })).await;
        assert_eq!(answer["data"], json!({ "__typename": "Query", "probe": null }));
        assert_eq!(answer["errors"][0]["path"], json!(["probe"]));
        // `nodes` is non-null, so the null propagates to the whole response.
        let nodes = "query ($v: [ID!] = [\"x\"]) { nodes(ids: $v) { id } }";
        let answer = server.ask(nodes, json!({ "v": null })).await;
        assert_eq!((&answer["data"], &answer["errors"][0]["path"]), (&Value::Null, &json!(["nodes"])));
        assert_eq!(server.data(nodes, json!({})).await, json!({ "nodes": [null] }));
    });
}

#[test]
fn an_id_is_no_fraction() {
    run(async {
        let server = open().await;
        for number in ["1.5", "1e3", "4.0"] {
            let request = vivarium_schema::Request {
                variables: Some(format!("{{\"v\":{number}}}")),
                ..server::request("query ($v: ID!) { node(id: $v) { id } }", json!({}))
            };
            let answer = server::json(&server.send(request).await);
            assert_eq!(answer["errors"][0]["extensions"]["code"], "BAD_USER_INPUT", "{number}");
        }
    });
}

#[test]
fn conditions_are_told_apart_however_many_there_are() {
    run(async {
        let server = open().await;
        let names: Vec<String> = (0..70).map(|at| format!("v{at:02}")).collect();
        let variables: Vec<String> = names.iter().map(|name| format!("${name}: Boolean = false")).collect();
        let fields: Vec<String> =
            names.iter().map(|name| format!("{name}: __typename @include(if: ${name})")).collect();
        let query = format!("query ({}) {{ {} }}", variables.join(" "), fields.join(" "));
        for name in ["v00", "v64", "v69"] {
            assert_eq!(server.data(&query, json!({ name: true })).await, json!({ name: "Query" }));
        }
    });
}

#[test]
fn error_locations_count_characters_as_editors_do() {
    run(async {
        let server = open().await;
        for (query, line, column) in [
            ("{ probes(where: {text: {eq: \"ü😀\"}}) { nope } }", 1, 40),
            ("# a\u{2028}b\u{85}c\r\n{ nope }", 2, 3),
            ("# one\r# two\r{ nope }", 3, 3),
            // The location is the offending word, not the enclosing construct.
            ("{ ...Nope }", 1, 6),
            ("query ($a: Int, $a: Int) { probes(first: $a) { totalCount } }", 1, 18),
            ("query ($a: String) { probes(first: $a) { totalCount } }", 1, 36),
            ("{ probes { nodes { ... on Int { no } } } }", 1, 27),
            ("{ ...F } fragment F on Query { ...F }", 1, 32),
        ] {
            let error = server.error(query, json!({})).await;
            assert_eq!(error["locations"], json!([{ "line": line, "column": column }]), "{query}\n{error:#}");
        }
    });
}

#[test]
fn a_level_of_consistency_may_be_a_variable() {
    run(async {
        let server = open().await;
        let query = "query ($l: ConsistencyLevel!) @consistency(level: $l, maxStaleness: \"nonsense\") { __typename }";
        assert_eq!(server.error(query, json!({ "l": "STALE" })).await["extensions"]["code"], "BAD_USER_INPUT");
        assert_eq!(server.data(query, json!({ "l": "STRONG" })).await["__typename"], "Query");
    });
}

/// The significant tokens, without the optional `query` keyword.
fn tokens(text: &str) -> Vec<String> {
    let all = Lexer::new(text).filter_map(Result::ok);
    let ignored = [TokenKind::Whitespace, TokenKind::Comment, TokenKind::Comma, TokenKind::Eof];
    let all: Vec<String> =
        all.filter(|token| !ignored.contains(&token.kind())).map(|token| token.data().to_owned()).collect();
    let implied = |at: usize| all[at] == "query" && all.get(at + 1).is_some_and(|next| next == "{");
    (0..all.len()).filter(|at| !implied(*at)).map(|at| all[at].clone()).collect()
}

/// Generates a grammatical document, regardless of its meaning.
struct Writer {
    rng: Rng,
    out: Vec<String>,
}

impl Writer {
    fn describe(&mut self, words: &str) {
        self.out.extend(words.split(' ').map(str::to_owned));
    }

    fn document(&mut self) {
        let named = self.rng.percent(40);
        if named {
            self.describe("query Q ( $v : [ Int ! ] = [ 1 2 ] $w : Float )");
        }
        self.selections(0);
        if named && self.rng.percent(50) {
            self.describe("fragment F on Query");
            self.selections(1);
        }
    }

    fn selections(&mut self, depth: usize) {
        self.describe("{");
        for _ in 0..self.rng.between(1, 3) {
            match self.rng.below(if depth < 4 { 6 } else { 2 }) {
                0 => self.describe("__typename"),
                1 => self.describe("... F @include ( if : true )"),
                2 => {
                    self.describe("... on Query");
                    self.selections(depth + 1);
                }
                _ => {
                    self.describe("a : probes ( first : 1 where :");
                    self.value(0);
                    self.describe(")");
                    self.selections(depth + 1);
                }
            }
        }
        self.describe("}");
    }

    fn value(&mut self, depth: usize) {
        match self.rng.below(if depth < 3 { 9 } else { 7 }) {
            0 => self.describe("1"),
            1 => self.describe("-0.5e3"),
            2 => self.describe("\"text\""),
            3 => self.describe("null"),
            4 => self.describe("RED"),
            5 => self.describe("$v"),
            6 => self.describe("true"),
            7 => {
                self.describe("[");
                for _ in 0..self.rng.below(3) {
                    self.value(depth + 1);
                }
                self.describe("]");
            }
            _ => {
                self.describe("{");
                for at in 0..self.rng.below(3) {
                    self.describe(&format!("f{at} :"));
                    self.value(depth + 1);
                }
                self.describe("}");
            }
        }
    }

    /// Drops, duplicates, replaces or moves one token.
    fn spoil(&mut self) {
        let (at, other) = (self.rng.below(self.out.len()), self.rng.below(self.out.len()));
        match self.rng.below(4) {
            0 => drop(self.out.remove(at)),
            1 => self.out.insert(at, self.out[at].clone()),
            2 => self.out.swap(at, other),
            _ => self.out[at] = self.out[other].clone(),
        }
    }
}

/// An accepted document keeps every token. `SPECIFICATION_ROUNDS` and `SPECIFICATION_SEED` choose more or other cases.
#[test]
fn the_parser_drops_no_token() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let first = number("SPECIFICATION_SEED").unwrap_or(0);
    let rounds = number("SPECIFICATION_ROUNDS").unwrap_or(1_000);
    run(async {
        let server = Server::open(SCHEMA).await;
        let (mut read, mut refused) = (0, 0);
        for seed in first..first + rounds {
            let mut writer = Writer { rng: Rng::new(seed), out: Vec::new() };
            writer.document();
            let spoilt = writer.rng.percent(70);
            if spoilt {
                writer.spoil();
            }
            let separators = [" ", " ", ",", "\n", "  ", " # , not this\n"];
            let mut text = String::new();
            for word in &writer.out {
                text.push_str(word);
                let separator: &&str = writer.rng.pick(&separators);
                text.push_str(separator);
            }
            let answer = server.ask(&text, json!({})).await;
            let code = &answer["errors"][0]["extensions"]["code"];
            assert_ne!(code, "INTERNAL_SERVER_ERROR", "seed {seed}: {text}");
            if code == "GRAPHQL_PARSE_FAILED" {
                assert!(spoilt, "seed {seed}: {text}\n{answer:#}");
                refused += 1;
                continue;
            }
            let document = Parser::new().parse_ast(writer.out.join(" "), "query").unwrap();
            assert_eq!(tokens(&document.to_string()), tokens(&text), "seed {seed}: {text}");
            read += 1;
        }
        assert!(read > refused / 4 && refused > read / 4, "both happen often: {read} read, {refused} refused");
    });
}
