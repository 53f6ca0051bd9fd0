//! Differential test: a real database and a reference model must agree on random operations over random data.
//!
//! `VIVARIUM_DIFFERENTIAL_SEED` and `VIVARIUM_DIFFERENTIAL_ROUNDS` repeat a run or make a long one. A round sends about
//! 150 queries to two databases, one of which has no indexes. `access` adds random rules and callers.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, clippy::print_stdout, missing_docs)]
#![allow(clippy::explicit_auto_deref, reason = "`pick` from a list of texts is not inferred without it")]

mod access;
mod compare;
mod generate;
mod model;
mod mutation;
mod near;
mod pagination;
mod print;
mod query;
mod regressions;
mod rng;
mod round;
mod rule;
mod schema;
mod server;
mod shrink;
mod text;
mod value;

use round::{ACCESS_PATHS, Round};
use server::run;
use std::collections::BTreeSet;

/// The rounds that it takes to see every access path.
const ROUNDS: u64 = 4;

/// Turns per round. Each has several queries, then a mutation or a pagination.
const TURNS: usize = 12;

/// More than the server reads at once.
const NOTES: usize = 1_200;

/// Queries per turn.
const QUERIES: usize = 12;

/// The seeds of a test: `rounds` of them, unless the environment overrides them.
fn seeds(rounds: u64) -> std::ops::Range<u64> {
    let number = |name: &str| std::env::var(name).ok().map(|text| text.parse::<u64>().expect(name));
    let first = number("VIVARIUM_DIFFERENTIAL_SEED").unwrap_or(1);
    first..first + number("VIVARIUM_DIFFERENTIAL_ROUNDS").unwrap_or(rounds)
}

#[test]
fn answers_are_those_of_the_oracle() {
    compare_answers(1);
}

#[test]
#[ignore = "make long"]
fn long_answers_are_those_of_the_oracle_on_every_access_path() {
    compare_answers(ROUNDS);
}

fn compare_answers(rounds: u64) {
    let mut paths = BTreeSet::new();
    for seed in seeds(rounds) {
        run(async {
            let mut round = Round::open(seed).await;
            round.fill().await;
            assert!(round.size() > 20, "there is something to ask about");
            for turn in 0..TURNS {
                if turn == TURNS / 2 {
                    round.swap_indexes().await;
                }
                for _ in 0..QUERIES {
                    round.query().await;
                }
                match turn % 4 {
                    0 => round.paginate_snapshot().await,
                    _ => round.mutate().await,
                }
            }
            round.verify().await;
            let [done, refused] = round.written;
            println!(
                "seed {seed}: {} questions about {} records, {done} mutations done and {refused} refused",
                round.operations,
                round.size()
            );
            paths.extend(round.paths);
        });
    }
    let is_short = (seeds(rounds).count() as u64) < ROUNDS;
    let unseen: Vec<_> = ACCESS_PATHS.into_iter().filter(|path| !paths.contains(path)).collect();
    assert!(is_short || unseen.is_empty(), "no question was planned as {unseen:?}");
}

#[test]
fn lists_longer_than_a_read_batch_agree_with_the_oracle() {
    let seed = seeds(1).start;
    run(async {
        let mut round = Round::open(seed).await;
        round.fill().await;
        round.add_notes(NOTES).await;
        for _ in 0..QUERIES {
            round.query().await;
        }
        round.mutate().await;
        for _ in 0..QUERIES {
            round.query().await;
        }
        round.verify().await;
    });
}

#[test]
#[ignore = "make long"]
fn long_the_next_page_starts_at_the_cursor_whatever_was_written() {
    for seed in seeds(1) {
        run(async {
            let mut round = Round::open(seed).await;
            round.fill().await;
            let mut followed = 0;
            for _ in 0..24 {
                followed += round.paginate_live().await;
            }
            assert!(followed > 0, "seed {seed}: every list was empty");
            println!("seed {seed}: {followed} cursors followed");
        });
    }
}

#[test]
#[ignore = "make long"]
fn long_the_whole_database_equals_the_model_after_each_mutation() {
    for seed in seeds(1) {
        run(async {
            let mut round = Round::open(seed).await;
            round.fill_to_scale(1).await;
            for _ in 0..40 {
                round.mutate().await;
                round.check_contents().await;
                round.verify().await;
            }
        });
    }
}

#[test]
fn the_second_database_has_unique_keys_but_no_other_index() {
    assert!(!schema::without_indexes().contains("@index"));
    assert!(schema::without_indexes().contains("@unique"));
}
