//! Errors for invalid operations: code, location and advice.

use crate::fixtures::server::{Server, json as body, request, run};
use crate::fixtures::shop;
use serde_json::{Value, json};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Code, Request};

/// The code of the first error, and whether nothing was executed.
async fn code(server: &Server, query: &str, variables: Value) -> (String, bool) {
    let response = server.send(request(query, variables)).await;
    let answer = body(&response);
    let code = answer["errors"][0]["extensions"]["code"].as_str().unwrap_or("no error").to_owned();
    assert_eq!(answer.get("data").is_none(), response.refused.is_some(), "{answer:#}");
    (code, response.refused.is_some())
}

async fn input_path(server: &Server, query: &str, variables: Value) -> Value {
    let error = server.error(query, variables).await;
    assert_eq!(error["extensions"]["code"], "BAD_USER_INPUT", "{error:#}");
    error["extensions"]["inputPath"].clone()
}

#[test]
fn invalid_documents_are_refused() {
    run(async {
        let server = shop::open().await;
        let cases = [
            ("", "GRAPHQL_PARSE_FAILED"),
            ("{ customers { nodes { name }", "GRAPHQL_PARSE_FAILED"),
            ("{ customers { nope } }", "GRAPHQL_VALIDATION_FAILED"),
            ("query A { __typename } query B { __typename }", "OPERATION_RESOLUTION_FAILURE"),
            (
                "mutation { deleteOrder(by: { number: 1 }) { query { __schema { queryType { name } } } } }",
                "GRAPHQL_VALIDATION_FAILED",
            ),
            ("subscription { customers { nodes { name } } }", "OPERATION_NOT_ALLOWED"),
            ("{ customer(by: { email: \"a@b.c\", customerNo: 1 }) { name } }", "GRAPHQL_VALIDATION_FAILED"),
        ];
        for (query, wanted) in cases {
            assert_eq!(code(&server, query, json!({})).await, (wanted.to_owned(), true), "{query}");
        }
        let error = server.error("{\n  customers { nope }\n}", json!({})).await;
        assert_eq!(error["locations"], json!([{ "line": 2, "column": 15 }]));
        let named = Request {
            operation_name: Some("B".to_owned()),
            ..request("query A { a: __typename } query B { b: __typename }", json!({}))
        };
        assert_eq!(body(&server.send(named).await)["data"], json!({ "b": "Query" }));
        let get = Request {
            read_only: true,
            ..request("mutation { deleteOrder(by: { number: 1 }) { deletedId } }", json!({}))
        };
        assert_eq!(server.send(get).await.refused, Some(Code::OperationNotAllowed));
    });
}

#[test]
fn a_write_without_a_schema_explains_how_to_declare_one() {
    run(async {
        let server = Server::open("").await;
        let error = server.error("mutation { createTask(data: { title: \"a\" }) { task { id } } }", json!({})).await;
        let message = error["message"].as_str().unwrap();
        assert!(message.contains("vivarium schema apply"), "{message}");
    });
}

