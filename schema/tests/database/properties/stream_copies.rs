//! A copy fed by a change stream equals the database, or the stream ends and says why; a live query ends on the true
//! state. Both hold across schema changes, rules, relations, changes of the caller's rights, expiry, reconnections and
//! new JWTs.

use super::changing_schema::{NEVER, RELATED, RELATIVES, Rule, Schema, create_relatives, deletion, relate, upsert};
use crate::fixtures::rng::Rng;
use crate::live::fixture::*;
use crate::schema_change::cluster::answer;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_schema::ResumeToken;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutation_testing::{assert_killed, law_seeds};
use vivarium_storage::runtime::timeout;

const LAW: &str = "properties::stream_copies::a_copy_equals_the_database_or_its_stream_ends";
const ROUNDS: u64 = 14;
const ITEMS: usize = 5;
/// Half of them are admins. Each comparison of one of them is a case.
const FOLLOWERS: u64 = 4;
const PATIENCE: Duration = Duration::from_secs(60);

/// Items by id.
type Items = BTreeMap<String, Json>;

#[derive(Clone, Copy)]
enum Step {
    /// A field gets its other form.
    Flip,
    Rule(Rule),
    /// An index is added or dropped.
    Index,
    /// The user's record gets this team and role.
    User(&'static str, &'static str),
    Disconnect,
    /// The user reconnects with a JWT that claims this team.
    Jwt(&'static str),
    /// The user ceases to keep a rack.
    LeaveRack,
    Relate,
    Write,
}

/// A condition, and the field of `Item` with two forms that it reads.
type Condition = (String, Option<&'static str>);

/// One caller's copy, its stream, and a live query of the same items.
struct Follower {
    session: Session,
    is_admin: bool,
    /// The claim of its JWT.
    team: &'static str,
    /// The fields that it selects or filters by.
    used: Vec<&'static str>,
    query: String,
    changes: String,
    copy: Items,
    token: ResumeToken,
    stream: Option<Subscription>,
    /// Something that it reads has changed without a write, since it last caught up.
    may_end: bool,
    live: Option<(Subscription, Items)>,
}

#[tokio::test]
async fn a_copy_equals_the_database_or_its_stream_ends() {
    for seed in law_seeds(1, ROUNDS * FOLLOWERS) {
        let rng = &mut Rng::new(seed);
        let mut schema = Schema::draw(rng);
        let rules = [Rule::Related(RELATED[0]), Rule::Related(RELATED[1]), Rule::OwnTeam, schema.rule];
        schema.rule = Rule::All;
        let host = Host::open(&schema.sdl()).await;
        let db = &host.main;
        user(db, "ann", "red").await;
        let id = user_id(db, "ann").await.document;
        let ann = with_claims(Some(id), json!({ "team": "red" }));
        create_relatives(db).await;
        create_items(db, &schema, rng).await;
        let mut followers = Vec::from_iter((0..FOLLOWERS).map(|at| {
            let filter = (at != 1).then(|| Follower::draw_filter(&schema, rng));
            Follower::draw(&schema, (at % 2 == 1).then(|| ann.clone()), filter, rng)
        }));
        // The first rounds meet each cause by itself, so that a short run misses none.
        let rule = Step::Rule(rules[seed as usize % rules.len()]);
        let opening =
            [Step::Rule(Rule::OwnTeam), Step::User("blue", "reader"), rule, Step::Jwt("blue"), Step::LeaveRack];
        let mut steps = Vec::new();
        for round in 0..=ROUNDS {
            let given = round.checked_sub(1).and_then(|at| opening.get(at as usize)).copied();
            let drawn = if round == 0 || given.is_some() { 0 } else { rng.between(2, 4) };
            for step in given.into_iter().chain(Vec::from_iter((0..drawn).map(|_| Step::draw(&schema, rng)))) {
                steps.push(take(step, db, &mut schema, &mut followers, id, rng).await);
            }
            db.expire().await.unwrap();
            let marker = write_marker(db, &schema, round, rng).await;
            for follower in &mut followers {
                let context = format!("seed {seed}, after {steps:?}:\n{}\n{}", follower.changes, schema.sdl());
                follower.compare(db, marker, &context).await;
            }
        }
        host.node().close().await.unwrap();
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_an_ignored_schema_change_is_found() {
    assert_killed("stream-ignores-schema-change", LAW);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_ignored_rights_is_found() {
    assert_killed("stream-outlives-its-rights", LAW);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_ignored_claims_is_found() {
    assert_killed("stream-resumes-under-other-claims", LAW);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bug_of_ignored_relations_is_found() {
    assert_killed("stream-ignores-relations-of-rules", LAW);
}

impl Step {
    fn draw(schema: &Schema, rng: &mut Rng) -> Step {
        let team = *rng.pick(&["red", "blue"]);
        match rng.below(32) {
            0..=3 => Step::Flip,
            4 => Step::Rule(schema.draw_rule(rng)),
            5 => Step::Index,
            6..=8 => Step::User(team, if rng.percent(50) { "reader" } else { "other" }),
            9..=11 => Step::Disconnect,
            12..=14 => Step::Jwt(team),
            15..=25 => Step::Relate,
            _ => Step::Write,
        }
    }
}

/// Takes a step, and describes it.
async fn take(
    step: Step,
    db: &Database,
    schema: &mut Schema,
    followers: &mut [Follower],
    ann: DocumentId,
    rng: &mut Rng,
) -> String {
    match step {
        Step::Flip => {
            let field = schema.flip(rng);
            apply(db, &schema.sdl()).await;
            let is_in_rule = matches!(schema.rule, Rule::IsNull(named, _) if named == field);
            for follower in followers {
                follower.may_end |= follower.used.contains(&field) || is_in_rule && !follower.is_admin;
            }
            format!("flip {field}")
        }
        Step::Rule(rule) => {
            let is_new = std::mem::replace(&mut schema.rule, rule) != rule;
            apply(db, &schema.sdl()).await;
            followers.iter_mut().for_each(|follower| follower.may_end |= is_new && !follower.is_admin);
            format!("rule {rule:?}")
        }
        Step::Index => {
            schema.base = if schema.base.is_empty() { "@index" } else { "" };
            apply(db, &schema.sdl()).await;
            "index".to_owned()
        }
        Step::User(team, role) => {
            let fields = format!("team: {team:?}, role: {role:?}");
            update(db, "User", "ann", &fields).await;
            let matters = matches!(schema.rule, Rule::OwnTeam | Rule::Readers);
            followers.iter_mut().for_each(|follower| follower.may_end |= matters && !follower.is_admin);
            fields
        }
        Step::Disconnect => {
            followers.iter_mut().for_each(|follower| follower.stream = None);
            if rng.percent(50) {
                forget_recent_writes(db).await;
            }
            "disconnect".to_owned()
        }
        Step::Jwt(team) => {
            let claims = json!({ "team": team, "iat": rng.below(1_000) });
            let matters = schema.sdl().contains("$jwt");
            for follower in followers.iter_mut().filter(|follower| !follower.is_admin) {
                follower.may_end |= matters && follower.team != team;
                follower.team = team;
                (follower.session, follower.stream, follower.live) =
                    (with_claims(Some(ann), claims.clone()), None, None);
            }
            format!("JWT {claims}")
        }
        Step::LeaveRack => {
            update(db, "Rack", "0", r#"keepers: { disconnect: { name: "ann" } }"#).await;
            "leave rack 0".to_owned()
        }
        Step::Relate => relate(db, ITEMS, rng).await,
        Step::Write => write_item(db, schema, rng).await,
    }
}

/// Creates all items in one commit, with relatives of each kind.
async fn create_items(db: &Database, schema: &Schema, rng: &mut Rng) {
    let link = |name: &str| json!({ "connect": { "name": name } });
    let items = Vec::from_iter((0..ITEMS).map(|at| {
        let (mut item, one) = (schema.draw_item(&format!("item{at}"), rng), link(&(at % RELATIVES).to_string()));
        let others = [("racks", one.clone()), ("readers", link("ann"))];
        item.extend((at < RELATIVES).then(|| ("labels".to_owned(), one.clone())));
        let relatives = others.into_iter().filter(|_| rng.percent(50)).chain([("rack", one)]);
        item.extend(relatives.map(|(name, value)| (name.to_owned(), value)));
        item
    }));
    let mutation = "mutation ($items: [ItemCreate!]!) { createItems(data: $items) { affectedCount } }";
    assert_eq!(answer(db, mutation, json!({ "items": items })).await.get("errors"), None);
}

/// Writes or deletes an item, or makes it expire.
async fn write_item(db: &Database, schema: &Schema, rng: &mut Rng) -> String {
    let name = format!("item{}", rng.below(ITEMS));
    let mut item = schema.draw_item(&name, rng);
    if rng.percent(15) {
        item.insert("since".to_owned(), json!("2001-01-01T00:00:00Z"));
    }
    let (mutation, variables) = if rng.percent(15) { deletion(&name) } else { upsert(&item) };
    assert_eq!(answer(db, mutation, variables).await.get("errors"), None);
    format!("write {name}")
}

/// A commit that every subscriber sees.
async fn write_marker(db: &Database, schema: &Schema, number: u64, rng: &mut Rng) -> Version {
    let mut item = schema.draw_item("marker", rng);
    item.extend([("since".to_owned(), json!(NEVER)), ("base".to_owned(), json!(number))]);
    let (mutation, variables) = upsert(&item);
    Version(values(&answer(db, mutation, variables).await).parse().unwrap())
}

fn by_id(response: &Json) -> Items {
    let nodes = response["data"]["items"]["nodes"].as_array().unwrap_or_else(|| panic!("{response}"));
    nodes.iter().map(|item| (item["id"].to_string(), item.clone())).collect()
}

/// The next message's body, or the response with which the subscription ends.
async fn receive(subscription: &mut Subscription, context: &str) -> Result<Json, Box<Json>> {
    let Ok(next) = timeout(PATIENCE, subscription.next()).await else { panic!("no message in {context}") };
    match next {
        Ok(message) => Ok(serde_json::from_slice(&message.body).unwrap()),
        Err(end) => Err(Box::new(json(&end.response))),
    }
}

impl Follower {
    fn draw_filter(schema: &Schema, rng: &mut Rng) -> Condition {
        if rng.percent(60) {
            return (RELATED[rng.between(2, RELATED.len() - 1)].to_owned(), None);
        }
        let (field, is_null) = (schema.draw_scalar(rng), rng.percent(50));
        (format!("{{ {field}: {{ isNull: {is_null} }} }}"), Some(field))
    }

    fn draw(schema: &Schema, user: Option<Session>, condition: Option<Condition>, rng: &mut Rng) -> Follower {
        let selected = Vec::from_iter(schema.fields.iter().map(|(variant, _)| *variant).filter(|_| rng.percent(60)));
        let mut used = Vec::from_iter(selected.iter().map(|variant| variant.name));
        let fields = Vec::from_iter(selected.iter().map(|variant| format!("{} {}", variant.name, variant.members)));
        let fields = format!("id name team base {}", fields.join(" "));
        let mut filter = String::new();
        if let Some((condition, field)) = condition {
            used.extend(field);
            filter = format!(r#"(where: {{ or: [{{ name: {{ eq: "marker" }} }}, {condition}] }})"#);
        }
        Follower {
            is_admin: user.is_none(),
            session: user.unwrap_or_else(Session::admin),
            team: "red",
            used,
            query: format!("items{filter} {{ nodes {{ {fields} }} }}"),
            changes: format!("itemChanges{filter} {{ kind id item {{ {fields} }} }}"),
            copy: Items::new(),
            token: Version(0).into(),
            stream: None,
            may_end: false,
            live: None,
        }
    }

    /// `marker` is the newest commit. The first call makes the copy.
    async fn compare(&mut self, db: &Database, marker: Version, context: &str) {
        let truth = by_id(&ask(db, &self.session, &format!("{{ {} }}", self.query)).await);
        if self.token.version == Version(0) {
            (self.copy, self.token) = (truth.clone(), marker.into());
        }
        if let Err(end) = self.catch_up(db, marker, context).await {
            assert!(self.may_end, "the stream ended without a cause: {end} in {context}");
            assert_error(&end, "INVALID_CURSOR", "Query the data again");
            (self.copy, self.token, self.stream) = (truth.clone(), marker.into(), None);
            self.catch_up(db, marker, context).await.unwrap();
        }
        assert_eq!(self.copy, truth, "{context}");
        self.may_end = false;
        if self.live.is_none() {
            let subscribed = db.subscribe(subscription(&self.query), &self.session).await;
            self.live = Some((subscribed.unwrap_or_else(|refused| panic!("{}", json(&refused))), Items::new()));
        }
        let (live, result) = self.live.as_mut().unwrap();
        while *result != truth {
            *result = by_id(&receive(live, context).await.unwrap_or_else(|end| panic!("{end} in {context}")));
        }
    }

    /// Applies the changes through a version, and resumes the stream first if it is disconnected.
    async fn catch_up(&mut self, db: &Database, through: Version, context: &str) -> Result<(), Box<Json>> {
        // A new stream's first message has a token, which a query's version is not.
        let mut is_new = self.stream.is_none();
        if is_new {
            let request = Request { resume_after: Some(self.token), ..subscription(&self.changes) };
            self.stream = Some(db.subscribe(request, &self.session).await.map_err(|refused| Box::new(json(&refused)))?);
        }
        while std::mem::take(&mut is_new) || self.token.version < through {
            let message = receive(self.stream.as_mut().unwrap(), context).await?;
            self.token = ResumeToken::parse(message["extensions"]["token"].as_str().unwrap()).unwrap();
            for change in message["data"]["itemChanges"].as_array().unwrap() {
                let id = change["id"].to_string();
                match change["kind"].as_str().unwrap() {
                    "LEFT" | "DELETED" | "EXPIRED" => drop(self.copy.remove(&id)),
                    _ => drop(self.copy.insert(id, change["item"].clone())),
                }
            }
        }
        Ok(())
    }
}
