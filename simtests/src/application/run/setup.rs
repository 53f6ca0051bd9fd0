//! What precedes the faults: the schema, the records of a seed, `@setup`, the users, and a first look at the invariants.

use super::{Run, data_of, outcome_of, seed};
use crate::application::check;
use crate::application::file::{Caller, Error, GENERATED, Operation, Users, Variables};
use crate::application::module::locate;
use crate::application::record::{INPUT, Outcome};
use crate::application::values::Holder;
use crate::check::Violation;
use crate::node::NodeHandle;
use crate::rng::Rng;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use vivarium_schema::database::{self, ApplyOptions};
use vivarium_schema::sdl::SchemaError;
use vivarium_schema::{Database, OperationKind, Request, Session};

/// The users that a caller gets if the setup made none.
const USERS: usize = 3;
/// The callers of a role with claims and without users: more than there are tenants, so that some share one.
const CALLERS_WITHOUT_RECORD: usize = 4;
/// There are no faults yet, but `buggify` sites lose some answers.
pub(super) const RETRIES_MAX: usize = 10;

impl Run {
    /// Prepares the database of a cluster that has only this node so far.
    ///
    /// # Errors
    /// A setup that fails, or an invariant that does not hold after it.
    pub async fn set_up(&self, handle: &NodeHandle) -> Result<(), Violation> {
        let run = self.clone();
        let done = handle.run(|databases| async move { run.prepare(databases.main()).await }).await;
        done.ok_or_else(|| Violation::new("liveness", "down", "the node went down during the setup"))?
    }

    async fn prepare(&self, database: &Database) -> Result<(), Violation> {
        let functions = self.log().module.as_ref().map(|module| module.source.clone());
        let applied =
            database.apply_schema(&self.workload.schema, ApplyOptions { functions, ..ApplyOptions::default() });
        applied.await.map_err(|error| Violation::new(INPUT, "schema", self.refusal(&error)))?;
        seed::import(database, &self.workload.catalog, &self.workload.records).await?;
        let rng = &mut Rng::stream(self.seed, "setup");
        for setup in &self.workload.setup {
            for _ in 0..setup.times {
                match self.create(database, &setup.operation, rng).await {
                    Err(refusal) if is_refused_guess(&setup.operation, &refusal) => {
                        self.note(&refusal, "It is left out.");
                        break;
                    }
                    created => created?,
                }
            }
        }
        // First, because a user may have to refer to a record of the setup.
        for survey in &self.workload.surveys {
            self.execute(database, survey, rng).await?;
        }
        let mut records = BTreeMap::new();
        for users in &self.workload.users {
            let mut listed = self.execute(database, &users.list, rng).await?;
            if Users::ids(&listed).is_empty() {
                for _ in 0..USERS {
                    self.create(database, &users.create, rng).await?;
                }
                listed = self.execute(database, &users.list, rng).await?;
            }
            let ids = Users::ids(&listed);
            if ids.is_empty() {
                let message = format!("No user has the role \"{}\": create some with @setup.", users.caller);
                return Err(input(&users.list, &message));
            }
            self.log().users.insert(users.caller.clone(), ids);
            records.insert(users.caller.clone(), listed["users"]["nodes"].as_array().cloned().unwrap_or_default());
        }
        self.draw_claims(records);
        let version = check::newest_version(database).await?;
        self.log().first_version = version;
        let log = self.log().clone();
        check::first_state(database, &log).await
    }

    /// Gives claims to each of these users, and to some callers of each other role that has a JWT.
    fn draw_claims(&self, mut records: BTreeMap<Caller, Vec<Value>>) {
        let callers =
            BTreeSet::from_iter(self.workload.operations().filter(|it| it.claims.is_some()).map(|it| &it.caller));
        let mut earlier = 0;
        for &caller in &callers {
            let records = records.remove(caller).unwrap_or_else(|| vec![Value::Null; CALLERS_WITHOUT_RECORD]);
            let draw = |(of_role, record): (usize, &Value)| {
                self.values().claims(&self.workload.claims, Holder { of_role, of_run: earlier + of_role }, record)
            };
            let claims = records.iter().enumerate().map(draw).collect();
            self.log().claims.insert(caller.clone(), claims);
            earlier += records.len();
        }

        for caller in callers.into_iter().filter(|caller| caller.is_user()) {
            let users = self.log().users[caller].len();
            let draw = |nth: usize| {
                let holder = Holder { of_role: users + nth, of_run: earlier + nth };
                self.values().claims(&self.workload.claims, holder, &Value::Null)
            };
            let claims = (0..check::LATER_USERS_MAX).map(draw).collect();
            self.log().spare_claims.insert(caller.clone(), claims);
            earlier += check::LATER_USERS_MAX;
        }
    }