#[test]
fn queries_ignore_the_empty_conditions_of_optional_variables() {
    run(async {
        let server = shop::open().await;
        let total = async |filter: &str, variables: Value| {
            let declared = ["$name: String @optional", "$min: Int @optional"]
                .into_iter()
                .filter(|it| filter.contains(it.split(':').next().unwrap()));
            let declared = declared.collect::<Vec<_>>().join(", ");
            let query = match declared.is_empty() {
                true => format!(
                    "query ($w: CustomerWhere = {filter} @optional) {{ customers(where: $w) {{ totalCount }} }}"
                ),
                false => format!("query ({declared}) {{ customers(where: {filter}) {{ totalCount }} }}"),
            };
            server.data(&query, variables).await["customers"]["totalCount"].as_u64().unwrap()
        };
        let all = 5;
        for filter in [
            "{}",
            "{ name: {} }",
            "{ name: null, and: null, or: null, not: null, orders: null, address: null, tags: null }",
            "{ name: { ignoreCase: true } }",
            "{ name: { contains: null, in: null } }",
            "{ and: [] }",
            "{ and: [{}, {}] }",
            "{ or: [{}, { name: {} }] }",
            "{ not: {} }",
            "{ orders: {} }",
            "{ orders: { every: {} } }",
            "{ orders: { count: {} } }",
            "{ address: { city: {} } }",
            "{ preferences: { path: [\"size\"] } }",
        ] {
            assert_eq!(total(filter, json!({})).await, all, "{filter}");
        }
        let ada = total("{ name: { eq: \"Ada\" } }", json!({})).await;
        assert_eq!(ada, 1);
        // The remaining conditions still apply.
        for filter in ["{ and: [{ name: { eq: \"Ada\" } }, {}] }", "{ or: [{ name: { eq: \"Ada\" } }, {}] }"] {
            assert_eq!(total(filter, json!({})).await, ada, "{filter}");
        }
        let any = total("{ orders: { count: { gt: 0 } } }", json!({})).await;
        assert!(any > 0 && any < all);
        assert_eq!(total("{ orders: { some: {} } }", json!({})).await, any);
        assert_eq!(total("{ orders: { none: {} } }", json!({})).await, all - any);
        // A filter of only nulls and unset variables is ignored; a literal `{}` matches any record.
        for filter in [
            "{ orders: { some: { number: { in: null } } } }",
            "{ orders: { none: { customer: { loyaltyPoints: { gte: $min } } } } }",
            "{ or: [{ name: { eq: $name } }, { loyaltyPoints: { gte: $min } }] }",
            "{ preferences: { contains: { size: $min } } }",
        ] {
            assert_eq!(total(filter, json!({})).await, all, "{filter}");
        }
        assert_eq!(total("{ name: { in: [] } }", json!({})).await, 0);
        let form = "{ name: { eq: $name }, loyaltyPoints: { gte: $min } }";
        assert_eq!(total(form, json!({})).await, all);
        assert_eq!(total(form, json!({ "min": null })).await, all);
        assert_eq!(total(form, json!({ "name": "Ada" })).await, ada);
        let whole = "query($where: CustomerWhere @optional) { customers(where: $where) { totalCount } }";
        for filter in [json!({}), json!({ "where": null }), json!({ "where": { "name": { "in": null } } })] {
            assert_eq!(server.data(whole, filter).await, json!({ "customers": { "totalCount": 5 } }));
        }
    });
}

#[test]
fn filters_that_cannot_be_meant_are_refused() {
    run(async {
        let server = shop::open().await;
        let list = |filter: &str| format!("{{ customers(where: {filter}) {{ nodes {{ name }} }} }}");
        for (filter, path) in [
            ("{ name: { eq: null } }", json!(["where", "name", "eq"])),
            ("{ tags: { has: null } }", json!(["where", "tags", "has"])),
            ("{ or: [] }", json!(["where", "or"])),
            ("{ name: { regex: \"(\" } }", json!(["where", "name", "regex"])),
            ("{ birthday: { eq: \"yesterday\" } }", json!(["where", "birthday", "eq"])),
        ] {
            assert_eq!(input_path(&server, &list(filter), json!({})).await, path, "{filter}");
        }
        let query = "query($name: String) { customers(where: { name: { eq: $name, ne: \"x\" } }) { nodes { name } } }";
        let error = server.error(query, json!({ "name": null })).await;
        assert_eq!(
            error["message"],
            "$name has no value for the condition. Send a value, or declare it as `$name: String @optional` to omit the \
             condition when it has none. To match null values, use isNull."
        );
        let absent = "{ categories(where: { isNull: true }) { totalCount } }";
        assert_eq!(input_path(&server, absent, json!({})).await, json!(["where", "isNull"]));
    });
}

