//! Two databases that differ only in what a caller may not read return byte-identical responses to it.
//!
//! The model predicts no response body here, so this also covers what it omits: messages, extensions and cursors.

use super::caller::session;
use super::coverage::Coverage;
use crate::generate::filter::Generator;
use crate::generate::restricted::Restricted;
use crate::generate::transaction::random_write_with_ids;
use crate::model::query::Evaluator;
use crate::model::world::World;
use crate::print::document::RequestText;
use crate::print::mutation::print_mutation;
use crate::print::rule::with_rules;
use crate::rng::Rng;
use crate::round::Round;
use crate::rule::Right;
use crate::schema::{SCHEMA, SDL};
use crate::seeds;
use crate::server::run;
use crate::value::Id;
use regex::Regex;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use vivarium_schema::{Code, Response, Session};

/// Rounds of a default run. Each has one caller and about 250 operations.
const ROUNDS: u64 = 2;
const TURNS: usize = 5;
/// For each turn: writes drawn for the twin. Only those that the caller cannot notice are made.
const DRAWS: usize = 40;
/// For each turn.
const QUERIES: usize = 36;
/// For each turn.
const MUTATIONS: usize = 16;

/// Documented exception: commit versions show when something was written.
static VERSION: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#""currentVersion":"[^"]*""#).unwrap());

#[test]
fn hidden_data_changes_no_byte_of_a_response() {
    let mut coverage = Coverage::default();
    for seed in seeds(ROUNDS) {
        run(async {
            let mut twins = Twins::open(seed, &mut coverage).await;
            for _ in 0..TURNS {
                twins.diverge().await;
                twins.query().await;
                for _ in 0..MUTATIONS {
                    twins.mutate().await;
                }
            }
        });
    }
    if coverage.report(ROUNDS) {
        coverage.assert_percent("answers that differ for an admin", "queries", 10..=90);
        coverage.assert_percent("failed queries", "queries", 0..=15);
        coverage.assert_percent("committed", "mutations", 20..=80);
        coverage.assert_percent("documented exceptions", "mutations", 0..=15);
    }
}

struct Twins<'a> {
    /// Its world is that of the first server.
    round: Round,
    /// The world of the second server.
    twin: World,
    coverage: &'a mut Coverage,
}

