//! Writing back what was read changes nothing, and a write of one member changes no other.
//!
//! The judge is the admin's export, which has all that is stored. No write that a role has the right to may be refused.

mod draw;
mod users;

use crate::app::{create_key, data, first_key};
use crate::rest::client::{Client, answer, id_of};
use crate::sql::{self, fixture::SqlServer};
use draw::{Access, Dice, ROLES, Schema};
use serde_json::{Value, json};
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const LAW: &str = "properties::writeback::a_write_changes_only_what_it_means_to";
const CASES_PER_SEED: u64 = 20;

#[test]
fn a_write_changes_only_what_it_means_to() {
    for seed in law_seeds(3, CASES_PER_SEED) {
        let dice = Dice::new(seed);
        let schema = Schema::draw(&dice);
        let sdl = super::with_drawn_encryption(&schema.sdl, seed) + users::SDL;
        let server = SqlServer::with(&sdl, super::WITH_KEY);
        let admin = first_key(&server);
        let key = |role: &str| create_key(&server, "", Some(&admin), &format!("name: {role:?}, roles: [{role:?}]"));
        let mut callers =
            [(None, "admin", admin.clone()), (Some(0), ROLES[0], key(ROLES[0])), (Some(1), ROLES[1], key(ROLES[1]))]
                .map(|(role, name, token)| Caller {
                    role,
                    session: server.sign_in(name, "main", &token).unwrap(),
                    token,
                });
        let admin = Client::of(&server, &admin);
        let persons =
            [false, false, true].map(|open| json!(id_of(&admin.create("/rest/people", json!({ "open": open })))));
        for number in 0..CASES_PER_SEED {
            let doc = schema.doc(&dice, &persons);
            let created = admin.post("/rest/docs", doc.clone());
            let path = format!("/rest/docs/{}", answer(&created, 201)["id"].as_str().unwrap());
            let caller = &mut callers[dice.pick(&[0, 1, 1, 2, 2])];
            let context = format!("seed {seed}, case {number}, role {:?}\n{}\n{doc}", caller.role, schema.sdl);
            let (client, is_open) = (Client::of(&server, &caller.token), doc["open"] == true);
            let mut case = Case {
                dice: &dice,
                schema: &schema,
                server: &server,
                admin: &admin,
                client,
                caller,
                path,
                is_open,
                context,
            };
            case.write_back();
            case.merge_into_hidden_values();
            if dice.percent(40) {
                case.restore(&persons);
            }
            answer(&admin.delete(&case.path), 204);
        }
        users::write_back(&dice, &admin, &mut callers[0].session, seed);
    }
}

#[test]
#[ignore = "make mutants"]
fn its_planted_bugs_are_detected() {
    for bug in [
        "null-erases-hidden-value",
        "replacement-erases-hidden-members",
        "merge-reaches-hidden-value",
        "restore-takes-hidden-for-gone",
        "export-omits-identities",
    ] {
        assert_killed(bug, LAW);
    }
}

struct Caller {
    /// A position in [`ROLES`], or `None` for the admin.
    role: Option<usize>,
    token: String,
    session: sql::client::Client,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Way {
    Put,
    Patch,
    /// `PATCH` with only the changed member, or its list.
    PatchMember,
    Data,
    Merge,
    Sql,
}

/// One record and one caller.
struct Case<'a> {
    dice: &'a Dice,
    schema: &'a Schema,
    server: &'a SqlServer,
    admin: &'a Client<'a>,
    client: Client<'a>,
    caller: &'a mut Caller,
    path: String,
    is_open: bool,
    context: String,
}

/// A new value for the member at a JSON pointer.
type Change = (String, Value);