/// A condition omitted by mistake would change or delete too much.
#[test]
fn mutations_refuse_empty_conditions() {
    run(async {
        let server = shop::open().await;
        for (filter, path) in [
            ("{}", json!(["where"])),
            ("{ name: {} }", json!(["where", "name"])),
            ("{ name: null }", json!(["where", "name"])),
            ("{ name: { in: null } }", json!(["where", "name", "in"])),
            ("{ name: { eq: $name } }", json!(["where", "name", "eq"])),
            ("{ name: { ignoreCase: true } }", json!(["where", "name"])),
            ("{ and: [] }", json!(["where", "and"])),
            ("{ and: [{ name: { eq: \"a\" } }, {}] }", json!(["where", "and", 1])),
            ("{ orders: { some: {} } }", json!(["where", "orders", "some"])),
            ("{ orders: null }", json!(["where", "orders"])),
        ] {
            let variables = if filter.contains('$') { "($name: String)" } else { "" };
            for write in ["deleteCustomers(where: WHERE)", "updateCustomers(where: WHERE, data: { name: \"x\" })"] {
                let write = write.replace("WHERE", filter);
                let query = format!("mutation {variables} {{ {write} {{ affectedCount }} }}");
                assert_eq!(input_path(&server, &query, json!({})).await, path, "{query}");
            }
        }
        let of = |filter: &str| format!("mutation {{ deleteCustomers(where: {filter}) {{ affectedCount }} }}");
        for (filter, way_out) in [("{ orders: null }", "{ count: { eq: 0 } }"), ("{ and: null }", "leave it out.")] {
            let message = server.error(&of(filter), json!({})).await["message"].to_string();
            assert!(message.contains(way_out) && !message.contains("isNull"), "{message}");
        }
        let condition = "mutation { updateCustomer(by: { email: \"ada@example.org\" }, data: { name: \"x\" }, if: {}) { customer { name } } }";
        assert_eq!(input_path(&server, condition, json!({})).await, json!(["if"]));
    });
}

/// An empty text box, or a selection of nothing, does not mean all records.
#[test]
fn mutations_refuse_variables_that_match_everything() {
    run(async {
        let server = shop::open().await;
        let all = 5;
        for (ty, filter, value, place) in [
            ("String", "{ name: { contains: $v } }", json!(""), json!(["name", "contains"])),
            ("String", "{ name: { startsWith: $v, ignoreCase: true } }", json!(""), json!(["name", "startsWith"])),
            ("String", "{ and: [{ name: { endsWith: $v } }] }", json!(""), json!(["and", 0, "name", "endsWith"])),
            ("String", "{ address: { city: { regex: $v } } }", json!(""), json!(["address", "city", "regex"])),
            ("[String!]", "{ name: { notIn: $v } }", json!([]), json!(["name", "notIn"])),
            ("[ID!]", "{ id: { notIn: $v } }", json!([]), json!(["id", "notIn"])),
            ("[String!]", "{ tags: { hasAll: $v } }", json!([]), json!(["tags", "hasAll"])),
            ("JSON", "{ preferences: { contains: $v } }", json!({}), json!(["preferences", "contains"])),
            ("[String!]", "{ not: { name: { in: $v } } }", json!([]), json!(["not", "name", "in"])),
            ("[ID!]", "{ not: { id: { in: $v } } }", json!([]), json!(["not", "id", "in"])),
            ("[String!]", "{ not: { tags: { hasAny: $v } } }", json!([]), json!(["not", "tags", "hasAny"])),
            (
                "[BigInt!]",
                "{ orders: { none: { number: { in: $v } } } }",
                json!([]),
                json!(["orders", "none", "number", "in"]),
            ),
        ] {
            let below = |argument: &str| {
                let mut path = vec![json!(argument)];
                path.extend(place.as_array().unwrap().iter().cloned());
                Value::from(path)
            };
            let delete = format!("mutation ($v: {ty}) {{ deleteCustomers(where: {filter}) {{ affectedCount }} }}");
            assert_eq!(input_path(&server, &delete, json!({ "v": value })).await, below("where"), "{filter}");
            let update = format!(
                "mutation ($v: {ty}) {{ updateCustomer(by: {{ customerNo: 1001 }}, data: {{ name: \"x\" }}, if: {filter}) {{ customer {{ id }} }} }}"
            );
            assert_eq!(input_path(&server, &update, json!({ "v": value })).await, below("if"), "{filter}");
            let query = format!("query ($v: {ty}) {{ customers(where: {filter}) {{ totalCount }} }}");
            assert!(server.ask(&query, json!({ "v": value })).await.get("errors").is_none(), "queries stay: {filter}");
        }
        let whole = "mutation ($where: CustomerWhere!) { deleteCustomers(where: $where) { affectedCount } }";
        let empty = json!({ "where": { "name": { "contains": "" } } });
        assert_eq!(input_path(&server, whole, empty.clone()).await, json!(["where", "name", "contains"]));
        let message = server.error(whole, empty).await["message"].to_string();
        assert!(message.contains("To mean all"), "{message}");
        let none = json!({ "where": { "name": { "in": [] } } });
        assert_eq!(server.data(whole, none).await["deleteCustomers"]["affectedCount"], 0, "nothing is chosen");
        let related = "mutation ($data: CustomerUpdate!) { updateCustomer(by: { customerNo: 1001 }, data: $data) { customer { id } } }";
        let data = json!({ "data": { "reviews": { "deleteMany": { "title": { "contains": "" } } } } });
        let path = json!(["data", "reviews", "deleteMany", "title", "contains"]);
        assert_eq!(input_path(&server, related, data).await, path);
        // Literals are taken as intended.
        let meant = "mutation { updateCustomers(where: { name: { contains: \"\" }, id: { notIn: [] } }, data: { country: \"FR\" }) { affectedCount } }";
        assert_eq!(server.data(meant, json!({})).await["updateCustomers"]["affectedCount"], all);
    });
}

