//! The past of buckets where there is no replay: the entries that the commits' own arguments leave.
//!
//! No entry expires here. That is enough to tell what a write changed, but not to judge an answer or an invariant.

use super::past::{Answer, Commit, Past, unreadable};
use crate::application::file::{Operation, Selected, VARIABLE_MARK};
use crate::application::run::Log;
use crate::check::Violation;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use vivarium_schema::{Request, Session, TransactionError, kv};

/// The root fields that read a bucket.
pub(super) const READS: [&str; 2] = ["kv", "kvs"];

/// The values of one key with the versions that wrote them, the oldest first. `None` is a deletion.
type Writes = Vec<(u64, Option<Value>)>;

/// All writes to buckets.
#[derive(Default)]
pub(super) struct Entries {
    /// By bucket and key.
    writes: BTreeMap<String, BTreeMap<String, Writes>>,
    /// The versions of the commits that added something to an entry.
    pub(super) increments: Vec<u64>,
    /// Whether a session may read a key, as far as that was asked.
    readable: Mutex<BTreeMap<String, bool>>,
}

/// The arguments of a root field, with the values of a request.
struct Arguments(Map<String, Value>);

impl Entries {
    pub(super) fn new(log: &Log, commits: &[Commit]) -> Entries {
        let mut entries = Entries::default();
        for commit in commits {
            let mut setup = log.workload.setup.iter().map(|setup| &setup.operation);
            let declared = commit.step.map(|step| &log.declared(step).operation);
            let Some(operation) = declared.or_else(|| setup.find(|it| it.text == commit.request.query)) else {
                continue;
            };
            for root in operation.selected.iter().filter(|root| root.field.ends_with("Kv")) {
                // A field that was skipped is not in the answer.
                if let Some(Answer::Data(data)) = commit.witnessed().map(|witnessed| Answer::of(&witnessed.response))
                    && let Some(answer) = data.get(&root.key)
                {
                    entries.write(commit.version, root, &Arguments::of(operation, root, &commit.request), answer);
                }
            }
        }
        entries
    }

    fn write(&mut self, version: u64, root: &Selected, arguments: &Arguments, answer: &Value) {
        let (Some(bucket), Some(key)) = (arguments.text("bucket"), arguments.text("key")) else { return };
        let writes = self.writes.entry(bucket.to_owned()).or_default().entry(key.to_owned()).or_default();
        let value = match root.field.as_str() {
            "putKv" => arguments.0.get("value").cloned(),
            "incrementKv" => {
                let by = arguments.integer("by").unwrap_or(1);
                self.increments.extend((by != 0).then_some(version));
                let count = writes.last().and_then(|(_, value)| value.as_ref()?.as_i64()).unwrap_or(0);
                // The answer knows whether the entry had expired.
                let answered =
                    below(root, "entry").and_then(|entry| answer[&entry.key].get(&below(entry, "value")?.key));
                Some(answered.cloned().unwrap_or_else(|| count.saturating_add(by).into()))
            }
            _ => None,
        };
        writes.push((version, value));
    }

    /// What a query that reads buckets answers at a version. Its other fields are read from the database's past.
    pub(super) async fn answer(
        &self,
        past: &Past<'_>,
        version: u64,
        (operation, request, session): (&Operation, &Request, &Session),
    ) -> Result<Answer, Violation> {
        let roots: Vec<&Selected> = operation.selected.iter().filter(|it| READS.contains(&it.field.as_str())).collect();
        let mut data = Map::new();
        if roots.len() < operation.selected.len() {
            let rest = Request { query: operation.skipping(&READS), ..request.clone() };
            match past.answer(version, &rest, session).await? {
                Answer::Data(Value::Object(fields)) => data = fields,
                other => return Ok(other),
            }
        }
        for root in roots {
            let arguments = Arguments::of(operation, root, request);
            let Some(bucket) = arguments.text("bucket") else { return Ok(Answer::Unknown) };
            let value = match arguments.text("key") {
                Some(key) => self.entry(version, (bucket, key), root).unwrap_or_default(),
                None => self.page(past, version, (root, bucket, &arguments), session).await?,
            };
            data.insert(root.key.clone(), value);
        }
        Ok(Answer::Data(Value::Object(data)))
    }

