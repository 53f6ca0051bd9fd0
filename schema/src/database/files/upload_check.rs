//! Validates the operation of a multipart request for its caller, before its files are read.

use crate::database::request::begin::begin;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::request::{mutate, response};
use crate::{ApiError, Code, Database, PathItem, Request, Response, Session};
use vivarium_storage::runtime::BoxFuture;

impl Database {
    /// The refusal of a request whose variables have a placeholder at each of `places`, if it has earned one already.
    /// Each place must have the type `Upload`: any other would drop the bytes.
    pub fn check_upload<'f>(
        &'f self,
        request: &'f Request,
        session: &'f Session,
        places: &'f [Vec<PathItem>],
    ) -> BoxFuture<'f, Option<Response>> {
        Box::pin(async move {
            let ready = match begin(self, request, session, self.default_deadline()).await {
                Ok((ready, _)) => ready,
                // It may have committed under an earlier schema, which only the digests of its files can tell.
                Err(_) if self.may_be_repeated(request, session).await => return None,
                Err(refused) => return Some(refused),
            };
            let message = match places.iter().find(|place| !takes_upload(&ready, place)) {
                _ if !ready.plan.mutation => "Only a mutation can have files: send this operation as JSON.".to_owned(),
                Some(place) => format!(
                    "A file is mapped to the variable at {}, whose type is not Upload.",
                    serde_json::json!(place)
                ),
                None => return None,
            };
            Some(response::refused(request, ready.plan.mutation, vec![ApiError::new(Code::BadUserInput, message)]))
        })
    }

    async fn may_be_repeated(&self, request: &Request, session: &Session) -> bool {
        let Some(text) = &request.idempotency_key else { return false };
        let deadline = self.default_deadline();
        let Ok(caller) = self.authorize_newest(session, deadline).await.map(|(caller, _)| caller) else { return false };
        let Ok(key) = mutate::scoped(self, &caller, text) else { return false };
        !matches!(self.node().outcome(&key, deadline).await, Ok(None))
    }
}

fn takes_upload(ready: &PreparedOperation, place: &[PathItem]) -> bool {
    let schema = &ready.caller.api.generated().schema;
    let mut names = place.iter().filter_map(|item| match item {
        PathItem::Name(name) => Some(name.as_str()),
        PathItem::Index(_) => None,
    });
    let first = names.next();
    let variable = ready.prepared.operation.variables.iter().find(|each| Some(each.name.as_str()) == first);
    let Some(variable) = variable else { return false };
    let found = names.try_fold(variable.ty.inner_named_type(), |outer, name| {
        Some(schema.get_input_object(outer.as_str())?.fields.get(name)?.ty.inner_named_type())
    });
    found.is_some_and(|name| ready.caller.api.catalog.upload_type.as_deref() == Some(name.as_str()))
}
