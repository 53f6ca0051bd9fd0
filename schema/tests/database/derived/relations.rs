//! Computed relations.

use super::{FOLDERS, folders, matching, of};
use crate::access::fixture::{App, INVALID};

#[test]
fn computed_relations_filter_choose_chain_and_recur() {
    let app = folders();
    let (admin, guest) = (app.admin(), app.key(&["guest"]));
    let names = |relation: &str| format!("{relation}(orderBy: {{ name: ASC }}) {{ nodes {{ name }} }}");
    for (selection, all, visible) in [
        (names("bigNotes"), "a6 a9", "a6"),
        ("topNote { name }".to_owned(), "a9", "a6"),
        (names("subtree"), "a b c d", "a d"),
        (names("deepNotes"), "a2 a6 a9 b5 c1", "a2 a6"),
        (names("suggested"), "c", "c"),
        ("twoLinks { totalCount } farCount".to_owned(), "1 1", "1 1"),
        ("exit { name }".to_owned(), "b", "d"),
        ("subtree { edges { depth } aggregate { rank { sum } } }".to_owned(), "0 1 1 2 3", "0 1 1"),
        ("subtree(where: { rank: { isNull: true } }) { nodes { name } totalCount }".to_owned(), "d c 2", "d 1"),
    ] {
        assert_eq!([&admin, &guest].map(|it| it.values(&of("a", &selection))), [all, visible], "{selection}");
    }
    assert_eq!(admin.values(&of("c", "ancestors { edges { depth node { name } } }")), "1 b 2 a");
    assert_eq!(guest.values(&of("c", "ancestors { totalCount }")), "0");
    assert_eq!(admin.values(&matching("topNote: { size: { lt: 9 } }")), "b c");
    assert_eq!(admin.values(&matching(r#"ancestors: { some: { name: { eq: "a" } } }"#)), "b c d");
    assert_eq!(guest.values(&matching(r#"ancestors: { some: { name: { eq: "a" } } }"#)), "d");
    admin.refused(INVALID, r#"updateFolder(by: { name: "a" }, data: { subtree: { set: [] } })"#);

    let cursor = admin.values(&of("a", "subtree(first: 3) { pageInfo { endCursor } }"));
    assert_eq!(admin.values(&of("a", &format!(r#"subtree(after: "{cursor}") {{ nodes {{ name }} }}"#))), "c");
    assert_eq!(admin.values(&of("a", "subtree(last: 1) { nodes { name } }")), "c");

    admin.write(r#"updateFolder(by: { name: "a" }, data: { parent: { connect: { name: "c" } } })"#);
    assert_eq!(admin.values(&of("a", "ancestors { nodes { name } } subtree { totalCount }")), "c b 4");
}

#[test]
fn the_hits_of_a_search_have_their_depths() {
    let app = folders();
    app.apply(&FOLDERS.replace("rank: Int", "rank: Int title: String @search"));
    let admin = app.admin();
    admin.write(r#"updateFolders(where: { name: { in: ["b", "c"] } }, data: { title: "red fern" })"#);
    let hits = r#"subtree(search: { text: "fern" }, orderBy: { name: DESC }) { edges { node { name } depth } }"#;
    let query = format!("{{ folders(orderBy: {{ name: ASC }}) {{ nodes {{ {hits} }} }} }}");
    assert_eq!(admin.values(&query), "c 2 b 1 c 1 b 0 c 0");
}

#[test]
fn a_relation_may_have_the_type_of_a_union_or_an_interface() {
    let app = App::open(
        r#"union Subject = Post | Photo
        interface Entry { id: ID! rank: Int! }
        type User @collection {
          id: ID! posts: [Post!]! @relation(inverse: "user") photos: [Photo!]! @relation(inverse: "user")
          entries: [Entry!]! @computed(expr: "union(posts, photos)", orderBy: { rank: DESC })
        }
        type Post implements Entry @collection { id: ID! rank: Int! @unique user: User @relation(inverse: "posts") }
        type Photo implements Entry @collection { id: ID! rank: Int! @unique user: User @relation(inverse: "photos") }
        type Like @collection {
          id: ID! at: Int! post: Post photo: Photo subject: Subject @computed(expr: "coalesce(post, photo)")
        }"#,
    );
    let admin = app.admin();
    admin.write(
        "createUser(data: { posts: { create: [{ rank: 1 }, { rank: 3 }] }, photos: { create: [{ rank: 2 }] } })",
    );
    admin.write(
        "createLikes(data: [{ at: 1, post: { connect: { rank: 3 } } }, { at: 2, photo: { connect: { rank: 2 } } }, { at: 3 }])",
    );
    let likes = "{ likes(orderBy: { at: ASC }) { nodes { subject { __typename ... on Entry { rank } } } } }";
    assert_eq!(admin.values(likes), "Post 3 Photo 2 null");
    let entries = |arguments: &str, selection: &str| {
        admin.values(&format!("{{ users {{ nodes {{ entries({arguments}) {{ {selection} }} }} }} }}"))
    };
    assert_eq!(entries("first: 2", "totalCount nodes { __typename rank }"), "3 Post 3 Photo 2");
    let cursor = entries("first: 2", "pageInfo { endCursor }");
    assert_eq!(entries(&format!(r#"after: "{cursor}""#), "nodes { rank }"), "1");
    assert_eq!(entries("where: { rank: { lt: 3 } }, orderBy: { rank: ASC }", "nodes { rank }"), "1 2");
    assert_eq!(admin.codes("{ likes(where: { subject: { isNull: true } }) { totalCount } }"), INVALID);
}

#[test]
#[ignore = "make long"]
fn long_a_walk_beyond_its_limit_is_refused_and_never_cut() {
    let app = App::open(FOLDERS);
    let admin = app.admin();
    let root = admin.values(r#"mutation { createFolder(data: { name: "a" }) { folder { id } } }"#);
    let child =
        |at: usize| format!(r#"{{ name: "{at}", secret: {}, parent: {{ connect: {{ id: "{root}" }} }} }}"#, at == 0);
    for first in (0..100_000).step_by(1_000) {
        admin.write(&format!("createFolders(data: [{}])", String::from_iter((first..first + 1_000).map(child))));
    }
    admin.write(&format!("createFolder(data: {})", child(100_000)));
    assert_eq!(admin.codes(&of("a", "subtree { totalCount }")), "QUERY_TOO_COMPLEX");
    assert_eq!(app.key(&["guest"]).values(&of("a", "subtree { totalCount }")), "100001");
}

#[test]
fn the_where_of_a_computed_relation_asks_for_any_relative() {
    let app = crate::access::fixture::App::open(
        r#"type Label { text: String }
        type Folder @collection {
          id: ID! name: String! @unique labels: [Label!]
          parent: Folder @relation(inverse: "children") children: [Folder!]! @relation(inverse: "parent")
          branches: [Folder!]! @computed(expr: "children", where: { children: { some: {} } })
          leaves: [Folder!]! @computed(expr: "children", where: { children: { none: {} } })
          labelled: [Folder!]! @computed(expr: "children", where: { labels: { some: {} } })
        }"#,
    );
    app.admin().write(
        r#"createFolder(data: { name: "a", children: { create: [
          { name: "b", children: { create: { name: "c" } } }, { name: "d", labels: [{ text: "x" }] }
        ] } })"#,
    );
    let selection = "branches { nodes { name } } leaves { nodes { name } } labelled { nodes { name } }";
    assert_eq!(app.admin().values(&of("a", selection)), "b d d");
}
