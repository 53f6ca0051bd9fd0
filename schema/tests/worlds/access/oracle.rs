//! A caller's queries are answered as if hidden data did not exist, and its mutations do exactly what the rules allow.

use super::coverage::Coverage;
use super::why;
use crate::generate::filter::Generator;
use crate::generate::restricted::Restricted;
use crate::model::policy::is_void;
use crate::model::query::Evaluator;
use crate::round::Round;
use crate::rule::Right;
use crate::schema::SCHEMA;
use crate::seeds;
use crate::server::run;

/// Rounds of a default run. Each has about 500 operations.
const ROUNDS: u64 = 1;
const RULE_SETS: usize = 4;
/// For each set of rules.
const CALLERS: usize = 3;
/// For each caller.
const QUERIES: usize = 28;
/// For each caller.
const MUTATIONS: usize = 12;

#[test]
fn callers_read_and_write_what_the_model_allows() {
    let mut coverage = Coverage::default();
    for seed in seeds(ROUNDS) {
        run(async {
            let mut round = Round::open(seed).await;
            round.fill_to_scale(1).await;
            round.operations = 0;
            for _ in 0..RULE_SETS {
                round.rules = Generator { world: &round.world }.rules(&mut round.rng);
                round.apply_schemas().await;
                for _ in 0..CALLERS {
                    round.draw_caller();
                    round.check_api().await;
                    why::check(&round, &mut coverage).await;
                    read(&mut round, &mut coverage).await;
                    write(&mut round, &mut coverage).await;
                }
            }
            round.verify().await;
            coverage.add("operations", round.operations);
        });
    }
    if coverage.report(ROUNDS) {
        coverage.assert_percent("hidden records", "records", 15..=75);
        coverage.assert_percent("rules with a missing value", "rules", 2..=35);
        coverage.assert_percent("answers that rules changed", "queries", 15..=90);
        coverage.assert_percent("invalid queries", "queries", 1..=10);
        coverage.assert_percent("allowed", "decisions", 10..=70);
        coverage.assert_percent("failed conditions", "decisions", 20..=300);
        coverage.assert_percent("compared values", "failed conditions", 15..=100);
        coverage.assert_percent("committed", "mutations", 25..=80);
        coverage.assert_percent("FORBIDDEN", "mutations", 10..=60);
        coverage.assert_percent("NOT_FOUND", "mutations", 2..=40);
    }
}

async fn read(round: &mut Round, coverage: &mut Coverage) {
    let (visible, policy) = (round.world.visible().into_owned(), round.world.policy.clone().unwrap());
    coverage.add("records", round.size());
    coverage.add("hidden records", round.world.hidden().len());
    coverage.add("rules", policy.rules.len());
    coverage.add("rules with a missing value", policy.rules.iter().filter(|rule| is_void(rule)).count());
    coverage.add("queries", QUERIES);
    round.operations += QUERIES;
    for _ in 0..QUERIES {
        let operation = Restricted::new(&round.world, &visible, &mut round.rng).query();
        if policy.accepts_query(&operation.selections) {
            let answer = |world| Evaluator::new(world).query(&operation.selections);
            coverage.add("answers that rules changed", answer(&visible) != answer(&round.world));
            round.check_against(&visible, operation).await;
        } else {
            coverage.add("invalid queries", true);
            let text = round.servers[0].print(&operation).await;
            let answer = round.servers[0].ask(&text).await;
            // A type that can only be created is in the API, with its id, although no record of it is visible.
            let mut write_only = SCHEMA.collections().filter(|object| {
                !policy.offers(Right::Read, object) && !policy.type_rules(Right::Create, object).is_empty()
            });
            if answer.get("data").is_some()
                && write_only.any(|object| text.to_string().contains(&format!("on {} ", object.name)))
            {
                round.check_against(&visible, operation).await;
                continue;
            }
            assert!(answer.get("data").is_none(), "{}: the API accepts\n{text}\n{answer}", round.context());
        }
    }
    round.paginate_snapshot().await;
}

async fn write(round: &mut Round, coverage: &mut Coverage) {
    for _ in 0..MUTATIONS {
        let Some(writes) = round.draw_mutation() else { break };
        coverage.add("mutations", true);
        coverage.add(round.world.after(&writes).err().unwrap_or("committed"), true);
        round.write(writes).await;
    }
    round.check_contents_as_admin().await;
}
