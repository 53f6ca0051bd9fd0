//! Writes over every kind of relation: their effects in isolation, and their serializability under concurrency.

use crate::fixtures::node::{TestNode, deadline, input, run};
use crate::fixtures::rng::Rng;
use crate::fixtures::writes::{global, show};
use serde_json::{Value as Json, json};
use vivarium_consensus::{CommitOptions, Consistency, Error, Transaction};
use vivarium_schema::write::{Deferred, Edit, Writer};
use vivarium_schema::{Code, TransactionError};
use vivarium_storage::{DatabaseId, DocumentId, KeyRange, Space};

const SCHEMA: &str = include_str!("relations.graphql");

/// Records per collection: few, so that transactions overlap often.
const SLOTS: usize = 3;

/// Where a document's header holds the version that created it, which differs between nodes.
const CREATED_VERSION: std::ops::Range<usize> = 8..16;
const CHECKSUM_BYTES: usize = 4;

/// A statement is `verb Collection#slot data`. In its JSON, `Collection#slot` is a key and `&Collection#slot` an id.
/// Each `?` here becomes a random slot.
const CREATES: &[&str] = &[
    r#"create Team#? {}"#,
    r#"create Person#? { "name": "n?" }"#,
    r#"create Person#? { "nick": "x", "team": { "connect": Team#? } }"#,
    r#"create Person#? { "passport": { "connect": Passport#? }, "friends": { "connect": [ Person#? ] } }"#,
    r#"create Team#? { "name": "n?", "members": { "connect": [ Person#? ] } }"#,
    r#"create Passport#? { "person": { "connect": Person#? } }"#,
    r#"create Locker#? { "person": { "connect": { "name": "n?" } } }"#,
    r#"create Badge#? { "owner": { "connect": Team#? } }"#,
    r#"create Project#? { "teams": { "connect": [ Team#? ] } }"#,
    r#"create Project#? { "lead": { "connect": Person#? } }"#,
];
const UPDATES: &[&str] = &[
    r#"update Person#? { "name": "n?" }"#,
    r#"update Person#? { "name": null, "nick": "x" }"#,
    r#"update Person#? { "age": ?, "color": "GREEN", "tags": ["t?", "t?"] }"#,
    r#"update Person#? { "stints": [{ "label": "", "project": &Project#? }] }"#,
    r#"update Person#? { "stints": [{ "label": "", "mentor": &Person#? }] }"#,
    r#"update Person#? { "boss": { "connect": { "name": "n?" } } }"#,
];

/// Each relation's collection, field and target.
const TO_ONE: &[[&str; 3]] = &[
    ["Person", "team", "Team"],
    ["Person", "boss", "Person"],
    ["Person", "passport", "Passport"],
    ["Person", "locker", "Locker"],
    ["Passport", "person", "Person"],
    ["Locker", "person", "Person"],
    ["Badge", "owner", "Team"],
    ["Badge", "holder", "Person"],
    ["Project", "lead", "Person"],
];
const TO_MANY: &[[&str; 3]] = &[
    ["Team", "members", "Person"],
    ["Team", "badges", "Badge"],
    ["Team", "projects", "Project"],
    ["Person", "reports", "Person"],
    ["Person", "held", "Badge"],
    ["Person", "friends", "Person"],
    ["Person", "friendOf", "Person"],
    ["Project", "teams", "Team"],
    ["Project", "similar", "Project"],
];

/// Two transactions start at one snapshot. Those that commit are replayed serially on another node, where they have to
/// succeed and leave the same bytes.
#[test]
fn concurrent_transactions_are_equivalent_to_their_commit_order() {
    run(async {
        let (mut concurrent, mut serial) = (TestNode::open(SCHEMA).await, TestNode::open(SCHEMA).await);
        let (mut both_committed, mut conflicts) = (0, 0);
        for seed in 2..10 {
            concurrent.enter(DatabaseId(seed)).await;
            serial.enter(DatabaseId(seed)).await;
            assert_eq!(contents(&concurrent).await, [], "a new database is empty");
            let mut rng = Rng::new(seed.into());
            for _ in 0..75 {
                let (first, second) = (prepare(&concurrent, &mut rng).await, prepare(&concurrent, &mut rng).await);
                let context = format!("seed {seed}: {:?}, then {:?}", first.1, second.1);
                first.0.commit(CommitOptions::default(), deadline()).await.unwrap();
                assert_eq!(commit(&serial, &first.1).await, Ok(()), "{context}");
                match second.0.commit(CommitOptions::default(), deadline()).await {
                    Ok(_) => {
                        assert_eq!(commit(&serial, &second.1).await, Ok(()), "{context}");
                        both_committed += 1;
                    }
                    Err(Error::Conflict) => conflicts += 1,
                    Err(error) => panic!("{error}"),
                }
                assert_eq!(contents(&concurrent).await, contents(&serial).await, "{context}");
                assert_eq!(concurrent.problems().await, Vec::<String>::new(), "{context}");
            }
        }
        assert!(conflicts > 50 && both_committed > 50, "{conflicts} conflicts, {both_committed} pairs committed");
    });
}

