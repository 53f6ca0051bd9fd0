//! Workload files: what is sent, what flows know, and what bad input is told.

use super::*;
use serde_json::json;

const SCHEMA: &str = r#"enum Size { SMALL LARGE }
type User @collection @account(login: "email") @access(to: [READ], role: "user") { id: ID! email: Email! @unique @access(to: [READ]) }
type Product @collection @access(to: [READ], role: "clerk") { id: ID! sku: String! @unique stock: Int! size: Size }
type Sale @collection { id: ID! quantity: Int! price: Decimal }
"#;

const STOCK: &str = r#"query Look @step(flow: "buy", weight: 2) { product(by: { sku: "mug" }) { ...Stock } }
fragment Stock on Product { stock @export(as: "seen") }
mutation Buy($n: Int! @draw(min: 1, max: 3), $left: Int! @draw(expr: "seen - n"))
@step(flow: "buy", if: "left >= 0", retry: NEVER) {
  updateProduct(by: { sku: "mug" }, data: { stock: $left }) { commit { version } }
}
mutation Fill @setup(times: 2) { createProduct(data: { sku: "mug", stock: 500 }) { commit { version } } }
"#;

fn parse(files: &[(&str, &str)]) -> Result<Application, Errors> {
    let source = |(name, text): &(&str, &str)| Source { name: (*name).to_owned(), text: (*text).to_owned() };
    Application::parse(&Vec::from_iter(files.iter().map(source)))
}

fn workload(text: &str) -> Application {
    parse(&[("s", SCHEMA), ("w", text)]).unwrap_or_else(|errors| panic!("{errors}"))
}

fn errors(files: &[(&str, &str)]) -> String {
    parse(files).map_or_else(|errors| errors.to_string(), |_| "valid".to_owned())
}

fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn operations_are_sent_with_their_fragments_and_without_our_directives() {
    let application = workload(STOCK);
    assert_eq!(application.schema, SCHEMA);
    assert_eq!(application.setup[0].times, 2);
    let [flow] = &application.flows[..] else { panic!("there is one flow") };
    assert_eq!((flow.name.as_str(), flow.weight, &flow.caller), ("buy", 2, &Caller::Admin));
    let (look, buy) = (&flow.steps[0], &flow.steps[1]);
    assert_eq!(
        look.operation.text,
        "query Look { product(by: { sku: \"mug\" }) { ...Stock } }\nfragment Stock on Product { stock }"
    );
    assert!(words(&buy.operation.text).starts_with("mutation Buy($left: Int!) { update"), "{}", buy.operation.text);
    assert_eq!(buy.operation.position.to_string(), "w:3:1");
    assert_eq!((look.retry, buy.retry), (Retry::Key, Retry::Never));
    assert_eq!(look.operation.exports[0].path, ["product", "stock"]);
    assert_eq!((&look.derives_from[..], &buy.derives_from[..]), (&[][..], &[ExportAt { step: 0, export: 0 }][..]));
}

#[test]
fn variables_that_only_expressions_read_are_not_sent() {
    let text = "query Q( # (\n $n: Int! @draw(of: [1]) # )\n) @step(if: \"n > 0\") { sales { totalCount } }";
    assert_eq!(workload(text).flows[0].steps[0].operation.text, "query Q { sales { totalCount } }");
}

#[test]
fn plain_files_run_unchanged_also_with_a_byte_order_mark_and_crlf() {
    let plain = "query Q($first: Int = 5,) @consistency(level: STALE) {\r\n  sales(first: $first) { totalCount }\r\n}";
    let mixed = format!("\u{feff}{plain}\r\n{}{{ sales {{ totalCount }} }}", SCHEMA.replace('\n', "\r\n"));
    let application = parse(&[("empty", "\u{feff}# nothing\r\n"), ("all", &mixed)]).unwrap();
    assert_eq!(application.flows[0].steps[0].operation.text, plain);
    assert_eq!(application.flows[1].name, "all:8");
    assert_eq!(application.catalog.collections.len(), 3);
    let wrong = mixed.replace("quantity: Int!", "quantity: Integer!");
    assert!(errors(&[("all", &wrong)]).starts_with("all:7:"), "{}", errors(&[("all", &wrong)]));
    assert!(errors(&[("s", SCHEMA), ("w", "\u{feff}{ sale }")]).starts_with("w:1:3:"));
}

