//! Runs the tasks of the workload `access` on a node, as the server's routes would.

use super::schema_edit::{self, Breaking};
use super::sign_in;
use crate::workload::Reply;
use crate::workload::access::{Grant, GrantKind, Task, Usage};
use madsim::time::timeout;
use serde_json::{Value, json};
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::auth::{Expiry, NewKey, Scope, Secret, Token};
use vivarium_schema::control::{Accounts, Keys, Users};
use vivarium_schema::{Code, Database, GlobalId, Request, Response, Session, TransactionError};
use vivarium_storage::runtime::now;
use vivarium_storage::{DatabaseId, Version};

/// For all transactions of one task together.
const TASK_TIME_MAX: Duration = Duration::from_secs(35);
/// How long a subscription is read. Several steps of other clients fit into it.
const FOLLOW_TIME: Duration = Duration::from_millis(300);
/// Added to a database's id, this names its revocation marker (docs/internals/format.md, "Credentials").
const REVOCATION_MARKER: u32 = 1 << 30;
/// How a caller without the right is refused: its token is invalid, or its API has no visits.
const DENIALS: [&str; 2] = ["UNAUTHENTICATED", "GRAPHQL_VALIDATION_FAILED"];

/// The code and message of an error.
struct TaskError(String, String);

impl TaskError {
    fn unknown(reason: impl ToString) -> TaskError {
        TaskError("UNAVAILABLE".into(), reason.to_string())
    }
}

impl From<TransactionError> for TaskError {
    fn from(abort: TransactionError) -> TaskError {
        let failure = abort.into_failure();
        TaskError(json!(failure.code).as_str().unwrap_or_default().to_owned(), failure.message)
    }
}

/// `request` is the task's GraphQL operation, if it has one.
pub(super) async fn run(database: &Database, task: &Task, request: Request) -> Reply {
    let answer = async {
        match task {
            Task::Issue(kind) => Ok(json!(issue(database, *kind).await?)),
            Task::Use(Usage::Revoke, grant) => Ok(json!(revoke(database, grant).await?)),
            Task::Use(Usage::Follow, grant) => follow(database, grant, request).await,
            Task::Use(Usage::Reuse, grant) => Ok(admitted(sign_in::reuse(database, grant).await?)),
            Task::Use(Usage::SignIn, grant) if matches!(grant.kind, GrantKind::Identity | GrantKind::Passkey) => {
                Ok(admitted(sign_in::again(database, grant).await?))
            }
            Task::Use(usage, grant) => use_grant(database, *usage, grant, request).await,
            Task::Probe | Task::List => Ok(execute(database, request, &Session::admin()).await?.data),
            Task::UseRecent(..) => unreachable!("the client has chosen a grant"),
        }
    };
    match timeout(TASK_TIME_MAX, answer).await.unwrap_or_else(|elapsed| Err(TaskError::unknown(elapsed))) {
        Ok(data) => Reply { data, errors: Vec::new(), version: None },
        Err(TaskError(code, message)) => Reply { data: Value::Null, errors: vec![(code, message)], version: None },
    }
}

fn admitted(user: Option<GlobalId>) -> Value {
    json!(user.map(|user| user.to_string()))
}

async fn use_grant(database: &Database, usage: Usage, grant: &Grant, mut request: Request) -> Result<Value, TaskError> {
    request.idempotency_key.take_if(|_| matches!(usage, Usage::Write | Usage::SignIn));
    request.at_least = (usage == Usage::ReadAtLeast).then_some(Version(1));
    match execute(database, request, &session(grant)).await {
        Err(TaskError(code, _)) if DENIALS.contains(&code.as_str()) => Ok(Value::Null),
        reply => Ok(reply?.data),
    }
}

async fn follow(database: &Database, grant: &Grant, request: Request) -> Result<Value, TaskError> {
    let is_denial = |end: &Response| matches!(reply(end), Err(TaskError(code, _)) if DENIALS.contains(&code.as_str()));
    let mut subscription = match database.subscribe(request, &session(grant)).await {
        Ok(subscription) => subscription,
        Err(refusal) if is_denial(&refusal) => return Ok(Value::Null),
        Err(refusal) => return reply(&refusal).map(|_| unreachable!("a refusal has an error")),
    };
    let (until, mut versions) = (now() + FOLLOW_TIME, Vec::new());
    let denied = loop {
        match timeout(until.saturating_duration_since(now()), subscription.next()).await {
            Ok(Ok(message)) => versions.push(message.version.0),
            Ok(Err(end)) => break is_denial(&end.response),
            Err(_) => break false,
        }
    };
    Ok(json!({ "versions": versions, "denied": denied }))
}