#[test]
fn regexes_that_would_cost_too_much_are_refused() {
    run(async {
        let server = shop::open().await;
        let list = |filter: &str| format!("{{ customers(where: {filter}) {{ nodes {{ name }} }} }}");
        let one = |pattern: &str| list(&format!("{{ name: {{ regex: \"{pattern}\" }} }}"));
        let path = json!(["where", "name", "regex"]);
        for bomb in ["((((a{1,100}){1,100}){1,100}){1,100}){1,100}", r"\\w{1000}{1000}", &"a".repeat(1_001)] {
            assert_eq!(input_path(&server, &one(bomb), json!({})).await, path, "{bomb}");
        }
        // Patterns that make backtracking engines exponential are linear here.
        let slow = one("^(a+)+(a|aa)+(.*a){12}$");
        assert_eq!(server.data(&slow, json!({})).await, json!({ "customers": { "nodes": [] } }));
        let many = vec!["{ name: { regex: \"a\" } }"; 17].join(", ");
        let path = json!(["where", "or", 16, "name", "regex"]);
        assert_eq!(input_path(&server, &list(&format!("{{ or: [{many}] }}")), json!({})).await, path);
    });
}

#[test]
fn invalid_variables_are_reported_with_their_path() {
    run(async {
        let server = shop::open().await;
        let query = "query($n: Int!, $where: CustomerWhere) { customers(first: $n, where: $where) { nodes { name } } }";
        for (variables, path) in [
            (json!({}), json!(["first"])),
            (json!({ "n": null }), json!(["first"])),
            (json!({ "n": "1" }), json!(["first"])),
            (json!({ "n": 1, "where": { "nope": 1 } }), json!(["where", "nope"])),
            (
                json!({ "n": 1, "where": { "status": { "in": ["ACTIVE", "LOST"] } } }),
                json!(["where", "status", "in", 1]),
            ),
            (json!({ "n": 1, "where": { "birthday": { "eq": "soon" } } }), json!(["where", "birthday", "eq"])),
        ] {
            assert_eq!(input_path(&server, query, variables.clone()).await, path, "{variables}");
        }
        assert!(server.ask(query, json!({ "n": 1.0, "more": true })).await.get("errors").is_none());
        let broken = Request { variables: Some("[1]".to_owned()), ..request(query, json!({})) };
        assert_eq!(server.send(broken).await.refused, Some(Code::BadUserInput));
        let one_of = "query($by: CustomerKey!) { customer(by: $by) { name } }";
        assert_eq!(input_path(&server, one_of, json!({ "by": {} })).await, json!(["by"]));
        let null = server.error(one_of, json!({ "by": { "email": null } })).await;
        assert!(null["message"].as_str().unwrap().contains("gives null for email"), "{null:#}");
    });
}