#[test]
fn references_inside_lists_cascade_or_become_null() {
    run(async {
        let fixture = TestNode::open(SCHEMA).await;
        expect(
            &fixture,
            &[
                ("create Project#0 {}", None),
                ("create Person#0 {}", None),
                (r#"create Person#1 { "stints": [{ "label": "a", "mentor": &Person#0 }] }"#, None),
                (r#"create Person#2 { "stints": [{ "label": "b", "mentor": &Person#1 }] }"#, None),
                (r#"create Passport#0 { "person": { "connect": Person#2 } }"#, None),
                (r#"create Person#3 { "boss": { "connect": Person#2 } }"#, None),
                (r#"update Person#3 { "stints": [{ "label": "c", "project": &Project#0 }] }"#, None),
                ("delete Project#0", None),
                ("delete Person#0", None),
                ("delete Person#1", Some(Code::NotFound)),
                ("delete Person#2", Some(Code::NotFound)),
                ("delete Passport#0", Some(Code::NotFound)),
            ],
        )
        .await;
        let survivor = show(&fixture, "Person", id(3)).await;
        assert_eq!(survivor["boss"], Json::Null);
        assert_eq!(survivor["stints"], json!([{ "label": "c", "project": null, "mentor": null }]));
    });
}

#[test]
fn a_restricting_relation_blocks_a_delete_until_it_is_disconnected() {
    run(async {
        expect(
            &TestNode::open(SCHEMA).await,
            &[
                (r#"create Team#0 { "name": "t" }"#, None),
                ("create Person#0 {}", None),
                (r#"create Person#1 { "stints": [{ "label": "a", "mentor": &Person#0 }] }"#, None),
                // A reference without an inverse, to a record that the delete cascades to.
                (r#"create Project#0 { "lead": { "connect": Person#1 } }"#, None),
                ("delete Person#0", Some(Code::ReferenceViolation)),
                (r#"update Project#0 { "lead": { "disconnect": true } }"#, None),
                ("delete Person#0", None),
                // Links restrict deletes of the side that declares it.
                (r#"update Project#0 { "teams": { "connect": [{ "name": "t" }] } }"#, None),
                ("delete Project#0", Some(Code::ReferenceViolation)),
                (r#"update Team#0 { "projects": { "set": [] } }"#, None),
                (r#"create Project#1 { "teams": { "connect": [ Team#0 ] } }"#, None),
                (r#"update Project#1 { "similar": { "connect": [ Project#0 ] } }"#, None),
                ("delete Project#0", None),
                ("delete Team#0", None),
                ("delete Project#1", None),
            ],
        )
        .await;
    });
}

#[test]
fn missing_records_and_violated_constraints_are_errors() {
    run(async {
        expect(
            &TestNode::open(SCHEMA).await,
            &[
                // A record does not exist for its own references until it is created.
                (r#"create Person#0 { "boss": { "connect": Person#0 } }"#, Some(Code::NotFound)),
                (r#"update Person#0 { "age": 1 }"#, Some(Code::NotFound)),
                ("create Person#0 {}", None),
                ("create Person#0 {}", Some(Code::UniqueViolation)),
                (r#"update Person#0 { "boss": { "connect": Person#0 } }"#, None),
                (r#"update Person#0 { "age": -1 }"#, Some(Code::CheckViolation)),
                (r#"update Person#0 { "passport": { "connect": Passport#0 } }"#, Some(Code::NotFound)),
                (r#"update Person#0 { "friends": { "disconnect": [ Person#1 ] } }"#, Some(Code::NotFound)),
                (r#"update Person#0 { "reports": { "set": [ Person#1 ] } }"#, Some(Code::NotFound)),
                ("create Passport#0 {}", Some(Code::BadUserInput)),
                (r#"create Passport#0 { "person": { "connect": Person#0 } }"#, None),
                (r#"update Person#0 { "passport": { "disconnect": true } }"#, Some(Code::ReferenceViolation)),
            ],
        )
        .await;
    });
}

/// Runs each statement in its own transaction, and checks its error and the integrity of the database.
async fn expect(fixture: &TestNode, cases: &[(&str, Option<Code>)]) {
    for (statement, error) in cases {
        assert_eq!(commit(fixture, &[(*statement).to_owned()]).await.err(), *error, "{statement}");
        assert_eq!(fixture.problems().await, Vec::<String>::new(), "{statement}");
    }
}

fn random_statement(rng: &mut Rng) -> String {
    let template = match rng.below(12) {
        0..4 => rng.pick(CREATES).to_string(),
        4..6 => rng.pick(UPDATES).to_string(),
        6..8 => {
            let [collection, field, target] = rng.pick(TO_ONE);
            let input = if rng.percent(75) { format!(r#"{{ "connect": {target}#? }}"#) } else { "null".to_owned() };
            format!(r#"update {collection}#? {{ "{field}": {input} }}"#)
        }
        8..11 => {
            let [collection, field, target] = rng.pick(TO_MANY);
            let action = rng.pick(&["connect", "disconnect", "set"]);
            format!(r#"update {collection}#? {{ "{field}": {{ "{action}": [ {target}#? ] }} }}"#)
        }
        _ => format!("delete {}#?", rng.pick(&["Person", "Person", "Team", "Passport", "Locker", "Badge", "Project"])),
    };
    template
        .chars()
        .map(|letter| if letter == '?' { char::from(b'0' + rng.below(SLOTS) as u8) } else { letter })
        .collect()
}

/// A transaction of random statements that has succeeded but not committed.
async fn prepare(fixture: &TestNode, rng: &mut Rng) -> (Transaction, Vec<String>) {
    for _ in 0..1_000 {
        let statements: Vec<String> = (0..rng.between(1, 2)).map(|_| random_statement(rng)).collect();
        let mut transaction = fixture.node.begin(Consistency::Strong, deadline()).await.unwrap();
        let mut deferred = Deferred::default();
        let mut writer = fixture.writer(&mut transaction, &mut deferred);
        if execute(fixture, &mut writer, &statements).await.is_ok() && writer.check_deferred().await.is_ok() {
            return (transaction, statements);
        }
    }
    panic!("every statement fails")
}

async fn commit(fixture: &TestNode, statements: &[String]) -> Result<(), Code> {
    let result = fixture.write(async |writer: &mut Writer<'_>| execute(fixture, writer, statements).await).await;
    result.map_err(|failure| failure.code)
}

async fn execute(fixture: &TestNode, writer: &mut Writer<'_>, statements: &[String]) -> Result<(), TransactionError> {
    let expand = |word: &&str| match record(word.trim_start_matches('&')) {
        Some((name, id)) if word.starts_with('&') => json!(global(fixture, name, id)).to_string(),
        Some((name, id)) => json!({ "id": global(fixture, name, id) }).to_string(),
        None => (*word).to_owned(),
    };
    for statement in statements {
        let words: Vec<&str> = statement.split(' ').collect();
        let (name, id) = record(words[1]).unwrap();
        let collection = fixture.collection(name);
        let data = || words[2..].iter().map(expand).collect::<String>().parse::<Json>().unwrap();
        match words[0] {
            "create" => {
                let mut data = data();
                data["id"] = json!(global(fixture, name, id));
                writer.create_one(collection, &input(data), &[]).await?;
            }
            "update" => writer.update(collection, &[id], &Edit::of(input(data()))).await?,
            _ => writer.delete(collection, &[id], &[]).await?,
        }
    }
    Ok(())
}

fn record(word: &str) -> Option<(&str, DocumentId)> {
    word.split_once('#').map(|(collection, slot)| (collection, id(slot.parse().unwrap())))
}

fn id(slot: u8) -> DocumentId {
    DocumentId([slot + 1; 16])
}

/// The keys and values of all documents, index entries and links.
async fn contents(fixture: &TestNode) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut contents = Vec::new();
    for space in [Space::Document, Space::Index] {
        let rows = fixture.rows(space, KeyRange::prefix(&fixture.database.0.to_be_bytes())).await;
        for (key, cell) in rows {
            let mut value = cell.value.to_vec();
            if space == Space::Document {
                value[CREATED_VERSION].fill(0);
                value.truncate(value.len() - CHECKSUM_BYTES);
            }
            contents.push((key, value));
        }
    }
    contents
}