    /// Runs a mutation of the setup. A generated one cannot know what triggers demand, so it may do without them.
    async fn create(&self, database: &Database, operation: &Operation, rng: &mut Rng) -> Result<(), Violation> {
        let Err(refusal) = self.execute(database, operation, rng).await else { return Ok(()) };
        if !is_refused_guess(operation, &refusal) || self.workload.catalog.logic.triggers.is_empty() {
            return Err(refusal);
        }

        // A generated mutation has no brace before its selections.
        let text = operation.text.replacen('{', "@withoutTriggers {", 1);
        if self.execute(database, &Operation { text, ..operation.clone() }, rng).await.is_err() {
            return Err(refusal);
        }
        self.note(&refusal, "It runs with @withoutTriggers instead.");
        Ok(())
    }

    /// Keeps the first refusal of each generated setup, with what is done about it.
    fn note(&self, refusal: &Violation, remedy: &str) {
        let note = format!("{}. {remedy}", refusal.detail.trim_end_matches('.'));
        self.log().setup_notes.entry(refusal.class.clone()).or_insert(note);
    }

    /// The schema was checked with the files, so its errors now are about the module.
    fn refusal(&self, error: &database::Error) -> String {
        let (database::Error::Schema(errors), Some(module)) = (error, &self.plan.functions) else {
            return format!("The schema was rejected: {error}");
        };
        let line = |error: &SchemaError| match error.rule {
            SchemaError::MODULE => format!("{}: {}", locate(module, error.line, error.column), error.message),
            _ => format!("{}:1:1: {}", module.name, error.message),
        };
        errors.iter().map(line).collect::<Vec<_>>().join("\n")
    }

    /// Runs an operation as an admin, and returns its data.
    async fn execute(&self, database: &Database, operation: &Operation, rng: &mut Rng) -> Result<Value, Violation> {
        let mut scope = Variables::new();
        let variables = self.values().bind(operation, &mut scope, rng);
        let variables = variables
            .ok_or_else(|| input(operation, "A variable of this setup has no value, or no unique one is left."))?;
        let variables = Value::Object(variables).to_string();
        let mut request = Request { query: operation.text.clone(), ..Request::default() };
        request.variables = Some(variables.clone());
        if operation.kind == OperationKind::Mutation {
            request.idempotency_key = Some(format!("setup-{}", self.log().setup.len()));
            request.witness = Some(Arc::default());
        }
        let request = Arc::new(request);
        self.log().setup.extend(request.witness.as_ref().map(|_| request.clone()));
        let (mut outcome, mut body) = outcome_of(&database.execute(request.clone(), &Session::admin()).await);
        for _ in 0..RETRIES_MAX {
            if matches!(outcome, Outcome::Unknown { .. }) {
                (outcome, body) = outcome_of(&database.execute(request.clone(), &Session::admin()).await);
            }
        }
        let reason = match outcome {
            Outcome::Refused { code, message } => format!("{code}: {message}"),
            Outcome::Unknown { reason } => return Err(Violation::new("liveness", "no-answer", reason)),
            Outcome::Succeeded { .. } | Outcome::Skipped => {
                self.values().learn(operation, &scope, &body);
                return Ok(data_of(body));
            }
        };
        let with = if scope.is_empty() { String::new() } else { format!(" with {variables}") };
        let mut users = self.workload.users.iter();
        Err(match users.find(|users| std::ptr::eq(&users.create, operation)) {
            Some(Users { caller, .. }) => {
                let message = format!("No {caller} can be created{with}: {reason} Create some users with @setup.");
                input(operation, &message)
            }
            None => input(operation, &format!("The setup {} fails{with}: {reason}", operation.name)),
        })
    }
}

/// Whether the database has refused an operation that the user has not written.
fn is_refused_guess(operation: &Operation, violation: &Violation) -> bool {
    operation.position.file == GENERATED && violation.checker == INPUT
}

/// Bad input at an operation.
pub fn input(operation: &Operation, message: &str) -> Violation {
    Violation::new(INPUT, &operation.name, Error::new(&operation.position, message).to_string())
}