#[test]
fn a_role_is_a_user_if_a_record_can_hold_it() {
    let schema = r#"enum Role { STAFF GUEST }
        type User @collection @account(login: "email", role: "role") { id: ID! email: Email! @unique role: Role! }
        type Note @collection @access(to: [READ], role: "STAFF") @access(to: [READ], role: "bot") { id: ID! n: Int }"#;
    let steps =
        r#"query A @step(as: "STAFF") { notes { totalCount } } query B @step(as: "bot") { notes { totalCount } }"#;
    let application = parse(&[("s", schema), ("w", steps)]).unwrap();
    let callers: Vec<_> = application.flows.iter().map(|flow| flow.caller.clone()).collect();
    assert_eq!(callers, [Caller::User(Some("STAFF".into())), Caller::Key("bot".into())]);
    let [users] = &application.users[..] else { panic!("only STAFF has users") };
    assert!(users.create.text.contains("role: STAFF") && users.list.text.contains("role: { eq: STAFF }"));
    assert_eq!(Users::ids(&json!({ "users": { "nodes": [{ "id": "a" }] } })), ["a"]);
}

/// Each case is a workload, in which `^` marks the position of its only error, and a part of the message.
const BAD: &[(&str, &str)] = &[
    ("query Q { sales { totalCount } } ^}", "cannot be read as GraphQL: expected a definition."),
    ("query Q { sales { totalCount }^", "expected }, got the end of the file"),
    ("^mutation M @step(as: \"user\") { deleteSale(by: { id: 1 }) { deletedId } }", "allows \"user\" no mutation"),
    ("query Q @step(weight: 2) { sales { ^totalCont } }", "Did you mean totalCount?"),
    (
        "query Q { sales { ...F } } fragment F on SaleConnection { nodes { id @export(as: \"é\") ^quantty } }",
        "quantity?",
    ),
    ("query Q { sales { ^...Cont } } fragment Count on SaleConnection { totalCount }", "Did you mean Count?"),
    ("query Q ^@stpe { sales { totalCount } }", "no directive @stpe. Did you mean @step?"),
    ("query Q @step(^wieght: 1) { sales { totalCount } }", "Did you mean weight?"),
    ("query Q @step(weight: ^0) { sales { totalCount } }", "from 1 to 1000"),
    ("query Q @step(retry: ^\"KEY\") { sales { totalCount } }", "KEY, RESEND, NEVER, without quotes"),
    ("query Q @step(as: ^user) { sales { totalCount } }", "a text in double quotes"),
    ("query Q @step(as: ^\"clerc\") { products { totalCount } }", "Did you mean clerk?"),
    ("query Q @step(as: ^\"admin org=a\") { __typename }", "has no JWT"),
    ("query Q @step(as: ^\"user org=a b\") { __typename }", "\"b\" is not a claim"),
    ("query Q(^$jwt_orgs: ID) @step(as: \"user org=a\") { __typename }", "Did you mean jwt_org?"),
    ("query Q @step(as: \"clerk\") { ^sales { totalCount } }", "In the API of \"clerk\""),
    ("query Q ^@setup { sales { totalCount } }", "belongs on a mutation, not on this query"),
    ("query Q ^@invariant { sales { totalCount } }", "needs the argument expr"),
    ("query Q @step ^@invariant(expr: \"true\") { sales { totalCount } }", "give only one"),
    ("mutation M ^@invariant(expr: \"true\") { deleteSale(by: { id: 1 }) { deletedId } }", "belongs on a query"),
    ("query Q @invariant(expr: ^\"sales.totalCount\") { sales { totalCount } }", "a whole number, not true or false"),
    ("query Q @invariant(expr: ^\"sales.totalCont > 0\") { sales { totalCount } }", "Did you mean totalCount?"),
    ("query Q @invariant(expr: ^\"sales.nodes.quantity > 0\") { sales { nodes { quantity } } }", "is a list"),
    ("query Q(^$n: Int) @invariant(expr: \"true\") { sales(first: $n) { totalCount } }", "give $n a default"),
    ("query Q($n: Int) @step(if: ^\"$n > 0\") { sales(first: $n) { totalCount } }", "without its $"),
    ("query Q($n: Int @draw(min: ^3, max: 1)) { sales(first: $n) { totalCount } }", "The range is empty"),
    ("query Q($n: Int ^@draw(min: 3)) { sales(first: $n) { totalCount } }", "both min and max"),
    ("query Q($n: Int @draw(of: ^[])) { sales(first: $n) { totalCount } }", "The list is empty"),
    ("query Q($n: Int @draw(of: [1, ^\"2\"])) { sales(first: $n) { totalCount } }", "Int"),
    ("query Q($s: Size @draw(of: [^SMAL])) { sales { totalCount } }", "Did you mean SMALL?"),
    ("query Q($s: String @draw(min: ^\"a\", max: \"b\")) { sales { totalCount } }", "not of String"),
    ("query Q($b: Boolean @draw(unique: ^true)) { sales { totalCount } }", "no unique values"),
    ("query Q($n: Int @draw(expr: ^\"1 / 2\")) { sales { totalCount } }", "is a Decimal, and the variable has"),
    ("query Q($n: Int @draw(expr: ^\"m\"), $m: Int @draw(of: [1])) { sales { totalCount } }", "before its declaration"),
    ("query Q(^$me: ID!) @step { user(by: { id: $me }) { id } }", "\"admin\" has none"),
    ("query Q { sales @export(as: ^\"all\") { totalCount } }", "export one of its fields"),
    ("subscription S { sales { totalCount ^@export(as: \"n\") } }", "no use in a subscription"),
    ("query Q { sales { totalCount } } ^query Q { users { totalCount } }", "already an operation Q, at w:1:1"),
    ("query f { sales { totalCount } } ^query B @step(flow: \"f\") { sales { totalCount } }", "rename one"),
    (
        "query A(^$n: Int) @step(flow: \"f\") { sales(first: $n) { totalCount } } \
         query B @step(flow: \"f\") { sales { totalCount @export(as: \"n\") } }",
        "$n is used before its export by B",
    ),
    (
        "query A @step(flow: \"f\") { sales { totalCount @export(as: \"n\") } } \
         query B(^$n: ID!) @step(flow: \"f\") { sale(by: { id: $n }) { id } }",
        "has the type ID, but the flow's value has Int",
    ),
    (
        "query A @step(flow: \"f\") { sales { totalCount } } query B @step(flow: \"f\", as: ^\"user\") { __typename }",
        "move it to A",
    ),
];

