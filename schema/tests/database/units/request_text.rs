//! What is read from the text of a request: its kind, its lines and columns, and lone surrogates.

use vivarium_schema::OperationKind::{self, Mutation, Query, Subscription};
use vivarium_schema::PathItem;
use vivarium_schema::internals::{Lines, find_lone_surrogate};
use vivarium_schema::surrogate::has_lone_surrogate;

#[test]
fn the_kind_is_that_of_the_operation_that_runs() {
    for (document, name, kind) in [
        ("{ permutation __schema { mutationType { name } } }", None, Some(Query)),
        ("# mutation\nquery { mutation(a: \"mutation\") }", None, Some(Query)),
        ("mutation{a}", None, Some(Mutation)),
        ("mutation M{a}", Some(""), Some(Mutation)),
        ("\u{feff}mutation M{a}", None, Some(Mutation)),
        ("#x\r,mutation($a:Int){a}", None, Some(Mutation)),
        ("\"query\" mutation{a}", None, Some(Mutation)),
        ("fragment query on T @d(a: {b: 1}) {a{b}} mutation{a}", None, Some(Mutation)),
        ("query Q{mutations}mutation M@b{a}", Some("M"), Some(Mutation)),
        ("query Q{mutations}mutation M@b{a}", Some("Q"), Some(Query)),
        ("query Q($a:I={b:\"}\"}){query M{a}}mutation M{a}", Some("M"), Some(Mutation)),
        ("query subscription{a} subscription query{a}", Some("query"), Some(Subscription)),
        ("query subscription{a} subscription query{a}", Some("subscription"), Some(Query)),
        ("{a}", Some("Q"), None),
        ("fragment F on T{a}", None, None),
        ("}{a}", None, None),
        ("", None, None),
    ] {
        assert_eq!(OperationKind::of(document, name), kind, "{document}");
    }
}

#[test]
fn columns_count_what_javascript_counts() {
    let text = "a \"ü😀\" b\r\nc\rd\u{2028}e\nf";
    let lines = Lines::of(text);
    let place = |word: &str| lines.place(text.find(word).unwrap_or_else(|| panic!("{word} is there")));
    assert_eq!(place("a"), (1, 1));
    assert_eq!(place("b"), (1, 9), "an umlaut is one unit, an emoji two");
    assert_eq!(place("c"), (2, 1), "a carriage return with its line feed is one end");
    assert_eq!(place("d"), (3, 1));
    assert_eq!(place("e"), (3, 3), "a line separator ends no line");
    assert_eq!(place("f"), (4, 1));
}

#[test]
fn a_lone_surrogate_is_reported_with_its_path() {
    let name = |name: &str| PathItem::Name(name.to_owned());
    let cut = r#"{"a": "\ud83d\ude80 \\ud83d", "data": {"tags": ["x", "Ship it \uD83D\uDE80\uD83D"]}}"#;
    assert_eq!(find_lone_surrogate(cut), Some(vec![name("data"), name("tags"), PathItem::Index(1)]));
    assert_eq!(find_lone_surrogate(r#"{"a": "\ude80"}"#), Some(vec![name("a")]), "the second half alone");
    assert_eq!(find_lone_surrogate(r#"{"a": "\ud83d\ud83d\ude80"}"#), Some(vec![name("a")]));
    for whole in
        [r#"{"a": "\ud83d\ude80"}"#, r#"{"a": "\\ud83d"}"#, r#"{"a": "\u00e9"}"#, "{}", "", "\\", "\\é", "\\u12"]
    {
        assert!(!has_lone_surrogate(whole), "{whole}");
    }
    assert_eq!(find_lone_surrogate(r#"{"a": "\ud83d""#), None, "no JSON for another reason");
}
