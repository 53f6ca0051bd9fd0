//! Relations that change their shape: every pair of shapes, with what is related before and after.

use crate::fixtures::node::{TestNode, run};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use vivarium_schema::database::{ApplyOptions, Error, verify};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Request, Session};
use vivarium_storage::DatabaseId;

/// A shape: the field of User, and that of Desk.
#[derive(Clone, Copy, Debug)]
struct Shape {
    name: &'static str,
    user: &'static str,
    desk: &'static str,
    /// How many desks a user may have, and how many users a desk.
    most: (usize, usize),
    /// Whether each user needs a desk, and each desk a user.
    needs: (bool, bool),
}

const fn shape(name: &'static str, user: &'static str, desk: &'static str, most: (usize, usize)) -> Shape {
    Shape { name, user, desk, most, needs: (false, false) }
}

const MANY: usize = usize::MAX;

const SHAPES: [Shape; 14] = [
    shape("a reference of users", "desk: Desk", "", (1, MANY)),
    shape("a reference of desks", "", "user: User", (MANY, 1)),
    shape("a list of users", "desk: [Desk!]!", "", (MANY, MANY)),
    shape("a list of desks", "", "user: [User!]!", (MANY, MANY)),
    shape(
        "one to one",
        "desk: Desk @relation(inverse: \"user\", holdsReference: true)",
        "user: User @relation(inverse: \"desk\")",
        (1, 1),
    ),
    Shape {
        needs: (true, false),
        ..shape(
            "one to one, required of users",
            "desk: Desk! @relation(inverse: \"user\")",
            "user: User @relation(inverse: \"desk\")",
            (1, 1),
        )
    },
    Shape {
        needs: (false, true),
        ..shape(
            "one to one, required of desks",
            "desk: Desk @relation(inverse: \"user\", onDelete: CASCADE)",
            "user: User! @relation(inverse: \"desk\")",
            (1, 1),
        )
    },
    shape(
        "many desks of a user",
        "desk: [Desk!]! @relation(inverse: \"user\")",
        "user: User @relation(inverse: \"desk\", onDelete: SET_NULL)",
        (MANY, 1),
    ),
    shape(
        "many users of a desk",
        "desk: Desk @relation(inverse: \"user\")",
        "user: [User!]! @relation(inverse: \"desk\")",
        (1, MANY),
    ),
    Shape {
        needs: (false, true),
        ..shape(
            "many desks, each with a user",
            "desk: [Desk!]! @relation(inverse: \"user\")",
            "user: User! @relation(inverse: \"desk\")",
            (MANY, 1),
        )
    },
    shape(
        "many to many",
        "desk: [Desk!]! @relation(inverse: \"user\")",
        "user: [User!]! @relation(inverse: \"desk\")",
        (MANY, MANY),
    ),
    shape("two references", "desk: Desk @relation(inverse: null)", "user: User", (1, 1)),
    shape("two lists", "desk: [Desk!]! @relation(inverse: null)", "user: [User!]!", (MANY, MANY)),
    shape("a list and a reference", "desk: [Desk!]! @relation(inverse: null)", "user: User", (MANY, 1)),
];

impl Shape {
    fn sdl(&self, sorted: bool) -> String {
        let user = format!("type User @collection {{ id: ID! name: String! @unique {} }}", self.user);
        let desk = format!("type Desk @collection {{ id: ID! name: String! @unique {} }}", self.desk);
        if sorted { format!("{desk} {user}") } else { format!("{user} {desk}") }
    }

    fn takes(&self, pairs: &Pairs) -> bool {
        let most = |side: fn(&(u8, u8)) -> u8| {
            let count = |one: u8| pairs.iter().filter(|pair| side(pair) == one).count();
            (0..3).map(count).max().unwrap_or(0)
        };
        let all = |side: fn(&(u8, u8)) -> u8| (0..3).all(|one| pairs.iter().any(|pair| side(pair) == one));
        most(|pair| pair.0) <= self.most.0
            && most(|pair| pair.1) <= self.most.1
            && (!self.needs.0 || all(|pair| pair.0))
            && (!self.needs.1 || all(|pair| pair.1))
    }

