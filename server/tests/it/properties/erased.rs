//! Erased is gone, and retired is useless. After a drawn history and the commands that the manual asks for, no byte of the
//! folder, of a new backup or of the log has a value that must be gone, unless a command has said until when it stays.

use crate::files::Sample;
use crate::harness::cluster::until;
use crate::harness::provider::Provider;
use crate::harness::{Server, TestDir, stored_bytes};
use crate::instance::{Invocation, cli};
use serde_json::{Value, json};
use vivarium_backup::Decoder;
use vivarium_schema::hex;
use vivarium_simtests::rng::Rng;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};

const SCHEMA: &str = r#"
type Mutation { misuse(how: String!, ssn: String!): Boolean @function(role: "public") }
enum Diagnosis { NONE HEPATITIS }
type Place { city: String street: String }
type Patient @collection @history @account(login: "login", verified: "verifiedAt", methods: [PROVIDER]) {
  id: ID! text: String @index pad: String scan: File login: String @unique verifiedAt: DateTime }
type Visit @collection @history { id: ID! text: String pad: String owner: Patient! @relation(onDelete: CASCADE) faith: String
  scan: File }
type Note @collection { id: ID! text: String pad: String owner: Visit! @relation(onDelete: CASCADE) place: Place scan: File }
type Card @collection @history { id: ID! text: String @unique owner: Patient! @relation(onDelete: CASCADE)
  pad: String }
type Chart @collection @history { id: ID! text: String @unique @encrypted owner: Patient @relation(onDelete: CASCADE)
  diagnosis: Diagnosis @encrypted pad: String scan: File @encrypted }"#;
const MODULE: &str = r#"
export async function misuse({ how, ssn }, tx) {
  const create = 'mutation ($ssn: String) { createChart(data: { text: $ssn }) { __typename } }';
  const remove = 'mutation ($ssn: String) { deleteChart(by: { text: $ssn }) { __typename } }';
  if (how === 'taken') for (const _ of [1, 2]) await tx.admin(create, { ssn });
  if (how === 'absent') await tx.admin(remove, { ssn });
  if (how === 'throw') throw new Error(`no such number: ${ssn}`);
  if (how === 'job') tx.later('refuse', { ssn });
  if (how === 'send') tx.send('lab', { json: { ssn } });
  return true;
}
export function refuse({ ssn }, tx) { tx.fail('UNKNOWN', `no such number: ${ssn}`); }"#;
/// Each collection with that of its owner.
const CHILDREN: [(&str, &str); 4] =
    [("Visit", "Patient"), ("Note", "Visit"), ("Card", "Patient"), ("Chart", "Patient")];
/// The steps of a history with their numbers. Their order is drawn.
const STEPS: [(Step, usize); 10] = [
    (Step::Create, 16),
    (Step::Update, 6),
    (Step::Move, 3),
    (Step::Delete, 6),
    (Step::Erase, 2),
    (Step::RemoveFields, 1),
    (Step::Encrypt, 1),
    (Step::Rotate, 1),
    (Step::Misuse, 1),
    (Step::Crash, 1),
];
const PATIENTS: usize = 4;
/// A column with a text of `PAD_BYTES` does not fit this cache, so it goes to a file with the columns beside it.
const CACHE_BYTES: usize = 32 << 10;
const PAD_BYTES: usize = 6 << 10;
/// Those of the canaries in files and identities. No digits: compression would match a run of them with another number.
const FILE_LETTERS: &[u8] = b"LMNPRSTYlmnprsty";

#[derive(Clone, Copy, Debug)]
enum Step {
    Create,
    Update,
    Move,
    Delete,
    Erase,
    RemoveFields,
    Encrypt,
    Rotate,
    Misuse,
    Crash,
}

struct Record {
    collection: &'static str,
    id: String,
    /// The position of the record that its last version refers to.
    owner: Option<usize>,
    is_deleted: bool,
    is_erased: bool,
}

/// A text that occurs nowhere else.
#[derive(Debug)]
struct Canary {
    text: String,
    /// The position of its record; `None` if it was only in a failing request.
    record: Option<usize>,
    kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    Plain,
    Encrypted,
    /// In a field that the history removes.
    Removed,
    /// The digest of a user's identity at a provider.
    Identity,
}

