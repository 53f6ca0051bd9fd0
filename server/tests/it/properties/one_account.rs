//! One person, one account; no account inherits.
//!
//! Drawn callers write drawn spellings of a few logins through every way in, to users of whom some were stored with
//! capitals. A model says which writes succeed, what is stored afterwards, and whom a spelling finds.

use crate::app::{PASSWORD, UNLIMITED, create_key, data, first_key, login, query};
use crate::harness::Reply;
use crate::sql::client::Client;
use crate::sql::fixture::SqlServer;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use vivarium_schema::GlobalId;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const STEPS: u64 = 100;
/// Some are the beginning of others. The last are no addresses, so only a `String` login gets them.
const PEOPLE: [&str; 9] =
    ["ann@x.io", "ann@x.iot", "anna@x.io", "b1@x.io", "b@x.io", "cy@x.io", "dee@x.io", "émile", "éa z"];
const ADDRESSES: usize = 7;
/// Databases before a new server takes over.
const DATABASES_MAX: usize = 50;

/// Logins by id.
type Users = BTreeMap<String, String>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Plain,
    Bulk,
    Upsert,
    Nested,
    Rest,
    Sql,
    Import,
    SignUp,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Role {
    Admin,
    Staff,
    User,
}

struct World<'a> {
    server: &'a SqlServer,
    rng: Rng,
    prefix: String,
    /// By role; keys also have a SQL session.
    tokens: [String; 3],
    sql: Vec<Client>,
    people: &'static [&'static str],
    /// The signed-in user, who is never a target.
    own: String,
    users: Users,
    /// By normal login: the user whom an import created with it, and the spelling in that row.
    imported: BTreeMap<String, (String, String)>,
    /// Earlier states, with their versions.
    past: Vec<(String, Users)>,
}

fn normal(login: &str) -> String {
    login.trim().to_lowercase()
}

fn succeeded(reply: &Reply) -> Result<(), String> {
    let is_success = reply.status < 300 && reply.json().get("errors").is_none();
    if is_success { Ok(()) } else { Err(reply.code()) }
}