    /// The same shape, without new fields that are not the inverse of an existing one: those start empty.
    fn after(&self, before: &Shape) -> Shape {
        if self.user.contains("inverse: \"") {
            return *self;
        }
        let kept = |now: &'static str, then: &str| if then.is_empty() { "" } else { now };
        let (user, desk) = (kept(self.user, before.user), kept(self.desk, before.desk));
        let most = |declared: &str| if declared.is_empty() || declared.contains('[') { MANY } else { 1 };
        Shape { user, desk, most: (most(user), most(desk)), ..*self }
    }
}

/// Related pairs of users and desks, by number.
type Pairs = BTreeSet<(u8, u8)>;

async fn ask(database: &Database, query: &str) -> Json {
    let request = Request { query: query.to_owned(), ..Request::default() };
    let response = database.execute(request.into(), &Session::admin()).await;
    let answer: Json = serde_json::from_slice(&response.body).unwrap();
    assert!(answer["errors"].is_null(), "{query}: {answer}");
    answer["data"].clone()
}

/// What one side of a relation shows; `None` where it is not declared.
async fn shown(database: &Database, of: (&str, &str, &str)) -> Option<Pairs> {
    let (many, field, declared) = of;
    if declared.is_empty() {
        return None;
    }
    let is_list = declared.contains('[');
    let selection = if is_list { "{ nodes { name } }" } else { "{ name }" };
    let data = ask(database, &format!("{{ {many} {{ nodes {{ name {field} {selection} }} }} }}")).await;
    let number = |node: &Json| node["name"].as_str().unwrap().parse::<u8>().unwrap();
    let mut pairs = Pairs::new();
    for node in data[many]["nodes"].as_array().unwrap() {
        let related =
            if is_list { node[field]["nodes"].as_array().unwrap().clone() } else { vec![node[field].clone()] };
        pairs.extend(related.iter().filter(|one| !one.is_null()).map(|one| (number(node), number(one))));
    }
    Some(pairs)
}

async fn users_side(database: &Database, shape: &Shape) -> Option<Pairs> {
    shown(database, ("users", "desk", shape.user)).await
}

async fn desks_side(database: &Database, shape: &Shape) -> Option<Pairs> {
    let pairs = shown(database, ("desks", "user", shape.desk)).await?;
    Some(pairs.into_iter().map(|(desk, user)| (user, desk)).collect())
}

/// Another empty database of one node.
async fn another(fixture: &TestNode, number: &mut u32) -> Database {
    *number += 1;
    Database::open(fixture.node.clone(), DatabaseId(*number), Limits::default()).await.unwrap()
}

async fn open() -> (TestNode, Database) {
    let fixture = TestNode::open("").await;
    let database = another(&fixture, &mut 1).await;
    (fixture, database)
}

fn force() -> ApplyOptions {
    ApplyOptions { force: true, ..ApplyOptions::default() }
}

