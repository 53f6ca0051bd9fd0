//! Modules that are made of several files. The tests with the real esbuild are in `examples/test/module.test.mjs`.

use crate::harness::TestDir;
use crate::instance::{Instance, cli};
use serde_json::{Value, json};
use vivarium_schema::javascript::SourceMap;

const SCHEMA: &str = r#"type Query { answer: Int @function(role: "public") }"#;

#[test]
fn only_typescript_and_imports_need_esbuild() {
    let instance = Instance::open();
    let dir = &instance.dir;
    dir.write("app.graphql", SCHEMA);
    dir.write("plain.js", "// import 'a';\nexport const answer = () => import('b');");
    dir.write("plain.ts", "export const answer = () => 42;");
    dir.write("imports.js", "export { answer } from './plain.js';");
    dir.write("app.ts", "export const answer = (): number => 42;");
    let apply =
        |file: &str| instance.cli(&format!("schema apply app.graphql --functions {file}")).env("PATH", &dir.text(""));
    apply("plain.js").succeed();
    apply("plain.ts").succeed();
    for file in ["imports.js", "app.ts"] {
        apply(file).fail(4, "Install it with `npm install --save-dev esbuild`.");
    }
}

#[test]
fn without_esbuild_the_operations_of_the_file_itself_get_types() {
    let dir = TestDir::new();
    dir.write("app.graphql", &format!("{SCHEMA} type Note @collection {{ id: ID! text: String }}"));
    let operation = "{ notes { totalCount } }";
    dir.write(
        "app.ts",
        &format!(
            "import type {{ Tx }} from './app';\nexport const answer = (_: {{}}, tx: Tx) => tx.run('{operation}');"
        ),
    );
    let (types, warning) = cli(&dir, "schema types app.graphql --functions app.ts").env("PATH", &dir.text("")).exit(0);
    assert!(types.contains(operation), "{types}");
    assert!(warning.contains("Operations in the files that it imports get no types."), "{warning}");
}

#[test]
fn the_map_beside_a_bundle_is_kept_without_paths_and_sources() {
    let instance = Instance::open();
    let dir = &instance.dir;
    dir.write("app.graphql", SCHEMA);
    let source = dir.write("source.ts", "// a remark\n\nexport const answer = () => missing;\n");
    let sources = [source.as_str(), "/home/ann/shop/node_modules/zod/index.js", "file:///home/ann/shop/gone.ts"];
    let map =
        json!({ "version": 3, "sources": sources, "sourcesContent": ["// a remark"], "mappings": "AAEA;ACAA;ACAA" });
    dir.write("app.js.map", &map.to_string());
    let code = "export const answer = () => missing;\n\n\n";
    dir.write("app.js", &format!("{code}//# sourceMappingURL=app.js.map\n"));
    instance.cli("schema apply app.graphql --functions app.js").succeed();

    let stored = instance.cli("schema print --functions").succeed();
    let expected =
        json!({ "sources": ["source.ts", "node_modules/zod/index.js", "gone.ts"], "mappings": map["mappings"] });
    assert_eq!(stored, SourceMap::parse(expected.to_string().as_bytes()).unwrap().append_to(code).trim());
    let stack = instance.server.ask("{ answer }", Value::Null)["errors"][0]["extensions"]["stack"].take();
    assert_eq!(stack, json!(["at answer (source.ts:3:1)"]));
    dir.write("app.js", &stored);
    instance.cli("schema diff app.graphql --functions app.js --exit-code").succeed();

    dir.write("app.js", "export const answer = missing;\n//# sourceMappingURL=app.js.map\n");
    instance.cli("schema apply app.graphql --functions app.js").fail(4, "3 | export const answer = () => missing;");
    dir.write("app.js", &format!("{code}//# sourceMappingURL=lost.js.map\n"));
    instance.cli("schema apply app.graphql --functions app.js").succeed();
}