#[test]
fn bad_input_is_reported_once_at_its_position() {
    let failed = |(marked, part): &(&str, &str)| {
        let column = marked.chars().position(|letter| letter == '^').unwrap() + 1;
        let found = errors(&[("s", SCHEMA), ("w", &marked.replace('^', ""))]);
        println!("{found}");
        let is_right = found.starts_with(&format!("w:1:{column}: ")) && found.contains(part) && !found.contains('\n');
        (!is_right).then(|| format!("{marked}\n  at {column}: {found}"))
    };
    let failures: Vec<String> = BAD.iter().filter_map(failed).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

const PAID: &str = r#"extend schema @hook(name: "paid", run: "paid", secret: "key")
mutation Paid($n: Int!) @webhook(name: "paid", json: { lines: [{ n: $n }], note: "$n" }) @step(refusals: []) { __typename }"#;

#[test]
fn a_webhook_has_the_values_of_its_variables_in_its_body() {
    let application = workload(PAID);
    let step = &application.flows[0].steps[0];
    let body = step.webhook.as_ref().unwrap().body(&Variables::from_iter([("n".to_owned(), 3.into())]));
    assert_eq!(body, r#"{"lines":[{"n":3}],"note":"$n"}"#);
    assert_eq!(step.refusals, Some(Vec::new()));
}

#[test]
fn mistakes_in_a_webhook_are_named() {
    let cases = [
        ("@webhook(name: \"paid\"", "@webhook(name: \"payd\"", "no @hook \"payd\". Did you mean paid?"),
        ("n: $n", "n: $m", "Paid does not declare $m."),
        ("{ __typename }", "{ deleteSale(by: { id: 1 }) { deletedId } }", "select only { __typename }"),
        ("json:", "headers: [{ name: \"a\" }], json:", "A header is written as"),
        ("refusals: []", "expect: \"n > 0\"", "no response to test"),
        ("refusals: []", "refusals: [NOT_FOUND]", "texts in double quotes"),
        ("@step(refusals: [])", "@setup", "give only one"),
    ];
    for (old, new, wanted) in cases {
        let found = errors(&[("s", SCHEMA), ("w", &PAID.replace(old, new))]);
        assert!(found.starts_with("w:2:") && found.contains(wanted), "{found}");
    }
}

#[test]
fn the_errors_of_all_operations_come_at_once() {
    let found =
        errors(&[("s", SCHEMA), ("w", "query A { sale }\nquery B @stp { sales { totalCount } }"), ("x", "{ a }")]);
    let positions: BTreeSet<_> = found.lines().map(|line| &line[..3]).collect();
    assert_eq!(Vec::from_iter(positions), ["w:1", "w:2", "x:1"], "{found}");
}

#[test]
fn bounds_and_missing_parts_are_errors() {
    let queries = |count: usize, directive: &str| {
        (0..count).map(|at| format!("query Q{at} {directive} {{ __typename }}\n")).collect::<String>()
    };
    let doubling = (0..20).map(|at| format!("fragment F{at} on Query {{ ...F{0} ...F{0} }}", at + 1));
    let doubling = doubling.collect::<String>() + "fragment F20 on Query { __typename } { ...F0 }";
    for (text, expected) in [
        (queries(201, ""), "w:201:1: There are 201 operations; the limit is 200."),
        (queries(21, "@step(flow: \"f\")"), "w:21:1: The flow \"f\" has more than 20 steps."),
        (" ".repeat(BYTES_MAX), "w:1:1: With this file, the files are larger than 1 MiB together."),
        (queries(1, "@invariant(expr: \"true\")"), "The workload has no steps"),
        (doubling, "more than"),
    ] {
        let found = errors(&[("s", SCHEMA), ("w", &text)]);
        assert!(found.contains(expected), "{found}");
    }
    assert!(errors(&[("w", "{ a }")]).contains("no type definitions"));
    assert!(errors(&[("s", SCHEMA), ("s", SCHEMA)]).contains("given twice"));
}

#[test]
fn a_step_that_must_be_refused_may_use_what_only_an_admin_has() {
    let step =
        |arguments: &str, field: &str| format!("query Peek @step(as: \"user\", {arguments}) {{ sales {{ {field} }} }}");
    let found = |arguments: &str, field: &str| errors(&[("s", SCHEMA), ("w", &step(arguments, field))]);
    let application = workload(&step("refused: true, refusals: [\"FORBIDDEN\"]", "totalCount"));
    let peek = &application.flows[0].steps[0];
    assert!(peek.must_be_refused && peek.refusals.is_none() && peek.operation.caller.is_user());
    assert!(found("refused: false", "totalCount").contains("In the API of \"user\""));
    assert!(found("refused: true", "totalCuont").contains("totalCuont"));
    assert!(found("refused: true, expect: \"true\"", "totalCount").contains("has no response"));
}

#[test]
fn a_seed_becomes_a_setup_on_its_own_lines_and_leaves_the_steps_to_be_generated() {
    let text = "query Look {\n sales { totalCount } }\n\
                mutation Add($sku: String = \"#1\", $size: Size) { createProduct(data: { sku: $sku, stock: 1, size: $size }) { product { id } } }\n\
                mutation Sell { # {\n createSale(data: { quantity: 1 }) { sale { id } } }";
    let seed = Source { name: "vivarium/seed.graphql".to_owned(), text: text.to_owned() }.as_setup();
    let application = parse(&[("s", SCHEMA), (&seed.name, &seed.text), ("seed/sales.jsonl", "\n{\"quantity\": 2}\n")]);
    let application = application.unwrap_or_else(|errors| panic!("{errors}\n{}", seed.text));
    let own = application.setup[..2].iter().map(|it| (it.operation.name.as_str(), it.operation.position.line));
    assert_eq!(Vec::from_iter(own), [("Add", 3), ("Sell", 4)]);
    assert!(application.steps().all(|step| step.operation.position.file == GENERATED));
    let [record] = &application.records[..] else { panic!("the file has one record") };
    assert_eq!((record.collection.as_str(), record.position.line), ("Sale", 2));
    assert!(
        errors(&[("s", SCHEMA), ("Sale.jsonl", "[]")]).starts_with("Sale.jsonl:1:1: This line is not a JSON object.")
    );
    assert!(errors(&[("s", SCHEMA), ("Sold.jsonl", "{}")]).contains("the name of a collection"));
}

#[test]
fn a_migration_is_a_successor_of_the_schema() {
    let application = workload(STOCK);
    let next = |text: &str| application.migration(&Source { name: "next".into(), text: text.into() });
    let renamed = SCHEMA.replace("quantity: Int!", "count: Int! @rename(from: \"quantity\")");
    assert_eq!(next(&renamed), Ok(renamed));
    assert!(next(&SCHEMA.replace("Decimal", "Money")).unwrap_err().to_string().starts_with("next:4:"));
    assert!(next(STOCK).unwrap_err().to_string().contains("only the next schema"));
}

#[test]
fn an_expression_explains_why_it_is_not_true() {
    let cases = [
        ("product.stock + sum(sales.nodes.quantity) == 500", "499 + 3 is not 500"),
        ("product.stock > 0 and (product.stock - 1) * 2 <= 10", "(499 - 1) * 2 is greater than 10"),
        ("product.size == 'SMALL' or count(sales.nodes) < 2", "'LARGE' is not 'SMALL', and 2 is not less than 2"),
        ("sum(sales.nodes.price) != 1.5", "1.50 equals 1.5"),
        ("not (product.stock == 499)", "499 == 499 is true"),
        ("gone.stock + 1 >= 0", "gone.stock is null"),
        ("gone.stock == null", "a comparison with null is never true: use coalesce"),
        ("coalesce(gone.stock, 7) == 7 and max(sales.nodes.quantity) == limit", ""),
    ];
    let invariant = |(at, (expr, _)): (usize, &(&str, &str))| {
        format!(
            r#"query I{at}($limit: Int = 2) @invariant(expr: "{expr}") {{
              product(by: {{ sku: "mug" }}) {{ stock size }} gone: product(by: {{ sku: "" }}) {{ stock }}
              sales(first: $limit) {{ nodes {{ quantity price }} }} }}"#
        )
    };
    let application = workload(&(cases.iter().enumerate().map(invariant).collect::<String>() + STOCK));
    let sales = json!([{ "quantity": 2, "price": "1.50" }, { "quantity": 1, "price": null }]);
    let data = json!({ "product": { "stock": 499, "size": "LARGE" }, "gone": null, "sales": { "nodes": sales } });
    let scope = Variables::from_iter([("limit".to_owned(), json!(2))]);
    for (invariant, (expr, expected)) in application.invariants.iter().zip(cases) {
        assert_eq!(invariant.expression.check(&data, &scope).err().unwrap_or_default(), expected, "{expr}");
    }
    let operation = &application.invariants[0].operation;
    let full = operation.full_page(&data).unwrap().to_string();
    assert_eq!(full, "w:3:15: The page of sales is full at 2, so the invariant may miss records: raise `first`.");
    let nothing = json!({ "product": null, "gone": null, "sales": { "nodes": [] } });
    assert_eq!(operation.full_page(&nothing), None);
    assert!(operation.is_empty(&nothing) && !operation.is_empty(&data));
}

