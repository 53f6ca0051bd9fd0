//! The module as part of a schema version.

use super::fixture::*;
use vivarium_schema::database::{ApplyOptions, Error, ModuleSource};
use vivarium_schema::{api, sdl};

async fn outcome(database: &Database, schema: &str, module: Option<&str>) -> String {
    let lines = match apply(database, schema, module).await {
        Ok(applied) => Vec::from_iter(applied.changes.iter().map(ToString::to_string)),
        Err(Error::Schema(errors)) => errors.iter().map(ToString::to_string).collect(),
        Err(Error::Breaking(changes)) => changes.iter().map(|change| format!("BREAKING {change}")).collect(),
        Err(other) => panic!("{other}"),
    };
    lines.join("\n")
}

#[test]
fn a_bad_module_is_refused_with_its_line() {
    run(async {
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        let db = &host.main;
        let schema = "type Query {\n  answer: Int @function(role: \"public\")\n}";
        let cases = [
            (None, "2:3: \"answer\" needs a JavaScript module that exports it: add --functions FILE. [missing-export]"),
            (
                Some("export function anwser() {}"),
                "2:3: app.js exports no function \"answer\". Did you mean anwser? [missing-export]",
            ),
            (
                Some("\r\nexport const answer = 42;"),
                "2:3: app.js exports no function \"answer\". Add `export function answer` to that file. [missing-export]",
            ),
            (
                Some("\nimport { a } from \"pkg\";"),
                "2:20: cannot import \"pkg\": bundle all code into one file. [module]",
            ),
            (
                Some("\n\nfor (;;);"),
                "1:1: The top-level code makes more than 10000000 calls or loop turns (limits.function_interrupts_max). [module]",
            ),
        ];
        for (module, expected) in cases {
            assert_eq!(outcome(db, schema, module).await, expected);
        }
        assert!(outcome(db, schema, Some("exports.answer = () => 42")).await.contains("Write an ES module"));
        assert!(outcome(db, schema, Some("\n\nexport function answer( {}")).await.starts_with("3:"));
        assert!(
            outcome(db, schema, Some(&format!("//{}", "x".repeat(3 << 20)))).await.contains("the limit is 3145728")
        );
        apply(db, schema, Some("\u{feff}export const answer = () => 42;\r\n")).await.unwrap();
        assert_eq!(values(&ask(db, &public(), "{ answer }").await), "42");
    });
}

#[test]
fn a_new_module_is_a_new_version_and_an_old_one_does_not_come_back() {
    run(async {
        let host = open().await;
        let db = &host.main;
        let (schema, version) = db.schema().await.unwrap();
        assert_eq!(outcome(db, &schema, Some(MODULE)).await, "");
        assert_eq!(values(&ask(db, &public(), "{ echo(items: []) }").await), "p");
        let changed = MODULE.replace("(argument) => argument", "() => 'new'");
        assert!(outcome(db, &schema, Some(&changed)).await.starts_with("functions: Replaces the module by app.js"));
        assert_eq!(
            (values(&ask(db, &public(), "{ echo(items: []) }").await), db.schema().await.unwrap().1),
            ("new".into(), version + 1)
        );
        let functions = Some(ModuleSource { name: "app.js".into(), text: MODULE.into() });
        let older =
            db.apply_schema(&schema, ApplyOptions { functions, only_newer: true, ..ApplyOptions::default() }).await;
        assert!(matches!(older, Err(Error::Outdated { .. })), "{older:?}");
        for number in 0..9 {
            apply(db, &schema, Some(&format!("{MODULE} // {number}"))).await.unwrap();
        }
        let history = db.schema_history(20).await.unwrap();
        assert_eq!((&*history[9].functions.as_ref().unwrap().text, &history[10].functions), (&*changed, &None));
    });
}

#[test]
fn changes_that_break_callers_or_jobs_must_be_accepted() {
    run(async {
        let host = open().await;
        let db = &host.main;
        result(db, "tx.later('record', 1, 'P1D')").await;
        let edits = [
            ("staff: Int! @function(role: [\"staff\"])", "", "BREAKING Mutation.staff: Removes the function."),
            ("staff: Int!", "staff: Int", "BREAKING Mutation.staff: Changes the result from Int! to Int."),
            (
                "price: Decimal mood",
                "price: Decimal! mood",
                "BREAKING ItemInput: Changes \"price\" from Decimal to Decimal!.",
            ),
            ("staff:", "staff(n: Int!):", "BREAKING Mutation.staff: Adds \"n\" of the type Int!."),
            ("name: \"in\"", "name: \"new\"", "BREAKING hooks.in: Removes the hook. Its sender will get 404."),
            ("[\"staff\"]", "\"user\"", "Mutation.staff: Changes its callers from staff to user."),
        ];
        for (old, new, expected) in edits {
            assert_eq!(outcome(db, &SCHEMA.replace(old, new), None).await, expected);
        }
        let renamed = outcome(db, &SCHEMA.replace("text: String!", "line: String!"), None).await;
        assert!(renamed.contains("BREAKING functions: app.js:4:"), "{renamed}");
        let stranded = outcome(db, SCHEMA, Some(&MODULE.replace("export const record", "const record"))).await;
        assert_eq!(
            stranded,
            "BREAKING functions.record: Removes an export that is still needed by 1 job: see `vivarium jobs list`, also with `--failed`."
        );
    });
}

#[test]
fn the_declarations_type_exports_and_literal_operations() {
    let catalog = sdl::declare(SCHEMA, None).unwrap();
    let types = api::typescript(&catalog, Some(MODULE)).unwrap();
    let expected = [
        r#""echo": Export<{ items: ({ name: string; count: number; price?: string | null | undefined; mood?: Schema.Mood | null | undefined })[];"#,
        r#""hook": Export<HookRequest>;"#,
        r#""one": Export<{ code: string }, string | { id: string }>;"#,
        "variables: { text: string };\n    data: { createLog: { __typename: string } };",
        r#"type Mood = "GOOD" | "BAD";"#,
    ];
    assert_eq!(Vec::from_iter(expected.into_iter().filter(|part| !types.contains(part))), [""; 0], "{types}");
    let errors = api::typescript(
        &catalog,
        Some("// tx.run('{ a }')\ntx.run(`{\n  noets }`); tx.run('{ ' + a); const b = '{ c }';"),
    )
    .unwrap_err();
    assert_eq!(Vec::from_iter(errors.iter().map(|error| (error.line, error.column))), [(3, 3)]);
    for module in
        ["const Q = `{ a }`; tx.run(Q)", "tx.admin(/* GraphQL */ '{ a }', {})", "({ admin }) => admin('{ a }')"]
    {
        assert!(api::typescript(&catalog, Some(module)).is_err(), "{module}");
    }
    api::typescript(&catalog, Some("task.run('now'); tx.send('api', { json: { query: '{ a }' } })")).unwrap();
}
