//! Unique keys that records share until their constraints are checked.

use vivarium_schema::internals::KeyRelease;
use vivarium_schema::write::Deferred;
use vivarium_schema::{ApiError, Code};
use vivarium_storage::{DocumentId, Key};

fn failure(message: &str) -> ApiError {
    ApiError::new(Code::UniqueViolation, message)
}

#[test]
fn a_key_goes_back_to_the_one_that_got_it_last_before() {
    let (key, [a, b, c]) = (Key::from([7]), [1, 2, 3].map(|id| DocumentId([id; 16])));
    let mut deferred = Deferred::default();
    assert_eq!(deferred.leave(&key, a), KeyRelease::Free);
    deferred.share(&key, a, b, failure("b"));
    deferred.share(&key, b, c, failure("c"));
    assert_eq!(deferred.check(), Err(failure("c")));
    assert_eq!(deferred.leave(&key, a), KeyRelease::Suffixed);
    assert_eq!(deferred.leave(&key, c), KeyRelease::To(b));
    assert_eq!(deferred.check(), Ok(()), "b has it alone");
    assert_eq!(deferred.leave(&key, b), KeyRelease::Free);
}