#[test]
fn what_tests_less_than_it_seems_to_is_named_and_stays_valid() {
    let warnings = |text: &str| {
        let shown = |Warning { error, voids }| {
            format!("{}: {} [{}]", error.position.line, error.message, voids.unwrap_or_default())
        };
        Vec::from_iter(workload(text).warnings().into_iter().map(shown)).join("\n")
    };
    let edit = |export: &str, flow: &str| {
        format!(
            r#"query Look @step(flow: "edit") {{ product(by: {{ sku: "a" }}) {{ stock @export(as: "{export}") }} }}
            mutation Save($stock: Int!) @step(flow: "{flow}") {{ updateProduct(by: {{ sku: "a" }}, data: {{ stock: $stock }}) {{ __typename }} }}"#
        )
    };
    assert_eq!(warnings(STOCK) + &warnings(&edit("stock", "edit")), "");
    let unused = "1: No step of the flow \"edit\" uses the export";
    assert_eq!(warnings(&edit("other", "edit")), format!("{unused} \"other\". []"));
    assert_eq!(
        warnings(&edit("stokc", "edit")),
        format!("{unused} \"stokc\", and $stock of Save gets generated values. [Save]")
    );
    let split = warnings(&edit("stock", "edti"));
    assert!(split.contains("$stock of Save in the flow \"edti\" gets generated values. [Save]"), "{split}");
    assert!(split.contains("2: Save is the only step of the flow \"edti\". Did you mean edit? []"), "{split}");
    let constant = warnings(&format!("query Idle @invariant(expr: \"1 == 1\") {{ sales {{ totalCount }} }}\n{STOCK}"));
    assert_eq!(constant, "1: The invariant Idle reads nothing from its response, so no data can break it. [Idle]");
    let from_mutation = |root: &str| {
        let text = edit("stock", "edit").replace("query Look", "mutation Look");
        warnings(&text.replace(r#"product(by: { sku: "a" }) { stock @export(as: "stock") }"#, root))
    };
    assert_eq!(from_mutation(r#"updateProduct(by: { sku: "a" }) { product { stock @export(as: "stock") } }"#), "");
    let count = from_mutation(r#"deleteSales(where: { quantity: { eq: 0 } }) { affectedCount @export(as: "stock") }"#);
    assert!(count.starts_with("1: lost-update does not follow \"stock\" to Save"), "{count}");
}
