//! `schema check --save` and `--against`.

use super::write;
use crate::dev::Project;
use serde_json::{Value, json};

const TEMPLATE: &str = include_str!("../../../../template/app/vivarium/schema.graphql");
const TEMPLATE_OPERATIONS: &str = include_str!("../../../../template/app/src/operations.ts");

const SHOP: &str = r#"
enum Size { S M }
type Item @collection
  @access(to: [READ], role: "public")
  @access(to: [UPDATE], role: "user") {
  id: ID!
  name: String!
  size: Size
  note: String
  stock: Int @check(expr: { gte: 0, lte: 100 })
}
"#;
const SHOP_OPERATIONS: &str = "graphql('{ items { nodes { name size } } }');
graphql('mutation ($id: ID!, $data: ItemUpdate!) { updateItem(by: { id: $id }, data: $data) { __typename } }');
graphql('mutation ($id: ID!, $n: Int) { updateItem(by: { id: $id }, data: { stock: $n }) { __typename } }');";

/// A project whose release is saved as `1.json`.
pub(super) fn released(schema: &str, operations: &str) -> Project {
    let project = Project::new(schema);
    write(&project, "src/a.ts", operations);
    project.run(0, &["schema", "check", "--json", "--save", "1.json"]);
    project
}

/// The report on `1.json` for a later schema.
pub(super) fn report(project: &Project, schema: &str, more: &[&str]) -> Value {
    project.save("schema.graphql", schema);
    let printed = project.run(0, &[&["schema", "check", "--json", "--against", "1.json"], more].concat());
    serde_json::from_str(&printed).unwrap()
}

fn edited(schema: &str, old: &str, new: &str) -> String {
    assert!(schema.contains(old), "{old}");
    schema.replacen(old, new, 1)
}

/// The line and the severity of each failure and note.
fn verdicts(report: &Value) -> String {
    let all = ["failures", "notes"].into_iter().flat_map(|list| report[list].as_array().unwrap());
    let verdict = |each: &Value| {
        let line = each["place"].as_str().unwrap().rsplit(':').next().unwrap();
        format!("{line} {}", each["severity"].as_str().unwrap())
    };
    Vec::from_iter(all.map(verdict)).join(", ")
}

