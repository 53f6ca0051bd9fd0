//! The check of the app's operations, and the warnings of their responses.

mod predictions;
mod releases;

use super::{Project, SCHEMA};
use serde_json::json;

const WITH_RULES: &str = r#"
type Note @collection @access(to: [READ, CREATE], role: "user") { id: ID! text: String! @unique }
type Secret @collection { id: ID! }
"#;

fn write(project: &Project, name: &str, text: &str) {
    let path = project.dir.path(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

/// The places of the errors that a check has printed.
fn places(printed: &str) -> Vec<&str> {
    printed.lines().filter_map(|line| Some(line.split_once("--> ")?.1)).collect()
}

#[test]
fn the_check_names_each_invalid_document_once() {
    let project = Project::new(WITH_RULES);
    let wrong = "graphql('{ nothing }')";
    for (name, text) in [
        ("package.json", "{}"),
        (
            "src/Row.tsx",
            "const A = <p>Don't</p>;\nexport const Row = graphql(`fragment Row on Note @_unmask { text }`);",
        ),
        ("src/List.vue", "<script setup>\nconst L = graphql(`{ notes { nodes { ...Row } } }`, [Row])\n</script>"),
        ("src/a.ts", "graphql('fragment Twice on Note { id }'); // graphql('{ nothing }')"),
        ("src/b.ts", "graphql('fragment Twice on Note { text }'); graphql(`{ ${computed} }`); other.graphql('{ a }')"),
        ("src/c.ts", "graphql('query ($on: Boolean) { notes { nodes { ...Twice } } }', [Twice])"),
        ("src/github.ts", "import { a, graphql, b } from '@octokit/graphql'; graphql('{ viewer { login } }')"),
        ("dist/bundle.js", wrong),
        ("node_modules/a/index.js", wrong),
        (".cache/a.js", wrong),
        ("vivarium/client/a.ts", wrong),
    ] {
        write(&project, name, text);
    }
    assert!(project.run(0, &["schema", "check"]).contains("The app has 5 GraphQL documents."));

    let forms = [
        "\u{feff}import { graphql } from '../../vivarium/graphql';",
        "graphql('mutation { noSuchMutation { id } }');",
        "graphql(`mutation ($t: String!) {",
        "  createNote(data: { body: $t, text: $t }) { note { id } } }`);",
        "graphql('{ notes(orderBy: { text: DOWN }) { totalCount } }');",
        "graphql('{ secrets { totalCount } }');",
        "graphql('{ notes { nodes { ...Missing } } }');",
        "graphql('{ notes {');",
    ];
    write(&project, "src/build/forms.ts", &forms.join("\r\n"));
    write(&project, "src/Row.tsx", "graphql(`fragment Row on Note {\n  txet }`);");
    project.save("functions.js", "export const a = (_, tx) => tx.admin('{ nothing }');");
    let printed = project.run(4, &["schema", "check"]);
    let lines = Vec::from_iter(places(&printed).into_iter().map(|place| place.rsplit_once(':').unwrap().0.to_owned()));
    let mut expected = vec!["vivarium/functions.js:1".to_owned(), "src/Row.tsx:2".to_owned()];
    expected.extend([2, 4, 5, 6, 7, 8].map(|line| format!("src/build/forms.ts:{line}")));
    assert_eq!(lines, expected, "{printed}");
    assert!(printed.contains("src/Row.tsx:2:3") && printed.contains("7 errors for role=user"), "{printed}");
    let hinted = Vec::from_iter(printed.lines().filter(|line| line.contains("no @access rule allows it")));
    assert!(hinted.len() == 1 && hinted[0].contains("`secrets`"), "{printed}");

    project.save("functions.js", "");
    project.run(0, &["schema", "check", "src/a.ts"]);
    project.run(8, &["schema", "check", "scr"]);
    project.save("schema.graphql", "type Note @collection { id: ID! text: Strng }");
    assert_eq!(places(&project.run(4, &["schema", "check"])), ["vivarium/schema.graphql:1:39"]);
}

#[test]
fn what_a_strict_schema_refuses_is_named_with_its_line() {
    let project = Project::new(WITH_RULES);
    let app = [
        "graphql('query ($n: Int, $t: String @optional) { notes(first: $n, where: { text: { eq: $t } }) { nodes { id } } }');",
        "graphql('{ a: notes { totalCount } b: notes { nodes { id } ...More } }', [More]);",
        "graphql('fragment More on NoteConnection { pageInfo { hasNextPage } }');",
        "graphql('subscription { notes { nodes { id } } }');",
        "graphql('{ ...All }', [All]);",
        "graphql('fragment All on Query @_unmask { notes { nodes { id } } }');",
        "graphql('query ($a: Boolean!) { notes @include(if: $a) { nodes { id } } }');",
        "graphql('query ($a: Boolean!) { notes @skip(if: $a) { nodes { id } } }');",
    ];
    write(&project, "app.ts", &app.join("\n"));
    project.save("functions.js", "export const a = (_, tx) =>\n  tx.admin('{ secrets { nodes { id } } }');");
    let notes = project.run(0, &["schema", "check"]);
    for place in ["vivarium/functions.js:2:15: \"secrets\"", "app.ts:1:50: \"notes\"", "app.ts:4:25: \"notes\""] {
        assert!(notes.contains(&format!("{place} has no size")), "{notes}");
    }

    project.save("schema.graphql", &format!("{WITH_RULES}extend schema @strict"));
    let printed = project.run(4, &["schema", "check"]);
    let expected = ["vivarium/functions.js:2:15", "app.ts:4:25", "app.ts:6:43", "app.ts:7:33", "app.ts:8:33"];
    assert_eq!(places(&printed), expected, "{printed}");
    assert!(printed.contains("\"notes\" has no size"), "{printed}");

    let server = project.start(&[]);
    for place in expected {
        assert_eq!(places(&server.await_log("--> ")), [place]);
    }
    server.await_log("The app's operations have 4 errors");
}

#[test]
fn the_check_lists_every_variable_that_may_have_no_value() {
    let project = Project::new(WITH_RULES);
    let app = [
        "graphql('query ($a: String, $b: ID) { notes(where: { text: { eq: $a }, id: { ne: $b } }) { totalCount } }');",
        "graphql('query ($a: String!, $b: ID @optional) { notes(where: { text: { eq: $a }, id: { ne: $b } }) { totalCount } }');",
        "graphql('query ($a: String = \"a\") { notes(where: { text: { eq: $a } }) { totalCount } }');",
        "graphql('query ($where: NoteWhere) { notes(where: $where) { totalCount } }');",
    ];
    write(&project, "app.ts", &app.join("\n"));
    let module = "export const a = (_, tx) => tx.admin(`mutation ($v: CommitVersion, $id: ID!) {
        deleteNote(by: { id: $id }, ifVersion: $v) { deletedId } }`, { id: '$user.id' });";
    project.save("functions.js", module);

    let printed = project.run(4, &["schema", "check"]);
    assert_eq!(places(&printed), ["vivarium/functions.js:2:9", "app.ts:1:39", "app.ts:1:39"], "{printed}");
    for edit in ["`$a: String!`", "`$b: ID @optional`", "`$v: CommitVersion!`", "Pass tx.user.id"] {
        assert!(printed.contains(edit), "{edit}: {printed}");
    }
}

#[test]
fn the_check_lists_the_variables_of_other_documents_that_fit_the_api() {
    let project = Project::new(WITH_RULES);
    let unset = "query A($a: String) { notes(where: { text: { eq: $a } }) { totalCount } }";
    let app = [
        format!("gql`{unset}`;"),
        format!("graphql`{unset}`;"),
        format!("db.query('{unset}');"),
        "gql`query ($a: String) { viewer(name: $a) { login } }`;".to_owned(),
        "gql`{ notes(first: 5000) { nodes { id } } }`;".to_owned(),
    ];
    write(&project, "app.ts", &app.join("\n"));
    let operations = ["query B { notes { nodes { ...Row } } }", &unset.replace("totalCount", "nodes { ...Row }")];
    write(&project, "notes.graphql", &operations.join("\n"));
    write(&project, "rows.gql", "fragment Row on Note { id }\nfragment Unused on Note { text }");

    let printed = project.run(4, &["schema", "check"]);
    let lines = Vec::from_iter(places(&printed).into_iter().map(|place| place.rsplit_once(':').unwrap().0));
    assert_eq!(lines, ["app.ts:1", "app.ts:2", "app.ts:3", "notes.graphql:2"], "{printed}");
    assert!(printed.contains("notes.graphql:1:11: \"notes\" has no size"), "{printed}");
}

#[test]
fn the_check_takes_the_roles_of_the_generated_types() {
    let project = Project::new(WITH_RULES);
    write(&project, "admin.ts", "graphql('{ secrets { totalCount } }')");
    project.run(4, &["schema", "check"]);
    project.run(0, &["dev", "--types-as", "admin,user", "--", "true"]);
    project.run(0, &["schema", "check"]);
}

#[test]
fn dev_prints_what_an_edit_breaks_and_each_warning_once() {
    let project = Project::new(SCHEMA);
    write(&project, "src/app.ts", "graphql('{ notes { nodes { price } } }')");
    let server = project.start(&[]);
    project.save("schema.graphql", &SCHEMA.replace("price", "cost"));
    server.await_log("--> src/app.ts:1:28");
    write(&project, "src/app.ts", "graphql('{ notes { nodes { cost } } }')");
    server.await_log("The app's operations are valid again.");

    let scan = r#"query Dear { notes(where: { cost: { gt: "1" } }, first: 1) { nodes { id } } }"#;
    let warnings = server.ask(scan, json!({}))["extensions"]["warnings"].clone();
    assert_eq!(server.ask(scan, json!({}))["extensions"]["warnings"], warnings);
    let (_, printed) = server.stop();
    assert_eq!(printed.matches(warnings[0].as_str().unwrap()).count(), 1, "{printed}");
    assert!(printed.contains("query Dear") && !printed.contains("audit"), "{printed}");
}

#[test]
fn the_check_finds_two_migrations_with_one_number() {
    let project = Project::new(&format!("{SCHEMA}extend schema @migrated(to: \"0001-ours\")\n"));
    project.save("migrations/0001-ours/schema.graphql", SCHEMA);
    project.run(0, &["schema", "check"]);

    project.save("migrations/0001-theirs/schema.graphql", SCHEMA);
    assert!(project.run(4, &["schema", "check"]).contains("0001-theirs"));
}