struct History {
    rng: Rng,
    /// For the bytes of files and for identities, so that they shift no other draw.
    file_rng: Rng,
    dir: TestDir,
    server: Option<Server>,
    lab: Provider,
    schema: String,
    records: Vec<Record>,
    canaries: Vec<Canary>,
    retired_keys: Vec<String>,
    log: String,
}

#[test]
fn what_must_be_gone_is_in_no_file_no_new_backup_and_no_log() {
    for seed in law_seeds(1, STEPS.iter().map(|(_, count)| *count as u64).sum()) {
        let mut history = History::begin(seed);
        let mut steps = Vec::from_iter(STEPS.iter().flat_map(|(step, count)| vec![*step; *count]));
        steps.sort_by_cached_key(|_| history.rng.next());
        // Shown only if the test fails.
        println!("seed {seed}: {steps:?}");
        let mut has_met_files = false;
        for step in steps {
            history.take(step);
            has_met_files |= history.check_column_files();
        }
        assert!(has_met_files);
        history.check();
    }
}

#[test]
#[ignore = "make mutants"]
fn erasure_law_kills_its_planted_bugs() {
    for bug in [
        "erasure-ignores-deleted-holders",
        "log-quotes-errors-of-encrypted-database",
        "slow-log-keeps-encrypted-enums",
        "purge-misses-embedded-fields",
        "replaced-file-outlives-erasure",
        "identity-outlives-erasure",
    ] {
        assert_killed(bug, "properties::erased::what_must_be_gone_is_in_no_file_no_new_backup_and_no_log");
    }
}

impl History {
    fn begin(seed: u64) -> History {
        let (dir, lab) = (TestDir::new(), Provider::new());
        let config = format!(
            "[http]\nslow_ms = 1\n[storage]\nsegment_bytes = 1048576\ncache_bytes = {CACHE_BYTES}\n\
             [encryption]\nkey_file = {:?}\n[functions.destinations.lab]\nurl = {:?}",
            dir.write("keys", &"a".repeat(64)),
            lab.url()
        );
        dir.write("config", &config);
        dir.write("app.js", MODULE);
        let mut history = History {
            rng: Rng::stream(seed, "erased"),
            file_rng: Rng::stream(seed, "erased files"),
            dir,
            server: None,
            lab,
            schema: SCHEMA.to_owned(),
            records: Vec::new(),
            canaries: Vec::new(),
            retired_keys: Vec::new(),
            log: String::new(),
        };
        history.take(Step::Crash);
        history.apply(&[]);
        for _ in 0..PATIENTS {
            let patient = history.create("Patient", None);
            let visit = history.create("Visit", Some(patient));
            history.create("Note", Some(visit));
            history.create("Card", Some(patient));
            let scan = history.scan_of(patient, "Patient");
            history.mutate("update", patient, &format!("data: {{ {scan} }}"));
        }
        history
    }

    fn take(&mut self, step: Step) {
        match step {
            Step::Create => {
                let (collection, owner) = *self.rng.pick(&CHILDREN);
                match self.draw(|record| record.collection == owner && !record.is_deleted) {
                    Some(owner) => self.create(collection, Some(owner)),
                    None => self.create("Patient", None),
                };
            }
            Step::Update => {
                let Some(record) = self.draw(|record| !record.is_deleted) else { return };
                let collection = self.records[record].collection;
                let data = format!("text: {:?} {}", self.text_of(record, collection), self.scan_of(record, collection));
                self.mutate("update", record, &format!("data: {{ {data} }}"));
            }
            Step::Move => {
                let mut draw = |of| self.draw(|record| record.collection == of && !record.is_deleted);
                let Some((visit, patient)) = draw("Visit").zip(draw("Patient")) else { return };
                self.mutate("update", visit, &format!("data: {{ {} }}", self.connection(patient)));
                self.records[visit].owner = Some(patient);
            }
            Step::Delete => {
                let Some(record) = self.draw(|record| !record.is_deleted) else { return };
                self.mutate("delete", record, "");
                self.cascade(record, |record| record.is_deleted = true);
            }
            Step::Erase => {
                let patient = self.draw(|record| record.owner.is_none() && !record.is_erased).unwrap();
                self.cli(&format!("erase Patient {}", self.records[patient].id)).exit(0);
                self.cascade(patient, |record| (record.is_deleted, record.is_erased) = (true, true));
            }
            Step::RemoveFields => self.apply(&[(" faith: String", ""), (" street: String", "")]),
            Step::Encrypt => self.apply(&[("@unique owner", "@unique @encrypted owner")]),
            Step::Rotate => self.rotate(),
            Step::Misuse => self.misuse(),
            Step::Crash => {
                self.log.extend(self.server.take().map(Server::kill));
                self.server =
                    Some(Server::start(&["--data", &self.dir.text("data"), "--config", &self.dir.text("config")]));
            }
        }
    }

