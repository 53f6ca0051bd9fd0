//! With `verified`, the export of a database equals that of one which has seen only the proved sign-ups.
//!
//! The first database gets every form, with relations, nested writes and a trigger. The second has no passwords, and gets
//! the data of each proved form by a mailed code. A list of the open sign-ups predicts which tokens are valid.

use crate::auth::fixture::*;
use crate::auth::ways::*;
use crate::fixtures::rng::Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use vivarium_schema::auth::{Mail, MailKind, SignedUp};
use vivarium_schema::bulk::{Bulk, BulkReadOptions};
use vivarium_schema::{Code, TransactionError};
use vivarium_storage::runtime::mutation_testing::law_seeds;

const STEPS: u64 = 120;
const ADDRESSES: [&str; 3] = ["ann@x.io", "bob@x.io", "eve@x.io"];
/// As in the manual.
const PER_ADDRESS_MAX: usize = 5;
const TOKEN_MINUTES: u32 = 24 * 60;
/// After so many minutes, an address can get another mail of any kind.
const STEP_MINUTES: u32 = 7;

/// Each collection, with the field that names its records in both databases.
const NAMES: [(&str, &str); 5] =
    [("User", "email"), ("Team", "code"), ("Task", "title"), ("Tag", "label"), ("Welcome", "text")];
const SCHEMA: &str = r#"
    type User @collection @account(login: "email", verified: "verifiedAt", ARGUMENTS) @trigger(run: "join", on: [CREATED])
      @access(to: [READ], role: "user") @access(to: [CREATE, UPDATE], role: "user", where: { id: { eq: "$user.id" } }) {
      id: ID!
      email: Email! @unique @access(to: [READ])
      verifiedAt: DateTime @access(to: [READ])
      handle: String @unique
      joinCode: String
      team: Team @access(to: [READ])
      mentor: User @relation(onDelete: SET_NULL)
      tasks: [Task!]! @relation(inverse: "assignee", onDelete: SET_NULL)
      tags: [Tag!]! @relation
    }
    type Team @collection @access(to: [READ], role: "user") { id: ID! code: String! @unique }
    type Tag @collection @access(to: [CREATE, READ], role: "user") { id: ID! label: String! @unique }
    type Task @collection @access(to: [CREATE, READ, UPDATE], role: "user") {
      id: ID! title: String! @unique assignee: User @relation(inverse: "tasks")
    }
    type Welcome @collection { id: ID! text: String! }"#;
const MODULE: &str = r#"export async function join(changes, tx) {
    for (const { id, after } of changes) {
        await tx.admin(`mutation ($text: String!) { createWelcome(data: { text: $text }) { __typename } }`,
            { text: `${after.email} ${after.handle} ${after.verifiedAt !== null}` });
        if (after.joinCode === "unknown") tx.fail("NO_TEAM", "There is no such team.");
        if (after.joinCode) await tx.admin(
            `mutation ($id: ID!, $code: String!) { updateUser(by: { id: $id }, data: { team: { connect: { code: $code } } }) { __typename } }`,
            { id, code: after.joinCode });
    }
}"#;

mod planted_bugs {
    crate::fixtures::planted_bugs::killed_by! {
        in "properties::verified_sign_ups::";
        pending_sign_up_creates_record: "only_proved_sign_ups_leave_a_trace",
        proof_leaves_other_sign_ups: "only_proved_sign_ups_leave_a_trace",
    }
}

#[derive(Clone)]
struct Form {
    address: &'static str,
    password: String,
    data: String,
}

/// A sign-up that was accepted for a free address.
struct Sent {
    form: Form,
    mail: Mail,
    minute: u32,
    is_open: bool,
}

struct World {
    host: Host,
    reference: Host,
    rng: Rng,
    minute: u32,
    sent: Vec<Sent>,
    proofs: usize,
}

