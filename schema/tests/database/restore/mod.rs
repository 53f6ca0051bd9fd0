//! `restoreXs`: records as they were, under today's constraints and rules.

mod access;
mod links;
mod records;

use crate::live::fixture::*;
use vivarium_schema::database::verify;

async fn id(database: &Database, root: &str, name: &str) -> String {
    values(&ask(database, &Session::admin(), &format!("{{ {root}(by: {{ name: {name:?} }}) {{ id }} }}")).await)
}

/// The response, after which the database must be consistent.
async fn restore(database: &Database, session: &Session, plural: &str, ids: &[&str], version: Version) -> Json {
    let mutation = format!(r#"mutation {{ restore{plural}(ids: {ids:?}, version: "{version}") {{ affectedCount }} }}"#);
    let response = ask(database, session, &mutation).await;
    assert_eq!(verify(database.node(), database.id()).await.unwrap().problems, [""; 0]);
    response
}
