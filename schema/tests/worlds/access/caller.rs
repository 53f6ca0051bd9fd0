//! Gives a round random rules and callers.

use crate::generate::filter::Generator;
use crate::model::api::Exposure;
use crate::print::document::RequestText;
use crate::round::Round;
use crate::rule::{Caller, Claim, LIST_CLAIM, Right};
use crate::schema::SCHEMA;
use serde_json::Value as Json;
use std::sync::Arc;
use vivarium_schema::access::Principal;
use vivarium_schema::{GlobalId, Session};

impl Round {
    /// Replaces the caller, preferably by one that sees at least a quarter of the records.
    pub(super) fn draw_caller(&mut self) {
        loop {
            let caller = Generator { world: &self.world }.caller(&mut self.rng);
            self.servers.iter_mut().for_each(|server| server.act_as(session(&caller)));
            self.world.set_caller(&self.rules, caller);
            if self.world.hidden().len() * 4 <= self.size() * 3 || self.rng.percent(10) {
                return;
            }
        }
    }

    /// Compares the whole database with the model, as an admin.
    pub(super) async fn check_contents_as_admin(&mut self) {
        let policy = self.world.policy.take().unwrap();
        self.servers.iter_mut().for_each(|server| server.act_as(Session::admin()));
        self.check_contents().await;
        self.servers.iter_mut().for_each(|server| server.act_as(session(&policy.caller)));
        self.world.policy = Some(policy);
    }

    /// Checks that introspection shows nothing inaccessible. The generated operations check that it has all the rest.
    pub(super) async fn check_api(&self) {
        let query = "{ __schema { types { name fields { name } inputFields { name } } } }".to_owned();
        let answer = self.servers[0].ask(&RequestText { query, variables: Json::Null }).await;
        let types = answer["data"]["__schema"]["types"].as_array().unwrap();
        let assert_absent = |owner: &str, name: &str| {
            let found = types.iter().filter(|found| found["name"] == owner);
            let lists = found.filter_map(|found| found["fields"].as_array().or(found["inputFields"].as_array()));
            assert!(
                lists.flatten().all(|field| field["name"] != name),
                "{}: the API has {owner}.{name}",
                self.context()
            );
        };
        let policy = self.world.policy.as_ref().unwrap();
        for object in SCHEMA.collections() {
            for (right, verb) in [(Right::Create, "create"), (Right::Update, "update"), (Right::Delete, "delete")] {
                if !policy.offers(right, object) {
                    assert_absent("Mutation", &format!("{verb}{}", object.name));
                }
            }
            for field in &object.fields {
                let exposure = policy.exposure(object, &field.name);
                let is_read_only = |right| field.is_stored() && !policy.is_writable(right, object, &field.name);
                let suffixes: [(bool, &[&str]); 6] = [
                    (exposure == Exposure::Closed, &[""]),
                    (exposure != Exposure::Open, &["Where", "Order", "Key", "Aggregate", "GroupKey", "Having"]),
                    (exposure != Exposure::Open || is_read_only(Right::Update), &["Increment", "ListChange"]),
                    // The writer refuses a merge on the records where a `where` hides the value.
                    (exposure == Exposure::Closed || is_read_only(Right::Update), &["Merge"]),
                    (is_read_only(Right::Create), &["Create"]),
                    (is_read_only(Right::Update), &["Update"]),
                ];
                for suffix in suffixes.into_iter().filter(|(is_absent, _)| *is_absent).flat_map(|(_, all)| all) {
                    assert_absent(&format!("{}{suffix}", object.name), &field.name);
                }
            }
        }
    }
}

pub(super) fn session(caller: &Caller) -> Session {
    let mut claims = Json::Null;
    for (name, claim) in &caller.claims {
        *name.split('.').skip(1).fold(&mut claims, |parent, step| &mut parent[step]) = match claim {
            Claim::Valid(values) if *name == LIST_CLAIM => values.iter().map(|value| value.json.clone()).collect(),
            Claim::Valid(values) => values[0].json.clone(),
            Claim::Invalid(value) => value.clone(),
        };
    }
    Session::assume(Principal {
        roles: caller.roles.clone(),
        user: caller.user.as_ref().map(|id| GlobalId::parse(id).unwrap().document),
        claims: claims.as_object().cloned().map(Arc::new),
        name: caller.user.clone().unwrap_or_default(),
    })
}
