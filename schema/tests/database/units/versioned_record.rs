//! One record of a response, with its version.

use vivarium_schema::Response;
use vivarium_schema::database::VersionedRecord;
use vivarium_storage::Version;

fn record(body: &str, path: &[&str]) -> Option<VersionedRecord> {
    let response = Response {
        body: body.into(),
        refused: None,
        errors: Vec::new(),
        version: None,
        mutation: false,
        retry_after: None,
        timing: None,
        pending_action: None,
    };
    response.record(path)
}

#[test]
fn the_version_is_split_from_the_fields() {
    let body =
        r#"{"data":{"a":{"b":{"_version":{"version":"0000000000000007"},"id":"x","n":1.50,"o":{"id":"y"}}},"c":null}}"#;
    let json = r#"{"id":"x","n":1.50,"o":{"id":"y"}}"#.to_owned();
    assert_eq!(record(body, &["a", "b"]), Some(VersionedRecord { version: Version(7), id: Some("x".into()), json }));
    for path in [&["a"][..], &["c"], &["c", "b"], &["d"]] {
        assert_eq!(record(body, path), None);
    }
}
