//! Why a caller may or may not read, update and delete one record, for `vivarium access why`.
//!
//! Invariant: each verdict comes from the caller's own view and API, as that of a request does. The rules' reports only
//! explain it.

use super::access_report::unoffered;
use super::authorize::Authorization;
use crate::access::{RuleOperation, all_roles};
use crate::auth::ViewAs;
use crate::catalog::AccessOperation::{self, Delete, Read, Update};
use crate::catalog::{Collection, Field};
use crate::database::Database;
use crate::view::{Decision, Explanation, Record, RuleReport, RuleState, View};
use crate::{ApiError, Code, GlobalId, Session, TransactionError};
use vivarium_storage::runtime::BoxFuture;

/// One record under the rules of a caller that is no admin.
struct Case<'a> {
    caller: &'a Authorization,
    view: View<'a>,
    collection: &'a Collection,
    record: Record,
    /// The real caller may have claims that this one lacks.
    may_have_jwt: bool,
}

impl Database {
    /// Explains a session's access to a record. The text has values that the session may not read: it is only for admins.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` for a malformed id; `NOT_FOUND` if no record has it; those of [`Database::authenticate`].
    pub fn explain_record<'f>(
        &'f self,
        session: &'f Session,
        id: &'f str,
    ) -> BoxFuture<'f, Result<Explanation, TransactionError>> {
        Box::pin(async move {
            let malformed = || ApiError::new(Code::BadUserInput, format!("{id:.40} is not the id of a record."));
            let id = GlobalId::parse(id).ok_or_else(malformed)?;
            let deadline = self.default_deadline();
            let (caller, mut transaction) = self.authorize_newest(session, deadline).await?;
            transaction.read_only();
            transaction.limit_reads(self.limits().read_limit(deadline));

            let catalog = &caller.schema.catalog;
            let missing = || ApiError::new(Code::NotFound, format!("There is no record with the id {id}."));
            let collection = catalog.collection(id.collection).ok_or_else(missing)?;
            let user = self.user_record(catalog, &caller.principal, &mut transaction).await?;
            let roles = Vec::from_iter(all_roles(catalog, &caller.principal, user.as_ref().map(Record::document)));
            let name = match session.view_as.as_deref() {
                Some(ViewAs::User(name)) => name.as_str(),
                _ => "a caller",
            };
            let title = format!("{} {id}, as {name} (roles: {})", collection.name, roles.join(", "));

            let lockout = self.lockout(&caller, &mut transaction).await?;
            let mut view = caller.view(self, &mut transaction);
            view.including_hidden().visible(collection.id, &[id.document]).await?.pop().ok_or_else(missing)?;
            let record = view.without_rules().visible(collection.id, &[id.document]).await?.pop();
            let record = match (lockout, record) {
                (Some(lockout), _) => return Ok(Explanation::uniform(title, Decision::Denied, lockout)),
                (_, None) => return Ok(Explanation::uniform(title, Decision::Denied, "The record has expired.")),
                _ if caller.policy().is_none() => {
                    return Ok(Explanation::uniform(title, Decision::Allowed, "No rule applies to an admin."));
                }
                (None, Some(record)) => record,
            };

            let principal = &caller.principal;
            let may_have_jwt = session.view_as.is_some() && principal.claims.is_none() && !principal.is_public();
            Case { caller: &caller, view, collection, record, may_have_jwt }.explain(title).await
        })
    }
}