#[test]
fn invalid_data_is_reported_with_its_path() {
    run(async {
        let server = shop::open().await;
        for (data, field, path) in [
            ("{ email: \"no\", name: \"A\" }", "createCustomer", json!(["data", "email"])),
            (
                "[{ email: \"a@b.org\", name: \"A\" }, { email: \"no\", name: \"B\" }]",
                "createCustomers",
                json!(["data", 1, "email"]),
            ),
        ] {
            let query = format!("mutation {{ made: {field}(data: {data}) {{ commit {{ version }} }} }}");
            assert_eq!(input_path(&server, &query, json!({})).await, path);
            assert_eq!(server.error(&query, json!({})).await["path"], json!(["made"]));
        }
        let empty = server.data("mutation { createCustomers(data: []) { affectedCount } }", json!({})).await;
        assert_eq!(empty["createCustomers"]["affectedCount"], 0);
        let stale = "query @consistency(level: STALE) { customers { totalCount } }";
        assert_eq!(server.data(stale, json!({})).await["customers"]["totalCount"], 5);
        let within =
            "query ($age: Duration) @consistency(level: STALE, maxStaleness: $age) { customers { totalCount } }";
        for age in [json!("PT5S"), json!(null)] {
            assert_eq!(server.data(within, json!({ "age": age })).await["customers"]["totalCount"], 5);
        }
        for age in ["-PT5S", "soon"] {
            assert_eq!(server.error(within, json!({ "age": age })).await["extensions"]["code"], "BAD_USER_INPUT");
        }
    });
}

#[test]
fn pagination_arguments_are_validated() {
    run(async {
        let server = shop::open().await;
        let page =
            |arguments: &str| format!("{{ customers({arguments}) {{ nodes {{ name }} pageInfo {{ endCursor }} }} }}");
        for (arguments, wanted) in [
            ("first: 1001", "PAGE_TOO_LARGE"),
            ("last: 1001", "PAGE_TOO_LARGE"),
            ("first: -1", "BAD_USER_INPUT"),
            ("offset: -1", "BAD_USER_INPUT"),
            ("first: 1, last: 1", "BAD_USER_INPUT"),
            ("after: \"nonsense\"", "INVALID_CURSOR"),
        ] {
            assert_eq!(code(&server, &page(arguments), json!({})).await, (wanted.to_owned(), true), "{arguments}");
        }
        let first = server.data(&page("first: 1, orderBy: { name: ASC }"), json!({})).await;
        // Clients that merge pages keep "" as the cursor of a list that is empty.
        for nothing in ["after: \"\"", "before: \"\"", "after: \"\", before: \"\""] {
            let same = page(&format!("first: 1, orderBy: {{ name: ASC }}, {nothing}"));
            assert_eq!(server.data(&same, json!({})).await, first, "{nothing}");
        }
        let cursor = first["customers"]["pageInfo"]["endCursor"].as_str().unwrap().to_owned();
        let same = page(&format!("first: 1, orderBy: {{ name: ASC }}, after: \"{cursor}\""));
        assert_eq!(server.data(&same, json!({})).await["customers"]["nodes"], json!([{ "name": "Bo" }]));
        let other = page(&format!("first: 1, orderBy: {{ name: DESC }}, after: \"{cursor}\""));
        assert_eq!(code(&server, &other, json!({})).await, ("INVALID_CURSOR".to_owned(), true));
        let cut = page(&format!("first: 1, orderBy: {{ name: ASC }}, after: \"{}\"", &cursor[..cursor.len() - 24]));
        assert_eq!(code(&server, &cut, json!({})).await, ("INVALID_CURSOR".to_owned(), true));
    });
}