#[test]
fn an_edit_of_the_template_fails_exactly_if_it_breaks_the_pages() {
    let schema = edited(TEMPLATE, "  deletedAt: DateTime\n", "  deletedAt: DateTime\n  note: String\n");
    let purge = "graphql('mutation ($key: UUID!) { deleteTask(by: { key: $key }) { __typename } }');";
    let project = released(&schema, &format!("{TEMPLATE_OPERATIONS}{purge}"));

    let done = "done: Boolean! @default(value: false)";
    let created = "createdAt: DateTime! @default(now: true) @readOnly";
    for (old, new, culprit) in [
        ("[READ, UPDATE, DELETE]", "[READ, UPDATE]", Some("deleteTask")),
        ("[READ, UPDATE, DELETE]", "[READ, DELETE]", Some("updateTask")),
        (done, &format!("{done} @access(to: [READ])"), Some("done")),
        (created, &format!(r#"{created} @access(to: [READ], role: "editor")"#), Some("createdAt")),
        (r#"@function(role: "user")"#, r#"@function(role: "editor")"#, Some("addTask")),
        ("note: String", r#"remark: String @rename(from: "note")"#, None),
        ("note: String", "note: Int", None),
        ("note: String", "", None),
        ("createdAt: DateTime!", "createdAt: DateTime", None),
        (done, r#"finished: Boolean! @default(value: false) @rename(from: "done")"#, Some("done")),
        (done, &format!("{done} @readOnly"), Some("done")),
        ("text: String!): Task!", "text: String!, list: ID!): Task!", Some("list")),
    ] {
        let report = report(&project, &edited(&schema, old, new), &[]);
        assert_eq!(report["operations"], 7);
        match culprit {
            None => assert_eq!(verdicts(&report), "", "{new}"),
            Some(culprit) => {
                let first = &report["failures"][0];
                assert!(
                    first["severity"] == "FAILS" && first["message"].to_string().contains(culprit),
                    "{new}: {report}"
                );
            }
        }
    }
}

#[test]
fn a_valid_operation_may_fail_for_its_results_its_variables_and_its_callers() {
    let project = released(SHOP, SHOP_OPERATIONS);
    for (old, new, expected) in [
        ("name: String!", "name: Int!", "1 MAY_FAIL, 2 MAY_FAIL"),
        ("name: String!", "name: String", "1 MAY_FAIL"),
        ("size: Size", "size: [Size!]", "1 MAY_FAIL"),
        ("{ S M }", "{ S M L }", "1 NOTE"),
        ("{ S M }", "{ S }", "2 MAY_FAIL"),
        ("{ S M }", r#"{ S L @rename(from: "M") }"#, "1 MAY_FAIL, 2 MAY_FAIL"),
        ("note: String", "", "2 MAY_FAIL"),
        (
            "note: String",
            r#"note: String isLow: Boolean @computed(expr: "stock < 9") @check(expr: { eq: true })"#,
            "2 MAY_FAIL, 3 MAY_FAIL",
        ),
        ("note: String", "note: String color: String @check(expr: { ne: \"red\" })", ""),
        ("lte: 100", "lte: 99", "2 MAY_FAIL, 3 MAY_FAIL"),
        ("gte: 0, lte: 100", "lte: 200", ""),
        ("stock: Int", "stock: Int!", "2 MAY_FAIL, 3 MAY_FAIL"),
        ("role: \"public\"", "role: \"user\"", "1 MAY_FAIL"),
    ] {
        let report = report(&project, &edited(SHOP, old, new), &[]);
        assert_eq!(verdicts(&report), expected, "{new}: {report}");
    }
    assert_eq!(
        verdicts(&report(&project, &SHOP.replace("Size", "Fit"), &[])),
        "",
        "JSON does not have the name of an enum"
    );
}

#[test]
fn an_operation_may_fail_for_a_new_key_a_tighter_precision_or_a_changed_unit() {
    let schema = r#"type Item @collection {
      id: ID! code: String @unique name: String price: Int tax: Decimal
      weight: Decimal @precision(digits: 6, scale: 2) length: Int @rename(from: "size")
    }"#;
    let operations = "graphql('{ items { nodes { price length } } }');
graphql('{ items(where: { price: { gt: 5 } }) { totalCount } }');
graphql('mutation ($id: ID!, $data: ItemUpdate!) { updateItem(by: { id: $id }, data: $data) { __typename } }');
graphql('mutation ($name: String) { createItem(data: { name: $name }) { __typename } }');";
    let project = released(schema, operations);
    for (old, new, expected) in [
        ("name: String", "name: String @unique", "3 MAY_FAIL, 4 MAY_FAIL"),
        ("@collection", r#"@collection @unique(fields: ["tax", "price"])"#, "3 MAY_FAIL"),
        ("@collection", r#"@collection @unique(fields: ["code", "name"])"#, ""),
        ("tax: Decimal", "tax: Decimal @precision(digits: 6, scale: 2)", "3 MAY_FAIL"),
        ("scale: 2", "scale: 1", "3 MAY_FAIL"),
        ("scale: 2", "scale: 3", "3 MAY_FAIL"),
        ("digits: 6, scale: 2", "digits: 7, scale: 3", ""),
        ("price: Int", r#"price: Int @rename(from: "cents")"#, "1 MAY_FAIL, 2 MAY_FAIL, 3 MAY_FAIL"),
        (r#"@rename(from: "size")"#, "", ""),
    ] {
        let report = report(&project, &edited(schema, old, new), &[]);
        assert_eq!(verdicts(&report), expected, "{new}: {report}");
    }
}

#[test]
fn what_the_applied_schema_already_breaks_is_no_failure() {
    let project = released(SHOP, SHOP_OPERATIONS);
    let applied = edited(&edited(SHOP, "note: String", ""), "name:", "title:");
    write(&project, "applied.graphql", &applied);
    let options = ["--applied", "applied.graphql"];

    let unchanged = report(&project, &applied, &options);
    assert_eq!((verdicts(&unchanged).as_str(), &unchanged["alreadyFailing"]), ("", &json!(2)));
    let closed = edited(&applied, "[UPDATE]", "[DELETE]");
    assert_eq!(verdicts(&report(&project, &closed, &options)), "2 FAILS, 3 FAILS");
}

#[test]
fn an_operation_is_its_text_and_is_reported_once() {
    let project = released(SHOP, "graphql('query List { items { nodes { note } } }');");
    let second = "graphql('query List { items { nodes { name } } }');\n\
                  graphql(`# the notes\n query Notes { items {\n nodes { note } } }`);";
    write(&project, "src/a.ts", second);
    assert!(project.run(0, &["schema", "check", "--save", "releases/2.json"]).contains("Saved 2 operations"));

    let against = ["schema", "check", "--against", "releases/2.json", "1.json"];
    assert!(project.run(0, &against).contains("Checked 2 operations of 2 releases."));
    write(&project, "src/a.ts", "");
    project.save("schema.graphql", &edited(SHOP, "note: String", ""));
    let printed = project.run(4, &against);
    assert!(printed.contains("src/a.ts:3, in releases/2.json, fails. For role=user: "), "{printed}");
    assert!(printed.contains("breaks 1 of the 2 operations") && !printed.contains("1.json"), "{printed}");
}

#[test]
fn a_release_has_the_fragments_of_its_pages_and_lists_what_it_cannot_save() {
    let project = Project::new(SHOP);
    let of_tests = "graphql('{ items { totalCount } }')";
    for (name, text) in [
        ("package.json", "{}"),
        ("src/row.ts", "graphql('fragment Row on Item @_unmask { name } fragment Unused on Item { note }')"),
        ("src/routes/test/list.ts", "graphql('{ items { nodes { ...Row } } }')"),
        ("src/one.ts", "graphql('fragment Twice on Item { id }');\ngql`{ items { ${fields} } }`; `${a} and ${b}`"),
        ("src/other.ts", "graphql('fragment Twice on Item { size }')"),
        ("src/unclear.ts", "graphql('{ items { nodes { ...Twice } } }')"),
        ("src/list.test.ts", of_tests),
        ("test/setup.ts", of_tests),
    ] {
        write(&project, name, text);
    }
    let printed = project.run(0, &["schema", "check", "--save", "1.json"]);
    assert!(printed.contains("2 documents") && printed.contains(": src/unclear.ts:1, src/one.ts:2\n"), "{printed}");
    assert!(printed.contains("Saved 1 operation in"), "{printed}");

    assert_eq!(verdicts(&report(&project, &edited(SHOP, "note: String", ""), &[])), "");
    assert_eq!(verdicts(&report(&project, &edited(SHOP, "name:", "title:"), &[])), "1 FAILS");
}

#[test]
fn a_check_of_nothing_does_not_pass() {
    let project = Project::new(SHOP);
    assert!(project.run(0, &["schema", "check", "--save", "1.json"]).contains("Warning: No operation was found"));
    let against = |code| project.run(code, &["schema", "check", "--against", "1.json"]);
    assert!(against(4).contains("nothing was checked"));

    write(&project, "1.json", r#"{ "format": 2 }"#);
    assert!(against(8).contains("A newer version"));
    write(&project, "1.json", "{}");
    assert!(against(8).contains("not a file of `schema check --save`"));
}
