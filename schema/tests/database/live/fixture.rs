//! Schemas, writes and subscribers for the tests of live data and of the past.

pub use crate::auth::fixture::{DAY, Host, apply, key, until};
pub use crate::fixtures::server::{Server, json, request};
pub use serde_json::Value as Json;
pub use vivarium_schema::{Code, Database, EndReason, Request, Session, Subscription, SubscriptionEnd};
pub use vivarium_storage::Version;

use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency};
use vivarium_schema::GlobalId;
use vivarium_schema::access::Principal;
use vivarium_storage::{DocumentId, Space, runtime};

pub const TASKS: &str = r#"
    type Task @collection { id: ID! name: String! @unique rank: Int @index note: String project: Project @relation(inverse: "tasks") }
    type Project @collection { id: ID! name: String! @unique open: Boolean tasks: [Task!]! @relation(inverse: "project") }"#;

/// Users see the files of their team. Only the role `auditor` has all rights without a condition.
pub const FILES: &str = r#"
    type User @collection @account(login: "name") { id: ID! name: String! @unique team: String }
    type File @collection @history(retain: "P1D")
      @access(to: [READ, SUBSCRIBE, HISTORY], where: { team: { eq: "$user.team" } })
      @access(to: [READ], role: "reader")
      @access(to: [READ, SUBSCRIBE, HISTORY], role: "auditor") {
      id: ID! name: String! @unique team: String @index text: String
    }"#;

/// Shorter than the heartbeat, which would hide a missed wake-up.
const PATIENCE: Duration = Duration::from_secs(8);

pub struct Subscriber {
    pub subscription: Subscription,
    /// The version of the last message.
    pub version: Version,
}

impl Subscriber {
    /// The leaf values of the next message.
    pub async fn next(&mut self) -> String {
        self.next_within(PATIENCE).await
    }

    async fn next_within(&mut self, patience: Duration) -> String {
        let message = runtime::timeout(patience, self.subscription.next()).await.expect("a message arrives");
        let message = message.unwrap_or_else(|end| panic!("{}", json(&end.response)));
        let body: Json = serde_json::from_slice(&message.body).unwrap();
        assert_eq!(body["extensions"]["version"], message.version.to_string());
        assert!(message.version >= std::mem::replace(&mut self.version, message.version));
        values(&body)
    }

    /// The reason and the error code of its end, before which there must be no message.
    pub async fn end(&mut self) -> (EndReason, Code) {
        let end = runtime::timeout(4 * PATIENCE, self.subscription.next()).await.expect("it ends");
        reason(&end.map(|message| String::from_utf8_lossy(&message.body).into_owned()).unwrap_err())
    }

    /// Starts to wait for a message, which must not be ready, and cancels the call.
    pub async fn poll_idle(&mut self) {
        assert!(runtime::timeout(Duration::ZERO, self.subscription.next()).await.is_err());
    }
}

pub fn reason(end: &SubscriptionEnd) -> (EndReason, Code) {
    (end.reason, end.response.refused.unwrap())
}

pub fn subscription(field: &str) -> Request {
    request(&format!("subscription {{ {field} }}"), Json::Null)
}

/// Subscribes, and checks the first message.
pub async fn subscribe_as(database: &Database, session: &Session, field: &str, first: &str) -> Subscriber {
    let subscribed = database.subscribe(subscription(field), session).await;
    let subscription = subscribed.unwrap_or_else(|refused| panic!("{}", json(&refused)));
    let mut subscriber = Subscriber { subscription, version: Version(0) };
    assert_eq!(subscriber.next().await, first);
    subscriber
}

pub async fn subscribe(database: &Database, field: &str, first: &str) -> Subscriber {
    subscribe_as(database, &Session::admin(), field, first).await
}

/// The messages of a stream after one version and through another, without the empty ones.
pub async fn replay(
    database: &Database,
    session: &Session,
    field: &str,
    after: Version,
    through: Version,
) -> Vec<String> {
    let subscribed =
        database.subscribe(Request { resume_after: Some(after.into()), ..subscription(field) }, session).await;
    let subscription = subscribed.unwrap_or_else(|refused| panic!("{}", json(&refused)));
    let (mut stream, mut messages) = (Subscriber { subscription, version: after }, Vec::new());
    while stream.version < through {
        // On a slow machine a message ends early. If no change is left, only the heartbeat passes the other commits.
        messages.push(stream.next_within(3 * PATIENCE).await);
    }
    messages.retain(|message| !message.is_empty());
    messages
}

