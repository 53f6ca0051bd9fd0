//! Dropped collections and fields come back from history, and chosen collections from a backup.

mod access;
mod backups;
mod history;
mod interruptions;

use crate::fixtures::planted_bugs::killed_by;
use crate::live::fixture::*;
use vivarium_schema::database::verify;
use vivarium_schema::reinstate::{Choice, RestoreProgress, RestoreReport, RestoreStep, Restores, Source};
use vivarium_schema::{ApiError, TransactionError};

const BLOG: &str = r#"
type User @collection { id: ID! name: String! @unique posts: [Post!]! @relation(inverse: "author", onDelete: CASCADE) }
type Post @collection {
  id: ID!
  name: String! @unique
  tags: [Tag!]! @relation(inverse: "posts")
  main: Tag @relation(onDelete: SET_NULL)
  text: String # The body.
  author: User! @relation(inverse: "posts")
}
type Tag @collection { id: ID! name: String! @unique no: Int! @autoIncrement }
extend type Tag { posts: [Post!]! @relation(inverse: "tags") }
"#;
const POSTS: &str = "{ posts(orderBy: { name: ASC }) {
  nodes { name text main { name } tags(orderBy: { name: ASC }) { nodes { name } } } } }";

mod planted_bugs {
    super::killed_by! {
        in "undrop::";
        restore_opens_before_its_data: "access::what_comes_back_is_closed_until_all_of_it_is_there",
        restore_ignores_wider_rules: "access::wider_access_must_be_accepted",
        restore_trusts_a_reused_id: "access::wider_access_must_be_accepted",
        restore_forgets_what_a_rule_needs: "access::a_record_does_not_return_without_what_its_rule_tests_for",
        restore_clears_a_tested_reference: "access::a_record_does_not_return_without_what_its_rule_tests_for",
        restore_opens_after_a_loss: "access::a_collection_stays_closed_after_a_loss_that_its_rule_tests_for",
        restore_revives_sessions: "access::users_come_back_signed_out_and_nobody_inherits",
    }
}

/// A schema without the lines that contain one of the words.
fn without(schema: &str, words: &[&str]) -> String {
    Vec::from_iter(schema.lines().filter(|line| !words.iter().any(|word| line.contains(word)))).join("\n")
}

/// Ann's posts `a1` and `a2` and Bob's `b1`, with the tags `red` and `green`.
async fn fill_blog(db: &Database) {
    mutate(
        db,
        r#"createTags(data: [{ name: "red" }, { name: "green" }, { name: "unused" }])
           createUsers(data: [{ name: "ann" }, { name: "bob" }])
           createPosts(data: [
             { name: "a1" author: { connect: { name: "ann" } } main: { connect: { name: "red" } }
               tags: { connect: [{ name: "red" }, { name: "green" }] } },
             { name: "a2" author: { connect: { name: "ann" } } main: { connect: { name: "green" } } },
             { name: "b1" author: { connect: { name: "bob" } } main: { connect: { name: "red" } }
               tags: { connect: [{ name: "red" }] } }])"#,
    )
    .await;
}

/// Commits mutation fields that are given without selections, each of which ends with `)` at the end of a line.
async fn mutate(db: &Database, fields: &str) {
    let fields = format!("{fields}\n").replace(")\n", ") { __typename }\n");
    read(db, &format!("mutation {{ {fields} }}")).await;
}

async fn read(db: &Database, query: &str) -> String {
    values(&ask(db, &Session::admin(), query).await)
}

async fn id(db: &Database, root: &str, name: &str) -> String {
    read(db, &format!("{{ {root}(by: {{ name: {name:?} }}) {{ id }} }}")).await
}

fn choice(names: &[&str]) -> Choice {
    Choice { names: names.iter().map(|name| (*name).to_owned()).collect(), accept_access: false }
}

async fn undrop(db: &Database, names: &[&str]) -> RestoreReport {
    let report = Restores::of(db).undrop(&Session::admin(), &choice(names), None).await.unwrap();
    assert_consistent(db).await;
    report
}

async fn assert_consistent(db: &Database) {
    assert_eq!(verify(db.node(), db.id()).await.unwrap().problems, [""; 0]);
}

async fn dropped(db: &Database) -> Vec<String> {
    Restores::of(db).dropped(&Session::admin()).await.unwrap().into_iter().map(|each| each.name).collect()
}

/// Records, values and links that came back.
fn counts(report: &RestoreReport) -> [u64; 3] {
    [report.records, report.values, report.links]
}

fn losses(report: &RestoreReport) -> Vec<String> {
    report.losses.iter().map(|loss| format!("{} {}: {}", loss.count, loss.coordinate, loss.reason)).collect()
}

#[track_caller]
fn refused<T: std::fmt::Debug>(result: Result<T, TransactionError>, code: Code, words: &str) {
    let ApiError { code: found, message, .. } = result.unwrap_err().into_failure();
    assert!(found == code && message.contains(words), "{found:?}: {message}");
}

/// A restored backup, and the command's side of a restore from it.
struct Backup {
    source: Source,
    _copy: Host,
}

impl Backup {
    async fn of(host: &Host) -> Backup {
        let version = host.node().store().unwrap().snapshot().version();
        let copy = host.restored(None).await;
        Backup { source: Source::of_backup(copy.node(), host.main.id(), version).await.unwrap(), _copy: copy }
    }

    async fn begin(&mut self, db: &Database, choice: Choice) -> Result<RestoreProgress, TransactionError> {
        let origin = Box::new(self.source.origin().await.unwrap());
        send(db, &serde_json::to_string(&RestoreStep::Begin(choice, origin)).unwrap()).await
    }

    /// The step with the wanted page, as it is sent.
    async fn page(&mut self, progress: &RestoreProgress) -> Option<String> {
        let page = self.source.read(progress.wanted.clone()?).await.unwrap();
        Some(serde_json::to_string(&RestoreStep::Page(page)).unwrap())
    }

    async fn complete(&mut self, db: &Database, mut progress: RestoreProgress) -> RestoreReport {
        while let Some(page) = self.page(&progress).await {
            progress = send(db, &page).await.unwrap();
        }
        assert_consistent(db).await;
        progress.report
    }

    async fn restore(&mut self, db: &Database, names: &[&str]) -> RestoreReport {
        let progress = self.begin(db, choice(names)).await.unwrap();
        self.complete(db, progress).await
    }
}

async fn send(db: &Database, step: &str) -> Result<RestoreProgress, TransactionError> {
    Restores::of(db).step(&Session::admin(), serde_json::from_str(step).unwrap()).await
}
