//! The messages of `test_decoding`, and their positions.

use proptest::prelude::*;
use vivarium_sql::dump::{Datum, Lsn, Message, Name};
use vivarium_sql::internals::literal;
use vivarium_sql::tables::quote;

fn name(schema: &str, name: &str) -> Name {
    Name { schema: schema.to_owned(), name: name.to_owned() }
}

fn text(column: &str, value: &str) -> (String, Datum) {
    (column.to_owned(), Datum::Text(value.to_owned()))
}

#[test]
fn every_kind_of_message_is_read() {
    let t = || name("public", "t");
    let cases = [
        ("BEGIN 764", Message::Begin),
        ("COMMIT 764", Message::Commit),
        ("message: transactional: 1 prefix: p, sz: 1 content:'", Message::Custom),
        ("table public.t: INSERT:", Message::Insert(t(), vec![])),
        (
            r#"table public.t: INSERT: b[bit]:B'101' "a]: b"["char"[]]:'{a}' f[double precision]:-1e+30 v[boolean]:true"#,
            Message::Insert(t(), vec![text("b", "101"), text("a]: b", "{a}"), text("f", "-1e+30"), text("v", "t")]),
        ),
        (
            "table public.t: UPDATE: old-key: id[integer]:5 new-tuple: id[integer]:6 n[text]:unchanged-toast-datum",
            Message::Update(t(), Some(vec![text("id", "5")]), vec![text("id", "6"), ("n".into(), Datum::Unchanged)]),
        ),
        ("table public.t: UPDATE: old[text]:null", Message::Update(t(), None, vec![("old".into(), Datum::Null)])),
        ("table public.t: DELETE: (no-tuple-data)", Message::Delete(t(), None)),
        ("table public.t: DELETE:", Message::Delete(t(), Some(vec![]))),
        (
            r#"table public.t, audit."Page Views": TRUNCATE: restart_seqs cascade"#,
            Message::Truncate(vec![t(), name("audit", "Page Views")]),
        ),
    ];
    for (written, message) in cases {
        assert_eq!(Message::parse(written), Some(message), "{written}");
    }
    for wrong in
        ["", "table public.t: UPSERT:", "table public.t: INSERT: a[text]:'x", "table public.t: INSERT: a[int]:"]
    {
        assert_eq!(Message::parse(wrong), None, "{wrong}");
    }
}

proptest! {
    #[test]
    fn values_never_become_syntax(columns in prop::collection::vec(("[a\":\\] ]{1,4}", "(new-tuple:|null|[' \n\\\\:\\[ü]){0,5}"), 0..4)) {
        let write = |(name, value): &(String, String)| format!(" {}[text]:{}", quote(name), literal(value));
        let written: String = columns.iter().map(write).collect();
        let tuple: Vec<_> = columns.iter().map(|(name, value)| text(name, value)).collect();
        let message = Message::parse(&format!("table public.t: UPDATE: old-key:{written} new-tuple:{written}"));
        prop_assert_eq!(message, Some(Message::Update(name("public", "t"), Some(tuple.clone()), tuple)));
    }

    #[test]
    fn positions_round_trip(position: u64) {
        prop_assert_eq!(Lsn::parse(&Lsn(position).to_string()), Some(Lsn(position)));
    }
}