impl Case<'_> {
    fn write_back(&mut self) {
        let way = self.dice.pick(&[Way::Put, Way::Patch, Way::PatchMember, Way::Data, Way::Merge, Way::Sql, Way::Sql]);
        let (mut expected, mut read) = (self.export(), self.client.read(&self.path));
        let change = (way == Way::PatchMember || self.dice.percent(65)).then(|| self.draw_change(&read, way));
        read.as_object_mut().unwrap().retain(|name, _| name != "id" && self.access(name) != Access::ReadOnly);
        if let Some(change) = &change {
            set(&mut read, change);
            set(&mut expected, change);
        }
        let context = format!("{}\n{way:?} {change:?} {read}", self.context);
        let refusal = match way {
            Way::Put => self.send("PUT", read),
            Way::Patch => self.send("PATCH", input(read, |id| json!({ "id": id }))),
            Way::PatchMember => self.send("PATCH", only(&input(read, Value::clone), &change.as_ref().unwrap().0)),
            Way::Data | Way::Merge => self.mutate(input(read, Value::clone), way),
            Way::Sql => self.update_row(change.as_ref()),
        };
        assert_eq!(refusal, None, "{context}");
        let stored = self.export();
        assert_eq!(stored, without_nulls(expected.clone()), "{context}");
        // Equality ignores the order of members, which a `jsonb` that was changed does not keep.
        if change.is_none() {
            assert_eq!(stored.to_string(), expected.to_string(), "{context}");
        }
    }

    /// A merge into a value that rules hide is refused in the same way by all, whatever is stored.
    fn merge_into_hidden_values(&mut self) {
        if self.access("part") != Access::Masked || self.is_open {
            return;
        }
        let (before, patch) = (self.export(), json!({ "part": { "label": "merged" } }));
        let change = ("/part/label".to_owned(), json!("merged"));
        let refusals =
            [self.send("PATCH", patch.clone()), self.mutate(patch, Way::Merge), self.update_row(Some(&change))];
        for refusal in refusals {
            let refusal = refusal.unwrap_or_default();
            assert!(refusal.contains("You may not read part of this Doc"), "{}\n{refusal}", self.context);
        }
        assert_eq!(self.export(), before, "{}", self.context);
    }

    /// The admin changes the record, and the caller restores it: what the caller reads and writes comes back.
    fn restore(&mut self, persons: &[Value]) {
        let has_owner = !self.schema.is_required("owner");
        let old_owner = if has_owner { json!({ "owner": persons[0] }) } else { json!({ "title": "old" }) };
        let version = self.admin.patch(&self.path, old_owner).header("vivarium-version").unwrap().to_owned();
        let old = self.export();
        let change = self.draw_change(&self.client.read(&self.path), Way::Put);
        let mut newer = self.admin.read(&self.path);
        set(&mut newer, &change);
        let has_code = self.schema.hides_code && newer["part"].is_object();
        if has_code {
            newer["part"]["code"] = json!("newer");
        }
        if has_owner {
            newer["owner"] = self.dice.pick(&persons[1..]);
        }
        answer(&self.admin.put(&self.path, newer), 200);
        let (newest, mut expected) = (self.export(), old);
        let field = change.0.split('/').nth(1).unwrap();
        if !self.access(field).reads(self.is_open) {
            expected[field] = newest[field].clone();
        }
        if has_code && self.caller.role.is_some() {
            expected["part"]["code"] = json!("newer");
        }
        if self.access("owner") != Access::Full || !self.schema.reads_all_persons(self.caller.role) {
            expected["owner"] = newest["owner"].clone();
        }
        let query = "mutation($id: ID!, $version: CommitVersion!) {
            restoreDocs(ids: [$id], version: $version) { affectedCount }
        }";
        let request = json!({ "query": query, "variables": { "id": id_of(&self.path), "version": version } });
        let reply = self.server.post("/graphql", Some(&self.caller.token), &request);
        assert_eq!(self.export(), without_nulls(expected), "{}\nrestore {change:?}: {}", self.context, reply.text());
        data(&reply);
    }

    /// A change of a text that the caller may write, in a value that it reads.
    fn draw_change(&self, read: &Value, way: Way) -> Change {
        let mut pointers = Vec::from_iter(["title", "note"].map(|name| format!("/{name}")));
        labels(read, "", &mut pointers);
        pointers.retain(|pointer| {
            let field = pointer.split('/').nth(1).unwrap();
            // SQL replaces no JSON object inside an embedded value.
            let is_supported = way != Way::Sql || !pointer.starts_with("/part/facts");
            read.get(field).is_some() && self.access(field).writes(self.is_open) && is_supported
        });
        let pointer = self.dice.pick(&pointers);
        // In SQL, a value that has nothing but null columns is null.
        let may_clear = pointer == "/part/label" && (way != Way::Sql || self.schema.hides_code);
        (pointer, if may_clear && self.dice.percent(50) { Value::Null } else { self.dice.pick(&["a", "new"]).into() })
    }

    fn send(&self, method: &str, body: Value) -> Option<String> {
        let reply = self.client.send(method, &self.path, &body.to_string());
        (reply.status != 200).then(|| reply.text().to_owned())
    }

    fn mutate(&self, mut data: Value, way: Way) -> Option<String> {
        if let Some(owner) = data.get_mut("owner").filter(|owner| !owner.is_null()) {
            *owner = json!({ "connect": { "id": owner.take() } });
        }
        let mut merge = json!({});
        for name in ["part", "data"].into_iter().filter(|_| way == Way::Merge) {
            if let Some(value) = data.as_object_mut().unwrap().shift_remove(name) {
                merge[name] = value;
            }
        }
        let is_merged = merge != json!({});
        let (declaration, argument) = if is_merged { (", $merge: DocMerge", ", merge: $merge") } else { ("", "") };
        let query = format!(
            "mutation($id: ID!, $data: DocUpdate{declaration}) {{
                updateDoc(by: {{ id: $id }}, data: $data{argument}) {{ doc {{ id }} }}
            }}"
        );
        let request = json!({ "query": query, "variables": { "id": id_of(&self.path), "data": data, "merge": merge } });
        self.server.post("/graphql", Some(&self.caller.token), &request).json().get("errors").map(Value::to_string)
    }

    /// Sets every column to itself, as an ORM does, but for the change.
    fn update_row(&mut self, change: Option<&Change>) -> Option<String> {
        let described = self.caller.session.query("SELECT * FROM docs LIMIT 0");
        let mut rest = &described.0.iter().find(|(tag, _)| *tag == b'T').unwrap().1[2..];
        let mut assignments = Vec::new();
        while let Some(end) = rest.iter().position(|byte| *byte == 0) {
            let column = str::from_utf8(&rest[..end]).unwrap();
            let value = change.and_then(|change| changed_column(column, change));
            assignments.push(format!("{column} = {}", value.as_deref().unwrap_or(column)));
            rest = &rest[end + 19..];
        }
        let answer = self.caller.session.query(&format!("UPDATE docs SET {}", assignments.join(", ")));
        (answer.texts(b'C') != ["UPDATE 1"]).then(|| format!("{} {}", answer.code(), answer.report(b'E', b'M')))
    }

    fn access(&self, field: &str) -> Access {
        self.schema.access(self.caller.role, field)
    }

    fn export(&self) -> Value {
        let reply = self.admin.get("/admin/export?collection=Doc");
        // The only record is one chunk of the body.
        let line = reply.text().lines().find(|line| line.starts_with('{')).unwrap();
        without_nulls(serde_json::from_str(line).unwrap())
    }
}