/// Three users and three desks, related like this.
async fn fill(database: &Database, shape: &Shape, pairs: &Pairs) {
    let keys = |numbers: Vec<u8>| {
        let keys: Vec<String> = numbers.iter().map(|number| format!("{{ name: \"{number}\" }}")).collect();
        keys.join(", ")
    };
    let desk_first = shape.needs.0;
    let mut mutation = String::new();
    let create = |what: &str, number: u8, relation: String| {
        format!("{what}{number}: create{what}(data: {{ name: \"{number}\" {relation} }}) {{ commit {{ version }} }} ")
    };
    for number in 0..3 {
        mutation +=
            &if desk_first { create("Desk", number, String::new()) } else { create("User", number, String::new()) };
    }
    for number in 0..3 {
        let (what, field, declared, others) = if desk_first {
            let desks = pairs.iter().filter(|pair| pair.0 == number).map(|pair| pair.1).collect::<Vec<_>>();
            ("User", "desk", shape.user, desks)
        } else {
            let users = pairs.iter().filter(|pair| pair.1 == number).map(|pair| pair.0).collect::<Vec<_>>();
            ("Desk", "user", shape.desk, users)
        };
        let connect = match (declared.contains('['), others.is_empty()) {
            _ if declared.is_empty() => String::new(),
            (_, true) => String::new(),
            (true, false) => format!("{field}: {{ connect: [{}] }}", keys(others)),
            (false, false) => format!("{field}: {{ connect: {} }}", keys(others)),
        };
        mutation += &create(what, number, connect);
    }
    // Pairs that are connected only from the users' side.
    let is_said = !desk_first && !shape.desk.contains("relation");
    for number in (0..3).filter(|_| is_said && !shape.user.is_empty()) {
        let desks = pairs.iter().filter(|pair| pair.0 == number).map(|pair| pair.1).collect::<Vec<_>>();
        if !desks.is_empty() {
            let keys = if shape.user.contains('[') { format!("[{}]", keys(desks)) } else { keys(desks) };
            mutation += &format!(
                "Set{number}: updateUser(by: {{ name: \"{number}\" }}, data: {{ desk: {{ connect: {keys} }} }}) {{ commit {{ version }} }} "
            );
        }
    }
    ask(database, &format!("mutation {{ {mutation} }}")).await;
}

#[test]
#[ignore = "make long"]
fn long_every_change_of_shape_keeps_what_the_new_one_takes() {
    run(async {
        let (fixture, mut number) = (TestNode::open("").await, 1);
        let all: [Pairs; 4] = [
            Pairs::from([(0, 2), (1, 0), (2, 1)]),
            Pairs::from([(0, 1)]),
            Pairs::from([(0, 1), (0, 2), (1, 0)]),
            Pairs::from([(0, 1), (1, 1), (2, 0)]),
        ];
        for (before, next) in SHAPES.iter().flat_map(|before| SHAPES.iter().map(move |after| (before, after))) {
            let after = &next.after(before);
            for pairs in all.iter().filter(|pairs| before.takes(pairs)) {
                let what = format!("{} to {}: {pairs:?}", before.name, after.name);
                let database = another(&fixture, &mut number).await;
                database.apply_schema(&before.sdl(false), ApplyOptions::default()).await.unwrap();
                fill(&database, before, pairs).await;
                // Declaration order must not matter.
                let sorted = pairs.len() == 3;
                let applied = database.apply_schema(&next.sdl(sorted), force()).await;
                let expected = if after.takes(pairs) {
                    applied.unwrap_or_else(|error| panic!("{what}: {error}"));
                    after
                } else {
                    assert!(
                        matches!(&applied, Err(Error::Refused(sentence)) if sentence.contains("User ") || sentence.contains("Desk ")),
                        "{what}: {applied:?}"
                    );
                    before
                };
                for shown in
                    [users_side(&database, expected).await, desks_side(&database, expected).await].into_iter().flatten()
                {
                    assert_eq!(shown, *pairs, "{what}");
                }
                assert_eq!(
                    verify(&fixture.node, database.id()).await.unwrap().problems,
                    Vec::<String>::new(),
                    "{what}"
                );
            }
        }
    });
}

#[test]
fn a_sorted_file_changes_nothing() {
    run(async {
        for shape in &SHAPES {
            let (_node, database) = open().await;
            database.apply_schema(&shape.sdl(false), ApplyOptions::default()).await.unwrap();
            let pairs = Pairs::from([(0, 2), (1, 0), (2, 1)]);
            fill(&database, shape, &pairs).await;
            let applied = database.apply_schema(&shape.sdl(true), ApplyOptions::default()).await.unwrap();
            assert_eq!(applied.backfilled, 0, "{}", shape.name);
            for shown in [users_side(&database, shape).await, desks_side(&database, shape).await].into_iter().flatten()
            {
                assert_eq!(shown, pairs, "{}", shape.name);
            }
        }
    });
}

