//! A collection that is dropped and restored equals one that was never dropped, whatever is written meanwhile and
//! however often the restore is interrupted.

use super::*;
use crate::fixtures::rng::Rng;
use vivarium_consensus::{DiskSpace, Error as NodeError};
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::reinstate::Restores;
use vivarium_storage::Space;
use vivarium_storage::runtime::timeout;

const USERS: usize = 4;
const TAGS: usize = 7;
const STATE: &str = "{
  posts(orderBy: { name: ASC }) { nodes { name text main { name } tags(orderBy: { name: ASC }) { nodes { name } } } }
  tags(orderBy: { name: ASC }) { nodes { name no posts { totalCount } } } }";

/// Two databases that get the same writes. Only the first loses its tags.
struct Twins<'a> {
    both: [&'a Database; 2],
    rng: Rng,
    posts: usize,
}

impl Twins<'_> {
    async fn write(&self, field: &str) {
        let mutation = format!("mutation {{ {field} {{ __typename }} }}");
        let mut failed = Vec::new();
        for db in self.both {
            failed.push(ask(db, &Session::admin(), &mutation).await.get("errors").is_some());
        }
        assert_eq!(failed[0], failed[1], "{field}");
    }

    async fn create_post(&mut self, fields: &str) {
        self.posts += 1;
        let author = format!(r#"author: {{ connect: {{ name: "u{}" }} }}"#, self.rng.below(USERS));
        self.write(&format!(r#"createPost(data: {{ name: "p{}" {author} {fields} }})"#, self.posts)).await;
    }

    /// A write that needs no tag.
    async fn draw_write(&mut self) {
        let (post, user) = (self.rng.between(1, self.posts), self.rng.below(USERS));
        match self.rng.below(8) {
            0 => self.write(&format!(r#"deleteUser(by: {{ name: "u{user}" }})"#)).await,
            1 => self.write(&format!(r#"deletePost(by: {{ name: "p{post}" }})"#)).await,
            2 => self.create_post("").await,
            text => self.write(&format!(r#"updatePost(by: {{ name: "p{post}" }}, data: {{ text: "{text}" }})"#)).await,
        }
    }
}

async fn check(seed: u64) {
    let (host, twin) = (Host::open(BLOG).await, Host::open(BLOG).await);
    let (db, mut twins) = (&host.main, Twins { both: [&host.main, &twin.main], rng: Rng::new(seed), posts: 0 });
    let named = |prefix: &str, numbers: &[usize]| {
        Vec::from_iter(numbers.iter().map(|number| format!(r#"{{ name: "{prefix}{number}" }}"#))).join(" ")
    };
    let (users, tags) = (Vec::from_iter(0..USERS), Vec::from_iter(0..TAGS));
    twins.write(&format!("createUsers(data: [{}])", named("u", &users))).await;
    twins.write(&format!("createTags(data: [{}])", named("t", &tags))).await;
    for _ in 0..12 {
        let (main, linked) = (named("t", &[twins.rng.below(TAGS)]), named("t", &twins.rng.some(&tags, 3)));
        twins.create_post(&format!("main: {{ connect: {main} }} tags: {{ connect: [{linked}] }}")).await;
    }
    let mut backup = Backup::of(&host).await;
    apply(db, &without(BLOG, &["Tag"])).await;
    twins.draw_write().await;

    let (mut progress, mut sent) = (backup.begin(db, choice(&["Tag"])).await.unwrap(), Vec::<String>::new());
    while let Some(page) = backup.page(&progress).await {
        twins.draw_write().await;
        progress = match twins.rng.below(4) {
            0 => backup.begin(db, choice(&["Tag"])).await,
            1 if !sent.is_empty() => send(db, twins.rng.pick(&sent).as_str()).await,
            _ => {
                sent.push(page.clone());
                send(db, &page).await
            }
        }
        .unwrap();
    }
    assert_eq!(read(db, STATE).await, read(&twin.main, STATE).await, "seed {seed}");
    let lost: u64 =
        progress.report.losses.iter().filter(|loss| loss.coordinate == "Post.main").map(|loss| loss.count).sum();
    assert_eq!([progress.report.records, progress.report.values + lost], [TAGS as u64, 12], "seed {seed}");
    assert_consistent(db).await;
}

#[tokio::test]
async fn a_restored_collection_equals_one_that_was_never_dropped() {
    for seed in 0..2 {
        check(seed).await;
    }
}

#[tokio::test]
#[ignore = "make long"]
async fn long_a_restored_collection_equals_one_that_was_never_dropped() {
    for seed in 2..60 {
        check(seed).await;
    }
}

#[tokio::test]
async fn without_room_for_deletes_a_drop_answers_and_its_rows_go_later() {
    let (host, admin) = (Host::open(BLOG).await, &Session::admin());
    let db = &host.main;
    fill_blog(db).await;
    let (documents, untagged) = (|| host.cells(Space::Document, &[]).len(), without(BLOG, &["Tag"]));
    host.node().set_disk_space(DiskSpace::Exhausted);
    let patience = std::time::Duration::from_secs(60);
    timeout(patience, apply(db, &untagged)).await.expect("the drop answers");

    let indexed = untagged.replace("text: String", "text: String @index");
    let failure = db.apply_schema(&indexed, ApplyOptions::default()).await.unwrap_err();
    assert!(matches!(failure, Error::Consensus(NodeError::DiskFull { .. })), "{failure}");
    refused(Restores::of(db).undrop(admin, &choice(&["Tag"]), None).await, Code::DiskFull, "The disk of node");
    assert_eq!(Restores::of(db).unfinished(admin).await.unwrap(), None);
    apply(db, "type User @collection { id: ID! name: String! @unique }").await;
    assert_eq!(documents(), 8);

    host.node().set_disk_space(DiskSpace::Enough);
    until("the rows of both drops are deleted", || std::future::ready(documents() == 2)).await;
    assert_eq!(undrop(db, &["Post"]).await.records, 3);
}