impl<'a> Twins<'a> {
    async fn open(seed: u64, coverage: &'a mut Coverage) -> Twins<'a> {
        let mut round = Round::open_with(seed, "in the twin", SDL).await;
        round.fill_to_scale(1).await;
        // Else the rules would be those of the oracle's round with this seed.
        round.rng = Rng::new(!seed);
        round.rules = Generator { world: &round.world }.rules(&mut round.rng);
        for server in &mut round.servers {
            server.apply(server.name, &with_rules(SDL, &round.rules)).await;
        }
        round.draw_caller();
        Twins { twin: round.world.clone(), round, coverage }
    }

    /// Creates, updates and deletes hidden data in the twin.
    async fn diverge(&mut self) {
        let Round { servers: [_, server], rng, .. } = &mut self.round;
        let (view, policy) = (view_of(&self.twin), self.twin.policy.take().unwrap());
        server.act_as(Session::admin());
        for _ in 0..DRAWS {
            let writes = Vec::from_iter(random_write_with_ids(&self.twin, rng));
            let Ok((mut after, _)) = self.twin.after(&writes) else { continue };
            after.policy = Some(policy.clone());
            if !writes.is_empty() && view_of(&after) == view {
                let answer = server.ask(&print_mutation(&writes, 0)).await;
                assert!(answer.get("errors").is_none(), "{answer}");
                after.policy = None;
                self.twin = after;
                self.coverage.add("hidden writes", true);
            }
        }
        server.act_as(session(&policy.caller));
        self.twin.policy = Some(policy);
    }

    async fn query(&mut self) {
        let (visible, hidden) = (self.twin.visible().into_owned(), self.round.world.hidden());
        self.round.servers[0].forget_cursors();
        self.coverage.add("queries", QUERIES);
        for _ in 0..QUERIES {
            let worlds = [&self.round.world, &self.twin];
            let operation = Restricted::new(*self.round.rng.pick(&worlds), &visible, &mut self.round.rng).query();
            let [one, other] = worlds.map(|world| Evaluator::new(world).query(&operation.selections));
            self.coverage.add("answers that differ for an admin", one != other);
            let text = self.round.servers[0].print(&operation).await;
            let [response, _] = self.compare(&text, &hidden).await;
            self.coverage.add("failed queries", !response.errors.is_empty());
        }
    }

    async fn mutate(&mut self) {
        let Some(writes) = self.round.draw_mutation() else { return };
        self.coverage.add("mutations", true);
        let outcomes = [&self.round.world, &self.twin].map(|world| world.after(&writes));
        let [one, other] =
            outcomes.each_ref().map(|outcome| outcome.as_ref().map(|(after, data)| (view_of(after), data)));
        // Documented exceptions: unique keys, delete rules and the conditions of rules see hidden data.
        if one != other {
            return self.coverage.add("documented exceptions", true);
        }
        let text = print_mutation(&writes, self.round.rng.next());
        for response in self.compare(&text, &BTreeSet::new()).await {
            let body = String::from_utf8_lossy(&response.body);
            let is_expected = one.as_ref().err().map_or(response.errors.is_empty(), |code| body.contains(*code));
            assert!(
                is_expected,
                "{}\n{text}\nexpected {:?}\nfound    {body}",
                self.round.context(),
                one.as_ref().err()
            );
        }
        if let [Ok((world, _)), Ok((twin, _))] = outcomes {
            (self.round.world, self.twin) = (world, twin);
            self.coverage.add("committed", true);
        }
    }

    /// Whether both mutations failed with an error that depends on which visible records may be changed, and a rule that reads
    /// hidden data decides that differently: the count beyond `maxAffected`, whether a unique violation is deferred, or
    /// whether the rule of the type or that of a field refuses.
    fn differ_by_write_rules(&self, [one, other]: &[Response; 2]) -> bool {
        let visible = self.twin.visible();
        let mut records =
            visible.records.iter().flat_map(|(name, records)| records.keys().map(|id| (SCHEMA.object(name), id)));
        matches!(one.errors.first(), Some(Code::AffectedLimitExceeded | Code::UniqueViolation | Code::Forbidden))
            && one.errors.first() == other.errors.first()
            && records.any(|(object, id)| {
                [Right::Update, Right::Delete].into_iter().any(|right| {
                    self.round.world.has_right(right, object, id) != self.twin.has_right(right, object, id)
                })
            })
    }

    /// Sends a request to both servers. The response may contain an id of `hidden` only if the request does.
    async fn compare(&mut self, text: &RequestText, hidden: &BTreeSet<Id>) -> [Response; 2] {
        let [first, second] = &self.round.servers;
        let responses = [first.send(text).await, second.send(text).await];
        let [one, other] = responses.each_ref().map(|response| {
            let Response { body, refused, retry_after, timing, .. } = response;
            format!("{} {refused:?} {retry_after:?} {timing:?}", VERSION.replace_all(str::from_utf8(body).unwrap(), ""))
        });
        if one != other && (differ_in_cause(&responses) || self.differ_by_write_rules(&responses)) {
            self.coverage.add("documented exceptions", true);
        } else {
            assert!(one == other, "{}: the twins differ\n{text}\nfirst  {one}\nsecond {other}", self.round.context());
            self.coverage.add("operations", true);
        }
        let leaked = hidden.iter().find(|id| one.contains(*id) && !text.to_string().contains(*id));
        assert!(leaked.is_none(), "{}: {leaked:?} is hidden\n{text}\n{one}", self.round.context());
        responses
    }
}

/// Whether two mutations failed at different constraints or rules, which may depend on hidden data.
fn differ_in_cause(responses: &[Response; 2]) -> bool {
    let [one, other] = responses.each_ref().map(|response| {
        let body: serde_json::Value = serde_json::from_slice(&response.body).unwrap();
        let errors = body["errors"].as_array().into_iter().flatten().zip(&response.errors);
        let causes = errors
            .filter(|(_, code)| matches!(code, Code::UniqueViolation | Code::ReferenceViolation | Code::Forbidden));
        let cause = |error: &serde_json::Value| {
            format!("{} {} {}", error["path"], error["extensions"]["inputPath"], error["extensions"]["constraint"])
        };
        causes.map(|(error, _)| cause(error)).collect::<Vec<_>>()
    });
    responses.iter().all(|response| !response.errors.is_empty()) && one != other
}

/// Everything that determines the caller's responses, in a form that can be compared.
fn view_of(world: &World) -> impl PartialEq + use<> {
    let mut visible = world.visible().into_owned();
    visible.links.retain(|_, pairs| !pairs.is_empty());
    for record in visible.records.values_mut().flat_map(|records| records.values_mut()) {
        record.retain(|_, value| !value.is_null());
    }
    (visible.records, visible.links, visible.hidden_key_parts, world.user_values())
}