#[test]
fn both_sides_within_one_type_stay_where_they_are() {
    run(async {
        let page = |fields: &str| format!("type Page @collection {{ id: ID! name: String! @unique {fields} }}");
        let next = "next: Page @relation(inverse: \"prev\", holdsReference: true)";
        let prev = "prev: Page @relation(inverse: \"next\")";
        let (_node, database) = open().await;
        database.apply_schema(&page(&format!("{next} {prev}")), ApplyOptions::default()).await.unwrap();
        let create = "mutation { a: createPage(data: { name: \"a\" }) { page { id } } \
                      b: createPage(data: { name: \"b\", prev: { connect: { name: \"a\" } } }) { page { id } } }";
        ask(&database, create).await;
        database.apply_schema(&page(&format!("{prev} {next}")), ApplyOptions::default()).await.unwrap();
        let answer = ask(&database, "{ page(by: { name: \"a\" }) { next { name } prev { name } } }").await;
        assert_eq!(answer, json!({ "page": { "next": { "name": "b" }, "prev": null } }));
        let renamed = page(
            "before: Page @rename(from: \"prev\") @relation(inverse: \"after\") \
             after: Page @rename(from: \"next\") @relation(inverse: \"before\", holdsReference: true)",
        );
        database.apply_schema(&renamed, force()).await.unwrap();
        let answer = ask(&database, "{ page(by: { name: \"b\" }) { after { name } before { name } } }").await;
        assert_eq!(answer, json!({ "page": { "after": null, "before": { "name": "a" } } }));
    });
}

#[test]
fn two_relations_that_become_one_have_the_links_of_both() {
    run(async {
        let (fixture, database) = open().await;
        let (apart, together) = (&SHAPES[12], &SHAPES[10]);
        database.apply_schema(&apart.sdl(false), ApplyOptions::default()).await.unwrap();
        let mutation = "mutation { \
            a: createUser(data: { name: \"0\" }) { user { id } } b: createUser(data: { name: \"1\" }) { user { id } } \
            c: createDesk(data: { name: \"0\", user: { connect: [{ name: \"0\" }, { name: \"1\" }] } }) { desk { id } } \
            d: createDesk(data: { name: \"1\" }) { desk { id } } \
            e: updateUser(by: { name: \"0\" }, data: { desk: { connect: [{ name: \"0\" }, { name: \"1\" }] } }) { user { id } } }";
        ask(&database, mutation).await;
        database.apply_schema(&together.sdl(false), force()).await.unwrap();
        let both = Some(Pairs::from([(0, 0), (0, 1), (1, 0)]));
        assert_eq!(
            (users_side(&database, together).await, desks_side(&database, together).await),
            (both.clone(), both.clone())
        );
        // Once split again, each relation has its own links: removing one does not affect the other.
        database.apply_schema(&apart.sdl(true), force()).await.unwrap();
        ask(&database, "mutation { updateUser(by: { name: \"0\" }, data: { desk: { set: [] } }) { user { id } } }")
            .await;
        assert_eq!(users_side(&database, apart).await, Some(Pairs::from([(1, 0)])));
        assert_eq!(desks_side(&database, apart).await, both);
        assert_eq!(verify(&fixture.node, database.id()).await.unwrap().problems, Vec::<String>::new());
    });
}

/// The descriptions of a change, one per line.
async fn described(database: &Database, sdl: &str) -> Vec<String> {
    database.diff_schema(sdl, None).await.unwrap().iter().map(ToString::to_string).collect()
}

fn accept(names: &[&str]) -> ApplyOptions {
    ApplyOptions { accept: names.iter().map(|name| (*name).to_owned()).collect(), ..ApplyOptions::default() }
}

/// The breaking changes of a change that was not accepted, one per line.
async fn broken(database: &Database, sdl: &str) -> Vec<String> {
    let applied = database.apply_schema(sdl, ApplyOptions::default()).await;
    let Err(Error::Breaking(changes)) = applied else { panic!("{applied:?}") };
    changes.iter().map(ToString::to_string).collect()
}

