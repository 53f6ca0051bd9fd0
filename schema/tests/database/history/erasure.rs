//! `eraseXs`: what it reaches, and what it leaves.

use super::{as_of, is_exported};
use crate::auth::fixture::{ANN, USERS};
use crate::live::fixture::*;
use vivarium_consensus::{Consistency, Remnant};
use vivarium_schema::GlobalId;
use vivarium_schema::control::Users;
use vivarium_schema::reinstate::{Choice, Restores};
use vivarium_storage::{CollectionId, DocumentId, runtime};

const BLOG: &str = r#"
type User @collection @history(retain: "P1D") { id: ID! name: String! @unique city: String @index
  posts: [Post!]! @relation(inverse: "author", onDelete: CASCADE)  clubs: [Club!]! @relation(inverse: "members") }
type Post @collection @history(retain: "P1D") { id: ID! name: String! @unique author: User! @relation(inverse: "posts") }
type Club @collection @history(retain: "P1D") { id: ID! name: String! @unique
  members: [User!]! @relation(inverse: "clubs")  chair: User @relation(onDelete: SET_NULL) }
type Bill @collection { id: ID! name: String! @unique payer: User @relation(onDelete: RESTRICT) }"#;
const EVERYTHING: &str = r#"users(orderBy: { city: ASC }) { totalCount nodes { name } } posts { nodes { name } }
  user(by: { name: "ann-name" }) { city } clubs { nodes { chair { name } members { totalCount } } }"#;

