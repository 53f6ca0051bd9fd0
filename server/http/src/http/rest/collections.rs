//! `/collections`: lists, adds and removes collections by editing the database's SDL.
//!
//! Invariant: an edit is applied only to the schema version that it was based on.

use super::answer::Answer;
use super::request::parse_object;
use super::{Command, created, input};
use crate::auth::Caller;
use crate::http::context::RequestContext;
use crate::http::response::HttpError;
use crate::sentence;
use poem::Request;
use poem::http::StatusCode;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use vivarium_consensus::Consistency;
use vivarium_schema::catalog::Collection;
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::sdl::edit::{self, NewCollection};
use vivarium_schema::sdl::{Exemption, editable_text};
use vivarium_schema::{Catalog, Code, Database, TransactionError};

/// Each failed attempt means that a concurrent schema change was applied.
const ATTEMPTS_MAX: usize = 32;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    name: String,
    plural: Option<String>,
    fields: Option<Map<String, Value>>,
    directives: Option<String>,
}

/// Edits the schema of one database on behalf of an admin.
struct Editor<'a> {
    database: &'a Database,
    caller: &'a Caller,
}

/// The edited SDL.
struct Edit {
    sdl: String,
    /// The type that is intentionally removed.
    removed: Option<String>,
}

/// Runs a command of an admin.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &Request,
    command: Command,
) -> Result<Answer, HttpError> {
    let editor = Editor { database: context.service.database(caller)?, caller };
    // Deleting the records of a collection can outlast the connection's request timeout.
    let exemptions = context.service.exemptions();
    let _exemption = request.remote_addr().as_socket_addr().map(|client| exemptions.begin(*client));
    Ok(match command {
        Command::List => {
            let catalog = editor.catalog().await?;
            let fields = edit::declared_fields(&catalog.sdl);
            let nodes: Vec<Value> = catalog.collections.iter().map(|each| describe(each, &fields)).collect();
            Answer::new(StatusCode::OK, json!({ "nodes": nodes }).to_string())
        }
        Command::Get(name) => Answer::new(StatusCode::OK, editor.describe(&name).await?.to_string()),
        Command::Create(body) => {
            let new = new_collection(parse_object(&body)?)?;
            editor.apply(|catalog| add(catalog, &new)).await?;
            let base = context.public_path(context.route.split(request.uri().path()).0);
            created(&base, &editor.describe(&new.type_name()).await?)
        }
        Command::Delete(name) => {
            editor.apply(|catalog| remove(catalog, &name)).await?;
            Answer::new(StatusCode::NO_CONTENT, "")
        }
    })
}

impl Editor<'_> {
    async fn catalog(&self) -> Result<Arc<Catalog>, HttpError> {
        Ok(self.database.catalog_for(&self.caller.session, Consistency::Strong).await?)
    }

    async fn describe(&self, name: &str) -> Result<Value, HttpError> {
        let catalog = self.catalog().await?;
        Ok(describe(find(&catalog, name)?, &edit::declared_fields(&catalog.sdl)))
    }

    async fn apply(&self, edit: impl Fn(&Catalog) -> Result<Edit, HttpError>) -> Result<(), HttpError> {
        for _ in 0..ATTEMPTS_MAX {
            let catalog = self.catalog().await?;
            let Edit { sdl, removed } = edit(&catalog)?;
            let options = ApplyOptions {
                accept: Vec::from_iter(removed.clone()),
                expected_version: Some(catalog.version),
                exemption: Exemption::Inherited,
                actor: self.caller.principal.name.clone(),
                ..ApplyOptions::default()
            };
            match self.database.apply_schema(&sdl, options).await {
                Ok(_) => return Ok(()),
                Err(Error::VersionMismatch { .. }) => {}
                Err(error) => return Err(refusal(error, removed)),
            }
        }
        Err(HttpError::of(
            Code::TransactionConflict,
            "The schema kept changing concurrently. Nothing was changed: try again.",
        ))
    }
}

fn new_collection(body: Body) -> Result<NewCollection, HttpError> {
    let field = |(name, text): (String, Value)| match text {
        Value::String(text) => Ok((name, text)),
        _ => Err(input::invalid("fields", format!("The field {name} needs its type as a string, such as \"Int!\"."))),
    };
    let fields = match body.fields {
        Some(fields) => fields.into_iter().map(field).collect::<Result<_, _>>()?,
        None => vec![("data".to_owned(), "JSON".to_owned())],
    };
    Ok(NewCollection { name: body.name, plural: body.plural, fields, directives: body.directives.unwrap_or_default() })
}

fn add(catalog: &Catalog, new: &NewCollection) -> Result<Edit, HttpError> {
    let definition = new.definition()?;
    let names = [&new.type_name(), &new.name].into_iter().chain(&new.plural).cloned().collect::<Vec<_>>();
    if let Some(taken) = names.iter().find_map(|name| find(catalog, name).ok()) {
        let message = format!("The collection {} already exists at /rest/{}.", taken.name, taken.plural);
        return Err(HttpError::of(Code::UniqueViolation, message));
    }
    let sdl = match editable_text(catalog).trim_end() {
        "" => definition,
        declared => format!("{declared}\n\n{definition}"),
    };
    Ok(Edit { sdl, removed: None })
}

fn remove(catalog: &Catalog, name: &str) -> Result<Edit, HttpError> {
    let name = &find(catalog, name)?.name;
    let sdl = edit::without_type(&editable_text(catalog), name).ok_or_else(|| {
        HttpError::of(Code::PreconditionFailed, "The schema is being changed. Try again when the change is complete.")
    })?;
    Ok(Edit { sdl, removed: Some(name.clone()) })
}

fn find<'a>(catalog: &'a Catalog, name: &str) -> Result<&'a Collection, HttpError> {
    let found = catalog.collection_named(name).or_else(|| catalog.collections.iter().find(|each| each.plural == name));
    found.ok_or_else(|| HttpError::of(Code::NotFound, format!("There is no collection {name}.")))
}

fn describe(collection: &Collection, declared: &BTreeMap<String, Vec<(String, String)>>) -> Value {
    let fields = declared.get(&collection.name).into_iter().flatten();
    let fields: Map<String, Value> = fields.map(|(name, text)| (name.clone(), json!(text))).collect();
    json!({ "name": collection.name, "plural": collection.plural, "fields": fields })
}

fn refusal(error: Error, removed: Option<String>) -> HttpError {
    match error {
        Error::Consensus(error) => TransactionError::Consensus(error).into(),
        Error::Schema(errors) => {
            let reasons = Vec::from_iter(errors.into_iter().map(|error| error.message)).join(" ");
            match removed {
                Some(name) => {
                    let message = format!("The rest of the schema needs {name}. Without it: {reasons}");
                    HttpError::of(Code::ReferenceViolation, message)
                }
                None => HttpError::bad_request(reasons),
            }
        }
        other => HttpError::of(Code::PreconditionFailed, sentence(&other.to_string())),
    }
}