#[test]
fn references_stay_in_their_field_when_a_list_shows_another_one() {
    run(async {
        let (fixture, database) = open().await;
        let sdl = |docs: &str, doc: &str| {
            format!(
                "type User @collection {{ id: ID! name: String! @unique {docs} }} \
                 type Doc @collection {{ id: ID! name: String! @unique {doc} }}"
            )
        };
        let owned = sdl("docs: [Doc!]! @relation(inverse: \"owner\")", "owner: User @relation(inverse: \"docs\")");
        database.apply_schema(&owned, ApplyOptions::default()).await.unwrap();
        let create = "mutation { a: createUser(data: { name: \"A\" }) { user { id } } \
                      d: createDoc(data: { name: \"1\", owner: { connect: { name: \"A\" } } }) { doc { id } } }";
        ask(&database, create).await;
        let selection =
            "{ docs { nodes { owner { name } reader { name } } } users { nodes { docs { nodes { name } } } } }";
        // To a new field, which is empty.
        let read = sdl(
            "docs: [Doc!]! @relation(inverse: \"reader\")",
            "owner: User reader: User @relation(inverse: \"docs\")",
        );
        let said = "User.docs: Its other side becomes Doc.reader instead of Doc.owner, which keeps its values. \
                    It shows what Doc.reader relates from now on.";
        assert_eq!(broken(&database, &read).await, [said]);
        database.apply_schema(&read, accept(&["User.docs"])).await.unwrap();
        let apart = json!({ "docs": { "nodes": [{ "owner": { "name": "A" }, "reader": null }] },
            "users": { "nodes": [{ "docs": { "nodes": [] } }] } });
        assert_eq!(ask(&database, selection).await, apart);
        // To an existing field, and back.
        let back =
            sdl("docs: [Doc!]! @relation(inverse: \"owner\")", "owner: User @relation(inverse: \"docs\") reader: User");
        let together = json!({ "docs": { "nodes": [{ "owner": { "name": "A" }, "reader": null }] },
            "users": { "nodes": [{ "docs": { "nodes": [{ "name": "1" }] } }] } });
        for (sdl, expected) in [(&back, &together), (&read, &apart), (&back, &together)] {
            database.apply_schema(sdl, accept(&["User.docs"])).await.unwrap();
            assert_eq!(ask(&database, selection).await, *expected);
        }
        // To links, which are new.
        let many = sdl(
            "docs: [Doc!]! @relation(inverse: \"readers\")",
            "owner: User reader: User readers: [User!]! @relation(inverse: \"docs\")",
        );
        database.apply_schema(&many, accept(&["User.docs"])).await.unwrap();
        assert_eq!(ask(&database, selection).await, apart);
        assert_eq!(verify(&fixture.node, database.id()).await.unwrap().problems, Vec::<String>::new());
    });
}

#[test]
fn swapping_inverses_keeps_every_reference() {
    run(async {
        let (_node, database) = open().await;
        let sdl = |team: &str, second: &str| {
            format!(
                "type M @collection {{ id: ID! name: String! @unique team: T @relation(inverse: \"{team}\") \
                 second: T @relation(inverse: \"{second}\") }} type T @collection {{ id: ID! name: String! @unique \
                 {team}: [M!]! @relation(inverse: \"team\") {second}: [M!]! @relation(inverse: \"second\") }}"
            )
        };
        database.apply_schema(&sdl("members", "reserves"), ApplyOptions::default()).await.unwrap();
        let create = "mutation { t: createT(data: { name: \"t\" }) { t { id } } \
                      m: createM(data: { name: \"m\", team: { connect: { name: \"t\" } } }) { m { id } } }";
        ask(&database, create).await;
        let crossed = sdl("reserves", "members");
        let changes = broken(&database, &crossed).await;
        assert!(changes.iter().any(|change| change.starts_with("T.members: ")), "{changes:?}");
        database.apply_schema(&crossed, accept(&["T.members", "T.reserves"])).await.unwrap();
        let found = ask(&database, "{ m(by: { name: \"m\" }) { team { name } second { name } } ts { nodes { members { totalCount } reserves { totalCount } } } }").await;
        let expected = json!({ "m": { "team": { "name": "t" }, "second": null },
            "ts": { "nodes": [{ "members": { "totalCount": 0 }, "reserves": { "totalCount": 1 } }] } });
        assert_eq!(found, expected);
    });
}

