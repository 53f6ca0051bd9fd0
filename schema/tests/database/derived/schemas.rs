//! Declarations of derived fields: their refusals, and schema changes.

use super::{FOLDERS, folders, of};
use crate::access::fixture::INVALID;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::{api, sdl};

/// A schema whose `Team` has these further fields.
fn teams(fields: &str) -> String {
    format!(
        r#"union Thing = Team | Desk
        type Desk @collection {{ id: ID! }}
        type Worker @collection {{
          id: ID! hours: Int! pin: Int @hidden photo: File team: Team @relation(inverse: "workers")
        }}
        type Team @collection {{
          id: ID! rank: Int parent: Team boss: Worker workers: [Worker!]! @relation(inverse: "team") {fields}
        }}"#
    )
}

#[test]
fn a_refusal_names_its_cause_and_the_way_out() {
    let sum = r#"x: Int @computed(expr: "sum(workers.hours)""#;
    for directive in ["@unique", "@index", "@check(expr: { gt: 0 })"] {
        assert_refused(&format!("{sum}) {directive}"), "let a @trigger keep it current");
    }
    assert_refused(&format!("{sum}, stored: true)"), "let a @trigger keep it current");
    assert_refused(&format!("{sum}, where: {{ hours: {{ gt: 1 }} }})"), "is for computed relations");
    for (kind, arguments, words) in [
        ("Int", r#""workers.hours""#, "sum"),
        ("Int", r#""boss.pin""#, "Worker.pin is @hidden"),
        ("String", r#""boss.photo.url""#, "select it through the relation"),
        ("Int", r#""parent.x""#, "Team.x -> Team.x"),
        ("Int!", r#""boss.hours""#, "it may be null"),
        ("Int", r#""parent.parent.parent.parent.parent.parent.parent.parent.parent.rank""#, "more than 8 relations"),
        ("[Worker!]!", r#""reach(workers)""#, "this one ends at Worker"),
        ("[Team!]!", r#""reach(parent, 3, 2)""#, "at least 3 steps and at most 2"),
        ("Worker", r#""workers""#, "choose the first with orderBy"),
        ("[Team!]!", r#""workers""#, "it leads to Worker"),
        ("[Worker!]!", r#""workers", where: { id: { eq: "$user.id" } }"#, "the same for every caller"),
        ("[Worker!]!", r#""workers", where: { pin: { eq: 1 } }"#, "Worker.pin is @hidden"),
        ("[Worker!]!", r#""workers", where: { wage: { eq: 1 } }"#, "wage"),
        ("[Worker!]!", r#""workers") @relation(inverse: "team""#, "@relation"),
        ("Thing", r#""coalesce(parent, boss)""#, "which Thing does not have"),
    ] {
        assert_refused(&format!("x: {kind} @computed(expr: {arguments})"), words);
    }
}

#[track_caller]
fn assert_refused(field: &str, words: &str) {
    let errors = sdl::declare(&teams(field), None).err().unwrap_or_else(|| panic!("{field} is accepted"));
    assert!(errors.iter().any(|error| error.to_string().contains(words)), "{field}: {errors:#?}");
}

#[test]
fn a_declared_field_wins_over_a_generated_key() {
    let generated = api::generate(&sdl::declare(&teams("workersAggregate: Int"), None).unwrap());
    api::compile(&generated);
    assert!(!generated.contains("workersAggregate: WorkerAggregateOrder"));
    assert!(api::generate(&sdl::declare(&teams(""), None).unwrap()).contains("workersAggregate: WorkerAggregateOrder"));
}

#[test]
fn relatives_are_aggregated_only_where_their_collection_allows_it() {
    let schema = teams("").replace("type Worker @collection", "type Worker @collection(operations: [GET, LIST])");
    let api = api::compile(&api::generate(&sdl::declare(&schema, None).unwrap()));
    let has = |input: &str, member: &str| api.get_input_object(input).unwrap().fields.contains_key(member);
    assert!(has("WorkerListFilter", "where") && !has("WorkerListFilter", "having"));
    assert!(has("TeamOrder", "workers") && !has("TeamOrder", "workersAggregate"));
}

#[test]
fn derived_fields_follow_renames_and_change_without_a_rewrite() {
    let app = folders();
    let admin = app.admin();
    let changes = |schema: &str| {
        let options = ApplyOptions { dry_run: true, force: true, ..ApplyOptions::default() };
        let applied = app.runtime.block_on(app.server.database.apply_schema(schema, options)).unwrap();
        Vec::from_iter(applied.changes.iter().map(ToString::to_string))
    };
    let renamed = FOLDERS.replace("size: Int", r#"bytes: Int @rename(from: "size")"#);
    assert!(sdl::declare(&renamed, None).is_err());
    let renamed = renamed.replace(".size", ".bytes").replace("size: ", "bytes: ");
    let renamed = renamed.replace("deepTotal: Int!", r#"deep: Int! @rename(from: "deepTotal")"#);
    let found = changes(&renamed);
    assert!(found.contains(&"Folder.deep: Renames deepTotal to deep.".to_owned()), "{found:#?}");
    app.apply(&renamed);
    assert_eq!(admin.values(&of("a", "total biggest topNote { bytes }")), "17 9 9");

    let changed = renamed.replace("sum(notes.bytes)", "count(notes)");
    assert!(changes(&changed).contains(&"Folder.total: Computes the field differently.".to_owned()));
    app.apply(&changed);
    assert_eq!(admin.values(&of("a", "total deep")), "3 5");

    let stored = changed.replace(r#"farCount: Int! @computed(expr: "count(links.links)")"#, "farCount: Int");
    app.apply(&stored.replace(r#"surplus: Int @computed(expr: "total - exit.rank")"#, ""));
    assert_eq!(admin.values(&of("a", "farCount")), "1");
    assert_eq!(admin.codes(&of("a", "surplus")), INVALID);
    assert_eq!(app.runtime.block_on(app.server.database.verify()).unwrap().problems, Vec::<String>::new());
}
