//! From PostgreSQL's text form of a value to the importer's JSON.

use vivarium_sql::internals::convert;
use vivarium_sql_engine::{TimeZone, parse_type};

fn converted(ty: &str, text: &str) -> Option<String> {
    let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
    convert(text, parse_type(ty).unwrap().0, &zone).map(|json| json.to_string())
}

#[test]
fn values_become_those_of_their_scalars() {
    for (ty, text, json) in [
        ("bigint", "-9223372036854775808", "-9223372036854775808"),
        ("boolean", "t", "true"),
        ("real", "0.1", "0.1"),
        ("numeric", "1.50", r#""1.50""#),
        ("numeric", "1000000000000.000000000000000000", r#""1000000000000""#),
        ("bytea", r"\x0102", r#""AQI=""#),
        ("date", "0001-01-01", r#""0001-01-01""#),
        ("timestamptz", "1890-01-01 05:53:28+05:53:28", r#""1890-01-01T00:00:00Z""#),
        ("timestamp", "2024-07-01 12:00:00.25", r#""2024-07-01T10:00:00.250000Z""#),
        ("timestamp", "2024-10-27 02:30:00", r#""2024-10-27T01:30:00Z""#),
        ("interval", "-1 days +02:00:00", r#""-PT22H""#),
        ("interval", "1 mon", r#""P30D""#),
        ("jsonb", r#"{"a": [1.10, null]}"#, r#"{"a":[1.10,null]}"#),
        ("json", "1e+300", "1e+300"),
        ("text[]", r#"{"a,b",NULL,"NULL",""}"#, r#"["a,b",null,"NULL",""]"#),
        ("date[]", "{2024-01-31}", r#"["2024-01-31"]"#),
    ] {
        assert_eq!(converted(ty, text).as_deref(), Some(json), "{ty} {text}");
    }
}

#[test]
fn what_would_change_is_not_converted() {
    let deep = "[".repeat(65) + &"]".repeat(65);
    for (ty, text) in [
        ("numeric", "NaN"),
        ("numeric", "0.12345678901234567890123456789012"),
        ("double precision", "-Infinity"),
        ("date", "infinity"),
        ("date", "0044-03-15 BC"),
        ("timestamptz", "12000-01-01 00:00:00+00"),
        ("jsonb", "[0.12345678901234567890123456789012]"),
        ("jsonb", &deep),
        ("integer[]", "{{1},{2}}"),
        ("integer[]", "[0:0]={1}"),
        ("integer", "x"),
    ] {
        assert_eq!(converted(ty, text), None, "{ty} {text}");
    }
}