    fn create(&mut self, collection: &'static str, owner: Option<usize>) -> usize {
        let record = self.records.len();
        let mut data = format!("text: {:?} pad: {:?} ", self.text_of(record, collection), "-".repeat(PAD_BYTES));
        data.extend(owner.map(|owner| self.connection(owner)));
        data += &self.scan_of(record, collection);
        let removable = match collection {
            "Visit" => Some("faith: TEXT"),
            "Note" => Some("place: { street: TEXT }"),
            _ => None,
        };
        if let Some(field) = removable.filter(|_| self.schema.contains("faith")) {
            data += &field.replace("TEXT", &format!("{:?}", self.canary(Some(record), Kind::Removed)));
        }
        let payload = format!("made: {} {{ id }}", collection.to_lowercase());
        let field = match collection {
            "Patient" => format!("updatePatient(by: {{ login: {:?} }}, data: {{ {data} }})", self.import_user(record)),
            _ => format!("create{collection}(data: {{ {data} }})"),
        };
        let create = format!("mutation {{ done: {field} {{ {payload} }} }}");
        let id = self.data(&create)["done"]["made"]["id"].as_str().unwrap().to_owned();
        self.records.push(Record { collection, id, owner, is_deleted: false, is_erased: false });
        record
    }

    /// Creates a patient with an identity whose digest begins with a canary, and returns its login.
    fn import_user(&mut self, record: usize) -> String {
        let text = unshared_text(&mut self.file_rng, FILE_LETTERS, &self.canaries);
        let id = format!("{:0<64}", hex(text.as_bytes()));
        self.canaries.push(Canary { text, record: Some(record), kind: Kind::Identity });
        let identity = json!({ "id": id, "provider": "sso", "createdAt": "2025-01-01T00:00:00Z" });
        let login = format!("patient-{record}");
        let rows = json!([{ "record": { "login": login, "$identities": [identity] } }]);
        let written = self.server().post_as_admin("/admin/import", &json!({ "collection": "Patient", "rows": rows }));
        assert_eq!(written.json()["created"], 1, "{}", written.text());
        login
    }

    fn rotate(&mut self) {
        self.retired_keys.push(self.cli("encryption status").json()["neededKeys"][0].as_str().unwrap().to_owned());
        self.save_keys(&format!("{}\n{}", "b".repeat(64), "a".repeat(64)));
        let rewrite = if self.rng.chance(1, 2) { " --rewrite" } else { "" };
        let (_, said) = self.cli(&format!("encryption rotate{rewrite}")).exit(0);
        assert!(said.contains("`vivarium compact`"), "{said}");
        self.save_keys(&"b".repeat(64));
    }

    /// Makes functions, a job and a destination fail on encrypted values, and sends a slow mutation with one.
    fn misuse(&mut self) {
        for how in ["taken", "absent", "throw", "job", "send"] {
            let variables = json!({ "how": how, "ssn": self.canary(None, Kind::Encrypted) });
            self.server().ask("mutation ($how: String!, $ssn: String!) { misuse(how: $how, ssn: $ssn) }", variables);
        }
        let request = self.lab.receive();
        let quoted = format!("no such number: {}", request.body);
        request.answer("400 Bad Request", &quoted);
        let status = json!({ "query": "{ jobStatus { failed } }" });
        let failed =
            || self.server().post_as_admin("/admin/graphql", &status).json()["data"]["jobStatus"]["failed"].take();
        until("the job and the request are given up", || (failed() == 2).then_some(()));
        let charts = "{ diagnosis: HEPATITIS } ".repeat(50);
        self.data(&format!("mutation {{ createCharts(data: [{charts}]) {{ affectedCount }} }}"));
    }

