//! A mutation either commits or is cancelled.

use vivarium_schema::{Code, Request};

fn mutation() -> Request {
    Request { query: "mutation { a }".to_owned(), ..Request::default() }
}

#[test]
fn a_cancelled_mutation_does_not_commit() {
    let request = mutation();
    request.cancellation.begin_attempt().unwrap();
    assert!(request.cancelled().is_none());
    request.cancellation.cancel();
    assert_eq!(request.cancellation.begin_commit(false).unwrap_err().code, Code::Cancelled);
    assert_eq!(request.cancelled().unwrap().refused, Some(Code::Cancelled));
    assert!(request.clone().cancelled().is_none());
}

#[test]
fn a_commit_in_flight_is_awaited_and_not_retried() {
    for (has_key, code, outcome) in [(false, Code::Cancelled, None), (true, Code::Unavailable, Some("UNKNOWN"))] {
        let request = mutation();
        request.cancellation.begin_commit(has_key).unwrap();
        request.cancellation.cancel();
        assert!(request.cancelled().is_none());
        let failure = request.cancellation.begin_attempt().unwrap_err();
        let reported = failure.extra.iter().find(|(name, _)| *name == "outcome");
        assert_eq!((failure.code, reported.and_then(|(_, value)| value.as_str())), (code, outcome));
        assert_eq!(request.cancelled().unwrap().refused, Some(code));
    }
}
