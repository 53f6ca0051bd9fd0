//! `@asOf`, and the effect of schema changes on historical reads.

mod access;
mod as_of;
mod erasure;
mod leftovers;
mod links;
mod references;
mod retention;

use crate::live::fixture::*;

async fn as_of(database: &Database, session: &Session, version: Version, field: &str) -> Json {
    ask(database, session, &format!(r#"query @asOf(version: "{version}") {{ {field} }}"#)).await
}

/// Whether a snapshot for another node, which has more than a backup, contains the text.
fn is_exported(db: &Database, text: &str) -> bool {
    let mut chunks = db.node().store().unwrap().snapshot().export();
    chunks.any(|chunk| String::from_utf8_lossy(&chunk.unwrap()).contains(text))
}