async fn issue(database: &Database, kind: GrantKind) -> Result<Grant, TaskError> {
    let name = format!("g{:x}", database.node().runtime().random());
    let (name, (token, proof)) = if matches!(kind, GrantKind::Key | GrantKind::Rule) {
        ignore(create_key(database, Scope::Cluster, "root", "admin").await, Code::UniqueViolation)?;
        let role = if kind == GrantKind::Rule { &name } else { "member" };
        let token = create_key(database, Scope::Database, &name, role).await?;
        (name, (token, None))
    } else {
        let address = format!("{name}@example.com");
        let entered = sign_in::first(database, kind, &address).await?;
        (address, entered)
    };
    if kind == GrantKind::Rule {
        edit_schema(database, "role: [", &format!("role: [\"{name}\", ")).await?;
    }
    Ok(Grant { kind, name, token: token.expose().to_owned(), proof: proof.map(|proof| proof.expose().to_owned()) })
}

/// Revokes a grant, unless it is revoked already. Returns the revocation's version, or a later one.
async fn revoke(database: &Database, grant: &Grant) -> Result<Version, TaskError> {
    let (admin, name) = (Session::admin(), &grant.name);
    let user = format!("where: {{ name: {{ eq: \"{name}\" }} }}");
    match grant.kind {
        GrantKind::Key => ignore(Keys::of(database).revoke(&admin, Scope::Database, name).await, Code::NotFound)?,
        GrantKind::Session | GrantKind::Code => {
            ignore(Accounts::of(database).sign_out(&session(grant)).await, Code::Unauthenticated)?
        }
        GrantKind::Block | GrantKind::Passkey => ignore(Users::of(database).block(&admin, name).await, Code::NotFound)?,
        GrantKind::User | GrantKind::Identity => return mutate(database, &format!("deleteUsers({user})")).await,
        GrantKind::Role => return mutate(database, &format!("updateUsers({user}, data: {{ role: null }})")).await,
        GrantKind::Rule => edit_schema(database, &format!("\"{name}\", "), "").await?,
    }
    // The snapshot's own version would hide a write that commits right after the revocation.
    let cell = if grant.kind == GrantKind::Rule { database.id() } else { revocation_marker(database) };
    let transaction =
        database.node().begin(Consistency::Strong, now() + TASK_TIME_MAX).await.map_err(TransactionError::from)?;
    Ok(transaction.peek_catalog_version(cell))
}

/// The cell whose version is that of the database's latest revocation.
pub(super) fn revocation_marker(database: &Database) -> DatabaseId {
    DatabaseId(database.id().0 + REVOCATION_MARKER)
}

async fn create_key(database: &Database, scope: Scope, name: &str, role: &str) -> Result<Secret, TransactionError> {
    let new = NewKey { name: name.into(), roles: [role.into()].into(), expiry: Expiry::Default };
    Ok(Keys::of(database).create(&Session::admin(), scope, new).await?.token)
}

/// Replaces a piece of the schema's text.
async fn edit_schema(database: &Database, from: &str, to: &str) -> Result<(), TaskError> {
    schema_edit::edit(database, Breaking::Forced, &|sdl| sdl.replace(from, to)).await.map_err(TaskError::unknown)
}

async fn mutate(database: &Database, field: &str) -> Result<Version, TaskError> {
    let request = Request { query: format!("mutation {{ {field} {{ affectedCount }} }}"), ..Request::default() };
    Ok(Version(execute(database, request, &Session::admin()).await?.version.expect("a mutation has a version")))
}

async fn execute(database: &Database, request: Request, session: &Session) -> Result<Reply, TaskError> {
    reply(&database.execute(request.into(), session).await)
}

fn reply(response: &Response) -> Result<Reply, TaskError> {
    let mut reply =
        Reply::parse(&response.body, response.version.map(|version| version.0)).expect("a response is JSON");
    reply.errors.pop().map_or(Ok(reply), |(code, message)| Err(TaskError(code, message)))
}

fn session(grant: &Grant) -> Session {
    Session::token(Token::parse(&grant.token).expect("a node issued the token"))
}

/// Ignores the error that means that an earlier call has already done the work.
fn ignore<T>(result: Result<T, TransactionError>, code: Code) -> Result<(), TransactionError> {
    match result {
        Err(TransactionError::Failed(failure)) if failure.code == code => Ok(()),
        result => result.map(drop),
    }
}