#[test]
fn a_lone_surrogate_is_reported_with_its_field() {
    run(async {
        let server = shop::open().await;
        let query = "mutation ($review: ReviewUpdate!) { updateReviews(where: { stars: { eq: 1 } }, data: $review) { affectedCount } }";
        let cut = Request {
            variables: Some(r#"{"review": {"stars": 2, "title": "Ship it \ud83d\ude80\ud83d"}}"#.to_owned()),
            ..request(query, json!({}))
        };
        let error = body(&server.send(cut).await)["errors"][0].clone();
        assert!(error["message"].as_str().unwrap().contains("half of a character"), "{error:#}");
        assert_eq!(error["extensions"]["inputPath"], json!(["data", "title"]));
        assert_eq!(error["extensions"]["fields"], json!(["title"]));
    });
}

#[test]
fn limits_are_kept_before_anything_is_read() {
    run(async {
        let limits = Limits {
            aliases_max: 2,
            directives_max: 2,
            root_fields_max: 3,
            depth_max: 4,
            tokens_max: 100,
            cost_max: 500,
            ..Limits::default()
        };
        let server = shop::with(limits).await;
        let too_complex = [
            "{ a: __typename b: __typename c: __typename }".to_owned(),
            "{ __typename @skip(if: false) @include(if: true) ... @include(if: true) { __typename } }".to_owned(),
            "{ customers { totalCount } orders { totalCount } products { totalCount } reviews { totalCount } }"
                .to_owned(),
            "{ customers { nodes { orders { nodes { number } } } } }".to_owned(),
            format!("{{ {} }}", "__typename ".repeat(100)),
        ];
        for query in too_complex {
            assert_eq!(code(&server, &query, json!({})).await, ("QUERY_TOO_COMPLEX".to_owned(), true), "{query}");
        }
        let refusing = shop::with(Limits { refuse_scans: true, ..Limits::default() }).await;
        let scan = "{ products(where: { description: { isNull: true } }) { totalCount } }";
        assert_eq!(code(&refusing, scan, json!({})).await, ("QUERY_TOO_COMPLEX".to_owned(), true));
        let deep = format!("{{ customers(where: {}{}) {{ totalCount }} }}", "{ not: ".repeat(200), "}".repeat(200));
        assert_eq!(code(&refusing, &deep, json!({})).await, ("QUERY_TOO_COMPLEX".to_owned(), true));
    });
}

#[test]
fn cost_is_bounded_by_the_records_that_exist() {
    run(async {
        let limits = |cost_max: u64| Limits { cost_max, ..Limits::default() };
        // The pages allow 101 + 100 * 100 + 100 * 100 * 100 records, but the shop has a few dozen.
        let deep = "{ customers(first: 100) { nodes { orders(first: 100) { nodes { lines(first: 100) { nodes { quantity } } } } } } }";
        let server = shop::with(limits(100)).await;
        let answer = server.ask(deep, json!({})).await;
        assert!(answer.get("errors").is_none(), "{answer:#}");
        let cost = answer["extensions"]["cost"].as_u64().unwrap();
        let list = |of: &Value| of["nodes"].as_array().unwrap().clone();
        let customers = list(&answer["data"]["customers"]);
        let orders: Vec<Value> = customers.iter().flat_map(|each| list(&each["orders"])).collect();
        let lines: Vec<Value> = orders.iter().flat_map(|each| list(&each["lines"])).collect();
        let answered = (customers.len() + orders.len() + lines.len()) as u64;
        assert!(answered <= cost && cost <= 100, "{answered} records, cost {cost}");
        let small = shop::with(limits(answered - 1)).await;
        let error = small.error(deep, json!({})).await;
        assert_eq!(error["extensions"]["code"], "QUERY_TOO_COMPLEX");
        assert!(error["message"].as_str().unwrap().contains("limits.cost_max"), "{error:#}");
        // A record that is referenced repeatedly counts its lists each time.
        let again = "{ orders(first: 100) { nodes { customer { orders(first: 100) { nodes { lines(first: 100) { nodes { quantity } } } } } } } }";
        let answer = server.ask(again, json!({})).await;
        let orders = list(
            &server.data("{ orders(first: 100) { nodes { customer { orders { totalCount } } } } }", json!({})).await["orders"],
        );
        let within: u64 = orders.iter().map(|order| order["customer"]["orders"]["totalCount"].as_u64().unwrap()).sum();
        let cost =
            answer["extensions"]["cost"].as_u64().or(answer["errors"][0]["extensions"]["cost"].as_u64()).unwrap();
        assert!(cost >= orders.len() as u64 + within, "{cost}");
    });
}

#[test]
fn messages_say_what_may_have_been_meant() {
    run(async {
        let server = shop::open().await;
        for (query, hint) in [
            ("{ custmers { totalCount } }", "Did you mean customers?"),
            ("{ customers { nodes { nmae } } }", "Did you mean name?"),
            ("{ customers(ordrBy: { name: ASC }) { totalCount } }", "Did you mean orderBy?"),
            ("{ customers(where: { nam: { eq: \"a\" } }) { totalCount } }", "Did you mean name?"),
            ("{ customers(where: { status: { eq: ACTIV } }) { totalCount } }", "Did you mean ACTIVE?"),
            ("{ customers(orderBy: { name: ASC, id: DESC }) { totalCount } }", "Give a list to sort by several"),
            ("{ __typename @include(condition: true) }", "Use one of if."),
            // Names that exist on another type.
            ("{ customers { name } }", "Did you mean nodes { name }?"),
            ("{ customer(id: \"a\") { name } }", "Did you mean by: { id: ... }?"),
            (
                "{ customers(where: { orders: { number: { eq: 1 } } }) { totalCount } }",
                "Did you mean some: { number: ... }?",
            ),
            ("{ node(id: \"a\") { email } }", "select it in ... on Customer { email }"),
            ("{ createCustomer { commit { version } } }", "send it as a mutation"),
            ("mutation { customers { totalCount } }", "send it as a query"),
            // Terms of other APIs.
            ("{ customers(limit: 1) { totalCount } }", "Did you mean first?"),
            ("{ customers(where: { name: { like: \"a\" } }) { totalCount } }", "Did you mean contains?"),
            // The form of a value.
            ("{ customers(where: { status: { eq: \"ACTIVE\" } }) { totalCount } }", "Write it without quotes"),
            ("{ customers(where: { status: { eq: NONE } }) { totalCount } }", "Use one of "),
            ("{ customers(where: { name: \"Ada\" }) { totalCount } }", "as in { eq: ... }"),
            ("{ customers(orderBy: name) { totalCount } }", "as in { name: ... }"),
            ("{ customers }", "as in customers { ... }"),
            ("{ customers { totalCount { a } } }", "`totalCount` is of type `Int`"),
            // Names defined in the document itself.
            ("{ ...Feilds } fragment Fields on Query { __typename }", "Did you mean Fields?"),
            ("{ ... on Qeury { __typename } }", "There is no type `Qeury`. Did you mean Query?"),
            ("query ($n: Integer) { customers(first: $n) { totalCount } }", "There is no type `Integer`."),
            ("query ($most: Int) { customers(first: $msot) { totalCount } }", "Did you mean most?"),
            ("{ __typename @inclde(if: true) }", "Did you mean include?"),
            ("{ __typename @include(iff: true) }", "Did you mean if?"),
            ("qurey { __typename }", "Did you mean query?"),
            ("{ customers(after: 'a') { totalCount } }", "double quotes"),
            // 5.8.5: why a variable may not be null where the schema says that the field may.
            (
                "query ($mail: Email) { customer(by: { email: $mail }) { name } }",
                "CustomerKey takes exactly one field, which is never null. Declare it as $mail: Email!.",
            ),
        ] {
            let message = server.error(query, json!({})).await["message"].as_str().unwrap().to_owned();
            assert!(message.contains(hint), "{query}: {message}");
        }
    });
}

#[test]
fn operations_and_variables_that_are_misspelt_are_named() {
    run(async {
        let server = shop::open().await;
        let query = "query List($most: Int) { customers(first: $most) { totalCount } } query Other { __typename }";
        let named = |name: Option<&str>| Request {
            operation_name: name.map(str::to_owned),
            ..request(query, json!({ "msot": 1 }))
        };
        for (name, hint) in [(Some("list"), "Did you mean List?"), (None, "List or Other")] {
            let error = body(&server.send(named(name)).await)["errors"][0].clone();
            assert_eq!(error["extensions"]["code"], "OPERATION_RESOLUTION_FAILURE");
            assert!(error["message"].as_str().unwrap().contains(hint), "{error:#}");
        }
        // A condition would be silently dropped.
        let answer = body(&server.send(named(Some("List"))).await);
        assert_eq!(answer["data"]["customers"]["totalCount"], 5);
        assert!(answer["extensions"]["warnings"].to_string().contains("Did you mean most?"), "{answer:#}");
        let needed = server
            .error(&query.replace("Int)", "Int!)").replace(" query Other { __typename }", ""), json!({ "msot": 1 }))
            .await;
        assert!(needed["message"].as_str().unwrap().contains("Did you mean most?"), "{needed:#}");
    });
}

#[test]
fn a_cause_is_reported_before_its_consequences() {
    run(async {
        let server = shop::open().await;
        for (query, reported) in [
            ("{ customer(bye: { customerNo: 1 }) { name } }", vec!["`bye`", "`Query.customer(by:)`"]),
            ("{ ...F } fragment F on Nope { a }", vec!["no type `Nope`"]),
            ("query ($n: Nope) { customers(first: $n) { totalCount } }", vec!["no type `Nope`"]),
            ("{ customers(first: 1 % 2, after: ?) { totalCount } }", vec!["Unexpected character"]),
        ] {
            let answer = server.ask(query, json!({})).await;
            let errors = answer["errors"].as_array().unwrap();
            assert_eq!(errors.len(), reported.len(), "{answer:#}");
            for (error, word) in errors.iter().zip(reported) {
                assert!(error["message"].as_str().unwrap().contains(word), "{answer:#}");
            }
        }
    });
}

#[test]
fn long_names_are_not_sent_back_whole() {
    run(async {
        let server = shop::open().await;
        let long = "n".repeat(10_000);
        for query in [
            format!("{{ {long} {{ id }} }}"),
            format!("{{ ...{long} }}"),
            format!("{{ customers(where: {{ preferences: {{ eq: {{ a: ${long} }} }} }}) {{ totalCount }} }}"),
            format!("{{ {long}: node(id: 1) {{ id }} {long}: node(id: 2) {{ id }} }}"),
        ] {
            let message = server.error(&query, json!({})).await["message"].as_str().unwrap().to_owned();
            assert!(message.len() < 500, "{message}");
        }
    });
}

#[test]
fn a_mutation_fails_as_a_whole() {
    run(async {
        let server = shop::open().await;
        let query = r#"mutation {
          a: updateCustomer(by: { email: "ada@example.org" }, data: { name: "Anna" }) { customer { name } }
          b: updateCustomer(by: { email: "none@example.org" }, data: { name: "x" }) { customer { name } }
        }"#;
        let answer = server.ask(query, json!({})).await;
        assert_eq!(answer["data"], Value::Null);
        let error = &answer["errors"][0];
        assert_eq!(error["path"], json!(["b"]));
        assert_eq!(error["extensions"]["code"], "NOT_FOUND");
        assert_eq!(error["extensions"]["type"], "Customer");
        assert_eq!(error["extensions"]["key"], json!({ "email": "none@example.org" }));
        let ada = server.data("{ customer(by: { email: \"ada@example.org\" }) { name } }", json!({})).await;
        assert_eq!(ada["customer"]["name"], "Ada");
        for (field, wanted) in [
            (
                "createCustomer(data: { email: \"ada@example.org\", name: \"Two\" }) { customer { name } }",
                "UNIQUE_VIOLATION",
            ),
            ("deleteCustomer(by: { email: \"ada@example.org\" }) { deletedId }", "REFERENCE_VIOLATION"),
            (
                "updateCustomer(by: { email: \"ada@example.org\" }, data: { loyaltyPoints: -1 }) { customer { name } }",
                "CHECK_VIOLATION",
            ),
            (
                "updateCustomer(by: { email: \"ada@example.org\" }, data: { email: \"no\" }) { customer { name } }",
                "BAD_USER_INPUT",
            ),
            (
                "updateCustomer(by: { email: \"ada@example.org\" }, data: { name: \"x\" }, if: { loyaltyPoints: { gt: 99 } }) { customer { name } }",
                "PRECONDITION_FAILED",
            ),
            (
                "updateCustomer(by: { email: \"ada@example.org\" }, data: { name: \"x\" }, ifVersion: \"0000000000000001\") { customer { name } }",
                "PRECONDITION_FAILED",
            ),
        ] {
            assert_eq!(
                code(&server, &format!("mutation {{ {field} }}"), json!({})).await,
                (wanted.to_owned(), false),
                "{field}"
            );
        }
    });
}
