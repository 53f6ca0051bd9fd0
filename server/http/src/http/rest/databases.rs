//! `/db`: lists, creates and drops the databases of the cluster.

use super::answer::Answer;
use super::request::parse_object;
use super::{Command, created};
use crate::auth::Caller;
use crate::http::context::RequestContext;
use crate::http::response::HttpError;
use poem::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use vivarium_schema::Code;
use vivarium_schema::database::{DatabaseInfo, Quotas};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewDatabase {
    name: String,
}

/// Runs a command of a cluster admin.
pub async fn handle(context: &RequestContext<'_>, caller: &Caller, command: Command) -> Result<Answer, HttpError> {
    let (databases, session) = (context.service.state().databases(), &caller.session);
    let live =
        async || databases.list(session).await.map(|all| all.into_iter().filter(|info| info.dropped_at.is_none()));
    Ok(match command {
        Command::List => {
            let nodes: Vec<Value> = live().await?.map(|info| describe(&info)).collect();
            Answer::new(StatusCode::OK, json!({ "nodes": nodes }).to_string())
        }
        Command::Get(name) => {
            let missing = || HttpError::of(Code::NotFound, format!("There is no database named {name}."));
            let info = live().await?.find(|info| info.name == name).ok_or_else(missing)?;
            Answer::new(StatusCode::OK, describe(&info).to_string())
        }
        Command::Create(body) => {
            let NewDatabase { name } = parse_object(&body)?;
            created(&context.public_path("/db"), &describe(&databases.create(session, &name, Quotas::default()).await?))
        }
        Command::Delete(name) => {
            databases.drop_database(session, &name).await?;
            Answer::new(StatusCode::NO_CONTENT, "")
        }
    })
}

fn describe(info: &DatabaseInfo) -> Value {
    json!({ "name": info.name })
}