/// The response to a subscription that is refused.
pub async fn refusal(database: &Database, session: &Session, field: &str) -> Json {
    json(&database.subscribe(subscription(field), session).await.err().expect("it is refused"))
}

/// Asserts the code and a part of the message of a response's first error, and returns its extensions.
#[track_caller]
pub fn assert_error(response: &Json, code: &str, words: &str) -> Json {
    let error = &response["errors"][0];
    assert!(error["extensions"]["code"] == code && error["message"].as_str().unwrap().contains(words), "{response}");
    error["extensions"].clone()
}

pub async fn ask(database: &Database, session: &Session, operation: &str) -> Json {
    json(&database.execute(request(operation, Json::Null).into(), session).await)
}

/// Commits a mutation field, given without selections.
pub async fn write(database: &Database, field: &str) -> Version {
    let mutation = format!("mutation {{ {field} {{ commit {{ version }} }} }}");
    Version(values(&ask(database, &Session::admin(), &mutation).await).rsplit(' ').next().unwrap().parse().unwrap())
}

pub async fn create(database: &Database, collection: &str, name: &str, fields: &str) -> Version {
    write(database, &format!(r#"create{collection}(data: {{ name: "{name}" {fields} }})"#)).await
}

pub async fn update(database: &Database, collection: &str, name: &str, fields: &str) -> Version {
    write(database, &format!(r#"update{collection}(by: {{ name: "{name}" }}, data: {{ {fields} }})"#)).await
}

pub async fn delete(database: &Database, collection: &str, name: &str) -> Version {
    write(database, &format!(r#"delete{collection}(by: {{ name: "{name}" }})"#)).await
}

/// Creates a user of [`FILES`].
pub async fn user(database: &Database, name: &str, team: &str) -> Session {
    create(database, "User", name, &format!("team: {team:?}")).await;
    let id = user_id(database, name).await;
    let (user, name) = (Some(id.document), id.to_string());
    Session::assume(Principal { roles: ["user".to_owned()].into(), user, claims: None, name })
}

pub async fn user_id(database: &Database, name: &str) -> GlobalId {
    let id = values(&ask(database, &Session::admin(), &format!("{{ user(by: {{ name: {name:?} }}) {{ id }} }}")).await);
    GlobalId::parse(&id).unwrap()
}

/// A caller with a JWT that has these claims.
pub fn with_claims(user: Option<DocumentId>, claims: Json) -> Session {
    let Json::Object(claims) = claims else { panic!("claims are an object") };
    let (roles, claims) = (["user".to_owned()].into(), Some(claims.into()));
    Session::assume(Principal { roles, user, claims, name: format!("jwt:{user:?}") })
}

pub fn role(name: &str) -> Session {
    Session::assume(Principal { roles: [name.to_owned()].into(), name: name.to_owned(), ..Principal::default() })
}

/// Moves the watermark to the newest commit, as if that were 15 minutes old, and returns it.
pub async fn age_history(database: &Database) -> Version {
    let mut transaction = database.node().begin(Consistency::Strong, runtime::now() + PATIENCE).await.unwrap();
    let newest = transaction.version();
    database.node().store().unwrap().set_watermark(newest);
    transaction.delete(Space::KeyValue, [0].into());
    transaction.commit(CommitOptions::default(), runtime::now() + PATIENCE).await.unwrap();
    newest
}

/// Writes more keys than the node remembers, so that a stream from before finds changed links in the store.
pub async fn forget_recent_writes(database: &Database) {
    let mut transaction = database.node().begin(Consistency::Strong, runtime::now() + PATIENCE).await.unwrap();
    for number in 0..300_u16 {
        transaction.delete(Space::KeyValue, [&[0; 3_600][..], &number.to_be_bytes()[..]].concat().into());
    }
    transaction.commit(CommitOptions::default(), runtime::now() + PATIENCE).await.unwrap();
}

/// The leaf values of a response without errors, separated by spaces.
#[track_caller]
pub fn values(response: &Json) -> String {
    assert_eq!(response.get("errors"), None);
    crate::access::fixture::leaves(&response["data"]).join(" ")
}
