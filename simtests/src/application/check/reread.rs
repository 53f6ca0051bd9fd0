//! Reads what a mutation has exported at other versions, as an admin, from the record that it came from.

use super::entries::{bound, variables_of};
use super::past::{Answer, Past};
use crate::application::file::{Export, ExportedField};
use crate::application::run::Log;
use crate::check::Violation;
use serde_json::{Value, json};
use vivarium_schema::catalog::Collection;
use vivarium_schema::{GlobalId, Request, Session};

/// A query for one field of one record.
pub(super) struct Reread {
    request: Request,
    /// The export, with its path in the answer of that query.
    export: Export,
}

impl Reread {
    /// `None` if the step did not succeed, or its record is not known.
    pub(super) async fn of(
        past: &Past<'_>,
        log: &Log,
        step: usize,
        export: &Export,
    ) -> Result<Option<Reread>, Violation> {
        let field = ExportedField::of(&log.workload.catalog, &log.declared(step).operation, export);
        let (Some(field), Some((call, version))) = (field, log.steps[step].answers().last()) else { return Ok(None) };
        let id = if let Some(path) = &field.id_path {
            Some(path.iter().fold(&call.data, |value, key| &value[*key]).clone())
        } else if let Some(by) = field.by {
            let key = bound(by, &variables_of(&log.declared(step).operation, &call.request));
            find(past, field.collection, &key, version).await?
        } else {
            only_written(past, field.collection, version).await?
        };
        let Some(id) = id else { return Ok(None) };
        let mut reread =
            Reread { request: query(field.collection, &json!({ "id": id }), &field.fields), export: export.clone() };
        reread.export.path = ["record"].iter().chain(&field.fields).map(|name| (*name).to_owned()).collect();
        // A function may return another record than it wrote, and a trigger may have changed the value at once.
        let is_right = reread.at(past, version).await? == Some(export.read(&call.data));
        Ok(is_right.then_some(reread))
    }

    pub(super) async fn at(&self, past: &Past<'_>, version: u64) -> Result<Option<Value>, Violation> {
        Ok(match past.answer(version, &self.request, &Session::admin()).await? {
            Answer::Data(data) => Some(self.export.read(&data)),
            Answer::Refused { .. } | Answer::Unknown => None,
        })
    }
}

/// The id of the record that has a key after a commit, or had it before.
async fn find(past: &Past<'_>, collection: &Collection, key: &Value, version: u64) -> Result<Option<Value>, Violation> {
    let request = query(collection, key, &["id"]);
    for version in [version, version - 1] {
        if let Answer::Data(data) = past.answer(version, &request, &Session::admin()).await?
            && !data["record"].is_null()
        {
            return Ok(Some(data["record"]["id"].clone()));
        }
    }
    Ok(None)
}

async fn only_written(past: &Past<'_>, collection: &Collection, version: u64) -> Result<Option<Value>, Violation> {
    Ok(match past.written(collection, version).await?[..] {
        [document] => Some(GlobalId { collection: collection.id, document }.to_string().into()),
        _ => None,
    })
}

fn query(collection: &Collection, key: &Value, fields: &[&str]) -> Request {
    let selection = fields.iter().rfold(String::new(), |inner, field| format!("{{ {field} {inner} }}"));
    let query =
        format!("query ($key: {}!) {{ record: {}(by: $key) {selection} }}", collection.key_type(), collection.singular);
    Request { query, variables: Some(json!({ "key": key }).to_string()), ..Request::default() }
}
