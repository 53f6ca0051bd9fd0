//! What is shown is what is written. A preview commits nothing; a commit with its token makes the changes that it
//! showed, or none; streams and histories report those changes of links; and a restore brings the links of its version
//! back, or warns. All of it holds with triggers, cascades, rules and writes of others in between.

use crate::fixtures::rng::Rng;
use crate::functions::fixture::apply;
use crate::live::fixture::*;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::database::JobState;
use vivarium_storage::runtime::mutation_testing::law_seeds;

const STEPS: u64 = 30;
/// A clerk sees neither the account nor the tag whose name ends in 0.
const SCHEMA: &str = r#"
    type Account @collection @history
      @access(to: [READ, CREATE, UPDATE, DELETE, HISTORY, SUBSCRIBE], role: "clerk", where: { name: { ne: "a0" } }) {
      id: ID! name: String! @unique balance: Int! @default(value: 0) code: String at: DateTime! @updatedAt
      tags: [Tag!]! @relation(inverse: "accounts")
      payments: [Payment!]! @relation(inverse: "account", onDelete: CASCADE)
    }
    type Tag @collection @history
      @access(to: [READ, CREATE, UPDATE, DELETE, HISTORY, SUBSCRIBE], role: "clerk", where: { name: { ne: "t0" } }) {
      id: ID! name: String! @unique accounts: [Account!]! @relation(inverse: "tags")
    }
    type Payment @collection @history @trigger(run: "book")
      @access(to: [READ, CREATE, UPDATE, DELETE, HISTORY, SUBSCRIBE], role: "clerk") {
      id: ID! name: String! @unique number: Int! @autoIncrement amount: Int!
      account: Account! @relation(inverse: "payments")
    }"#;
const MODULE: &str = r#"
export async function book(changes, tx) {
  for (const { before, after } of changes) {
    await tx.admin(`mutation ($id: ID!, $by: Int!, $code: String!) {
      updateAccounts(where: { id: { eq: $id } }, increment: { balance: $by }, data: { code: $code }) { affectedCount } }`,
      { id: (after ?? before).account.id, by: (after?.amount ?? 0) - (before?.amount ?? 0), code: String(Math.random()) });
    tx.later("receipt", null, "P1D");
  }
}
export function receipt() {}"#;
const EVERYTHING: &str = "{
    accounts { nodes { id name balance links: tags { nodes { id name } } } }
    tags { nodes { id name links: accounts { nodes { id name } } } }
    payments(first: 100) { nodes { id name amount account { name } } } }";
/// The clock, chance and a sequence decide these.
const PROVISIONAL: [&str; 4] = ["id", "at", "code", "number"];

/// Of names. Those with 0 are hidden from a clerk, and those with 3 do not exist at first.
const NUMBERS: [u8; 8] = [0, 1, 1, 1, 2, 2, 2, 3];

type Names = BTreeSet<String>;

/// A record, in which others have their names: a new one has another id in a preview than in the commit.
#[derive(Clone, Debug, Default, PartialEq)]
struct Record {
    id: String,
    values: Json,
    links: Names,
    linked_ids: BTreeSet<String>,
}

/// By name. The first letter tells the collection.
type State = BTreeMap<String, Record>;

#[derive(Debug, PartialEq)]
struct Change {
    /// Before and after; `None` if they are equal.
    values: Option<[Json; 2]>,
    added: Names,
    removed: Names,
}

type Changes = BTreeMap<String, Change>;

/// A mutation field that restores one record.
struct Restore {
    field: String,
    name: String,
    /// At the restored version.
    then: State,
}

/// Where the links of a commit must be reported.
#[derive(Clone, Copy, PartialEq)]
enum Reports {
    All,
    Streams,
}

struct Run<'a> {
    db: &'a Database,
    /// After each commit, as an admin sees it.
    past: Vec<(Version, State)>,
    steps: Vec<String>,
}

