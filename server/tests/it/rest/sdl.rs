//! Deprecations, extensions and the length of a text, through REST.

use super::client::*;
use serde_json::json;

const NOTES: &str = r#"type Note @collection { id: ID! "The text." text: String @deprecated(reason: "Use body.") }
enum Color { RED ROUGE @deprecated(reason: "Use RED.") }
extend type Note { body: String @check(expr: { length: { lte: 3 } }) color: Color }
"#;

#[test]
fn rest_follows_deprecations_extensions_and_lengths() {
    let app = start(NOTES);
    let admin = Client::admin(&app);
    for body in ["é", "abc"] {
        admin.create("/rest/notes", json!({ "body": body }));
    }
    assert_eq!(admin.post("/rest/notes", json!({ "body": "abcd" })).status, 422);
    assert_eq!(admin.column("/rest/notes?body.length=1", "body"), "é");
    assert_eq!(admin.column("/rest/notes?body.length.gt=1", "body"), "abc");

    let document = admin.read("/openapi.json");
    let schemas = &document["components"]["schemas"];
    for name in ["Note", "NoteCreate", "NoteUpdate"] {
        let properties = &schemas[name]["properties"];
        assert_eq!((&properties["text"]["deprecated"], properties["body"].get("deprecated")), (&json!(true), None));
        assert_eq!(properties["text"]["description"], "The text.\n\nDeprecated: Use body.");
    }
    assert_eq!(schemas["Color"]["description"], "ROUGE is deprecated: Use RED.");
    let parameters = document["paths"]["/rest/notes"]["get"]["parameters"].as_array().unwrap();
    let is_deprecated = |name: &str| parameters.iter().find(|it| it["name"] == name).unwrap()["deprecated"] == true;
    assert_eq!(["text", "text.length", "body.length"].map(is_deprecated), [true, true, false]);

    assert_eq!(admin.read("/collections/Note")["fields"]["color"], "Color");
    answer(&admin.delete("/collections/Note"), 204);
    let rest = app.administer("", "{ schema { sdl } }");
    assert_eq!(rest["schema"]["sdl"], "enum Color { RED ROUGE @deprecated(reason: \"Use RED.\") }\n");
}
