//! Code that would give other results on a database's own schema than on its waypoint.

use super::*;

const BEFORE: &str = "enum Status { DRAFT LIVE }
    type Note @collection { id: ID! key: Int! @unique }
    type Post @collection {
      id: ID! key: Int! @unique title: String @unique body: String! status: Status
      rating: Int @check(expr: { lte: 5 }) isPublic: Boolean @default(value: true) note: Note @relation(onDelete: CASCADE)
      rank: Int @computed(expr: \"note.key * 2\")
    }";

const CREATE: &str = r#"upsertPost(by: { key: 1 }, update: {}, create: { key: 1, body: "new" })"#;
const RANK: &str = "updatePosts(where: { rank: { eq: 3 } }, data: { key: 1 })";
const DELETE: &str = "deleteNote(by: { key: 1 })";

fn update(data: &str) -> String {
    format!("updatePost(by: {{ key: 1 }}, data: {{ {data} }})")
}

/// A migration that sends one mutation for each note.
fn commit(waypoint: &str, head: &str, field: &str) -> Commit {
    let code = format!("export const Note = (_, tx) => tx.admin(`mutation {{ {field} {{ __typename }} }}`);");
    Commit::of(head, vec![migration("0001-posts", waypoint, &code)])
}

async fn plan(commit: &Commit, database: &Database) -> String {
    let planned = commit.apply(database, ApplyOptions { dry_run: true, ..ApplyOptions::default() }).await.unwrap();
    Vec::from_iter(planned.changes.iter().map(ToString::to_string)).join("\n")
}

#[test]
fn a_run_goes_offline_only_if_its_code_can_notice_the_difference() {
    run(async {
        let host = Host::open(BEFORE).await;
        let offline = "Takes the database offline until all migrations have run, because it";
        for (old, new, field, reason) in [
            ("LIVE", "LIVE REVIEW", update("status: REVIEW"), "may write the new enum value REVIEW to Post.status"),
            ("value: true", "value: false", CREATE.to_owned(), "relies on a change to Post.isPublic"),
            ("body: String!", "", CREATE.replace(r#", body: "new""#, ""), "relies on a change to Post.body"),
            ("body: String!", "body: String", update("body: null"), "relies on a change to Post.body"),
            ("lte: 5", "lte: 10", update("rating: 9"), "relies on a change to a @check of Post.rating"),
            ("String @unique", "String", update(r#"title: "same""#), "relies on a change to the unique key"),
            ("* 2", "* 3", RANK.to_owned(), "relies on a change to the formula of Post.rank"),
            ("CASCADE", "SET_NULL", DELETE.to_owned(), "relies on a change to the onDelete of Post.note"),
        ] {
            let next = BEFORE.replace(old, new);
            assert_has(&plan(&commit(&next, &next, &field), &host.main).await, &format!("{offline} {reason}"));
            assert_has(&plan(&commit(&next, &next, &update("key: 1")), &host.main).await, "The app keeps running.");
        }

        // Cleaning up for a tighter check needs no downtime, and neither does a waypoint from before a merge.
        let tighter = BEFORE.replace("lte: 5", "lte: 3");
        let stale = BEFORE.replace("value: true", "value: false");
        for commit in [commit(&tighter, &tighter, &update("rating: 3")), commit(&stale, BEFORE, CREATE)] {
            assert_has(&plan(&commit, &host.main).await, "The app keeps running.");
        }
    });
}

#[test]
fn a_database_that_is_behind_gets_the_defaults_of_the_waypoint() {
    run(async {
        let host = Host::open(BEFORE).await;
        mutate(&host.main, "createNote(data: { key: 1 })").await;

        let next = BEFORE.replace("value: true", "value: false");
        commit(&next, &next, CREATE).accepting(&host.main, &["0001-posts"]).await.unwrap();
        assert_eq!(ask(&host.main, "{ post(by: { key: 1 }) { isPublic } }").await["data"]["post"]["isPublic"], false);
    });
}

#[test]
fn records_move_online_only_if_a_delete_reaches_their_copies() {
    run(async {
        let notes = "type Note @collection { id: ID! key: Int! @unique }";
        let head = "type Post @collection { id: ID! key: Int! @unique body: String! }";
        let host = Host::open(notes).await;

        let unlinked = commit(&format!("{notes} {head}"), head, CREATE);
        assert_has(&plan(&unlinked, &host.main).await, "give Post a reference to Note with onDelete: CASCADE");

        let waypoint = format!("{notes} {}", head.replace('}', "source: Note @relation(onDelete: CASCADE) }"));
        let linked = plan(&commit(&waypoint, head, CREATE), &host.main).await;
        assert_has(&linked, "The app keeps running.");
        assert_has(&linked, "Post.source: Removes it again");
    });
}

#[test]
fn a_run_stays_online_only_if_its_new_references_let_the_app_delete() {
    run(async {
        let notes = "type Note @collection { id: ID! key: Int! @unique }";
        let head = format!("{notes} type Post @collection {{ id: ID! key: Int! @unique body: String! source: Note }}");
        let link = CREATE.replace("body:", "source: { connect: { key: 1 } }, body:");
        let host = Host::open(notes).await;
        mutate(&host.main, "createNote(data: { key: 1 })").await;

        let open = commit(&head, &head, &link).unaccepted(&host.main).await;
        assert_has(&open[0], "sets Post.source, whose RESTRICT would make the app's deletes fail. To stay online");
        assert_has(&plan(&commit(&head, &head, CREATE), &host.main).await, "The app keeps running.");

        let waypoint = head.replace("source: Note", "source: Note @relation(onDelete: CASCADE)");
        commit(&waypoint, &head, &link).accepting(&host.main, &[]).await.unwrap();
        assert_eq!(listed(&host.main, "posts", "source { key }").await, "1");
    });
}