#[tokio::test]
async fn a_commit_writes_what_its_preview_showed() {
    for seed in law_seeds(1, STEPS) {
        let rng = &mut Rng::new(seed);
        let host = Host::in_folder(tempfile::tempdir().unwrap(), 7).await;
        apply(&host.main, SCHEMA, Some(MODULE)).await.unwrap();
        let mut run = Run { db: &host.main, past: Vec::new(), steps: vec![format!("seed {seed}")] };
        let tags = r#"tags: { connect: [{ name: "t0" }, { name: "t1" }] }"#;
        write(run.db, r#"createTags(data: [{ name: "t0" }, { name: "t1" }, { name: "t2" }])"#).await;
        let accounts =
            format!(r#"createAccounts(data: [{{ name: "a0" {tags} }}, {{ name: "a1" {tags} }}, {{ name: "a2" }}])"#);
        let first = write(run.db, &accounts).await;
        run.past.push((first, state(run.db, &Session::admin()).await));
        // The first step undoes a link from the other side, so that a short run meets that.
        update(run.db, "Tag", "t2", r#"accounts: { connect: { name: "a1" } }"#).await;
        run.step(Restore::of(&run.past[0], "a1"), rng).await;
        for _ in 1..STEPS {
            let name = format!("{}{}", rng.pick(&["a", "t"]), rng.pick(&NUMBERS));
            let restore = Restore::of(rng.pick(&run.past), &name).filter(|_| rng.percent(25));
            run.step(restore, rng).await;
        }
        host.node().close().await.unwrap();
    }
}

mod planted_bugs {
    use crate::fixtures::planted_bugs::killed_by;

    killed_by! {
        in "properties::previews::";
        preview_omits_triggers: "a_commit_writes_what_its_preview_showed",
        restore_keeps_newer_links: "a_commit_writes_what_its_preview_showed",
        changes_omit_removed_links: "a_commit_writes_what_its_preview_showed",
    }
}

impl Restore {
    fn of((version, then): &(Version, State), name: &str) -> Option<Restore> {
        let (plural, id) = (if name.starts_with('a') { "Accounts" } else { "Tags" }, &then.get(name)?.id);
        let field = format!(r#"restore{plural}(ids: ["{id}"], version: "{version}") {{ affectedCount }}"#);
        Some(Restore { field, name: name.to_owned(), then: then.clone() })
    }
}

impl Run<'_> {
    async fn step(&mut self, restore: Option<Restore>, rng: &mut Rng) {
        let (db, is_admin) = (self.db, rng.percent(60));
        let mut session = if is_admin { Session::admin() } else { role("clerk") };
        session.diagnostics = true;
        let fields = match &restore {
            Some(restore) => restore.field.clone(),
            None => (0..rng.between(1, 2)).map(|at| format!("w{at}: {} ", self.draw_write(rng))).collect(),
        };
        self.steps.push(format!("admin {is_admin}: {fields}"));
        let key = Some(self.steps.len().to_string());
        let send = |directive: &str, if_preview: Option<String>| {
            let query = request(&format!("mutation {directive} {{ {fields} }}"), Json::Null);
            db.execute(Request { if_preview, idempotency_key: key.clone(), ..query }.into(), &session)
        };

        let start = (state(db, &Session::admin()).await, queued(db).await);
        let previewed = json(&send("@preview", None).await);
        let end = (state(db, &Session::admin()).await, queued(db).await);
        assert_eq!(end, start, "the preview has committed something: {:#?}", self.steps);
        let preview = &previewed["extensions"]["preview"];
        let Some(token) = preview["token"].as_str() else {
            let refused = json(&send("", None).await);
            let code = |response: &Json| response["errors"][0]["extensions"]["code"].clone();
            return assert_eq!(code(&previewed), code(&refused), "{previewed} {:#?}", self.steps);
        };
        let shown = shown(preview, &state(db, &session).await);

        let is_raced = rng.percent(25);
        if is_raced {
            let other = self.draw_write(rng);
            ask(db, &Session::admin(), &format!("mutation {{ {other} }}")).await;
            self.steps.push(format!("meanwhile: {other}"));
        }
        let (before, jobs) = (state(db, &session).await, queued(db).await);
        let response = send("", Some(token.to_owned())).await;
        let (committed, after) = (json(&response), state(db, &session).await);
        let context = format!("{committed}\n{preview}\n{:#?}", self.steps);
        if committed.get("errors").is_some() {
            return assert!(is_raced && before == after && queued(db).await == jobs, "{context}");
        }
        let (version, written) = (response.version.unwrap(), difference(&before, &after));
        assert_eq!(shown, written, "{context}");
        assert_eq!(preview["jobs"].as_array().unwrap().len(), queued(db).await - jobs, "{context}");
        // A clerk sees no deleted record, not even in the past. So its histories lack the links that went with one.
        let is_deleted = |old: &Record| after.values().all(|new| new.id != old.id);
        let reports = if is_admin || !before.values().any(is_deleted) { Reports::All } else { Reports::Streams };
        check_reports((db, &session), (version, reports), [&before, &after], &context).await;
        if let Some(Restore { name, then, .. }) = restore {
            let old = &then[&name].linked_ids;
            let visible = after.values().map(|record| record.id.clone()).filter(|id| old.contains(id));
            assert_eq!(after[&name].linked_ids, visible.collect(), "{context}");
            let is_warned = committed["extensions"]["warnings"].to_string().contains("is not as it was");
            assert_eq!(is_warned, is_admin && after[&name].linked_ids != *old, "{context}");
        }
        self.past.push((version, state(db, &Session::admin()).await));
    }

    fn draw_write(&self, rng: &mut Rng) -> String {
        let [account, tag, payment] =
            ["a", "t", "p"].map(|letter| format!("{{ name: \"{letter}{}\" }}", rng.pick(&NUMBERS)));
        let [tags, accounts] = ["t", "a"].map(|letter| {
            let some =
                String::from_iter((0..3).filter(|_| rng.percent(50)).map(|at| format!("{{ name: \"{letter}{at}\" }}")));
            format!("{{ {}: [{some}] }}", rng.pick(&["set", "connect", "disconnect"]))
        });
        let (amount, fresh) = (rng.between(1, 99), &payment[1..payment.len() - 1]);
        let field = match rng.below(20) {
            0..=3 => format!("updateAccount(by: {account}, data: {{ tags: {tags} }})"),
            4..=7 => format!("updateTag(by: {tag}, data: {{ accounts: {accounts} }})"),
            8..=11 => format!(
                "upsertPayment(by: {payment}, create: {{ {fresh} amount: {amount}, account: {{ connect: {account} }} }}, \
                 update: {{ amount: {amount} }})"
            ),
            12 => format!("updateAccount(by: {account}, increment: {{ balance: {amount} }})"),
            13 => format!("updateAccount(by: {account}, data: {{ tags: {{ create: [{tag}] }} }})"),
            14 => format!("createAccounts(data: [{account}], onConflict: IGNORE)"),
            15 => format!("createTags(data: [{tag}], onConflict: IGNORE)"),
            16 | 17 => format!("deletePayments(where: {{ amount: {{ gt: {amount} }} }})"),
            18 => format!("deleteTag(by: {tag})"),
            _ => format!("deleteAccount(by: {account})"),
        };
        format!("{field} {{ __typename }}")
    }
}

/// The streams and the histories name the relation of exactly the records whose links the commit has changed.
async fn check_reports(
    (db, session): (&Database, &Session),
    (version, reports): (Version, Reports),
    [before, after]: [&State; 2],
    context: &str,
) {
    for (letter, root, relation) in [("a", "account", "tags"), ("t", "tag", "accounts")] {
        let kept = after.iter().filter(|(name, record)| {
            name.starts_with(letter) && before.get(*name).is_some_and(|old| old.id == record.id)
        });
        let relinked = kept.filter(|(name, record)| before[*name].linked_ids != record.linked_ids);
        let relinked = Names::from_iter(relinked.map(|(_, record)| record.id.clone()));
        let stream = subscription(&format!("changes: {root}Changes {{ id changedLinks }}"));
        let stream =
            db.subscribe(Request { resume_after: Some(Version(version.0 - 1).into()), ..stream }, session).await;
        let message = stream.unwrap_or_else(|refused| panic!("{}", json(&refused))).next().await.ok().unwrap();
        let message: Json = serde_json::from_slice(&message.body).unwrap();
        let named = items(&message["data"]["changes"]).filter(|change| change["changedLinks"] == json!([relation]));
        assert_eq!(Names::from_iter(named.map(|change| text(&change["id"]))), relinked, "{message} {context}");
        for id in relinked.iter().filter(|_| reports == Reports::All) {
            let history = format!(
                r#"{{ {root}History(by: {{ id: "{id}" }}, first: 1) {{ changedLinks commit {{ version }} }} }}"#
            );
            assert_eq!(values(&ask(db, session, &history).await), format!("{relation} {version}"), "{context}");
        }
    }
}

async fn state(db: &Database, session: &Session) -> State {
    let response = ask(db, session, EVERYTHING).await;
    assert_eq!(response.get("errors"), None);
    let nodes = response["data"].as_object().unwrap().values().flat_map(|list| items(&list["nodes"]));
    let record = |node: &Json| Record {
        id: text(&node["id"]),
        values: json!([node["balance"], node["amount"], node["account"]["name"]]),
        links: items(&node["links"]["nodes"]).map(|other| text(&other["name"])).collect(),
        linked_ids: items(&node["links"]["nodes"]).map(|other| text(&other["id"])).collect(),
    };
    nodes.map(|node| (text(&node["name"]), record(node))).collect()
}

async fn queued(db: &Database) -> usize {
    db.jobs(&Session::admin(), JobState::Waiting, 1_000).await.ok().unwrap().len()
}

fn difference(before: &State, after: &State) -> Changes {
    let (absent, mut changes) = (Record::default(), Changes::new());
    for name in before.keys().chain(after.keys()) {
        let [old, new] = [before, after].map(|state| state.get(name).unwrap_or(&absent));
        let values = (old.values != new.values).then(|| [old.values.clone(), new.values.clone()]);
        if values.is_some() || old.links != new.links {
            changes.insert(
                name.clone(),
                Change { values, added: &new.links - &old.links, removed: &old.links - &new.links },
            );
        }
    }
    changes
}

/// The difference between `before` and the state that a preview promises.
fn shown(preview: &Json, before: &State) -> Changes {
    let mut names = BTreeMap::from_iter(before.iter().map(|(name, record)| (record.id.clone(), name.clone())));
    let created = items(&preview["changes"]).filter(|change| change["kind"] == "CREATED");
    names.extend(created.map(|change| (text(&change["id"]), text(&change["after"]["name"]))));
    let mut after = before.clone();
    after.retain(|_, record| !items(&preview["changes"]).any(|it| it["id"] == *record.id && it["kind"] == "DELETED"));
    for change in items(&preview["changes"]).filter(|change| change["kind"] != "DELETED") {
        assert!(items(&change["provisional"]).all(|field| PROVISIONAL.contains(&field.as_str().unwrap())), "{change}");
        let (new, record) = (&change["after"], after.entry(names[&text(&change["id"])].clone()).or_default());
        record.values = json!([new["balance"], new["amount"], new["account"]["id"].as_str().map(|id| &names[id])]);
        for links in change["links"].as_object().unwrap().values() {
            items(&links["removed"]).for_each(|id| assert!(record.links.remove(&names[&text(id)]), "{change}"));
            items(&links["added"]).for_each(|id| assert!(record.links.insert(names[&text(id)].clone()), "{change}"));
        }
    }
    difference(before, &after)
}

fn items(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Json) -> String {
    value.as_str().unwrap().to_owned()
}
