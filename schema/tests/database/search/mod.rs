//! Indexes of trigrams and words, and where they meet other features. `worlds` compares their answers with the oracle.

mod embedded;
mod families;
mod matches;
mod places;
mod posting_cache;
mod ranking;
mod signals;
mod trigrams;
mod typing;
mod vector_cache;
mod vectors;

use crate::live::fixture::*;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::sdl;

const NOTES: &str = r#"
    type Note @collection @history(retain: "P1D") @ttl(field: "ends") {
      id: ID! name: String! @unique rank: Int ends: DateTime text: String @search(language: "en")
    }"#;

/// Applies a schema with `analyzer: 1`, as an earlier release could.
async fn apply_first_analyzer(database: &Database, schema: &str) {
    let options = ApplyOptions { force: true, exemption: sdl::Exemption::All, ..ApplyOptions::default() };
    database.apply_schema(schema, options).await.unwrap();
}

async fn note(database: &Database, name: &str, text: &str) -> Version {
    create(database, "Note", name, &format!("text: {text:?}")).await
}

async fn read(database: &Database, fields: &str) -> String {
    values(&ask(database, &Session::admin(), &format!("{{ {fields} }}")).await)
}

async fn explain(database: &Database, fields: &str) -> String {
    database.explain(request(&format!("{{ {fields} }}"), Json::Null), &Session::admin()).await.ok().unwrap()
}

/// Asserts that a collection with these directives and fields is refused by one rule.
#[track_caller]
fn assert_refused(directives: &str, fields: &str, rule: &str) {
    let text = format!("type T @collection {directives} {{ id: ID! {fields} }}");
    let errors = sdl::declare(&text, None).expect_err(&text);
    assert!(errors.len() == 1 && errors[0].to_string().contains(&format!("[{rule}]")), "{text}\n{errors:#?}");
}
