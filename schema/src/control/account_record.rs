//! The writes that sign-up, verification and a new address make to a user's record. The caller commits them with the
//! credentials.

use crate::Database;
use crate::access::{Principal, USER, field_input};
use crate::auth::user::User;
use crate::catalog::{AccessOperation, Collection, Field};
use crate::database::access::authorize::Authorization;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::error::bad_input;
use crate::filter::Filter;
use crate::plan::variables::Variables;
use crate::view::View;
use crate::write::{Deferred, Edit, Origin, Writer};
use crate::{ApiError, Code, ErrorKind, GlobalId, Input, PathItem, TransactionError, untrusted_json};
use serde_json::{Map, Value, json};
use std::sync::Arc;
use vivarium_consensus::Transaction;
use vivarium_storage::{DocumentId, FieldId, ValueRef};

/// The caller of a sign-up.
pub(super) fn new_user(id: DocumentId) -> Arc<Principal> {
    Arc::new(Principal { roles: [USER.to_owned()].into(), user: Some(id), ..Principal::default() })
}

/// The record that a sign-up asks for.
#[derive(Clone, Copy)]
pub(super) struct NewRecord<'a> {
    pub login: &'a str,
    /// Its other fields.
    pub data_json: Option<&'a str>,
}

/// How a user's record fares under the `CREATE` rules that apply to a sign-up.
struct SignUpVerdict {
    /// One of the rules holds.
    record_passes: bool,
    /// All that one of the rules says about the login holds, or there is no such rule.
    login_passes: bool,
}

/// Writes the records of a database's users.
#[derive(Clone, Copy)]
pub(super) struct AccountRecords<'d> {
    database: &'d Database,
}

