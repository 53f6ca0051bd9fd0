//! What schema changes leave behind: removed fields until their purge, and clear history until it ends.

use super::is_exported;
use crate::live::fixture::*;
use vivarium_schema::reinstate::{Choice, Restores};

const PEOPLE: &str = r#"
type Person @collection(plural: "persons") { id: ID! name: String! @unique faith: String @index homes: [Home!] }
type Home { city: String street: String }
type Pet @collection @history(retain: "P1D") { id: ID! name: String! @unique person: Person @relation }"#;

async fn purge(db: &Database) -> Vec<(String, u64)> {
    let purged = db.purge_removed_fields(&Session::admin()).await.unwrap();
    purged.into_iter().map(|each| (each.collection, each.records)).collect()
}

async fn people_without_two_fields() -> Host {
    let host = Host::open(PEOPLE).await;
    let person =
        |nth| format!(r#"{{ name: "n{nth}", faith: "canary", homes: [{{ city: "decoy", street: "canary" }}] }}"#);
    write(&host.main, &format!("createPersons(data: [{}])", String::from_iter((0..250).map(person)))).await;
    create(&host.main, "Person", "plain", "").await;
    apply(&host.main, &PEOPLE.replace("faith: String @index", "").replace("street: String", "")).await;
    host
}

#[tokio::test]
async fn a_purge_takes_only_the_removed_values_out_of_the_records() {
    let Host { main: db, .. } = &people_without_two_fields().await;
    let read = async || {
        ask(db, &Session::admin(), r#"{ person(by: { name: "n249" }) { homes { city } _meta { createdAt } } }"#).await["data"].take()
    };
    let before = read().await;
    age_history(db).await;
    assert!(is_exported(db, "canary") && before.to_string().contains("decoy"), "{before}");
    assert!(db.purge_removed_fields(&role("reader")).await.is_err());
    assert_eq!([purge(db).await, purge(db).await], [250, 0].map(|records| [("Person".to_owned(), records)]));
    age_history(db).await;
    assert!(!is_exported(db, "canary"));
    assert_eq!(read().await, before);
    assert_eq!(db.verify().await.unwrap().problems, [""; 0]);
}

#[tokio::test]
async fn removed_values_are_reported_for_as_long_as_they_are_kept() {
    let Host { main: db, .. } = &people_without_two_fields().await;
    let kept = async || Vec::from_iter(db.removed_values().await.unwrap().into_iter().map(|each| each.until_micros));
    age_history(db).await;
    assert_eq!(kept().await, [None]);
    let promised = db.purge_removed_fields(&Session::admin()).await.unwrap()[0].history_until_micros;
    let until = kept().await[0].unwrap();
    assert!(is_exported(db, "canary") && (db.node().runtime().now_micros()..=promised).contains(&until));
    age_history(db).await;
    assert!(!is_exported(db, "canary") && kept().await.is_empty());
}

#[tokio::test]
async fn a_purged_field_can_be_undropped_while_its_history_lasts() {
    let Host { main: db, .. } = &people_without_two_fields().await;
    purge(db).await;
    let choice = Choice { names: vec!["Person.faith".into(), "Home.street".into()], accept_access: false };
    Restores::of(db).undrop(&Session::admin(), &choice, None).await.unwrap();
    let person = ask(db, &Session::admin(), r#"{ person(by: { name: "n7" }) { faith homes { city street } } }"#).await;
    assert_eq!(values(&person), "canary decoy canary");
}

#[tokio::test]
async fn clear_history_is_reported_for_as_long_as_it_is_kept() {
    let Host { main: db, .. } = &Host::open(PEOPLE).await;
    create(db, "Person", "ann", r#"homes: [{ street: "person-canary" }]"#).await;
    let created = create(db, "Pet", "pet-canary", "").await;
    let encrypted = PEOPLE
        .replace("street: String", "street: String @encrypted")
        .replace("@unique person", "@unique @encrypted person");
    apply(db, &encrypted).await;
    let clear = async || {
        let names = Vec::from_iter(db.clear_history().await.unwrap().into_iter().map(|clear| clear.collection));
        (names.join(" "), ["person-canary", "pet-canary"].map(|text| is_exported(db, text)))
    };
    assert_eq!(clear().await, ("Person Pet".to_owned(), [true, true]));
    let (now, until) = (age_history(db).await, db.clear_history().await.unwrap()[0].until_micros);
    let kept = (DAY + vivarium_consensus::HISTORY).as_micros() as u64;
    assert!((created.0..=now.0).contains(&(until - kept)));
    assert_eq!(clear().await, ("Pet".to_owned(), [false, true]));
    apply(db, &encrypted.replace(r#"@history(retain: "P1D")"#, "")).await;
    apply(db, &encrypted).await;
    age_history(db).await;
    assert_eq!(clear().await, (String::new(), [false, false]));
}