/// Ann and Bob, each with a post, in a club that Ann chairs. Returns her id, and the last commit.
async fn fill(db: &Database) -> (GlobalId, Version) {
    create(db, "Club", "chess", "").await;
    for who in ["ann", "bob"] {
        let fields =
            r#"city: "W-city" posts: { create: [{ name: "W-post" }] } clubs: { connect: [{ name: "chess" }] }"#;
        create(db, "User", &format!("{who}-name"), &fields.replace('W', who)).await;
    }
    let version = update(db, "Club", "chess", r#"chair: { connect: { name: "ann-name" } }"#).await;
    (user_id(db, "ann-name").await, version)
}

async fn admin(db: &Database, operation: &str) -> Json {
    ask(db, &Session::admin(), operation).await
}

async fn id(db: &Database, root: &str, name: &str) -> GlobalId {
    GlobalId::parse(&values(&admin(db, &format!("{{ {root}(by: {{ name: {name:?} }}) {{ id }} }}")).await)).unwrap()
}

async fn erase(db: &Database, plural: &str, id: GlobalId) -> Version {
    write(db, &format!(r#"erase{plural}(ids: ["{id}"])"#)).await
}

#[tokio::test]
async fn the_past_loses_the_record_and_its_cascade_and_nothing_else() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let ((ann, then), post) = (fill(db).await, id(db, "post", "ann-post").await);
    let past = async || values(&as_of(db, &Session::admin(), then, EVERYTHING).await);
    update(db, "User", "ann-name", r#"name: "ann-later""#).await;
    apply(db, &BLOG.replace("city: String @index", "city: String")).await;
    let typo = GlobalId { document: DocumentId([7; 16]), ..ann };
    let preview = db.preview_erasure("User", &[ann, typo].map(|id| id.to_string())).await.unwrap();
    let counts =
        Vec::from_iter(preview.iter().map(|count| (count.collection.as_str(), count.records, &count.absent[..])));
    assert_eq!(counts, [("User", 2, &[typo][..]), ("Post", 1, &[])]);
    assert_eq!(past().await, "2 ann-name bob-name ann-post bob-post ann-city ann-name 2");
    let erased =
        admin(db, &format!(r#"mutation {{ eraseUsers(ids: ["{ann}", "{ann}"]) {{ deletedIds affectedCount }} }}"#))
            .await;
    assert_eq!(values(&erased), format!("{ann} {post} 2"));
    for _recent_then_retained in 0..2 {
        assert_eq!(past().await, "1 bob-name bob-post null null 1");
        assert_eq!(values(&admin(db, &format!(r#"{{ userHistory(by: {{ id: "{ann}" }}) {{ kind }} }}"#)).await), "");
        let restore = format!(r#"mutation {{ restoreUsers(ids: ["{ann}"], version: "{then}") {{ __typename }} }}"#);
        assert_error(&admin(db, &restore).await, "NOT_FOUND", "it was erased");
        assert_eq!(["ann-", "bob-city"].map(|text| is_exported(db, text)), [false, true]);
        age_history(db).await;
    }
    assert!(is_exported(db, &format!(r#""action":"record.erase","detail":"{ann} {post}""#)));
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}

#[tokio::test]
async fn an_old_reference_to_an_erased_record_is_null_with_and_without_an_index() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let (ann, _) = fill(db).await;
    let bob = user_id(db, "bob-name").await;
    let then = create(db, "Club", "go", r#"chair: { connect: { name: "bob-name" } }"#).await;
    let past = async |fields: &str| values(&as_of(db, &Session::admin(), then, fields).await);
    erase(db, "Users", ann).await;
    assert_eq!(past("clubs(orderBy: { name: ASC }) { nodes { chair { id } } }").await, format!("null {bob}"));
    assert_eq!(
        past("clubs { groups(by: [{ chair: true }]) { key { chair { id } } aggregate { count } } }").await,
        format!("null 1 {bob} 1")
    );
    for (filter, expected) in [
        (format!(r#"chair: {{ id: {{ eq: "{ann}" }} }}"#), "0"),
        (format!(r#"chair: {{ id: {{ in: ["{ann}", "{bob}"] }} }}"#), "1 go"),
        ("chair: { isNull: true }".to_owned(), "1 chess"),
        ("chair: { isNull: false }".to_owned(), "1 go"),
    ] {
        for filter in [format!("{{ {filter} }}"), format!("{{ not: {{ not: {{ {filter} }} }} }}")] {
            assert_eq!(
                past(&format!("clubs(where: {filter}) {{ totalCount nodes {{ name }} }}")).await,
                expected,
                "{filter}"
            );
        }
    }
}

#[tokio::test]
async fn a_later_record_with_the_id_and_one_of_another_collection_keep_their_past() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let ((ann, _), clubs) = (fill(db).await, id(db, "club", "chess").await.collection);
    let twin = create(db, "Club", "twin", &format!(r#"id: "{}""#, GlobalId { collection: clubs, ..ann })).await;
    delete(db, "Club", "twin").await;
    delete(db, "User", "ann-name").await;
    erase(db, "Users", ann).await;
    let again = create(db, "User", "new", &format!(r#"id: "{ann}""#)).await;
    delete(db, "User", "new").await;
    erase(db, "Users", user_id(db, "bob-name").await).await;
    let fields = r#"club(by: { name: "twin" }) { name } users(orderBy: { name: ASC }) { nodes { name } }"#;
    assert_eq!(values(&as_of(db, &Session::admin(), twin, fields).await), "twin");
    assert_eq!(values(&as_of(db, &Session::admin(), again, fields).await), "null new");
}

#[tokio::test]
async fn a_refused_erasure_erases_nothing() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let (ann, _) = fill(db).await;
    let mutation = |ids: &[GlobalId], more: &str| {
        let ids = Vec::from_iter(ids.iter().map(GlobalId::to_string));
        format!("mutation {{ eraseUsers(ids: {ids:?}) {{ affectedCount }} {more} }}")
    };
    let again = format!(r#"createUser(data: {{ id: "{ann}", name: "new" }}) {{ __typename }}"#);
    assert_error(&admin(db, &mutation(&[ann], &again)).await, "BAD_USER_INPUT", "two mutations");
    assert_error(&admin(db, &mutation(&[ann; 1_001], "")).await, "PAGE_TOO_LARGE", "1000");
    let foreign = GlobalId { collection: CollectionId(99), ..ann };
    assert_error(&admin(db, &mutation(&[ann, foreign], "")).await, "BAD_USER_INPUT", "not an id of User");
    create(db, "Bill", "open", r#"payer: { connect: { name: "ann-name" } }"#).await;
    assert_error(&admin(db, &mutation(&[ann], "")).await, "REFERENCE_VIOLATION", "Bill.payer: delete");
    assert_error(&admin(db, &mutation(&[ann], "")).await, "REFERENCE_VIOLATION", "erase that too");
    assert!(Database::repeat_erasures(db.node().clone(), db.id(), &[ann]).await.is_err());
    assert_eq!(db.node().store().unwrap().snapshot().last_erasure(), Version(0));

    Database::repeat_erasures(db.node().clone(), db.id(), &[ann, id(db, "bill", "open").await]).await.unwrap();
    assert!(!is_exported(db, "ann-"));
    let deadline = runtime::now() + std::time::Duration::from_secs(10);
    let mut transaction = db.node().begin(Consistency::Strong, deadline).await.unwrap();
    transaction.put(vivarium_storage::Space::Meta, [0x1a, 0, 0, 0, 1].into(), b"1000000".to_vec());
    transaction.commit(Default::default(), deadline).await.unwrap();
    let other = GlobalId { document: DocumentId([7; 16]), ..ann };
    assert_eq!(values(&admin(db, &mutation(&[ann, other], "")).await), "2", "earlier erasures use up no limit");
}

#[tokio::test]
async fn only_admins_erase_and_the_account_goes_too() {
    let host = Host::open(USERS).await;
    let db = &host.main;
    let created =
        admin(db, &format!("mutation {{ createUser(data: {{ email: {ANN:?} }}) {{ user {{ id }} }} }}")).await;
    Users::of(db).block(&Session::admin(), ANN).await.unwrap();
    assert!(!db.api_for(&role("user")).await.unwrap().0.contains("eraseUsers"));
    let found = || [ANN, r#""blocked":true"#].map(|text| is_exported(db, text));
    assert_eq!(found(), [true; 2]);
    erase(db, "Users", GlobalId::parse(&values(&created)).unwrap()).await;
    assert_eq!(found(), [false; 2]);
}

#[tokio::test]
async fn stored_answers_go_with_a_record_that_they_show_or_after_a_day() {
    let host = Host::open(BLOG).await;
    let db = &host.main;
    let (ann, _) = fill(db).await;
    let send = async |name: &str, shown: &str| {
        let query = format!("mutation {{ createBill(data: {{ name: {name:?} }}) {{ query {{ {shown} }} }} }}");
        let keyed = Request { idempotency_key: Some(name.into()), ..request(&query, Json::Null) };
        json(&db.execute(keyed.into(), &Session::admin()).await)
    };
    let quoting = [
        ("related", "clubs { nodes { chair { name } } }"),
        ("cursor", "users(orderBy: { name: ASC }) { edges { cursor } }"),
    ];
    let other = r#"answered: user(by: { name: "bob-name" }) { city }"#;
    for (name, shown) in quoting.into_iter().chain([("other", other)]) {
        assert_eq!(values(&send(name, shown).await), values(&send(name, shown).await));
    }
    erase(db, "Users", ann).await;
    for (name, shown) in quoting {
        assert_eq!(assert_error(&send(name, shown).await, "NOT_FOUND", "has committed")["outcome"], "COMMITTED");
    }
    host.databases.clean_up().await.unwrap();
    assert_eq!(values(&send("other", other).await), "bob-city");
    assert_eq!(["ann-", "answered"].map(|text| is_exported(db, text)), [false, true]);
    host.travel_to(2 * DAY);
    host.databases.clean_up().await.unwrap();
    assert!(!is_exported(db, "answered"));
}

#[tokio::test]
async fn a_stream_reports_only_the_deletion_and_only_to_those_who_saw_the_record() {
    let Host { main: db, .. } = &Host::open(FILES).await;
    let (red, blue) = (user(db, "ann", "red").await, user(db, "eve", "blue").await);
    let changes = "fileChanges { kind previous { name } file { name } }";
    let start = create(db, "File", "other", "").await;
    create(db, "File", "plan", r#"team: "red""#).await;
    let mut running = subscribe_as(db, &red, changes, "").await;
    let end = erase(db, "Files", id(db, "file", "plan").await).await;
    assert_eq!(running.next().await, "DELETED null null");
    assert_eq!(replay(db, &red, changes, start, end).await, ["DELETED null null"]);
    assert_eq!(replay(db, &blue, changes, start, end).await, [""; 0]);
    let guess = r#"fileChanges(where: { name: { eq: "wrong" } }) { kind }"#;
    assert_eq!(replay(db, &red, guess, start, end).await, ["DELETED"], "a wrong guess is answered as a right one");
    db.node().store().unwrap().compact().await.unwrap();
    assert_eq!(replay(db, &role("auditor"), changes, start, end).await, ["DELETED null null"]);
    let resumed = format!(r#"fileChanges(after: "{start}") {{ kind }}"#);
    assert_error(&refusal(db, &red, &resumed).await, "INVALID_CURSOR", "erased");
}

#[tokio::test]
async fn a_record_leaves_a_running_stream_through_an_erased_one_whose_values_no_later_stream_can_test() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let ((ann, start), admin) = (fill(db).await, &Session::admin());
    let changes = |chair: &str| {
        format!("clubChanges(where: {{ chair: {chair} }}) {{ kind previous {{ name chair {{ name }} }} }}")
    };
    let mut running = subscribe_as(db, admin, &changes(r#"{ city: { eq: "ann-city" } }"#), "").await;
    let end = erase(db, "Users", ann).await;
    assert_eq!(running.next().await, "LEFT chess null");
    let guess = format!(r#"clubChanges(after: "{start}", where: {{ chair: {{ city: {{ gt: "a" }} }} }}) {{ kind }}"#);
    assert_error(&refusal(db, admin, &guess).await, "INVALID_CURSOR", "erased");
    for (chair, expected) in
        [(format!(r#"{{ id: {{ eq: "{ann}" }} }}"#), "LEFT"), ("{ isNull: true }".into(), "ENTERED")]
    {
        assert_eq!(replay(db, admin, &changes(&chair), start, end).await, [format!("{expected} chess null")]);
    }
}

#[tokio::test]
async fn an_undrop_gives_nothing_of_an_erased_record_to_its_successor() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let (ann, _) = fill(db).await;
    apply(db, &BLOG.replace("city: String @index", "")).await;
    erase(db, "Users", ann).await;
    create(db, "User", "new", &format!(r#"id: "{ann}""#)).await;
    Restores::of(db)
        .undrop(&Session::admin(), &Choice { names: vec!["User.city".into()], accept_access: false }, None)
        .await
        .unwrap();
    assert_eq!(values(&admin(db, "{ users(orderBy: { name: ASC }) { nodes { city } } }").await), "bob-city null");
}

#[tokio::test]
async fn an_earlier_reader_keeps_its_state_and_a_compaction_reports_it() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let ((ann, then), store) = (fill(db).await, db.node().store().unwrap());
    let keys = [vivarium_storage::key::document(db.id(), ann.collection, ann.document)];
    let has_her = |snapshot: &vivarium_storage::Snapshot| {
        snapshot.get_many(vivarium_storage::Space::Document, &keys, then).unwrap()[0].is_some()
    };
    let earlier = store.snapshot();
    erase(db, "Users", ann).await;
    assert!(!has_her(&store.snapshot()) && has_her(&store.snapshot().with_erasures_through(then).unwrap()));
    assert_eq!(db.node().compact().await.unwrap().remnants, [Remnant::Readers]);
    assert!(has_her(&earlier) && store.snapshot().with_erasures_through(then).is_none());
}

const CLINIC: &str = r#"
type Patient @collection @history { id: ID! name: String! @unique
  visits: [Visit!]! @relation(inverse: "patient", onDelete: CASCADE)
  card: Card @relation(inverse: "patient", onDelete: CASCADE) }
type Visit @collection @history { id: ID! name: String! @unique patient: Patient! @relation(inverse: "visits")
  notes: [Note!]! @relation(inverse: "visit", onDelete: CASCADE) }
type Card @collection @history { id: ID! name: String! @unique patient: Patient! @relation(inverse: "card") }
type Note @collection @history { id: ID! name: String! @unique visit: Visit! @relation(inverse: "notes") }"#;

/// A patient with a card, and two visits with a note each.
async fn admit(db: &Database, who: &str) -> GlobalId {
    let fields = r#"card: { create: { name: "W-card" } } visits: { create: [
      { name: "W-first", notes: { create: [{ name: "W-note" }] } }, { name: "W-last", notes: { create: [{ name: "W-end" }] } }] }"#;
    create(db, "Patient", &format!("{who}-name"), &fields.replace('W', who)).await;
    id(db, "patient", &format!("{who}-name")).await
}

#[tokio::test]
async fn an_erasure_takes_along_what_was_deleted_earlier_but_not_what_has_moved() {
    let Host { main: db, .. } = &Host::open(CLINIC).await;
    let (ann, eve, ida) = (admit(db, "ann").await, admit(db, "eve").await, admit(db, "ida").await);
    admit(db, "bob").await;
    for name in ["moved", "moved-and-deleted"] {
        create(db, "Visit", name, r#"patient: { connect: { name: "ann-name" } }"#).await;
        update(db, "Visit", name, r#"patient: { connect: { name: "bob-name" } }"#).await;
    }
    for (collection, name) in [("Visit", "moved-and-deleted"), ("Patient", "ann-name"), ("Visit", "eve-first")] {
        delete(db, collection, name).await;
    }
    age_history(db).await;
    delete(db, "Note", "eve-end").await;
    delete(db, "Visit", "bob-first").await;
    let field = |id| format!(r#"erasePatients(ids: ["{id}"]) {{ affectedCount }}"#);
    let at_once = format!(r#"deletePatient(by: {{ id: "{ida}" }}) {{ __typename }} {}"#, field(ida));
    for (fields, count) in [(field(ann), "6"), (field(eve), "6"), (at_once, "6"), (field(ann), "1")] {
        let answer = values(&admin(db, &format!("mutation {{ {fields} }}")).await);
        assert_eq!(answer.rsplit(' ').next(), Some(count), "{fields}");
    }
    let found = ["ann-", "eve-", "ida-", "bob-note", "moved-and-deleted"].map(|text| is_exported(db, text));
    assert_eq!(found, [false, false, false, true, true]);
    assert_eq!(values(&admin(db, "{ visits(orderBy: { name: ASC }) { nodes { name } } }").await), "bob-last moved");
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}

#[tokio::test]
async fn an_erasure_follows_a_relation_that_cascaded_when_the_record_was_deleted() {
    let Host { main: db, .. } = &Host::open(CLINIC).await;
    let ann = admit(db, "ann").await;
    delete(db, "Visit", "ann-first").await;
    apply(db, &CLINIC.replacen("onDelete: CASCADE", "onDelete: RESTRICT", 1)).await;
    delete(db, "Visit", "ann-last").await;
    erase(db, "Patients", ann).await;
    assert_eq!(["ann-first", "ann-note", "ann-last"].map(|text| is_exported(db, text)), [false, false, true]);
}

#[tokio::test]
async fn a_compaction_takes_the_markers_out_of_memory_and_they_still_count() {
    let Host { main: db, .. } = &Host::open(BLOG).await;
    let ((ann, then), store) = (fill(db).await, db.node().store().unwrap());
    erase(db, "Users", ann).await;
    assert_eq!(store.snapshot().loaded_markers(), 2);
    until_compacted(db).await;
    assert_eq!(store.snapshot().loaded_markers(), 0);
    assert_eq!(values(&as_of(db, &Session::admin(), then, EVERYTHING).await), "1 bob-name bob-post null null 1");
    assert_eq!(values(&as_of(db, &Session::admin(), then, "clubs { nodes { chair { id } } }").await), "null");
    let restore = format!(r#"mutation {{ restoreUsers(ids: ["{ann}"], version: "{then}") {{ __typename }} }}"#);
    assert_error(&admin(db, &restore).await, "NOT_FOUND", "it was erased");
    assert!(!is_exported(db, "ann-"));
}

/// Without workers, a compaction does not wait for a background task that reads the old files.
async fn until_compacted(db: &Database) {
    for _ in 0..100 {
        if !db.node().store().unwrap().compact().await.unwrap().is_held {
            return;
        }
        tokio::task::yield_now().await;
    }
    panic!("a reader holds the old files");
}
