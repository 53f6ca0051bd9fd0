//! Chosen collections from a backup, into a database that has moved on.

use super::*;
use crate::fixtures::unfinished_delete::{STATE, unfinished_delete};
use vivarium_schema::reinstate::Restores;
use vivarium_storage::Space;

#[tokio::test]
async fn missing_records_return_and_existing_ones_stay() {
    let host = Host::open(BLOG).await;
    let db = &host.main;
    fill_blog(db).await;
    let (mut backup, red) = (Backup::of(&host).await, id(db, "tag", "red").await);
    mutate(db, r#"deleteTags(where: { name: { in: ["red", "unused"] } })"#).await;
    create(db, "Tag", "unused", "").await;
    update(db, "Post", "a1", r#"tags: { disconnect: [{ name: "green" }] }"#).await;
    update(db, "Post", "a2", "main: null").await;
    update(db, "Post", "b1", r#"main: { connect: { name: "green" } }"#).await;
    apply(db, &BLOG.replace("no: Int!", "rank: Int! @default(value: 7) no: BigInt!")).await;

    let report = backup.restore(db, &["Tag"]).await;
    assert_eq!(read(db, POSTS).await, "a1 null red red a2 null null b1 null green red");
    assert_eq!(read(db, r#"{ tag(by: { name: "red" }) { id no rank } }"#).await, format!("{red} 1 7"));
    assert_eq!((counts(&report), report.existing), ([1, 1, 2], 1));
    assert_eq!(losses(&report), ["1 Tag: another record has its name"]);
    assert_eq!(host.cells(Space::Meta, &[9]).len(), 2, "the marks and the plan are deleted");
    assert_eq!(counts(&backup.restore(db, &["Tag"]).await), [0, 0, 0]);

    let other = Host::open(BLOG).await;
    refused(backup.begin(&other.main, choice(&["Tag"])).await, Code::BadUserInput, "of another database");
}

#[tokio::test]
async fn keys_by_value_are_looked_up_again_and_a_violation_loses_one_record() {
    const NOTES: &str = r#"
        type Member @collection @table(key: "name") { id: ID! name: String! @unique }
        type Note @collection {
          id: ID! name: String! @unique author: String editor: String reader: Member @relation
          byAuthor: Member @hidden @readOnly @relation @foreignKey(fields: "author")
          byEditor: Member @hidden @readOnly @relation @foreignKey(fields: "editor")
        }"#;
    let host = Host::open(&without(NOTES, &["byEditor"])).await;
    let db = &host.main;
    for name in ["ann", "bob", "eve"] {
        create(db, "Member", name, "").await;
    }
    create(db, "Note", "kept", r#"author: "ann" editor: "eve""#).await;
    create(db, "Note", "orphan", r#"author: "bob""#).await;
    create(db, "Note", "unchecked", r#"editor: "nobody""#).await;
    create(db, "Note", "unfit", r#"reader: { connect: { name: "eve" } }"#).await;
    let mut backup = Backup::of(&host).await;
    mutate(db, r#"deleteNotes(where: { name: { in: ["kept", "orphan", "unchecked", "unfit"] } })"#).await;
    mutate(db, r#"deleteMembers(where: { name: { in: ["ann", "bob"] } })"#).await;
    create(db, "Member", "ann", "").await;
    let check = r#"Note @collection @check(expr: { reader: { name: { eq: "ann" } } })"#;
    apply(db, &NOTES.replace("Note @collection", check)).await;

    let report = backup.restore(db, &["Note"]).await;
    assert_eq!(read(db, "{ notes { nodes { name author editor } } }").await, "kept ann eve");
    let mut lost = losses(&report);
    lost.sort();
    assert_eq!(lost, ["1 Note: it does not fit the current schema", "2 Note: no Member has the key that it refers to"]);
}

#[tokio::test]
async fn references_to_a_restored_record_that_stay_away_are_reported() {
    const DESKS: &str = r#"
        type Desk @collection { id: ID! name: String! @unique user: User @relation(inverse: "desk", holdsReference: true, onDelete: RULE) }
        type User @collection { id: ID! name: String! @unique desk: Desk @relation(inverse: "user") }"#;
    for (rule, values, expected) in [
        ("SET_NULL", 1, ["1 Desk.user: it has another value today", "1 Desk.user: the Desk is gone"]),
        ("CASCADE", 0, ["1 Desk.user: it has another value today", "2 Desk.user: the Desk is gone"]),
    ] {
        let host = Host::open(&DESKS.replace("RULE", rule)).await;
        let (db, names) = (&host.main, ["moved", "gone", "kept"]);
        for name in names {
            create(db, "Desk", name, &format!("user: {{ create: {{ name: {name:?} }} }}")).await;
        }
        let mut backup = Backup::of(&host).await;
        update(db, "Desk", "moved", r#"user: { create: { name: "new" } }"#).await;
        delete(db, "Desk", "gone").await;
        for name in names {
            delete(db, "User", name).await;
        }
        let report = backup.restore(db, &["User"]).await;
        assert_eq!(counts(&report), [3, values, 0]);
        assert_eq!(losses(&report), expected);
    }
}

#[tokio::test]
async fn cycles_return_and_a_loss_reaches_all_that_depend_on_it() {
    const THREADS: &str = r#"
        type User @collection { id: ID! name: String! @unique }
        type Reply @collection @ttl(field: "ends") { id: ID! name: String! @unique ends: DateTime }
        extend type Reply { author: User @relation(onDelete: CASCADE) to: Reply @relation(onDelete: CASCADE) }"#;
    let host = Host::open(THREADS).await;
    let db = &host.main;
    create(db, "User", "bob", "").await;
    let tomorrow = jiff::Timestamp::now() + DAY;
    create(db, "Reply", "brief", &format!("ends: \"{tomorrow:.0}\"")).await;
    for name in ["third", "second", "ping", "pong"] {
        create(db, "Reply", name, "").await;
    }
    create(db, "Reply", "first", r#"author: { connect: { name: "bob" } }"#).await;
    for (name, to) in [("third", "second"), ("second", "first"), ("ping", "pong"), ("pong", "ping")] {
        update(db, "Reply", name, &format!("to: {{ connect: {{ name: {to:?} }} }}")).await;
    }
    let mut backup = Backup::of(&host).await;
    apply(db, &without(THREADS, &["Reply"])).await;
    delete(db, "User", "bob").await;
    host.travel_to(2 * DAY);

    let report = backup.restore(db, &["Reply"]).await;
    assert_eq!(
        read(db, "{ replies(orderBy: { name: ASC }) { nodes { name to { name } } } }").await,
        "ping pong pong ping"
    );
    let expected = [
        "1 Reply: it has expired",
        "1 Reply: the target of Reply.author is gone",
        "2 Reply: the target of Reply.to is gone",
    ];
    assert_eq!(losses(&report), expected);
}

#[tokio::test]
async fn a_record_waits_for_a_reference_that_a_check_needs() {
    const THREADS: &str = r#"
        type User @collection { id: ID! name: String! @unique }
        type Reply @collection @check(expr: { or: [{ author: { isNull: false } }, { to: { isNull: false } }] }) {
          id: ID! name: String! @unique author: User @relation to: Reply @relation(onDelete: SET_NULL) }"#;
    let host = Host::open(THREADS).await;
    let db = &host.main;
    create(db, "User", "bob", "").await;
    for name in ["third", "second", "first"] {
        create(db, "Reply", name, r#"author: { connect: { name: "bob" } }"#).await;
    }
    for (name, to) in [("third", "second"), ("second", "first")] {
        update(db, "Reply", name, &format!("author: {{ disconnect: true }} to: {{ connect: {{ name: {to:?} }} }}"))
            .await;
    }
    let mut backup = Backup::of(&host).await;
    for name in ["third", "second", "first"] {
        delete(db, "Reply", name).await;
    }

    let report = backup.restore(db, &["Reply"]).await;
    assert!(losses(&report).is_empty(), "{:?}", losses(&report));
    let replies = read(db, "{ replies(orderBy: { name: ASC }) { nodes { name to { name } } } }").await;
    assert_eq!(replies, "first null second first third second");
}

#[tokio::test]
async fn a_page_that_is_sent_again_changes_nothing() {
    let (host, admin) = (Host::open(BLOG).await, &Session::admin());
    let db = &host.main;
    fill_blog(db).await;
    let mut backup = Backup::of(&host).await;
    apply(db, &without(BLOG, &["Tag"])).await;
    let begun = backup.begin(db, choice(&["Tag"])).await.unwrap();
    let first = backup.page(&begun).await.unwrap();
    let [once, twice] = [send(db, &first).await.unwrap(), send(db, &first).await.unwrap()];
    assert_eq!(serde_json::to_value(&once).unwrap(), serde_json::to_value(&twice).unwrap());
    refused(send(db, &first.replace(r#""document":"AQ"#, r#""document":"Ag"#)).await, Code::BadUserInput, "corrupt");
    refused(backup.begin(db, choice(&["Post"])).await, Code::PreconditionFailed, "restore of Tag from version");

    assert!(Restores::of(db).cancel(admin).await.unwrap() && !Restores::of(db).cancel(admin).await.unwrap());
    refused(send(db, &backup.page(&once).await.unwrap()).await, Code::PreconditionFailed, "cancelled");
    assert_eq!(counts(&backup.restore(db, &["Tag", "Post.main", "Post.tags"]).await), [0, 3, 3]);
}

#[tokio::test]
async fn declarations_that_stay_closed_make_it_incomplete() {
    let host = Host::open(BLOG).await;
    let db = &host.main;
    create(db, "Tag", "red", "").await;
    let mut backup = Backup::of(&host).await;
    apply(db, &without(BLOG, &["Tag"])).await;
    let begun = backup.begin(db, choice(&["Tag"])).await.unwrap();
    apply(db, &format!("{}\ntype Other @collection {{ id: ID! name: String }}", db.schema().await.unwrap().0)).await;
    let report = backup.complete(db, begun).await;
    assert!(report.incomplete && report.losses.is_empty() && report.notes[0].contains("stay closed"), "{report:?}");
}

#[tokio::test]
async fn a_chain_in_any_order_returns() {
    restore_chain(12).await;
}

#[tokio::test]
#[ignore = "make long"]
async fn long_a_chain_of_many_rounds_returns() {
    restore_chain(60).await;
}

/// `count` is a multiple of 6.
async fn restore_chain(count: usize) {
    const STEPS: &str = "type Other @collection { id: ID! name: String }
        type Step @collection { id: ID! name: String! @unique after: Step @relation(onDelete: CASCADE) }";
    let host = Host::open(STEPS).await;
    let db = &host.main;
    let steps = String::from_iter((0..count).map(|number| format!("{{ name: \"{number}\" }} ")));
    mutate(db, &format!("createSteps(data: [{steps}])")).await;
    // Old and new records alternate, so that a round in either direction gets one step further.
    let name = |at: usize| if at.is_multiple_of(2) { at / 2 } else { count - 1 - at / 2 };
    let link = |at: usize| {
        let (own, after) = (name(at), name(at.saturating_sub(1)));
        format!(
            "s{at}: updateStep(by: {{ name: \"{own}\" }}, data: {{ after: {{ connect: {{ name: \"{after}\" }} }} }})\n"
        )
    };
    for start in (0..count).step_by(6) {
        mutate(db, &String::from_iter((start..start + 6).map(link))).await;
    }
    apply(db, &STEPS.replace("after: Step", "after: Step!")).await;
    let mut backup = Backup::of(&host).await;
    apply(db, &without(STEPS, &["Step"])).await;
    let report = backup.restore(db, &["Step"]).await;
    assert_eq!((report.records, losses(&report), report.incomplete), (count as u64, Vec::new(), false));
}

#[tokio::test]
async fn a_large_cascade_that_was_being_removed_does_not_come_back() {
    let host = Host::without_tasks().await;
    let db = &host.main;
    unfinished_delete(&host).await;
    let mut backup = Backup::of(&host).await;
    mutate(db, "deleteAPins(where: { at: { isNull: false } })").await;
    db.expire().await.unwrap();

    assert_eq!(counts(&backup.restore(db, &["User", "Note"]).await), [0, 0, 0]);
    assert_eq!(read(db, STATE.0).await, STATE.1);
}