#[test]
fn links_are_merged_only_when_that_is_accepted() {
    run(async {
        let (apart, together) = (&SHAPES[12], &SHAPES[10]);
        let (_node, database) = open().await;
        database.apply_schema(&apart.sdl(false), ApplyOptions::default()).await.unwrap();
        let only_users = "mutation { d: createDesk(data: { name: \"0\" }) { desk { id } } \
                          u: createUser(data: { name: \"0\", desk: { connect: [{ name: \"0\" }] } }) { user { id } } }";
        ask(&database, only_users).await;
        // One of the two is empty: nothing is added to the other one.
        database.apply_schema(&together.sdl(false), ApplyOptions::default()).await.unwrap();
        assert_eq!(desks_side(&database, together).await, Some(Pairs::from([(0, 0)])));
        database.apply_schema(&apart.sdl(false), ApplyOptions::default()).await.unwrap();
        let said = "Merges the relation with";
        let changes = broken(&database, &together.sdl(false)).await;
        assert!(changes.len() == 2 && changes.iter().all(|change| change.contains(said)), "{changes:?}");
        database.apply_schema(&together.sdl(false), accept(&["User.desk", "Desk.user"])).await.unwrap();
    });
}

#[test]
fn a_rename_is_suggested_for_a_reshaped_relation() {
    run(async {
        let (_node, database) = open().await;
        let sdl = |user: &str, doc: &str| {
            format!("type User @collection {{ id: ID! {user} }} type Doc @collection {{ id: ID! {doc} }}")
        };
        let before = sdl("docs: [Doc!]! @relation(inverse: \"owner\")", "owner: User @relation(inverse: \"docs\")");
        database.apply_schema(&before, ApplyOptions::default()).await.unwrap();
        let after = sdl(
            "documents: [Doc!]! @relation(inverse: \"owners\")",
            "owners: [User!]! @relation(inverse: \"documents\")",
        );
        let asked = "Was it renamed? Then write @rename(from: \"owner\") at owners.";
        let changes = broken(&database, &after).await;
        assert!(changes.iter().any(|change| change.starts_with("Doc.owner") && change.ends_with(asked)), "{changes:?}");
        let narrower =
            sdl("docs: [Doc!]! @relation(inverse: \"holder\")", "holder: User! @relation(inverse: \"docs\")");
        let changes = broken(&database, &narrower).await;
        let said = "Doc.holder: Adds the relation, populated from User.docs; rejected if a record is related to none";
        assert!(changes.iter().any(|change| change.starts_with(said)), "{changes:?}");
    });
}

#[test]
fn the_plan_says_what_becomes_of_related_records() {
    run(async {
        let (_node, database) = open().await;
        let lists = &SHAPES[10];
        database.apply_schema(&lists.sdl(false), ApplyOptions::default()).await.unwrap();
        fill(&database, lists, &Pairs::from([(0, 1), (0, 2), (1, 0)])).await;
        let bare = Shape { user: "", desk: "", ..*lists };
        assert_eq!(
            described(&database, &bare.sdl(false)).await,
            ["User.desk: Removes the field. Deletes 3 links.", "Desk.user: Removes the field."]
        );
        assert_eq!(
            described(&database, &SHAPES[2].sdl(false)).await,
            ["Desk.user: Removes the field. Related records are kept."]
        );
        database.apply_schema(&SHAPES[2].sdl(false), force()).await.unwrap();
        let moved = described(&database, &SHAPES[3].sdl(false)).await;
        assert!(moved[0].contains("Is Desk.user its other side?"), "{moved:?}");
    });
}
