//! Functions pass an upload on, and triggers and streams see its members.

use super::fixture::*;
use crate::app::{data, query};
use crate::instance::{Instance, column};
use serde_json::json;

const SCHEMA: &str = r#"
type Doc @collection @trigger(run: "note") @access(to: [READ, CREATE], role: "public") {
  id: ID! name: String! @unique file: File }
type Entry @collection { id: ID! text: String! }
type Mutation {
  attach(name: String!, file: Upload!): Doc @function(role: "public")
  attachLater(name: String!, file: Upload!): Doc @action(role: "public")
}"#;
const MODULE: &str = r#"
const record = (tx, text) => tx.admin('mutation ($text: String!) { createEntry(data: { text: $text }) { __typename } }', { text });
export async function attach({ name, file }, tx) {
  await record(tx, `argument ${Object.keys(file).sort()}`);
  const { createDoc } = await tx.run('mutation ($data: DocCreate!) { createDoc(data: $data) { doc { id } } }', { data: { name, file } });
  if (name === 'regretted') tx.fail('REGRET', 'Not this one.');
  return createDoc.doc.id;
}
export const attachLater = (argument, ctx) => ctx.call('attach', argument);
export async function note(changes, tx) {
  for (const { after } of changes) await record(tx, `trigger ${after.file.name} ${after.file.size}`);
}"#;

#[test]
fn a_function_and_an_action_store_an_upload_whose_bytes_they_never_see() {
    let instance = Instance::open();
    let Instance { server, dir } = &instance;
    dir.write("schema.graphql", SCHEMA);
    dir.write("app.js", MODULE);
    instance.cli("schema apply schema.graphql --functions app.js").succeed();
    let call = |field: &str, name: &str| {
        let operation = format!(
            "mutation ($name: String!, $file: Upload!) {{ doc: {field}(name: $name, file: $file) {{ file {{ url }} }} }}"
        );
        send_form(server, None, &form(&operation, json!({ "name": name }), &Sample::text("abc")))
    };
    for field in ["attach", "attachLater"] {
        assert_is(&server.get(&url_of(&data(&call(field, field))), None), &Sample::text("abc"));
    }
    error(&call("attach", "regretted"), "REJECTED");
    let entries =
        data(&server.post("/graphql", None, &query("{ entries(orderBy: { text: ASC }) { nodes { text } } }")));
    let expected = ["argument name,sha256,size,type", "trigger note.txt 3"].map(|text| [text; 2]).concat();
    assert_eq!(column(&entries["entries"]["nodes"], "text"), expected);

    // A function sees the type that is stored, or else the file is refused.
    let attach = r#"mutation ($file: Upload!) { attach(name: "picture", file: $file) { file { type } } }"#;
    let mislabelled = Sample { media_type: "image/jpeg".to_owned(), ..Sample::picture() };
    for file in [&mislabelled, &Sample::new("a.exe\t", "text/plain", b"abc")] {
        let reply = server.post("/graphql", None, &json!({ "query": attach, "variables": { "file": file.json() } }));
        assert!(error(&reply, "BAD_USER_INPUT").contains("cannot correct a file"));
    }
    let stored = data(&send_form(server, None, &form(attach, json!({}), &mislabelled)));
    assert_eq!(stored["attach"]["file"]["type"], "image/png");
    assert_verified(server);
}
