//! Introspection answers as the GraphQL library's own executor does.

use crate::fixtures::server::{Server, run};
use apollo_compiler::request::coerce_variable_values;
use apollo_compiler::{ExecutableDocument, Schema, introspection};
use serde_json::{Value, json};

const SCHEMA: &str = r#"
"Has a \"name\"."
interface Named { id: ID! name: String }
enum Size { "The least." SMALL LARGE @deprecated(reason: "Too large.") }
type Part { sizes: [Size!] old: Int @deprecated }
type Item implements Named @collection {
  id: ID! name: String size: Size! @default(value: SMALL) parts: [Part!]! price: Decimal at: DateTime data: JSON
  color: String @deprecated(reason: "Use size.") }
type Shop implements Named @collection { id: ID! name: String @search item: Item }
union Found = Item | Shop"#;

/// Selects every field of every introspection type.
const EVERYTHING: &str = "
query($all: Boolean! = false, $name: String!, $short: Boolean!) {
  __schema {
    __typename description queryType { name } mutationType { name } subscriptionType { name } types { ...Type }
    directives(includeDeprecated: $all) {
      __typename name description locations isRepeatable isDeprecated deprecationReason
      args(includeDeprecated: $all) { ...Input } } }
  one: __type(name: $name) { name ... { kind fields @skip(if: $short) { name } } fields { also: name type { ...Type } } }
  none: __type(name: \"Nothing\") { name }
  one: __type(name: $name) { description @include(if: $short) ... on __Type { name interfaces { name } } }
}
fragment Type on __Type {
  __typename kind name description specifiedByURL isOneOf ofType { ...Reference }
  fields(includeDeprecated: $all) {
    __typename name description isDeprecated deprecationReason type { ...Reference }
    args(includeDeprecated: true) { ...Input } }
  inputFields(includeDeprecated: $all) { ...Input }
  enumValues(includeDeprecated: $all) { __typename name description isDeprecated deprecationReason }
  interfaces { ...Reference } possibleTypes { ...Reference }
}
fragment Input on __InputValue {
  __typename name description defaultValue isDeprecated deprecationReason type { ...Reference } }
fragment Reference on __Type { kind name ofType { kind name ofType { kind name ofType { kind name ofType { name } } } } }";

fn by_the_library(sdl: &str, variables: &Value) -> String {
    let schema = Schema::parse_and_validate(sdl, "api").unwrap();
    let document = ExecutableDocument::parse_and_validate(&schema, EVERYTHING, "query").unwrap();
    let operation = document.operations.get(None).unwrap();
    let variables = serde_json::from_str(&variables.to_string()).unwrap();
    let variables = coerce_variable_values(&schema, operation, &variables).unwrap();
    let implementers = schema.implementers_map();
    let answer = introspection::partial_execute(&schema, &implementers, &document, operation, &variables).unwrap();
    assert!(answer.errors.is_empty(), "{:?}", answer.errors);
    serde_json::to_string(&answer.data).unwrap()
}

#[test]
fn introspection_has_the_values_and_the_order_of_the_library() {
    run(async {
        let server = Server::open(SCHEMA).await;
        let (sdl, _) = server.database.api().await.unwrap();
        for variables in
            [json!({ "name": "Item", "short": true }), json!({ "all": true, "name": "Named", "short": false })]
        {
            let ours = server.data(EVERYTHING, variables.clone()).await.to_string();
            let expected = by_the_library(&sdl, &variables);
            let same = ours.bytes().zip(expected.bytes()).take_while(|(one, other)| one == other).count();
            let from = ours.floor_char_boundary(same.saturating_sub(200));
            assert!(ours == expected, "{:.400}\nand not\n{:.400}", &ours[from..], &expected[from..]);
            assert_eq!(ours.contains("Too large."), variables["all"] == true);
        }
    });
}

#[test]
fn a_null_for_a_required_argument_is_refused() {
    run(async {
        let server = Server::open(SCHEMA).await;
        for query in [
            r#"query($v: Boolean = true) { __type(name: "Item") { fields(includeDeprecated: $v) { name } } }"#,
            r#"query($v: String = "Item") { __type(name: $v) { name } }"#,
        ] {
            let error = server.error(query, json!({ "v": null })).await;
            assert_eq!(error["extensions"]["code"], "BAD_USER_INPUT", "{error}");
        }
    });
}