    /// Scans all texts. No file of columns then has an erased or an encrypted one. Returns whether one has another text.
    fn check_column_files(&self) -> bool {
        let filter = r#"{ or: [{ text: { contains: "!" } }, { pad: { endsWith: "!" } }] }"#;
        let scan = |list: &str| format!("{list}(where: {filter}) {{ totalCount }} ");
        self.data(&format!("{{ {} }}", String::from_iter(["patients", "visits", "notes"].map(scan))));
        let is_card_plain = self.schema.contains("@unique owner");
        if is_card_plain {
            self.data(&format!("{{ {} }}", scan("cards")));
        }
        self.data(r#"{ charts(where: { pad: { endsWith: "!" } }) { totalCount } }"#);
        let must_be_gone = |canary: &&Canary| {
            let record = canary.record.map(|record| &self.records[record]);
            canary.kind == Kind::Encrypted
                || record.is_some_and(|it| it.is_erased || it.collection == "Card" && !is_card_plain)
        };
        until("no file of columns has an erased or encrypted text", || {
            let listed = std::fs::read_dir(self.dir.path("data/store.columns")).into_iter().flatten().flatten();
            let bytes = Vec::from_iter(listed.flat_map(|file| std::fs::read(file.path()).unwrap_or_default()));
            let text = String::from_utf8_lossy(&bytes);
            let found = Vec::from_iter(self.canaries.iter().filter(|canary| text.contains(&canary.text)));
            (!found.iter().any(must_be_gone)).then_some(!found.is_empty())
        })
    }

    fn check(mut self) {
        let (purged, _) = self.cli("schema purge").exit(0);
        let (_, compacted) = self.cli("compact").exit(0);
        let key = self.cli("encryption status").json()["neededKeys"][0].as_str().unwrap().to_owned();
        self.cli("backup --out backup").succeed();
        self.log += &self.server.take().unwrap().stop().1;
        let bytes = [self.folder(), self.backup()];
        let [folder, backup] = bytes.each_ref().map(|bytes| String::from_utf8_lossy(bytes));
        let events = ["a function failed", "a job was given up", "createCharts"];
        assert!(events.iter().all(|event| self.log.contains(event)) && !self.log.contains("HEPATITIS"), "{}", self.log);
        for canary in &self.canaries {
            // The ends of a text may be part of a longer match of the compression.
            let [in_folder, in_backup, in_log] =
                [&*folder, &*backup, &self.log].map(|it| it.contains(&canary.text[2..14]));
            let record = canary.record.map(|record| &self.records[record]);
            let collection = record.map_or("", |record| record.collection);
            let is_right = match (canary.kind, collection) {
                _ if record.is_some_and(|record| record.is_erased) => !in_folder && !in_backup,
                (Kind::Encrypted, _) => !in_folder && !in_backup,
                // That of a deleted user stays until the next cleanup.
                (Kind::Identity, _) => (in_folder && in_backup) || record.is_some_and(|record| record.is_deleted),
                (Kind::Removed, "Note") => !in_backup && (!in_folder || purged.contains("Note")),
                (Kind::Removed, _) => purged.contains(collection),
                (Kind::Plain, "Card") => in_backup && compacted.contains("the history of Card"),
                // Only its last 15 minutes are kept, which no backup has.
                (Kind::Plain, "Note") => in_folder,
                (Kind::Plain, _) => in_folder && in_backup,
            };
            let found = format!("folder {in_folder}, backup {in_backup}, log {in_log}");
            assert!(is_right && !in_log, "{canary:?} of {collection}: {found}\n{purged}\n{compacted}");
        }
        for (master, is_kept) in self.retired_keys.iter().map(|master| (master, false)).chain([(&key, true)]) {
            let fingerprint = u64::from_str_radix(master, 16).unwrap().to_be_bytes();
            let found = bytes.each_ref().map(|bytes| bytes.windows(8).any(|window| window == fingerprint));
            assert_eq!(found, [is_kept; 2], "a data key under {master}");
        }
    }

    /// Changes a record, and all whose last version belongs to it.
    fn cascade(&mut self, record: usize, change: fn(&mut Record)) {
        change(&mut self.records[record]);
        for child in 0..self.records.len() {
            if self.records[child].owner == Some(record) {
                self.cascade(child, change);
            }
        }
    }

    fn draw(&mut self, is_fit: impl Fn(&Record) -> bool) -> Option<usize> {
        let fit = Vec::from_iter((0..self.records.len()).filter(|record| is_fit(&self.records[*record])));
        (!fit.is_empty()).then(|| *self.rng.pick(&fit))
    }

    /// A new value for the field `text`.
    fn text_of(&mut self, record: usize, collection: &str) -> String {
        let is_encrypted = collection == "Chart" || collection == "Card" && !self.schema.contains("@unique owner");
        self.canary(Some(record), if is_encrypted { Kind::Encrypted } else { Kind::Plain })
    }

    /// A new file for the field `scan`, whose bytes are a canary.
    fn scan_of(&mut self, record: usize, collection: &str) -> String {
        if collection == "Card" {
            return String::new();
        }
        let text = unshared_text(&mut self.file_rng, FILE_LETTERS, &self.canaries);
        let kind = if collection == "Chart" { Kind::Encrypted } else { Kind::Plain };
        self.canaries.push(Canary { text: text.clone(), record: Some(record), kind });
        format!("scan: {} ", Sample::text(&text).literal())
    }

    fn canary(&mut self, record: Option<usize>, kind: Kind) -> String {
        let text = unshared_text(&mut self.rng, b"BCDFGHJKQVWXZbcdfghjkqvwxz", &self.canaries);
        self.canaries.push(Canary { text: text.clone(), record, kind });
        text
    }

    fn connection(&self, owner: usize) -> String {
        format!("owner: {{ connect: {{ id: {:?} }} }} ", self.records[owner].id)
    }

    fn mutate(&self, verb: &str, record: usize, arguments: &str) {
        let Record { collection, id, .. } = &self.records[record];
        self.data(&format!("mutation {{ {verb}{collection}(by: {{ id: {id:?} }} {arguments}) {{ __typename }} }}"));
    }

    fn apply(&mut self, replacements: &[(&str, &str)]) {
        self.schema = replacements.iter().fold(self.schema.clone(), |schema, (old, new)| schema.replace(old, new));
        self.dir.write("schema", &self.schema);
        self.cli("schema apply schema --functions app.js --force").succeed();
    }

    fn save_keys(&self, keys: &str) {
        std::fs::rename(self.dir.write("keys.new", keys), self.dir.path("keys")).unwrap();
    }

    fn folder(&self) -> Vec<u8> {
        stored_bytes(&self.dir.path("data"))
    }

    fn backup(&self) -> Vec<u8> {
        let (_, mut decoder) = Decoder::begin(std::fs::File::open(self.dir.path("backup")).unwrap()).unwrap();
        Vec::from_iter(std::iter::from_fn(|| decoder.next_chunk().unwrap())).concat()
    }

    fn data(&self, operation: &str) -> Value {
        self.server().data(operation, json!({}))
    }

    fn cli(&self, line: &str) -> Invocation {
        cli(&self.dir, line).env("VIVARIUM_URL", &self.server().url)
    }

    fn server(&self) -> &Server {
        self.server.as_ref().unwrap()
    }
}

/// No four letters in a row are in another canary, so compression keeps the first occurrence whole. Nor are its first
/// or last three, which the equal bytes around two values would extend to a match.
fn unshared_text(rng: &mut Rng, letters: &[u8], others: &[Canary]) -> String {
    loop {
        let text = String::from_iter((0..16).map(|_| char::from(*rng.pick(letters))));
        let shares_end = |other: &str| other.starts_with(&text[..3]) || other.ends_with(&text[13..]);
        let shares_run = |other: &str| (0..=12).any(|at| other.contains(&text[at..at + 4]));
        if !others.iter().any(|other| shares_end(&other.text) || shares_run(&other.text)) {
            return text;
        }
    }
}