async fn open(arguments: &str) -> Host {
    let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
    crate::functions::fixture::apply(&host.main, &SCHEMA.replace("ARGUMENTS", arguments), Some(MODULE)).await.unwrap();
    mutate(&host.main, r#"createTeams(data: [{ code: "red" }, { code: "blue" }])"#).await;
    mutate(&host.main, r#"createTask(data: { title: "shared" })"#).await;
    mutate(&host.main, r#"createTag(data: { label: "known" })"#).await;
    host
}

/// The sorted lines of all collections, with names for ids, and without the time of a proof.
async fn export(host: &Host) -> Vec<String> {
    let mut names = BTreeMap::new();
    let mut records = Vec::new();
    for (collection, name) in NAMES {
        let options = BulkReadOptions { with_ids: true, ..BulkReadOptions::default() };
        let mut read = Bulk::of(&host.main).read(collection, options).await.unwrap();
        let mut lines = Vec::new();
        while read.next(&mut lines).await.unwrap() {}
        for line in String::from_utf8(lines).unwrap().lines() {
            let record: Value = serde_json::from_str(line).unwrap();
            names.insert(record["id"].as_str().unwrap().to_owned(), record[name].clone());
            records.push(record);
        }
    }
    let mut lines = Vec::new();
    for mut record in records {
        record["verifiedAt"] = record["verifiedAt"].is_string().into();
        replace_ids(&mut record, &names);
        lines.push(record.to_string());
    }
    lines.sort();
    lines
}

fn replace_ids(value: &mut Value, names: &BTreeMap<String, Value>) {
    match value {
        Value::String(text) if names.contains_key(text) => *value = names[text].clone(),
        Value::Array(items) => {
            items.iter_mut().for_each(|item| replace_ids(item, names));
            items.sort_by_key(Value::to_string);
        }
        Value::Object(members) => members.values_mut().for_each(|member| replace_ids(member, names)),
        _ => {}
    }
}

fn refusal<T>(result: Result<T, TransactionError>) -> Option<Code> {
    result.err().map(|error| error.into_failure().code)
}

async fn enter(host: &Host, form: &Form) -> Option<Code> {
    let mail = host.mail(form.address, MailKind::SignIn).await.unwrap();
    refusal(host.accounts().sign_in_by_link(&mail.token, Some(&form.data)).await)
}

impl World {
    fn draw_form(&mut self) -> Form {
        if !self.sent.is_empty() && self.rng.percent(30) {
            return self.recent().form.clone();
        }
        let number = self.minute;
        let members = [
            ("handle", json!(*self.rng.pick(&["one", "two", "three", "four"]))),
            ("joinCode", json!(*self.rng.pick(&["red", "blue", "red", "unknown"]))),
            ("mentor", json!({ "connect": { "email": *self.rng.pick(&ADDRESSES) } })),
            ("tasks", json!({ "connect": [{ "title": "shared" }], "create": [{ "title": format!("task {number}") }] })),
            ("tags", json!({ "connect": [{ "label": "known" }], "create": [{ "label": format!("tag {number}") }] })),
        ];
        let mut data = json!({});
        for (name, value) in members {
            if self.rng.percent(40) {
                data[name] = value;
            }
        }
        let address = *self.rng.pick(&ADDRESSES);
        Form { address, password: format!("password {number}"), data: data.to_string() }
    }

    fn recent(&mut self) -> &Sent {
        let age = self.rng.below(self.sent.len().min(8));
        &self.sent[self.sent.len() - 1 - age]
    }

    async fn sign_up(&mut self) {
        let form = self.draw_form();
        let is_taken = self.reference.accounts().is_verified(form.address).await.unwrap();
        let answer = self.host.accounts().sign_up(form.address, &hash(&form.password), Some(&form.data)).await;
        let Ok(SignedUp::Pending(order)) = answer else {
            assert!(answer.is_err() && form.data != "{}", "a form without data was not accepted");
            return;
        };
        let mail = self.host.issue(&order).await;
        assert!(!form.data.contains("unknown"), "the form has not got the trigger's error");
        if is_taken {
            assert!(mail.is_none_or(|mail| mail.kind == MailKind::Reset));
            return;
        }
        let open = self.sent.iter_mut().rev().filter(|sent| sent.is_open && sent.form.address == form.address);
        open.skip(PER_ADDRESS_MAX - 1).for_each(|dropped| dropped.is_open = false);
        self.sent.push(Sent { form, mail: mail.unwrap(), minute: self.minute, is_open: true });
    }

    async fn verify(&mut self) {
        let now = self.minute;
        let sent = self.recent();
        let is_valid = sent.is_open && now < sent.minute + TOKEN_MINUTES;
        let mailed = token(&sent.mail.token);
        let form = sent.form.clone();
        let stored = self.host.accounts().password_of_mail(mailed).await;
        if !is_valid {
            assert_eq!(refusal(stored), Some(Code::Unauthenticated));
            return;
        }
        let stored = stored.unwrap().unwrap();
        assert_eq!(stored.hash.expose(), form.password);
        let refused = refusal(self.host.accounts().verify_login_with_password(mailed, &stored).await);
        self.follow(&form, refused).await;
        if refused.is_none() {
            assert_eq!(self.host.password(form.address).await.unwrap(), form.password);
            self.proofs += 1;
        }
    }

    /// Shows the reference a proved form, which must fare as it has in the first database.
    async fn follow(&mut self, form: &Form, refused: Option<Code>) {
        assert_eq!(enter(&self.reference, form).await, refused);
        for sent in self.sent.iter_mut().filter(|sent| refused.is_none() && sent.form.address == form.address) {
            sent.is_open = false;
        }
    }

    async fn step(&mut self) {
        self.minute += if self.rng.percent(3) { 100 * STEP_MINUTES } else { STEP_MINUTES };
        for host in [&self.host, &self.reference] {
            host.travel_to(self.minute * MINUTE);
        }
        match self.rng.below(20) {
            0..=4 if !self.sent.is_empty() => self.verify().await,
            5 => {
                let form = self.draw_form();
                let refused = enter(&self.host, &form).await;
                self.follow(&form, refused).await;
            }
            6..=8 => {
                let delete = format!(r#"deleteUsers(where: {{ email: {{ ne: "{}" }} }})"#, self.rng.pick(&ADDRESSES));
                mutate(&self.host.main, &delete).await;
                mutate(&self.reference.main, &delete).await;
            }
            9 => self.host.databases.clean_up().await.unwrap(),
            _ => self.sign_up().await,
        }
        assert_eq!(export(&self.host).await, export(&self.reference).await);
    }
}

#[test]
fn only_proved_sign_ups_leave_a_trace() {
    for seed in law_seeds(2, STEPS) {
        println!("seed {seed}");
        run(async {
            let mut world = World {
                host: open("methods: [PASSWORD, CODE]").await,
                reference: open("methods: [CODE]").await,
                rng: Rng::new(seed),
                minute: 0,
                sent: Vec::new(),
                proofs: 0,
            };
            for _ in 0..STEPS {
                world.step().await;
            }
            assert!(world.proofs > 0, "no sign-up was proved");
        });
    }
}
