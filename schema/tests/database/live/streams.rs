//! Change streams: tokens, whole commits, heartbeats and schema changes.

use super::fixture::*;
use vivarium_schema::ResumeToken;

pub const CHANGES: &str = "taskChanges { kind previous { rank } task { rank } }";

#[tokio::test]
async fn every_token_resumes_with_exactly_the_later_changes() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    create(db, "Task", "earlier", "rank: 9").await;
    let field = "taskChanges(where: { rank: { gt: 1 } }) { kind previous { rank } task { rank } }";
    let mut stream = subscribe(db, field, "").await;
    let expected = ["CREATED null 2", "UPDATED 2 3", "LEFT 3 0", "ENTERED 0 4", "DELETED 4 null"];
    let mut tokens = Vec::new();
    for (rank, change) in [2, 3, 0, 4, -1].into_iter().zip(expected) {
        tokens.push(stream.version);
        create(db, "Task", change, "rank: 0").await;
        stream.poll_idle().await;
        let commit = match rank {
            2 => create(db, "Task", "a", "rank: 2").await,
            -1 => delete(db, "Task", "a").await,
            _ => update(db, "Task", "a", &format!("rank: {rank}")).await,
        };
        assert_eq!((stream.next().await.as_str(), stream.version), (change, commit));
    }
    for (at, token) in tokens.into_iter().enumerate() {
        assert_eq!(
            replay(db, &Session::admin(), field, token, stream.version).await.join(" "),
            expected[at..].join(" ")
        );
    }
    let after = format!(r#"taskChanges(after: "{}") {{ kind }}"#, Version(stream.version.0 - 1));
    assert!(subscribe(db, &after, "DELETED").await.subscription.is_change_stream());
}

#[tokio::test]
async fn a_backlog_comes_in_bounded_messages_of_whole_commits() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let start = create(db, "Project", "p", "").await;
    let mut end = start;
    for rank in 0..4 {
        let tasks: String = (0..400).map(|number| format!(r#"{{ name: "{rank}-{number}", rank: {rank} }}"#)).collect();
        end = write(db, &format!("createTasks(data: [{tasks}])")).await;
    }
    let messages = replay(db, admin, "taskChanges { task { rank } }", start, end).await;
    assert!(messages.len() > 1 && messages.iter().all(|message| message.split(' ').count() % 400 == 0));
    assert_eq!(messages.concat().replace(' ', ""), ["0", "1", "2", "3"].map(|rank| rank.repeat(400)).concat());
    // The first message is empty, and must not skip what it has not read.
    let last = r#"taskChanges(where: { name: { eq: "3-0" } }) { kind }"#;
    assert_eq!(replay(db, admin, last, start, end).await, ["CREATED"]);
}

#[tokio::test]
async fn tokens_beyond_what_is_kept_are_refused() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let after = |token: &str| format!("taskChanges(after: {token:?}) {{ kind }}");
    let mut silent = subscribe(db, CHANGES, "").await;
    create(db, "Task", "a", "").await;
    let oldest = age_history(db).await.to_string();
    let refused = refusal(db, admin, &after(&silent.version.to_string())).await;
    assert_eq!(assert_error(&refused, "INVALID_CURSOR", "too old")["oldest"], oldest);
    assert_eq!(silent.end().await, (EndReason::Failed, Code::InvalidCursor));
    subscribe(db, &after(&oldest), "").await;
    assert_error(&refusal(db, admin, &after("18446744073709551615")).await, "INVALID_CURSOR", "beyond the newest");
}