    /// The selected fields of an entry, if there is one.
    fn entry(&self, version: u64, (bucket, key): (&str, &str), selected: &Selected) -> Option<Value> {
        let (written, value) = self.writes.get(bucket)?.get(key)?.iter().rfind(|(written, _)| *written <= version)?;
        let value = value.as_ref()?;
        Some(object(selected, |field| match field.field.as_str() {
            "key" => key.into(),
            "value" => value.clone(),
            "version" => written.to_string().into(),
            _ => Value::Null,
        }))
    }

    async fn page(
        &self,
        past: &Past<'_>,
        version: u64,
        (root, bucket, arguments): (&Selected, &str, &Arguments),
        session: &Session,
    ) -> Result<Value, Violation> {
        let (prefix, after) = (arguments.text("prefix").unwrap_or(""), arguments.text("after").unwrap_or(""));
        let default =
            if root.below.iter().any(|field| field.field == "hasMore") { kv::PAGE_DEFAULT } else { kv::PAGE_MAX };
        let size = arguments.integer("first").and_then(|first| usize::try_from(first).ok()).unwrap_or(default);
        let mut keys = Vec::new();
        for key in self.writes.get(bucket).into_iter().flat_map(BTreeMap::keys) {
            let is_listed = key.starts_with(prefix) && key.as_str() > after && keys.len() <= size;
            if is_listed
                && self.entry(version, (bucket, key), root).is_some()
                && self.is_readable(past, (bucket, key), session).await?
            {
                keys.push(key);
            }
        }
        Ok(object(root, |field| match field.field.as_str() {
            "entries" => keys.iter().take(size).filter_map(|key| self.entry(version, (bucket, key), field)).collect(),
            _ => (keys.len() > size).into(),
        }))
    }

    /// A page leaves out the keys that the rules hide. Those of the end of the run stand in for earlier ones.
    async fn is_readable(
        &self,
        past: &Past<'_>,
        (bucket, key): (&str, &str),
        session: &Session,
    ) -> Result<bool, Violation> {
        let name = format!("{bucket} {key:?} {session:?}");
        let known = self.readable.lock().unwrap_or_else(PoisonError::into_inner).get(&name).copied();
        if let Some(known) = known {
            return Ok(known);
        }
        let operation = kv::Operation::Get { key: key.to_owned() };
        let request = kv::Request { bucket: bucket.to_owned(), operation, idempotency_key: None, timeout: None };
        let is_readable = match past.database.kv(&request, session).await {
            Ok(_) => true,
            Err(TransactionError::Failed(_)) => false,
            Err(error) => return Err(unreadable(error)),
        };
        self.readable.lock().unwrap_or_else(PoisonError::into_inner).insert(name, is_readable);
        Ok(is_readable)
    }
}

impl Arguments {
    fn of(operation: &Operation, root: &Selected, request: &Request) -> Arguments {
        let variables = variables_of(operation, request);
        Arguments(root.arguments.iter().map(|it| (it.name.clone(), bound(&it.value, &variables))).collect())
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }

    /// A 64-bit integer may be sent as text.
    fn integer(&self, name: &str) -> Option<i64> {
        self.0.get(name)?.as_i64().or_else(|| self.text(name)?.parse().ok())
    }
}

/// The variables of a request, with the defaults of those that it leaves out.
pub(super) fn variables_of(operation: &Operation, request: &Request) -> Map<String, Value> {
    let sent = request.variables.as_deref().and_then(|text| serde_json::from_str(text).ok());
    let mut variables: Map<String, Value> = sent.unwrap_or_default();
    for variable in &operation.variables {
        variables.entry(variable.name.clone()).or_insert_with(|| variable.default.clone().unwrap_or_default());
    }
    variables
}

/// An argument's value with those of its variables.
pub(super) fn bound(template: &Value, variables: &Map<String, Value>) -> Value {
    match template {
        Value::Array(items) => items.iter().map(|item| bound(item, variables)).collect(),
        Value::Object(members) => match members.get(VARIABLE_MARK).and_then(Value::as_str) {
            Some(name) => variables.get(name).cloned().unwrap_or_default(),
            None => members.iter().map(|(name, member)| (name.clone(), bound(member, variables))).collect(),
        },
        literal => literal.clone(),
    }
}

fn below<'s>(parent: &'s Selected, field: &str) -> Option<&'s Selected> {
    parent.below.iter().find(|each| each.field == field)
}

fn object(selected: &Selected, value: impl Fn(&Selected) -> Value) -> Value {
    let value = |field: &Selected| if field.field == "__typename" { selected.of.as_str().into() } else { value(field) };
    selected.below.iter().map(|field| (field.key.clone(), value(field))).collect()
}
