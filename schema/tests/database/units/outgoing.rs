//! The HTTP request of a `tx.send`.

use vivarium_schema::database::{Endpoints, Outgoing};
use vivarium_schema::internals::{SendQuestion, checked_path};

fn request(options: &str) -> Result<Outgoing, String> {
    let text = format!(r#"{{"destination":"to","request":{options}}}"#);
    let question: SendQuestion<'_> = serde_json::from_str(&text).map_err(|error| error.to_string())?;
    question.outgoing(&Endpoints::new(["to"], []))
}

#[test]
fn a_path_stays_below_its_destination() {
    let leaving = [
        "..",
        "/a/../b",
        "/%2E%2e/b",
        "/..%2fb",
        "/..;/b",
        "/%252e%252e/",
        "//host",
        "https://host",
        "/a\\b",
        "/a b",
        "/#",
        "/\n",
    ];
    assert_eq!(Vec::from_iter(leaving.into_iter().filter(|given| checked_path(given).is_ok())), [""; 0]);
    let staying = [("", ""), ("a/b..c", "/a/b..c"), ("@host", "/@host"), (".host", "/.host"), ("?to=../a", "?to=../a")];
    assert_eq!(staying.map(|(given, _)| checked_path(given).unwrap()), staying.map(|(_, sent)| sent));
}

#[test]
fn a_header_cannot_end_early_or_reroute() {
    for headers in
        [r#"{"a":"b\r\nc: d"}"#, r#"{"a\n":"b"}"#, r#"{"Host":"b"}"#, r#"{"a":null}"#, r#"{"Idempotency-Key":""}"#]
    {
        assert!(request(&format!(r#"{{"headers":{headers}}}"#)).is_err(), "{headers}");
    }
}

#[test]
fn a_form_is_encoded() {
    let sent = request(r#"{"form":{"a[b]":"ä &=","c":[1,true]}}"#).unwrap();
    assert_eq!(sent.body.unwrap(), "a%5Bb%5D=%C3%A4%20%26%3D&c=1&c=true");
    assert!(request(r#"{"data":"a"}"#).unwrap_err().contains("unknown field `data`"));
}