/// The token of a stream's first message.
pub async fn first_token(database: &Database, after: Option<&str>) -> String {
    let request = Request { resume_after: after.and_then(ResumeToken::parse), ..subscription(CHANGES) };
    let subscribed = database.subscribe(request, &Session::admin()).await;
    let message = subscribed.unwrap_or_else(|refused| panic!("{}", json(&refused))).next().await.unwrap();
    serde_json::from_slice::<Json>(&message.body).unwrap()["extensions"]["token"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_token_resumes_only_in_the_history_that_has_issued_it() {
    let schema = TASKS.replace("@collection", "@collection @history");
    let host = Host::open(&schema).await;
    let main = &host.main;
    let other = &host.create("other", &schema).await;
    let stranger = Host::in_folder(tempfile::tempdir().unwrap(), 11).await;
    apply(&stranger.main, &schema).await;
    let refuses = async |database: &Database, token: &str, name: &str| {
        // The token is not beyond the newest commit.
        create(database, "Project", name, "").await;
        let refused = refusal(database, &Session::admin(), &format!("taskChanges(after: {token:?}) {{ kind }}")).await;
        assert_error(&refused, "INVALID_CURSOR", "issued by another cluster or database");
    };
    let old = first_token(main, None).await;
    refuses(other, &old, "a").await;
    refuses(&stranger.main, &old, "a").await;

    create(main, "Task", "a", "rank: 1").await;
    let copy = host.restored(None).await;
    let inherited = first_token(&copy.main, Some(&old)).await;
    assert_eq!(first_token(&copy.main, Some(&inherited)).await[16..], inherited[16..]);
    refuses(main, &inherited, "b").await;
    refuses(&copy.main, &first_token(main, None).await, "c").await;
}

#[tokio::test]
async fn the_tokens_of_an_idle_database_keep_up_with_the_clock() {
    let host = Host::open(TASKS).await;
    host.travel_to(DAY);
    let now = || Version(host.node().runtime().now_micros());
    let (started, mut stream) = (now(), subscribe(&host.main, CHANGES, "").await);
    assert!(stream.version >= started);
    host.travel_to(2 * DAY);
    let (later, heartbeat) = (now(), stream.subscription.next().await.unwrap());
    assert!(heartbeat.version >= later && heartbeat.body.starts_with(br#"{"data":{"taskChanges":[]}"#));
}

#[tokio::test]
async fn older_changes_are_shown_in_the_schema_of_today() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let mut running = subscribe(db, "taskChanges(kinds: [CREATED]) { task { name } }", "").await;
    let start = running.version;
    create(db, "Task", "a", r#"rank: 7, note: "n", project: { create: { name: "p" } }"#).await;
    let end = delete(db, "Task", "a").await;
    let converted = TASKS.replace("rank: Int", "rank: String");
    apply(db, &converted).await;
    assert_eq!(running.next().await, "a");
    let indexed = converted.replace("Task @collection", r#"Task @collection @index(fields: ["project", "note"])"#);
    apply(db, &indexed.replace("note:", "size: Int! @default(value: 3) note:")).await;
    create(db, "Task", "b", r#"rank: "top""#).await;
    assert_eq!(running.next().await, "b");
    let field = r#"taskChanges(where: { rank: { eq: "7" } }) {
        kind previous { size } task { rank project { tasks(where: { note: { eq: "n" } }) { totalCount } } } }"#;
    assert_eq!(replay(db, admin, field, start, end).await.join(" "), "CREATED null 7 1 DELETED 3 null");
    apply(db, &TASKS.replacen("name: String! @unique", "", 1)).await;
    assert_eq!(running.end().await, (EndReason::Failed, Code::GraphqlValidationFailed));
}

#[tokio::test]
async fn a_stream_delivers_every_write_before_the_schema_change_that_ends_it() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let field = "taskChanges(kinds: [CREATED]) { task { name project { open } } }";
    let mut running = subscribe(db, field, "").await;
    create(db, "Task", "before", "").await;
    // More harmless changes than one message passes.
    for number in 0..20 {
        apply(db, &format!("{TASKS} # {number}")).await;
    }
    apply(db, &TASKS.replace("open: Boolean", "open: Boolean! @default(value: true)")).await;
    let end = create(db, "Task", "after", "").await;
    assert_eq!(running.next().await, "before null");
    assert_eq!(running.end().await, (EndReason::Failed, Code::InvalidCursor));
    let ended = json(&running.subscription.next().await.err().unwrap().response);
    let oldest = &assert_error(&ended, "INVALID_CURSOR", "changed the values of Project.open")["oldest"];
    assert_eq!(replay(db, admin, field, Version(oldest.as_str().unwrap().parse().unwrap()), end).await, ["after null"]);
}

#[tokio::test]
async fn a_token_of_a_dropped_collection_does_not_resume_its_namesake() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let note = format!("{TASKS} type Note @collection {{ id: ID! name: String! @unique }}");
    let before_any = create(db, "Project", "p", "").await;
    apply(db, &note).await;
    let token = create(db, "Note", "old", "").await;
    let changes = "noteChanges { note { name } }";
    assert_eq!(replay(db, admin, changes, before_any, token).await, ["old"]);
    apply(db, TASKS).await;
    apply(db, &note).await;
    let end = create(db, "Note", "new", "").await;
    let refused = refusal(db, admin, &format!(r#"noteChanges(after: "{token}") {{ kind }}"#)).await;
    let oldest = &assert_error(&refused, "INVALID_CURSOR", "older than this collection")["oldest"];
    assert_eq!(replay(db, admin, changes, Version(oldest.as_str().unwrap().parse().unwrap()), end).await, ["new"]);
    let end = create(db, "Task", "a", "").await;
    assert_eq!(replay(db, admin, "taskChanges { task { name } }", token, end).await, ["a"]);
}

#[tokio::test]
async fn a_token_from_before_its_database_is_refused() {
    let (host, admin) = (Host::open(TASKS).await, &Session::admin());
    let token = create(&host.main, "Task", "a", "").await;
    host.databases.create(admin, "shop", Default::default()).await.unwrap();
    let shop = host.databases.get("shop").await.unwrap().unwrap();
    apply(&shop, TASKS).await;
    let refused = refusal(&shop, admin, &format!(r#"taskChanges(after: "{token}") {{ kind }}"#)).await;
    assert_error(&refused, "INVALID_CURSOR", "another database");
}

#[tokio::test]
async fn a_converted_relation_cannot_be_read_before_its_conversion() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let start = create(db, "Project", "p", "").await;
    let end = create(db, "Task", "a", r#"rank: 1, project: { connect: { name: "p" } }"#).await;
    apply(db, &TASKS.replace("project: Project", "project: [Project!]!")).await;
    assert_eq!(replay(db, admin, CHANGES, start, end).await, ["CREATED null 1"]);
    let field = format!(r#"taskChanges(after: "{start}") {{ task {{ project {{ totalCount }} }} }}"#);
    assert_error(&refusal(db, admin, &field).await, "INVALID_CURSOR", "converted a relation");
}

#[tokio::test]
async fn relations_are_read_at_the_version_of_each_state() {
    let (Host { main: db, .. }, admin) = (&Host::open(TASKS).await, &Session::admin());
    let start = create(db, "Task", "a", r#"project: { create: { name: "p", open: true } }"#).await;
    let both = r#"updateProject(by: { name: "p" }, data: { open: false }) { __typename }
        updateTask(by: { name: "a" }, data: { name: "a", rank: 1, note: "n" })"#;
    let end = write(db, both).await;
    update(db, "Project", "p", "open: null").await;
    let field = "taskChanges(where: { project: { open: { eq: true } } }) {
        kind changedFields previous { project { open } } task { project { open } } commit { version } }";
    assert_eq!(replay(db, admin, field, start, end).await, [format!("LEFT rank note true false {end}")]);
}

#[tokio::test]
async fn a_record_that_its_ttl_deletes_is_expired() {
    let schema = r#"type Lease @collection @ttl(field: "at", after: "PT1H") { id: ID! name: String! @unique at: DateTime! @default(now: true) }"#;
    let host = Host::open(schema).await;
    let db = &host.main;
    let mut stream = subscribe(db, "leaseChanges(kinds: [DELETED, EXPIRED]) { kind previous { name } }", "").await;
    create(db, "Lease", "a", "").await;
    create(db, "Lease", "b", "").await;
    delete(db, "Lease", "a").await;
    assert_eq!(stream.next().await, "DELETED a");
    let mut count = subscribe(db, "leases { totalCount }", "1").await;
    host.travel_to(DAY / 12);
    db.expire().await.unwrap();
    assert_eq!([stream.next().await, count.next().await], ["EXPIRED b", "0"]);
}
