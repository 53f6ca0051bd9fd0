//! The wording of errors.

use std::time::Duration;
use vivarium_consensus::Error;
use vivarium_schema::internals::{failure, with_article, write_failure};

#[test]
fn only_a_write_that_cannot_have_committed_is_told_that_nothing_was_written() {
    let unavailable = || Error::Unavailable { retry_after: Duration::ZERO };
    let errors: [fn() -> Error; 4] = [unavailable, || Error::Conflict, || Error::Reopened, || Error::DeadlineExceeded];
    for error in errors {
        assert!(!failure(error().into()).message.contains("written"));
        assert!(write_failure(error().into()).message.ends_with(". Nothing was written."));
    }
    assert!(!write_failure(Error::UnknownOutcome.into()).message.contains("written"));
}

#[test]
fn articles_go_by_the_sound() {
    let names = [
        "Album",
        "Customer",
        "User",
        "Unit",
        "Uncle",
        "Update",
        "UnassignedTask",
        "Hour",
        "House",
        "SMS",
        "URL",
        "Euro",
    ];
    let said: Vec<String> = names.iter().map(|name| with_article(name)).collect();
    let articles: Vec<&str> = said.iter().map(|said| said.split(' ').next().expect("it has one")).collect();
    assert_eq!(articles, ["an", "a", "a", "a", "an", "an", "an", "an", "a", "an", "a", "a"]);
}
