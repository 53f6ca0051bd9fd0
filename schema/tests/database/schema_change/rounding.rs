//! A narrower SQL type changes stored values only if that is accepted.

use crate::auth::fixture::{Host, ask, mutate};
use crate::fixtures::node::run;
use vivarium_schema::database::{ApplyOptions, Error, Safety};

const TIME: &str = r#""2024-02-29T12:30:00.7Z""#;
const WHOLE: &str = r#""2024-02-29T12:30:00Z""#;

#[test]
fn rounding_is_breaking_if_a_record_has_such_a_value() {
    run(async {
        let host = Host::open("type Other @collection { id: ID! n: Int }").await;
        let list = format!("[{WHOLE}, {TIME}]");
        let cases = [
            ("DateTime", TIME, "timestamp(0)", true),
            ("DateTime", TIME, "timestamptz(1)", false),
            ("DateTime", WHOLE, "timestamp(0)", false),
            ("[DateTime!]", list.as_str(), "timestamptz(0)", true),
            ("Float", "1234567.891", "real", true),
            ("[Float!]", "[0.5, 1234567.891]", "real", true),
            ("Float", "0.1", "real", false),
            ("String", r#""a ""#, "char(3)", true),
            ("String", r#""abc  ""#, "varchar(3)", true),
            ("String", r#""a ""#, "varchar(3)", false),
        ];
        for (number, (kind, value, column, is_breaking)) in cases.into_iter().enumerate() {
            let sdl = |directive: &str| {
                format!(
                    "type C{number} @collection {{ id: ID! v: {kind} {directive} outer: [Outer{number}!] }}
                     type Outer{number} {{ inner: Inner{number} }} type Inner{number} {{ v: {kind} {directive} }}"
                )
            };
            host.main.apply_schema(&sdl(""), ApplyOptions { force: true, ..ApplyOptions::default() }).await.unwrap();
            let create = format!("createC{number}(data: {{ v: {value}, outer: [{{ inner: {{ v: {value} }} }}] }})");
            mutate(&host.main, &create).await;
            let query = format!("{{ c{number}s {{ nodes {{ v outer {{ inner {{ v }} }} }} }} }}");
            let (before, next) =
                (ask(&host.main, &query).await["data"].take(), sdl(&format!("@column(type: {column:?})")));
            let applied = host.main.apply_schema(&next, ApplyOptions::default()).await;
            assert_eq!(ask(&host.main, &query).await["data"], before, "{column}");
            if !is_breaking {
                applied.unwrap();
                continue;
            }
            let Err(Error::Breaking(changes)) = applied else { panic!("{column}: {applied:?}") };
            let accept = Vec::from_iter(changes.into_iter().map(|change| change.coordinate));
            assert_eq!(accept, [format!("C{number}.v"), format!("Inner{number}.v")]);
            host.main.apply_schema(&next, ApplyOptions { accept, ..ApplyOptions::default() }).await.unwrap();
            assert_ne!(ask(&host.main, &query).await["data"], before, "{column}");
        }
    });
}

#[test]
fn a_number_outside_real_fails_the_change() {
    run(async {
        let host = Host::open("type Item @collection { id: ID! x: Float }").await;
        mutate(&host.main, "createItem(data: { x: 1e300 })").await;
        let next = r#"type Item @collection { id: ID! x: Float @column(type: "real") }"#;
        let applied = host.main.apply_schema(next, ApplyOptions { force: true, ..ApplyOptions::default() }).await;
        assert!(matches!(&applied, Err(Error::Refused(reason)) if reason.contains("does not fit in x")), "{applied:?}");
    });
}

#[test]
fn the_plan_names_the_rounding_of_a_conversion() {
    run(async {
        let sdl = |fields: &str| format!("type Item @collection {{ id: ID! x: Float {fields} }}");
        let host = Host::open(&sdl(r#"n: Int third: Float @computed(expr: "x / 3")"#)).await;
        mutate(&host.main, "createItem(data: { n: 16777217, x: 1 })").await;
        let next = sdl(r#"n: Float @column(type: "real") third: Float @column(type: "real")"#);
        let mut plan = host.main.diff_schema(&next, None).await.unwrap();
        plan.retain(|change| change.safety == Safety::Breaking && change.description.starts_with("Rounds"));
        assert_eq!(
            Vec::from_iter(plan.iter().map(ToString::to_string)),
            ["Item.n: Rounds the converted values to real.", "Item.third: Rounds stored values to real."]
        );
    });
}
