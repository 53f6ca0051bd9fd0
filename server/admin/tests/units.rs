//! The errors of the admin API, and its schema.

use async_graphql::{EmptySubscription, Error, Schema};
use serde_json::{Value, json};
use vivarium_admin::internals::{Mutation, Query, refused, unexpected};
use vivarium_consensus::Error as Node;
use vivarium_schema::{TransactionError, database};

fn extensions(error: Error) -> Value {
    json!(error.extensions)
}

#[test]
fn an_unknown_outcome_is_reported_however_it_arrives() {
    let unknown = || TransactionError::from(Node::UnknownOutcome);
    let of_schema_change = unexpected(&database::Error::Consensus(Node::UnknownOutcome));
    for error in [refused(unknown()), refused(unknown().into_failure().into()), of_schema_change] {
        assert_eq!(extensions(error), json!({ "code": "UNAVAILABLE", "outcome": "UNKNOWN" }));
    }
    assert_eq!(extensions(refused(Node::Reopened.into())), json!({ "code": "UNAVAILABLE" }));
}

#[test]
fn the_schema_is_as_recorded() {
    let schema = Schema::build(Query::default(), Mutation::default(), EmptySubscription).finish();
    insta::assert_snapshot!("admin", schema.sdl());
}
