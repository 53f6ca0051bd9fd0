//! Replays the stories of a report on a server, where Bob signs in with a password, and tries each right that they claim.

use crate::app::{App, PASSWORD, UNLIMITED, data, login, token};
use crate::harness::TestDir;
use crate::instance::cli;
use serde_json::{Value, json};
use vivarium_schema::auth::Secret;
use vivarium_schema::catalog::{Collection, Field};
use vivarium_schema::{Catalog, sdl};

/// One story, in a database of its own.
struct Replay<'a> {
    app: &'a App,
    catalog: &'a Catalog,
    prefix: String,
    session: Option<String>,
    /// The placeholders of the records that Bob has created, with their ids.
    created: Vec<(String, String)>,
}

/// Replays the lines whose texts pass the test.
pub fn replay(sdl: &str, report: &Value, is_wanted: impl Fn(&str) -> bool) {
    let app = App::start_in(TestDir::new(), sdl, UNLIMITED);
    let catalog = sdl::declare(sdl, None).unwrap();
    let hash = vivarium_http::hash_password(&Secret::new(PASSWORD.to_owned())).unwrap();
    let mut count = 0;
    for line in list(&report["lines"]).iter().filter(|line| is_wanted(line["text"].as_str().unwrap())) {
        assert_eq!(list(&line["stories"]).is_empty(), line["kind"] == "untried", "{line}");
        for story in list(&line["stories"]) {
            count += 1;
            for command in
                [format!("database create s{count}"), format!("schema apply schema.graphql --database s{count}")]
            {
                cli(&app.dir, &command).env("VIVARIUM_URL", &app.url).key(&app.admin).succeed();
            }
            let prefix = format!("/db/s{count}");
            let mut replay = Replay { app: &app, catalog: &catalog, prefix, session: None, created: Vec::new() };
            list(&report["worlds"]).iter().for_each(|step| replay.run(step));
            replay.session = story["user"].as_str().map(|id| replay.sign_in(id, hash.expose()));
            replay.tell(line, story);
        }
    }
}

impl Replay<'_> {
    fn tell(&mut self, line: &Value, story: &Value) {
        let steps = list(&story["steps"]);
        for (at, step) in steps.iter().enumerate() {
            if line["kind"] == "gains" && at + 1 == steps.len() {
                for right in list(&story["rights"]) {
                    assert!(!self.has(right), "Bob has {right} before the last step of {}", line["text"]);
                }
            }
            self.run(step);
        }
        for right in list(&story["rights"]) {
            assert!(self.has(right), "Bob lacks {right} after {}", line["text"]);
        }
    }

    fn sign_in(&self, id: &str, hash: &str) -> String {
        self.app.administer(&self.prefix, &format!("mutation {{ setPasswordHash(user: {id:?}, hash: {hash:?}) }}"));
        let user = self.administer(&format!("{{ user(by: {{ id: {id:?} }}) {{ email }} }}"), json!({}));
        let credentials = login(user["user"]["email"].as_str().unwrap(), PASSWORD);
        token(&self.app.post(&format!("{}/auth/sign-in", self.prefix), None, &credentials))
    }

    fn run(&mut self, step: &Value) {
        let query = step["query"].as_str().unwrap();
        let variables =
            self.created.iter().fold(step["variables"].to_string(), |text, (from, to)| text.replace(from, to));
        let variables = serde_json::from_str(&variables).unwrap();
        if step["isAdmin"] == true {
            self.administer(query, variables);
            return;
        }
        let before = self.ids();
        let answer = self.ask(query, variables);
        assert!(answer.get("errors").is_none(), "{}: {answer}", step["text"]);
        if let Some(placeholder) = step["creates"].as_str() {
            let collection =
                self.catalog.collections.iter().find(|each| query.contains(&format!(" {}(", each.create_field())));
            let is_new = |(name, id): &(String, String)| {
                *name == collection.unwrap().name && !before.contains(&(name.clone(), id.clone()))
            };
            self.created.push((placeholder.to_owned(), self.ids().into_iter().find(is_new).unwrap().1));
        }
    }

    /// Each record's collection and id.
    fn ids(&self) -> Vec<(String, String)> {
        let lists =
            self.catalog.collections.iter().map(|each| format!("{}: {} {{ nodes {{ id }} }}", each.name, each.plural));
        let all = self.administer(&format!("{{ {} }}", Vec::from_iter(lists).join(" ")), json!({}));
        let mut ids = Vec::new();
        for (name, page) in all.as_object().unwrap() {
            ids.extend(list(&page["nodes"]).iter().map(|node| (name.clone(), node["id"].as_str().unwrap().to_owned())));
        }
        ids
    }

    /// Tries a right as Bob, and changes nothing that a rule reads.
    fn has(&self, right: &Value) -> bool {
        let collection = self.catalog.collection_named(right["collection"].as_str().unwrap()).unwrap();
        let field = right["field"].as_str().map(|name| collection.field_named(name).unwrap());
        let by = format!("by: {{ id: {} }}", right["id"]);
        match right["operation"].as_str().unwrap() {
            "READ" => {
                let stored = field.map(|field| self.stored(collection, &by, field));
                let selection = field.map_or("value: id".to_owned(), selection);
                let answer = self.ask(&format!("{{ it: {}({by}) {{ {selection} }} }}", collection.singular), json!({}));
                let record = &answer["data"]["it"];
                // A reference to a hidden record is null.
                let is_value = field.is_some_and(|field| field.relation().is_none());
                record.is_object() && (!is_value || Some(&record["value"]) == stored.as_ref())
            }
            "UPDATE" => {
                let data = field.map_or(json!({}), |field| match self.stored(collection, &by, field) {
                    value if field.relation().is_some() => json!({ &field.name: { "connect": value } }),
                    value => json!({ &field.name: value }),
                });
                self.ask(&update(collection, &by), json!({ "data": data })).get("errors").is_none()
            }
            _ => {
                // The second delete fails, and so undoes the first.
                let delete = format!("{}({by}) {{ __typename }}", collection.delete_field());
                let answer = self.ask(&format!("mutation {{ first: {delete} second: {delete} }}"), json!({}));
                let error = &answer["errors"][0];
                error["path"][0] == "second" || error["extensions"]["code"] == "REFERENCE_VIOLATION"
            }
        }
    }

    /// The value of a field. An empty number gets one, since a hidden value reads as null too.
    fn stored(&self, collection: &Collection, by: &str, field: &Field) -> Value {
        let query = format!("{{ it: {}({by}) {{ {} }} }}", collection.singular, selection(field));
        let value = self.administer(&query, json!({}))["it"]["value"].take();
        if !value.is_null() {
            return value;
        }
        self.administer(&update(collection, by), json!({ "data": { &field.name: 1 } }));
        json!(1)
    }

    fn ask(&self, query: &str, variables: Value) -> Value {
        let body = json!({ "query": query, "variables": variables });
        self.app.post(&format!("{}/graphql", self.prefix), self.session.as_deref(), &body).json()
    }

    fn administer(&self, query: &str, variables: Value) -> Value {
        let body = json!({ "query": query, "variables": variables });
        data(&self.app.post(&format!("{}/graphql", self.prefix), Some(&self.app.admin), &body))
    }
}

fn selection(field: &Field) -> String {
    format!("value: {}{}", field.name, if field.relation().is_some() { " { id }" } else { "" })
}

fn update(collection: &Collection, by: &str) -> String {
    format!(
        "mutation ($data: {}!) {{ {}({by}, data: $data) {{ __typename }} }}",
        collection.update_type(),
        collection.update_field()
    )
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}
