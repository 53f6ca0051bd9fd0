//! The callers of a run: their sessions, their claims, and the values that their flows begin with.

use super::Log;
use crate::application::file::{Caller, Claim, ME, Operation, Variables};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_schema::Session;
use vivarium_schema::access::{ADMIN, Claims, Principal, USER};
use vivarium_schema::auth::ViewAs;

/// One caller of a role.
#[derive(Clone)]
pub struct Sender {
    /// As in [`crate::application::record::StepRecord::caller`].
    pub name: String,
    pub session: Session,
    /// The values that a flow begins with.
    pub scope: Variables,
}

impl Log {
    /// Those who send an operation; at least one, once the setup is done.
    pub fn senders(&self, operation: &Operation) -> Vec<Sender> {
        let caller = &operation.caller;
        let senders = match caller {
            Caller::Admin => {
                return vec![Sender { name: caller.to_string(), session: Session::admin(), scope: Variables::new() }];
            }
            Caller::Public => vec![ViewAs::Roles(BTreeSet::new())],
            Caller::Key(role) if operation.claims.is_none() => vec![ViewAs::Roles([role.clone()].into())],
            Caller::Key(role) => {
                let signed_in = caller.has_claims(&self.workload.catalog).then(|| USER.to_owned());
                vec![ViewAs::Roles(signed_in.into_iter().chain([role.clone()]).collect()); self.claims[caller].len()]
            }
            Caller::User(_) => self.users.get(caller).into_iter().flatten().cloned().map(ViewAs::User).collect(),
        };
        let sender = |(index, target): (usize, ViewAs)| {
            let drawn = self.claims.get(caller).map(|claims| claims[index].clone());
            self.sender(operation, index, target, drawn.unwrap_or_default())
        };
        senders.into_iter().enumerate().map(sender).collect()
    }

    /// The `nth` user who has got the role of an operation after the setup, by its record.
    pub fn later_sender(&self, operation: &Operation, nth: usize, record: &Value) -> Sender {
        let caller = &operation.caller;
        let spare = self.spare_claims.get(caller).map(|claims| claims[nth % claims.len()].clone());
        let mut values = spare.unwrap_or_default();
        for claim in &self.workload.claims {
            values.extend(claim.value_in(&self.workload.catalog, record).map(|own| (claim.path.clone(), own.clone())));
        }

        let id = record["id"].as_str().expect("a listed user has an id");
        self.sender(operation, self.users[caller].len() + nth, ViewAs::User(id.to_owned()), values)
    }

    /// `values` are its claims, except for those that the operation names.
    fn sender(&self, operation: &Operation, index: usize, target: ViewAs, mut values: Variables) -> Sender {
        let caller = &operation.caller;
        let mut scope = Variables::new();
        if let ViewAs::User(id) = &target {
            scope.insert(ME.to_owned(), id.as_str().into());
        }
        let mut name = caller.to_string();
        if caller.is_user() || operation.claims.is_some() {
            name += &format!(" {}", index + 1);
        }
        let Some(named) = &operation.claims else {
            return Sender { name, session: Session::admin().view_as(target), scope };
        };
        values.extend(named.clone());
        let mut claims = Claims::new();
        for (path, value) in &values {
            scope.insert(Claim::variable(path), value.clone());
            insert(&mut claims, path, value.clone());
            if !self.workload.claims.iter().any(|claim| claim.path == *path && claim.is_personal()) {
                name += &format!(" {path}={}", value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            }
        }
        // Its name is the scope of its idempotency keys.
        let holder = Principal {
            roles: [ADMIN.to_owned()].into(),
            user: None,
            claims: Some(Arc::new(claims)),
            name: format!("jwt:{}", values["sub"]),
        };
        Sender { name, session: Session::assume(holder).view_as(target), scope }
    }
}

/// A dot leads into an object, except in a URL.
fn insert(claims: &mut Claims, path: &str, value: Value) {
    if let Some((outer, rest)) = path.split_once('.').filter(|_| !path.contains('/'))
        && let Some(inner) = claims.entry(outer).or_insert_with(|| Claims::new().into()).as_object_mut()
    {
        return insert(inner, rest, value);
    }
    claims.insert(path.to_owned(), value);
}