impl Case<'_> {
    async fn explain(mut self, title: String) -> Result<Explanation, TransactionError> {
        // The verdicts come first, because the reports may exhaust the limits of the transaction.
        let mut verdicts = Vec::new();
        for operation in [Read, Update, Delete] {
            let permitted = self.view.permitted(self.collection.id, operation, vec![self.record.id]).await?;
            verdicts.push((operation, !permitted.is_empty(), self.closed_fields(operation).await?));
        }

        let mut explainer = self.view.explainer().expect("the caller is no admin");
        let mut all_reports = Vec::new();
        for operation in [Read, Update, Delete] {
            all_reports.push(explainer.type_rules(self.collection, operation, &self.record).await.ok());
        }

        let mut lines = vec![title];
        let mut rules = Vec::new();
        let mut decisions: Vec<Decision> = Vec::new();
        for ((operation, is_permitted, closed), reports) in verdicts.into_iter().zip(all_reports) {
            let is_cut = reports.is_none();
            let reports = reports.unwrap_or_default();

            let needs_jwt = self.may_have_jwt && reports.iter().any(|report| report.state == RuleState::LacksClaim);
            let own = match (is_permitted, needs_jwt) {
                (true, _) => Decision::Allowed,
                (false, true) => Decision::Unknown,
                (false, false) => Decision::Denied,
            };
            let (decision, cause) = self.decide(operation, own, decisions.first().copied());
            lines.push(format!("{}: {}{cause}", operation.name(), decision.name()));

            let is_listed = |report: &&RuleReport| decision != Decision::Allowed || report.state == RuleState::Holds;
            lines.extend(reports.iter().filter(is_listed).flat_map(RuleReport::lines));
            lines.extend(is_cut.then(|| "  The explanation reached a limit and omits the rules.".to_owned()));
            if decision == Decision::Allowed && !closed.is_empty() {
                lines.push(format!("  closed fields: {}", closed.join(", ")));
            }
            rules.extend(reports.into_iter().map(|report| (operation, report)));
            decisions.push(decision);
        }
        Ok(Explanation { read: decisions[0], update: decisions[1], delete: decisions[2], lines, rules })
    }

    /// The decision on an operation whose own rules give `own`, and the text that follows its name.
    fn decide(&self, operation: AccessOperation, own: Decision, read: Option<Decision>) -> (Decision, String) {
        if !RuleOperation::all_of(self.collection).any(|each| each.field.is_none() && each.operation == operation) {
            return (own, ". No rule grants it.".to_owned());
        }
        if read == Some(Decision::Denied) {
            return (Decision::Denied, ", because READ is denied".to_owned());
        }
        if let Some(cause) = unoffered(self.caller, self.collection, operation).filter(|_| own != Decision::Denied) {
            return (Decision::Denied, format!(", because {cause}"));
        }
        match read.map_or(own, |read| read.min(own)) {
            Decision::Unknown => (Decision::Unknown, ", because it depends on the caller's JWT".to_owned()),
            decision => (decision, String::new()),
        }
    }

    /// The fields that their own rules close on this record.
    async fn closed_fields(&mut self, operation: AccessOperation) -> Result<Vec<String>, TransactionError> {
        let collection = self.collection;
        let mut closed = Vec::new();
        if operation == Read {
            let unreadable = self.view.unreadable_fields(collection, self.record.id).await?;
            let fields = collection.fields.iter().filter(|field| !field.hidden && unreadable.contains(&field.id));
            closed.extend(fields.map(|field| field.name.clone()));
        } else if operation == Update {
            for field in &collection.fields {
                if field.is_written() && !self.may_update(field).await? {
                    closed.push(field.name.clone());
                }
            }
        }
        Ok(closed)
    }

    async fn may_update(&mut self, field: &Field) -> Result<bool, TransactionError> {
        let caller = self.caller;
        let offered = caller.api.catalog.collection(self.collection.id).and_then(|offered| offered.field(field.id));
        if !offered.is_some_and(Field::is_updated) {
            return Ok(false);
        }
        let compiled = caller.policy().expect("the caller is no admin").of(self.collection.id);
        let Some((_, rules)) = compiled.fields.iter().find(|(id, _)| *id == field.id) else { return Ok(true) };

        for rule in rules {
            if !rule.operations.contains(&Update) {
                continue;
            }
            let Some(condition) = &rule.filter else { return Ok(true) };
            if self.view.evaluate(&condition.filter, std::slice::from_ref(&self.record)).await? == [true] {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