impl<'d> AccountRecords<'d> {
    pub(super) fn of(database: &'d Database) -> AccountRecords<'d> {
        AccountRecords { database }
    }

    /// Whether any rule lets a new user create their own record.
    pub(super) fn is_sign_up_open(&self, schema: Arc<CompiledSchema>) -> bool {
        let caller = self.database.authorize_sign_up(schema, new_user(DocumentId([0; 16])));
        caller.api.catalog.users().is_some_and(|users| users.operations.create)
    }

    /// Creates a user's record as that user, under the rules.
    pub(super) async fn create_account(
        &self,
        transaction: &mut Transaction,
        id: DocumentId,
        record: NewRecord<'_>,
    ) -> Result<(), TransactionError> {
        let caller = self.database.authorize_sign_up(self.database.compiled_schema(transaction).await?, new_user(id));
        let closed =
            || ApiError::new(Code::Forbidden, "Sign-up is closed: no rule lets users create their own record.");
        let users = caller.api.catalog.users().filter(|users| users.operations.create).ok_or_else(closed)?;
        let field = caller.api.catalog.account.and_then(|account| users.field(account.login?)).ok_or_else(closed)?;
        let mut data = self.sign_up_data(&caller, users, (field, record.login), record.data_json)?;
        data.push(("id".to_owned(), Input::String(GlobalId { collection: users.id, document: id }.to_string())));
        let mut deferred = Deferred::default();
        let mut writer = self.writer(caller.view(self.database, transaction), &mut deferred, Origin::Application);
        writer.create_one(users, &Input::Object(data), &[PathItem::Name("data".to_owned())]).await?;
        writer.check_deferred().await
    }

    /// Sets a user's login or subject to null. A required field gets a random text instead, which keeps the domain of an
    /// address, because a check may ask for it.
    pub(super) async fn clear_unique_field(
        &self,
        transaction: &mut Transaction,
        user: &User,
        field: FieldId,
    ) -> Result<(), TransactionError> {
        let catalog = self.database.compiled_schema(transaction).await?.catalog.clone();
        let users = catalog.users().expect("the user has a record");
        let field = users.field(field).expect("@account names fields of its collection");
        let mut value = Input::Null;
        if field.required {
            let domain = user.text(field.id).and_then(|text| Some(&text[text.rfind('@')?..])).unwrap_or_default();
            let random: u64 = self.database.node().runtime().random();
            value = Input::String(format!("unproved-{random:016x}{domain}"));
        }
        let mut deferred = Deferred::default();
        // As in an import, the field may be read-only.
        let view = View::new(self.database.node(), self.database.id(), &catalog, transaction);
        let mut writer = self.writer(view, &mut deferred, Origin::Copy);
        writer.update(users, &[user.id.document], &Edit::of(Input::Object(vec![(field.name.clone(), value)]))).await?;
        writer.check_deferred().await
    }

    /// Sets a user's `verified` field to now, if the schema has one.
    pub(super) async fn mark_verified(
        &self,
        transaction: &mut Transaction,
        user: DocumentId,
    ) -> Result<(), TransactionError> {
        let catalog = self.database.compiled_schema(transaction).await?.catalog.clone();
        let Some((account, users)) = catalog.account.zip(catalog.users()) else { return Ok(()) };
        let Some(field) = account.verified.and_then(|verified| users.field(verified)) else { return Ok(()) };
        let mut deferred = Deferred::default();
        // As in an import, the field may be read-only.
        let mut writer = self.writer(
            View::new(self.database.node(), self.database.id(), &catalog, transaction),
            &mut deferred,
            Origin::Copy,
        );
        let now = field_input(&catalog, field, ValueRef::DateTime(writer.now_micros));
        writer.update(users, &[user], &Edit::of(Input::Object(vec![(field.name.clone(), now)]))).await?;
        writer.check_deferred().await
    }

    /// Sets a user's login, which they have confirmed with a token or their password. The address must also pass the
    /// rules of a sign-up, because a schema in which users cannot write their login has its conditions on it there alone.
    pub(super) async fn change_login(
        &self,
        transaction: &mut Transaction,
        user: DocumentId,
        login: &str,
    ) -> Result<(), TransactionError> {
        let before = self.judge_as_sign_up(transaction, user).await?;
        self.update_login(transaction, user, login).await?;
        let after = self.judge_as_sign_up(transaction, user).await?;
        // The record may have outgrown what the rules ask of a new one. Then only their conditions on the login count.
        if after.record_passes || (!before.record_passes && after.login_passes) {
            return Ok(());
        }
        Err(ApiError::new(Code::Forbidden, "No rule allows an account with this address.").into())
    }

    async fn judge_as_sign_up(
        &self,
        transaction: &mut Transaction,
        user: DocumentId,
    ) -> Result<SignUpVerdict, TransactionError> {
        let caller = self.database.authorize_sign_up(self.database.compiled_schema(transaction).await?, new_user(user));
        let catalog = &*caller.schema.catalog;
        let users = catalog.users().expect("the user has a record");
        let login = catalog.login_of(users.id).expect("the user has a login");
        let policy = caller.policy().expect("a new user is no admin");
        let mut rules = Vec::from_iter(&policy.of(users.id).rules);
        rules.retain(|rule| rule.operations.contains(&AccessOperation::Create));
        let mut view = View::new(self.database.node(), self.database.id(), catalog, transaction);
        let record = Vec::from_iter(view.records(users.id, &[user]).await?.into_iter().flatten());
        let mut verdict = SignUpVerdict { record_passes: false, login_passes: rules.is_empty() };
        for rule in rules {
            let members: &[(String, Input)] = match rule.check.as_ref().or(rule.filter.as_ref()).map(|it| &it.source) {
                Some(Input::Object(members)) => members,
                _ => &[],
            };
            let mut failing = Vec::new();
            for member in members {
                let condition = Input::Object(vec![member.clone()]);
                let filter = Filter::of_rule(catalog, users, &condition)?;
                if view.evaluate(&filter, &record).await? != [true] {
                    failing.push(condition);
                }
            }
            let fails_at = |field: &Field| failing.iter().any(|condition| condition.names(&field.name));
            verdict.record_passes |= failing.is_empty();
            verdict.login_passes |= !users.fields.iter().any(|field| users.depends_on(field, login) && fails_at(field));
        }
        Ok(verdict)
    }

    /// Writes the login as its user, under the rules for an update of the record.
    async fn update_login(
        &self,
        transaction: &mut Transaction,
        user: DocumentId,
        login: &str,
    ) -> Result<(), TransactionError> {
        let (schema, principal) = (self.database.compiled_schema(transaction).await?, new_user(user));
        let catalog = schema.catalog.clone();
        let record = self.database.user_record(&catalog, &principal, transaction).await?;
        let caller = self.database.authorize_new_login(schema, principal, record.as_ref());
        let (account, users) = catalog.account.zip(catalog.users()).expect("the user has a record");
        let login_field = account.login.and_then(|id| users.field(id)).expect("the user has a login");
        let verified = account.verified.and_then(|id| users.field(id));
        let mut deferred = Deferred::default();
        // As in an import, `verified` may be read-only, and update times are given.
        let mut writer = self.writer(caller.view(self.database, transaction), &mut deferred, Origin::Copy);
        let mut data = vec![(login_field.name.clone(), Input::String(login.to_owned()))];
        for field in users.fields.iter().filter(|field| field.updated_at).chain(verified) {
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
        let parsed = untrusted_json::from_str::<Option<Map<String, Value>>>(data_json.unwrap_or("null"));
        let mut data = parsed.map_err(|_| refuse("data must be a JSON object."))?.unwrap_or_default();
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
        let (prepared, _) = caller.api.prepare(self.database, self.database.limits(), &query, None).map_err(chained)?;
        let variables = json!({ "data": data }).to_string();
        let reworded = |failure| of_sign_up(failure, &field.name);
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
        let runtime = self.database.node().runtime();
        let now_micros = i64::try_from(runtime.now_micros()).unwrap_or(i64::MAX);
        Writer { view, runtime, sequences: self.database.sequences(), now_micros, deferred, origin }
    }
}

/// Words the error of a variable for a sign-up, whose client has sent a login and `data` instead.
fn of_sign_up(mut failure: ApiError, login_field: &str) -> ApiError {
    let text = |name: &str| failure.member(name).and_then(serde_json::Value::as_str);
    let (Some(member), Some(problem)) = (text("variable"), text("problem")) else { return failure };
    let message = match member.strip_prefix("data.") {
        Some(name) if name == login_field => format!("The login {problem}"),
        _ => format!("The member {member} {problem}"),
    };

    failure.extra.retain(|(name, _)| ![ErrorKind::MEMBER, "variable", "problem"].contains(name));
    ApiError { message, ..failure }
}
