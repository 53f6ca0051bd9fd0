//! The writes that sign-up, verification and a new address make to a user's record. The caller commits them with the
//! credentials.

use super::Database;
use super::authorize::Authorization;
use crate::access::{Principal, USER, field_input};
use crate::catalog::{Collection, Field};
use crate::error::bad_input;
use crate::plan::variables::Variables;
use crate::view::View;
use crate::write::{Deferred, Edit, Origin, Writer};
use crate::{ApiError, Code, GlobalId, Input, PathItem, TransactionError, untrusted_json};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use vivarium_consensus::Transaction;
use vivarium_storage::{DocumentId, ValueRef};

/// The caller of a sign-up.
pub(crate) fn new_user(id: DocumentId) -> Arc<Principal> {
    Arc::new(Principal { roles: [USER.to_owned()].into(), user: Some(id), ..Principal::default() })
}

impl Database {
    /// Creates a user's record as that user, under the rules. `data_json` has its other fields.
    pub(crate) async fn create_account(
        &self,
        transaction: &mut Transaction,
        login: &str,
        data_json: Option<&str>,
    ) -> Result<DocumentId, TransactionError> {
        let id = self.node().runtime().document_id();
        let caller = self.authorize_sign_up(self.compiled_schema(transaction).await?, new_user(id));
        let closed =
            || ApiError::new(Code::Forbidden, "Sign-up is closed: no rule lets users create their own record.");
        let users = caller.api.catalog.users().filter(|users| users.operations.create).ok_or_else(closed)?;
        let field = caller.api.catalog.account.and_then(|account| users.field(account.login?)).ok_or_else(closed)?;
        let mut data = self.sign_up_data(&caller, users, (field, login), data_json)?;
        data.push(("id".to_owned(), Input::String(GlobalId { collection: users.id, document: id }.to_string())));
        let mut deferred = Deferred::default();
        let mut writer = self.writer(caller.view(self, transaction), &mut deferred, Origin::Application);
        writer.create_one(users, &Input::Object(data), &[PathItem::Name("data".to_owned())]).await?;
        writer.check_deferred().await?;
        Ok(id)
    }

    /// Sets a user's `verified` field to now, if the schema has one.
    pub(crate) async fn mark_verified(
        &self,
        transaction: &mut Transaction,
        user: DocumentId,
    ) -> Result<(), TransactionError> {
        let catalog = self.compiled_schema(transaction).await?.catalog.clone();
        let Some((account, users)) = catalog.account.zip(catalog.users()) else { return Ok(()) };
        let Some(field) = account.verified.and_then(|verified| users.field(verified)) else { return Ok(()) };
        let mut deferred = Deferred::default();
        // As in an import, the field may be read-only.
        let mut writer =
            self.writer(View::new(self.node(), self.id(), &catalog, transaction), &mut deferred, Origin::Copy);
        let now = field_input(&catalog, field, ValueRef::DateTime(writer.now_micros));
        writer.update(users, &[user], &Edit::of(Input::Object(vec![(field.name.clone(), now)]))).await?;
        writer.check_deferred().await
    }

    /// Sets a user's login to an address that it has proved, as that user and under the rules of its record.
    pub(crate) async fn change_login(
        &self,
        transaction: &mut Transaction,
        user: DocumentId,
        login: &str,
    ) -> Result<(), TransactionError> {
        let (schema, principal) = (self.compiled_schema(transaction).await?, new_user(user));
        let catalog = schema.catalog.clone();
        let record = self.user_record(&catalog, &principal, transaction).await?;
        let caller = self.authorize_new_login(schema, principal, record.as_ref());
        let (account, users) = catalog.account.zip(catalog.users()).expect("the user has a record");
        let [login_field, verified] = [account.login, account.verified]
            .map(|id| id.and_then(|id| users.field(id)).expect("the schema verifies logins"));
        let mut deferred = Deferred::default();
        // As in an import, `verified` may be read-only, and update times are given.
        let mut writer = self.writer(caller.view(self, transaction), &mut deferred, Origin::Copy);
        let mut data = vec![(login_field.name.clone(), Input::String(login.to_owned()))];
        for field in users.fields.iter().filter(|field| field.updated_at).chain([verified]) {
            data.push((field.name.clone(), field_input(&catalog, field, ValueRef::DateTime(writer.now_micros))));
        }
        writer.update(users, &[user], &Edit::of(Input::Object(data))).await?;
        writer.check_deferred().await
    }

    /// Validates the data against the Create input of the user's API, and adds the login.
    fn sign_up_data(
        &self,
        caller: &Authorization,
        users: &Collection,
        (field, login): (&Field, &str),
        data_json: Option<&str>,
    ) -> Result<Vec<(String, Input)>, ApiError> {
        let refuse = |message: &str| bad_input(message, &[PathItem::Name("data".to_owned())]);
        let data = untrusted_json::from_str::<Option<Map<String, Value>>>(data_json.unwrap_or("null"));
        let mut data = data.map_err(|_| refuse("data must be a JSON object."))?.unwrap_or_default();
        if let Some(name) = ["id", &field.name].into_iter().find(|name| data.contains_key(*name)) {
            return Err(refuse(&format!("Sign-up sets {name} itself: leave it out of data.")));
        }
        let members = || users.fields.iter().filter(|each| each.is_created() && each.id != field.id);
        if let Some(name) = data.keys().find(|name| !members().any(|each| each.name == **name)) {
            let advice = match Vec::from_iter(members().map(|each| each.name.as_str())).join(", ") {
                names if names.is_empty() => "leave data out".to_owned(),
                names => format!("it takes {names}"),
            };
            let path = [PathItem::Name("data".to_owned()), PathItem::Name(name.clone())];
            return Err(bad_input(&format!("The data of a sign-up has no {name}: {advice}."), &path).of_field(name));
        }
        data.extend(field.is_created().then(|| (field.name.clone(), login.into())));
        let chained =
            |failures: Vec<ApiError>| failures.into_iter().reduce(ApiError::and).expect("a refusal has a reason");
        let query = format!(
            "mutation($data: {}!) {{ {}(data: $data) {{ __typename }} }}",
            users.create_type(),
            users.create_field()
        );
        let (prepared, _) = caller.api.prepare(&self.inner.limits, &query, None).map_err(chained)?;
        let variables = json!({ "data": data }).to_string();
        // The client has sent no variable.
        let reworded = |failure: ApiError| {
            let message = failure.message.replacen(&format!("The variable $data.{} ", field.name), "The login ", 1);
            ApiError { message: message.replacen("The variable $", "The member ", 1), ..failure }
        };
        let variables = Variables::coerce(
            &caller.api.generated().schema,
            &prepared.operation,
            Some(&variables),
            caller.user(),
            caller.user_id_text,
        )
        .map_err(|failures| chained(failures.into_iter().map(reworded).collect()))?;
        let Some(Input::Object(mut data)) = variables.get(0).cloned() else {
            unreachable!("the variable is an object")
        };
        data.extend((!field.is_created()).then(|| (field.name.clone(), Input::String(login.to_owned()))));
        Ok(data)
    }

    fn writer<'a>(&'a self, view: View<'a>, deferred: &'a mut Deferred, origin: Origin) -> Writer<'a> {
        let runtime = self.node().runtime();
        let now_micros = i64::try_from(runtime.now_micros()).unwrap_or(i64::MAX);
        Writer { view, runtime, sequences: &self.inner.lasting.sequences, now_micros, deferred, origin }
    }
}
