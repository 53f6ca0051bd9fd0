//! A schema that an earlier release accepted, and that today's compiler rejects.

use crate::auth::fixture::Host;
use vivarium_schema::database::{ApplyOptions, Error, Safety};
use vivarium_schema::sdl::{self, Exemption};

/// It breaks each recent rule once.
pub const LOOSE: &str = r#"
type User @collection @account(login: "name", pendingSignUps: false) @access(to: [READ, LINK], role: "user") {
  id: ID!
  name: String! @unique
}
type Desk @collection { id: ID! name: String! @unique lamp: Lamp @relation(inverse: "desk") }
type Lamp @collection { id: ID! name: String! @unique desk: Desk @relation(inverse: "lamp", onDelete: CASCADE) }
type Author @collection { id: ID! books: [Book!]! price: Int! @computed(expr: "sum(books.shelf.price)") }
type Book @collection { id: ID! author: Author shelf: Shelf }
type Shelf @collection { id: ID! price: Int! }
"#;
const RULES: [&str; 6] =
    ["account", "access-link", "access-login", "relation-holder", "relation-unpaired", "computed-repeats"];
const NOTE: &str = "type Note @collection { id: ID! }";

pub fn exempt(exemption: Exemption) -> ApplyOptions {
    ApplyOptions { exemption, ..ApplyOptions::default() }
}

async fn open() -> Host {
    let host = Host::open("").await;
    host.main.apply_schema(LOOSE, exempt(Exemption::All)).await.unwrap();
    host
}

/// The rules by which a text is rejected.
async fn broken_rules(host: &Host, text: &str, options: ApplyOptions) -> Vec<&'static str> {
    match host.main.apply_schema(text, options).await {
        Err(Error::Schema(errors)) => errors.iter().map(|error| error.rule).collect(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn it_stays_until_the_next_change_which_must_fix_all_errors() {
    let host = open().await;
    assert_eq!(host.main.apply_schema(LOOSE, ApplyOptions::default()).await.unwrap().changes, []);
    assert_eq!(broken_rules(&host, &format!("{LOOSE}{NOTE}"), ApplyOptions::default()).await, RULES);

    let (_, errors) = sdl::declare_with_errors(LOOSE, None).unwrap();
    assert_eq!(Vec::from_iter(errors.iter().map(|error| error.rule)), RULES);

    let catalog = host.main.catalog().await.unwrap();
    let errors = sdl::declare(&format!("{LOOSE}{NOTE}"), Some(&catalog)).unwrap_err();
    assert_eq!(sdl::stored_warnings(&catalog), Vec::from_iter(errors.into_iter().map(|error| error.message)));
}

#[tokio::test]
async fn the_edits_that_the_errors_name_keep_its_data_where_it_is() {
    let host = open().await;
    let fixed = LOOSE
        .replace(", pendingSignUps: false", "")
        .replace("[READ, LINK]", "[READ]")
        .replace("@unique\n", "@unique @access(to: [READ])\n")
        .replace(r#"inverse: "desk""#, r#"inverse: "desk", holdsReference: true"#)
        .replace("[Book!]!", r#"[Book!]! @relation(inverse: null) shelves: [Shelf!]! @computed(expr: "books.shelf")"#)
        .replace("books.shelf.price", "shelves.price");
    let changes = host.main.apply_schema(&fixed, ApplyOptions::default()).await.unwrap().changes;
    assert!(changes.iter().all(|change| change.safety <= Safety::Access), "{changes:?}");
    assert_eq!(sdl::stored_warnings(&host.main.catalog().await.unwrap()), [""; 0]);

    // A node that restarts with the old file keeps the new schema.
    let restart = ApplyOptions { only_newer: true, ..ApplyOptions::default() };
    assert!(matches!(host.main.apply_schema(LOOSE, restart.clone()).await, Err(Error::Outdated { .. })));
    assert_eq!(broken_rules(&host, &format!("{LOOSE}{NOTE}"), restart).await, RULES);
}

#[tokio::test]
async fn an_edit_of_ours_keeps_its_meaning_and_adds_no_error() {
    let host = open().await;
    let before = host.main.catalog().await.unwrap();
    let tree = format!("{LOOSE}type Tree @collection {{ id: ID! up: Tree down: [Tree!]! }}");
    assert_eq!(broken_rules(&host, &tree, exempt(Exemption::Inherited)).await, ["relation-unpaired"]);

    host.main.apply_schema(&format!("{LOOSE}{NOTE}"), exempt(Exemption::Inherited)).await.unwrap();
    let after = host.main.catalog().await.unwrap();
    assert!(before.collections.iter().all(|known| after.collection(known.id) == Some(known)));
}