/// The expression for a column, if the change is in it.
fn changed_column(column: &str, (pointer, value): &Change) -> Option<String> {
    let steps = Vec::from_iter(pointer.split('/').skip(1));
    let below = &steps[(1..=steps.len()).find(|length| steps[..*length].join("_") == column)?..];
    Some(match (below, value.as_str()) {
        ([], None) => "NULL".to_owned(),
        ([], Some(text)) => format!("'{text}'"),
        _ => format!("jsonb_set({column}, '{{{}}}', '{value}')", below.join(",")),
    })
}

/// Collects the pointers of the members named `label`.
fn labels(value: &Value, pointer: &str, found: &mut Vec<String>) {
    for (at, item) in value.as_array().into_iter().flatten().enumerate() {
        labels(item, &format!("{pointer}/{at}"), found);
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        let pointer = format!("{pointer}/{name}");
        labels(member, &pointer, found);
        found.extend((name == "label").then_some(pointer));
    }
}

fn set(record: &mut Value, (pointer, value): &Change) {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    record.pointer_mut(parent).unwrap()[name] = value.clone();
}

/// A merge patch with only the member at a pointer. A list is not merged, so it is sent whole.
fn only(value: &Value, pointer: &str) -> Value {
    let Some(name) = pointer.split('/').nth(1).filter(|_| value.is_object()) else { return value.clone() };
    json!({ name: only(&value[name], &pointer[1 + name.len()..]) })
}

/// What was read, without the `@readOnly` member and with each reference in the form that `reference` makes of its id.
fn input(value: Value, reference: fn(&Value) -> Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(|item| input(item, reference)).collect(),
        Value::Object(members) if members.contains_key("id") => reference(&members["id"]),
        Value::Object(members) => {
            let written = members.into_iter().filter(|(name, _)| name != "stamp");
            written.map(|(name, member)| (name, input(member, reference))).collect()
        }
        other => other,
    }
}

fn without_nulls(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        Value::Object(members) => {
            let set = members.into_iter().filter(|(_, member)| !member.is_null());
            set.map(|(name, member)| (name, without_nulls(member))).collect()
        }
        other => other,
    }
}