fn schema(rng: &mut Rng, scalar: &str) -> String {
    let read_only = rng.pick(&["", "@readOnly"]);
    let compound = rng.pick(&["", r#"@unique(fields: ["login", "age"])"#, r#"@index(fields: ["age", "login"])"#]);
    let condition = rng.pick(&["", ", where: { age: { isNull: true } }"]);
    let field_rule = rng.pick(&[
        "@access(to: [READ, CREATE, UPDATE])",
        r#"@access(to: [READ, CREATE, UPDATE], role: ["staff", "user"])"#,
    ]);
    format!(
        r#"type User @collection @history ACCOUNT {compound}
          @access(to: [READ, CREATE, UPDATE, DELETE], role: ["staff", "user"]{condition})
          @access(to: [HISTORY], role: ["staff", "user"]) {{
          id: ID! {read_only} login: {scalar}! @unique {field_rule} age: Int
        }}
        type Note @collection @access(to: [READ, CREATE, UPDATE], role: ["staff", "user"]) {{
          id: ID! author: User @relation(onDelete: SET_NULL)
        }}"#
    )
}

impl<'a> World<'a> {
    fn new(server: &'a SqlServer, root: &str, seed: u64) -> World<'a> {
        let (name, mut rng) = (format!("s{seed}"), Rng::stream(seed, "one account"));
        let (prefix, is_text) = (format!("/db/{name}"), rng.chance(1, 2));
        let administer = |prefix: &str, operation: &str, sdl: &str| {
            let body = json!({ "query": operation, "variables": { "sdl": sdl } });
            data(&server.post(&format!("{prefix}/admin/graphql"), Some(root), &body));
        };
        let apply =
            |sdl: &str| administer(&prefix, "mutation ($sdl: String!) { applySchema(sdl: $sdl) { __typename } }", sdl);
        administer("", &format!("mutation {{ createDatabase(name: {name:?}) {{ name }} }}"), "");
        let sdl = schema(&mut rng, if is_text { "String" } else { "Email" });
        // Not the login: an encrypted one cannot have the older spellings that this law is about.
        let sdl = if seed.is_multiple_of(2) { sdl.replace("age: Int", "age: Int @encrypted") } else { sdl };
        apply(&sdl.replace("ACCOUNT", ""));
        let keys = ["admin", "staff"]
            .map(|role| create_key(server, &prefix, Some(root), &format!("name: \"{role}-key\", roles: [{role:?}]")));
        let mut world = World {
            server,
            rng,
            prefix: prefix.clone(),
            tokens: [keys[0].clone(), keys[1].clone(), String::new()],
            sql: Vec::new(),
            people: if is_text { &PEOPLE } else { &PEOPLE[..ADDRESSES] },
            own: String::new(),
            users: Users::new(),
            imported: BTreeMap::new(),
            past: Vec::new(),
        };
        for _ in 0..world.rng.between(2, 6) {
            let stored = world.spelling();
            let created = world.mutate(Role::Admin, &format!("createUser(data: {{ login: {stored:?} }})"));
            assert!(created.is_ok() || created == Err("UNIQUE_VIOLATION".into()), "{created:?}");
        }
        apply(&sdl.replace("ACCOUNT", r#"@account(login: "login")"#));
        let session = server.post(&format!("{prefix}/auth/sign-up"), None, &login("own@x.io", PASSWORD)).json();
        world.tokens[2] = session["token"].as_str().unwrap().to_owned();
        world.own = session["user"]["id"].as_str().unwrap().to_owned();
        world.sql = ["admin-key", "staff-key"]
            .iter()
            .zip(&keys)
            .map(|(user, key)| server.sign_in(user, &name, key).unwrap())
            .collect();
        world.users = world.observe();
        world
    }

    fn spelling(&mut self) -> String {
        let (person, capitals) = (*self.rng.pick(self.people), self.rng.below(4));
        let letter =
            |letter: char| if self.rng.chance(capitals, 6) { letter.to_uppercase().next().unwrap() } else { letter };
        person.chars().map(letter).collect()
    }

    /// A spelling, with spaces around it where the type allows them.
    fn typed(&mut self) -> String {
        let spelling = self.spelling();
        if self.people.len() > ADDRESSES && self.rng.chance(1, 6) { format!(" {spelling} ") } else { spelling }
    }

    fn mutate(&self, role: Role, field: &str) -> Result<(), String> {
        let body = query(&format!("mutation {{ {field} {{ __typename }} }}"));
        succeeded(&self.server.post(&format!("{}/graphql", self.prefix), Some(&self.tokens[role as usize]), &body))
    }

    fn rest(&self, role: Role, method: &str, path: &str, body: &Value) -> Result<(), String> {
        let bearer = format!("Bearer {}", self.tokens[role as usize]);
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let reply = self.server.request(
            method,
            &format!("{}/rest/users{path}", self.prefix),
            &headers,
            body.to_string().as_bytes(),
        );
        if reply.status < 300 { Ok(()) } else { Err(reply.json()["code"].as_str().unwrap().to_owned()) }
    }

    fn sql(&mut self, role: Role, statement: &str) -> Result<(), String> {
        match self.sql[role as usize].query(statement).code().as_str() {
            "" => Ok(()),
            "23505" => Err("UNIQUE_VIOLATION".into()),
            "42501" => Err("FORBIDDEN".into()),
            other => Err(other.into()),
        }
    }

    fn import(&self, record: &Value, on_conflict: &str) -> Result<(), String> {
        let batch = json!({ "collection": "User", "onConflict": on_conflict, "rows": [{ "record": record }] });
        let written = self.server.post(&format!("{}/admin/import", self.prefix), Some(&self.tokens[0]), &batch).json();
        written["refused"].as_array().unwrap().first().map_or(Ok(()), |row| Err(row["code"].as_str().unwrap().into()))
    }

    /// The stored users, which also join the past.
    fn observe(&mut self) -> Users {
        let body = query("{ users(first: 100) { nodes { id login _meta { readVersion } } } }");
        let found = data(&self.server.post(&format!("{}/graphql", self.prefix), Some(&self.tokens[0]), &body));
        let (nodes, text) =
            (found["users"]["nodes"].as_array().unwrap(), |value: &Value| value.as_str().unwrap().to_owned());
        let users: Users = nodes
            .iter()
            .map(|user| (text(&user["id"]), text(&user["login"])))
            .filter(|(id, _)| *id != self.own)
            .collect();
        self.past.push((text(&nodes[0]["_meta"]["readVersion"]), users.clone()));
        users
    }

    /// The user whom a key finds: by its spelling, or else in its normal form.
    fn holder(&self, login: &str) -> Option<String> {
        let having = |login: &str| self.users.iter().find(|(_, stored)| *stored == login).map(|(id, _)| id.clone());
        having(login).or_else(|| having(&normal(login)))
    }

    /// The model's write of a login.
    fn expect_write(&mut self, id: &str, login: &str) -> Result<(), String> {
        if self.users.get(id).is_some_and(|stored| stored == login) {
            return Ok(());
        }
        let is_stored = self.users.get(id) == Some(&normal(login));
        if !is_stored && self.users.iter().any(|(other, stored)| other != id && normal(stored) == normal(login)) {
            return Err("UNIQUE_VIOLATION".into());
        }
        self.users.insert(id.to_owned(), normal(login));
        Ok(())
    }

    fn draw_user(&mut self, users: &Users) -> Option<String> {
        (!users.is_empty()).then(|| (*self.rng.pick(&Vec::from_iter(users.keys()))).clone())
    }

    /// The id of a deleted user, or one that nobody had.
    fn free_id(&mut self) -> String {
        let earlier = self.rng.pick(&self.past).1.clone();
        self.draw_user(&earlier).filter(|id| !self.users.contains_key(id)).unwrap_or_else(|| {
            let mut id = GlobalId::parse(&self.own).unwrap();
            id.document.0[8..].copy_from_slice(&self.rng.next().to_be_bytes());
            id.to_string()
        })
    }

    /// The outcome of a create, and the model's. An id that the server generates is `new` in the model.
    fn create(&mut self, role: Role, way: Way, typed: &str) -> [Result<(), String>; 2] {
        let chosen = (way != Way::SignUp && self.rng.chance(1, 3)).then(|| self.free_id());
        let id_member = chosen.as_ref().map(|id| format!("id: {id:?}")).unwrap_or_default();
        let input = format!("{{ login: {typed:?} {id_member} }}");
        let record =
            chosen.as_ref().map_or_else(|| json!({ "login": typed }), |id| json!({ "id": id, "login": typed }));
        let actual = match (way, &chosen) {
            (Way::Plain, _) => self.mutate(role, &format!("createUser(data: {input})")),
            (Way::Bulk, _) => self
                .mutate(role, &format!("createUsers(data: [{input}], onConflict: {{ key: LOGIN, action: UPDATE }})")),
            (Way::Upsert, _) => self.mutate(role, &format!("upsertUser(by: {{ login: {typed:?} }}, create: {input})")),
            (Way::Nested, _) => self.mutate(role, &format!("createNote(data: {{ author: {{ create: {input} }} }})")),
            (Way::Rest, _) => self.rest(role, "POST", "", &record),
            (Way::Sql, None) => self.sql(role, &format!("INSERT INTO users (login) VALUES ('{typed}')")),
            (Way::Sql, Some(id)) => {
                self.sql(role, &format!("INSERT INTO users (id, login) VALUES ('{id}', '{typed}')"))
            }
            (Way::Import, _) => self.import(&record, "REFUSE"),
            (Way::SignUp, _) => {
                succeeded(&self.server.post(&format!("{}/auth/sign-up", self.prefix), None, &login(typed, PASSWORD)))
            }
        };
        // An imported row with an id of its own is not the user that its login finds.
        let is_matched = matches!((way, &chosen), (Way::Bulk | Way::Upsert, _) | (Way::Import, None));
        let expected = if let Some(holder) = self.holder(typed).filter(|_| is_matched) {
            // Without an id, it is that user only in the spelling that was imported, or else that is stored.
            let imported = self.imported.get(&normal(typed)).filter(|(id, _)| *id == holder);
            let known = imported.map_or(&self.users[&holder], |(_, spelling)| spelling);
            if way != Way::Import || known.trim() == typed.trim() { Ok(()) } else { Err("UNIQUE_VIOLATION".into()) }
        } else if chosen.is_some() && role != Role::Admin {
            Err("FORBIDDEN".into())
        } else {
            let id = chosen.as_deref().unwrap_or("new");
            let written = self.expect_write(id, typed);
            if way == Way::Import && written.is_ok() {
                self.imported.insert(normal(typed), (id.to_owned(), typed.to_owned()));
            }
            written
        };
        [actual, expected]
    }

    fn update(&mut self, role: Role, way: Way, id: &str, typed: &str) -> [Result<(), String>; 2] {
        let (by, input) = (format!("{{ id: {id:?} }}"), format!("{{ login: {typed:?} }}"));
        let actual = match way {
            Way::Plain | Way::SignUp => self.mutate(role, &format!("updateUser(by: {by}, data: {input})")),
            Way::Bulk => self.mutate(role, &format!("updateUsers(where: {{ id: {{ eq: {id:?} }} }}, data: {input})")),
            Way::Upsert => self.mutate(role, &format!("upsertUser(by: {by}, create: {input}, update: {input})")),
            Way::Nested => {
                self.mutate(role, &format!("createNote(data: {{ author: {{ connect: {by} }} }})")).unwrap();
                let notes = format!("{{ author: {{ id: {{ eq: {id:?} }} }} }}");
                self.mutate(role, &format!("updateNotes(where: {notes}, data: {{ author: {{ update: {input} }} }})"))
            }
            Way::Rest => {
                let method = *self.rng.pick(&["PATCH", "PUT"]);
                self.rest(role, method, &format!("/{id}"), &json!({ "login": typed }))
            }
            Way::Sql => self.sql(role, &format!("UPDATE users SET login = '{typed}' WHERE id = '{id}'")),
            Way::Import => self.import(&json!({ "id": id, "login": typed }), "UPDATE"),
        };
        [actual, self.expect_write(id, typed)]
    }

    /// Makes one write, and returns what it was.
    fn step(&mut self) -> (String, [Result<(), String>; 2]) {
        use Way::*;
        // A sign-up costs a password hash.
        let way = if self.rng.chance(1, 40) {
            SignUp
        } else {
            *self.rng.pick(&[Plain, Bulk, Upsert, Nested, Rest, Sql, Import])
        };
        let role = match (way, *self.rng.pick(&[Role::Admin, Role::Staff, Role::User])) {
            (Import, _) => Role::Admin,
            (Sql, Role::User) => Role::Staff,
            (_, role) => role,
        };
        let ((version, earlier), mut typed) = (self.rng.pick(&self.past).clone(), self.typed());
        let (existing, former) = (self.draw_user(&self.users.clone()), self.draw_user(&earlier));
        let (what, outcomes) = match (self.rng.below(10), existing, former) {
            (0..=3, Some(id), _) => {
                if self.rng.chance(1, 4) {
                    typed.clone_from(&self.users[&id]);
                }
                (format!("update of {id}"), self.update(role, way, &id, &typed))
            }
            (4, Some(id), _) => {
                self.users.remove(&id);
                (format!("delete of {id}"), [self.mutate(role, &format!("deleteUser(by: {{ id: {id:?} }})")), Ok(())])
            }
            (5, _, Some(id)) => {
                let actual = self.mutate(role, &format!("restoreUsers(ids: [{id:?}], version: {version:?})"));
                (format!("restore of {id} to {:?}", earlier[&id]), [actual, self.expect_write(&id, &earlier[&id])])
            }
            _ => ("create".to_owned(), self.create(role, way, &typed)),
        };
        (format!("{what} as {role:?} by {way:?} with {typed:?}"), outcomes)
    }

    /// A spelling finds the user who has exactly it, and any spelling finds a user without a collision.
    fn check_lookup(&mut self, context: &str) {
        let typed = self.spelling();
        let same = Vec::from_iter(self.users.iter().filter(|(_, stored)| normal(stored) == normal(&typed)));
        let expected = match (same.iter().find(|(_, stored)| **stored == typed), &same[..]) {
            (Some((id, _)), _) | (None, [(id, _)]) => json!(id),
            (None, []) => Value::Null,
            (None, _) => return,
        };
        let view_as = typed.bytes().fold("user=".to_owned(), |text, byte| format!("{text}%{byte:02X}"));
        let path = format!("{}/auth/session", self.prefix);
        let session = self.server.call(&path, Some(&self.tokens[0]), &[("vivarium-as", &view_as)], None).json();
        assert_eq!(session["user"]["id"], expected, "{context}: the user of {typed:?}");
    }

    fn run(&mut self, seed: u64) {
        for _ in 0..STEPS {
            let before = self.users.clone();
            let (what, [actual, expected]) = self.step();
            let context = format!("seed {seed}: {what}, among {before:?}");
            assert_eq!(actual, expected, "{context}");
            let stored = self.observe();
            if let Some(login) = self.users.remove("new") {
                let earlier = &self.past[..self.past.len() - 1];
                let id = stored.keys().find(|id| earlier.iter().all(|(_, users)| !users.contains_key(*id)));
                let id = id.unwrap_or_else(|| panic!("{context}: no new id"));
                self.imported.values_mut().filter(|(of, _)| of == "new").for_each(|(of, _)| of.clone_from(id));
                self.users.insert(id.clone(), login);
            }
            assert_eq!(stored, self.users, "{context}");
            self.check_lookup(&context);
        }
    }
}

#[test]
fn one_person_has_one_account_and_none_inherits() {
    for seeds in Vec::from_iter(law_seeds(4, STEPS)).chunks(DATABASES_MAX) {
        let server = SqlServer::with("", &format!("{UNLIMITED}user_requests_per_second = 0\n{}", super::WITH_KEY));
        let root = first_key(&server);
        seeds.iter().for_each(|seed| World::new(&server, &root, *seed).run(*seed));
    }
}

#[test]
fn rest_does_not_change_a_login_without_rules_and_the_password_does() {
    let sdl = r#"type User @collection @account(login: "email")
      @access(to: [CREATE, READ, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
      id: ID! email: Email! @unique age: Int
    }"#;
    let server = SqlServer::with("", UNLIMITED);
    let root = first_key(&server);
    let mutation = "mutation ($sdl: String!) { applySchema(sdl: $sdl) { __typename } }";
    data(&server.post("/admin/graphql", Some(&root), &json!({ "query": mutation, "variables": { "sdl": sdl } })));
    let signed_up = server.post("/auth/sign-up", None, &login("ann@x.io", PASSWORD)).json();
    let session = signed_up["token"].as_str().unwrap();

    let path = format!("/rest/users/{}", signed_up["user"]["id"].as_str().unwrap());
    let bearer = format!("Bearer {session}");
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    for method in ["PATCH", "PUT"] {
        assert_eq!(server.request(method, &path, &headers, br#"{"email":"eve@x.io"}"#).status, 400, "{method}");
        assert_eq!(server.request(method, &path, &headers, br#"{"age":1}"#).status, 200, "{method}");
    }

    let change = |body: Value| server.post("/auth/email", Some(session), &body).status;
    assert_eq!(change(json!({ "email": "new@x.io" })), 400);
    assert_eq!(change(login("new@x.io", "another password")), 401);
    assert_eq!(change(login("new@x.io", PASSWORD)), 200);
    assert_eq!(server.post("/auth/sign-in", None, &login("new@x.io", PASSWORD)).status, 200);
}

#[test]
#[ignore = "make mutants"]
fn the_law_kills_its_planted_bugs() {
    for bug in ["updated-login-keeps-capitals", "login-with-capitals-is-free", "user-chooses-account-id"] {
        assert_killed(bug, "properties::one_account::one_person_has_one_account_and_none_inherits");
    }
}
