//! `/db`: lists, creates and drops the databases of the cluster.

use super::answer::Answer;
use super::parameters::{Parameters, invalid};
use super::request::parse_object;
use super::{Command, created};
use crate::auth::Caller;
use crate::http::context::RequestContext;
use crate::http::response::HttpError;
use poem::Request;
use poem::http::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use vivarium_schema::database::{DatabaseInfo, Quotas};
use vivarium_schema::{Code, DatabasePage, DatabaseSelection};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewDatabase {
    name: String,
}

/// Runs a command of a cluster admin.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &Request,
    command: Command,
) -> Result<Answer, HttpError> {
    let (databases, session) = (context.service.state().databases(), &caller.session);
    Ok(match command {
        Command::List => {
            let parameters = Parameters::parse(request.uri().query().unwrap_or_default())?;
            let first = parameters.get("first").map(page_size).transpose()?;
            let after = parameters.get("after");
            let selection =
                DatabaseSelection { matching: "*", is_live: Some(true), after, first: first.unwrap_or(usize::MAX) };
            let page = databases.page(session, selection).await?;
            let mut body = json!({ "nodes": Vec::from_iter(page.databases.iter().map(describe)) });
            if first.is_some() {
                body["pageInfo"] = json!({ "hasNextPage": page.next.is_some(), "endCursor": page.next });
            }
            Answer::new(StatusCode::OK, body.to_string())
        }
        Command::Get(name) => {
            let missing = || HttpError::of(Code::NotFound, format!("There is no database named {name}."));
            let info =
                databases.named(session, &name).await?.into_iter().find(DatabaseInfo::is_live).ok_or_else(missing)?;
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

fn page_size(text: &str) -> Result<usize, HttpError> {
    let size = text.parse().ok().filter(|size| (1..=DatabasePage::SIZE_MAX).contains(size));
    size.ok_or_else(|| invalid("first", &format!("must be a number from 1 to {}.", DatabasePage::SIZE_MAX)))
}

fn describe(info: &DatabaseInfo) -> Value {
    json!({ "name": info.name })
}
