//! The cost of a cached token: `cargo test --release -p vivarium-schema --test database auth::cost -- --ignored --nocapture`.

use super::fixture::*;
use std::hint::black_box;
use std::time::{Duration, Instant};
use vivarium_schema::auth::{Origin, Scope};
use vivarium_schema::control::Keys;
use vivarium_schema::{Database, Session};

const CALLS: u32 = 1_000;
const ROUNDS: usize = 200;

/// The time to make and authenticate a session, in the round that other processes disturbed least.
async fn cost(database: &Database, session: impl Fn() -> Session) -> Duration {
    let (mut transaction, catalog) = begin(database).await;
    transaction.read_only();
    let mut best = Duration::MAX;
    for _ in 0..ROUNDS {
        let began = Instant::now();
        for _ in 0..CALLS {
            black_box(database.authenticate(&session(), &catalog, &mut transaction).await.unwrap());
        }
        best = best.min(began.elapsed() / CALLS);
    }
    best
}

#[test]
#[ignore = "needs a release build"]
fn a_cached_token_costs_under_a_microsecond() {
    run(async {
        let host = Host::open(USERS).await;
        let keyless = cost(&host.main, || Session::anonymous(Origin::Local)).await;
        let issued =
            Keys::of(&host.main).create(&Session::admin(), Scope::Cluster, new_key("root", "admin")).await.unwrap();
        let key = cost(&host.main, || bearer(black_box(&issued.token))).await;
        let ann = host.sign_up(ANN).await;
        let session = cost(&host.main, || bearer(black_box(&ann.token))).await;
        println!("no key: {keyless:?}; API key: {key:?}; session: {session:?}");
        assert!(keyless.max(key).max(session) < Duration::from_micros(1));
    });
}
