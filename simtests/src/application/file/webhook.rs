//! `@webhook`: a step that a provider sends to a `@hook`, in place of its operation.

use super::directive::Use;
use super::operation::{Argument, Operation, VARIABLE_MARK};
use super::source::Error;
use super::variable::template;
use super::{Variables, directive};
use serde_json::Value as Json;
use vivarium_schema::catalog::Hook;
use vivarium_schema::{Catalog, did_you_mean};

/// The request of one `@webhook`.
#[derive(Clone, Debug)]
pub struct Webhook {
    /// Its receiver.
    pub hook: Hook,
    /// Their values may have `$signature`, `$secret` and `$time`.
    pub headers: Vec<(String, String)>,
    /// The text that `$signature` signs, with `$body` and `$time`.
    pub signed: String,
    /// The body, with the marks of variables.
    json: Json,
}

impl Webhook {
    /// `operation` has the directive, and its variables are resolved.
    pub(super) fn compile(used: Use<'_>, operation: &Operation, catalog: &Catalog) -> Result<Webhook, Error> {
        let name = used.text("name").expect("the argument is required");
        let hooks = &catalog.logic.hooks;
        let Some(hook) = hooks.iter().find(|hook| hook.name == name) else {
            let meant = did_you_mean(name, hooks.iter().map(|hook| hook.name.as_str()));
            return Err(used.error("name", format!("The schema has no @hook \"{name}\".{meant}")));
        };
        if operation.selected.iter().any(|root| root.field != "__typename") {
            return Err(used.error("", "A webhook is sent in place of its operation: select only { __typename }."));
        }
        let json = template(used.given("json").expect("the argument is required"));
        let is_declared = |name: &&str| operation.variables.iter().any(|variable| variable.name == *name);
        if let Some(unknown) = Argument::variables_in(&json).into_iter().find(|name| !is_declared(name)) {
            return Err(used.error("json", format!("{} does not declare ${unknown}.", operation.name)));
        }
        let header = |given| {
            let pair = template(given);
            Some((pair["name"].as_str()?.to_owned(), pair["value"].as_str()?.to_owned()))
        };
        let given = used.given("headers").and_then(|headers| headers.as_list()).unwrap_or_default();
        let Some(headers) = given.iter().map(|each| header(each)).collect() else {
            return Err(used.error("headers", "A header is written as { name: \"signature\", value: \"$signature\" }."));
        };
        let signed = directive::argument(Some(used), "webhook", "signed").as_str().unwrap_or_default().to_owned();
        Ok(Webhook { hook: hook.clone(), headers, signed, json })
    }

    /// The body for these values of the step's variables.
    pub fn body(&self, variables: &Variables) -> String {
        filled(&self.json, variables).to_string()
    }
}

fn filled(json: &Json, variables: &Variables) -> Json {
    match json {
        Json::Array(items) => items.iter().map(|item| filled(item, variables)).collect(),
        Json::Object(members) => match members.get(VARIABLE_MARK).and_then(Json::as_str) {
            Some(name) => variables.get(name).cloned().unwrap_or_default(),
            None => members.iter().map(|(name, member)| (name.clone(), filled(member, variables))).collect(),
        },
        _ => json.clone(),
    }
}
