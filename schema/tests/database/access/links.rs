//! `LINK` in the rule of a field opens one relation, in one direction.

use super::fixture::{App, Client, INVALID};
use insta::assert_snapshot;
use vivarium_schema::database::ApplyOptions;
use vivarium_schema::sdl::Exemption;

const SOCIAL: &str = r#"
    type User @collection @history @account(login: "name")
      @access(to: [READ, CREATE, HISTORY], role: "user")
      @access(to: [UPDATE], where: { id: { eq: "$user.id" } }) {
      id: ID! name: String! @unique @access(to: [READ, CREATE]) isShy: Boolean! @default(value: false)
      following: [User!]! @relation(inverse: "followers")
      followers: [User!]! @relation(inverse: "following") FOLLOWERS
      favorites: [Post!]! @relation(inverse: "fans")
      posts: [Post!]! @relation(inverse: "author") @access(to: [READ, LINK])
    }
    type Post @collection @history @access(to: [READ, HISTORY], role: "user")
      @access(to: [CREATE, UPDATE], where: { author: { id: { eq: "$user.id" } } }) {
      id: ID! n: Int! @unique
      author: User @relation(inverse: "posts")
      fans: [User!]! @relation(inverse: "favorites")
    }"#;
const ONE_SIDE: &str = "@access(to: [READ, LINK])";
const UNLESS_SHY: &str = "@access(to: [READ]) @access(to: [LINK], where: { isShy: { eq: false } })";
/// Only a schema that an earlier release has stored can have this.
const BY_TYPE: &str = r#"extend type User @access(to: [LINK], role: "user")"#;

fn schema(followers: &str, extension: &str) -> String {
    SOCIAL.replace("FOLLOWERS", followers) + extension
}

fn store(app: &App, sdl: &str) {
    let options = ApplyOptions { force: true, exemption: Exemption::All, ..ApplyOptions::default() };
    app.runtime.block_on(app.server.database.apply_schema(sdl, options)).unwrap();
}

/// Ann, Bob, and Cy, who is shy.
fn social(followers: &str, extension: &str) -> App {
    let app = App::open("");
    store(&app, &schema(followers, extension));
    app.admin().write(r#"createUsers(data: [{ name: "ann" }, { name: "bob" }, { name: "cy", isShy: true }])"#);
    app
}

fn update_bob(data: &str) -> String {
    format!(r#"updateUser(by: {{ name: "bob" }}, data: {{ {data} }})"#)
}

fn relatives_of_bob(app: &App, field: &str) -> String {
    let names = format!("{field}(orderBy: {{ name: ASC }}) {{ nodes {{ name }} }}");
    app.admin().values(&format!(r#"{{ user(by: {{ name: "bob" }}) {{ {names} }} }}"#))
}

fn succeeds(client: &Client<'_>, field: &str) -> bool {
    client.codes(&format!("mutation {{ {field} {{ __typename }} }}")).is_empty()
}

#[test]
fn only_link_on_a_field_closes_one_side_alone() {
    let app = social("", "");
    // The rules of `followers` and of the type; whether Bob can follow, and whether he can add a follower.
    for (followers, extension, expected) in [
        ("", "", [false, false]),
        ("", BY_TYPE, [true, true]),
        ("@readOnly", BY_TYPE, [false, false]),
        ("@access(to: [READ])", BY_TYPE, [false, false]),
        ("@access(to: [READ, UPDATE])", "", [false, false]),
        ("@access(to: [READ, UPDATE])", BY_TYPE, [true, true]),
        (r#"@access(to: [READ]) @access(to: [LINK], role: "staff")"#, BY_TYPE, [false, false]),
        (ONE_SIDE, "", [true, false]),
        (ONE_SIDE, BY_TYPE, [true, false]),
        ("@access(to: [READ, UPDATE, LINK])", "", [true, false]),
    ] {
        store(&app, &schema(followers, extension));
        let bob = app.user("bob");
        let connects = |field| succeeds(&bob, &update_bob(&format!(r#"{field}: {{ connect: {{ name: "ann" }} }}"#)));
        assert_eq!(["following", "followers"].map(connects), expected, "{followers} {extension}");
        // `@readOnly` holds for admins too.
        app.apply(&schema("", ""));
        app.admin().write(&update_bob("following: { set: [] }, followers: { set: [] }"));
    }
}

#[test]
fn every_write_of_a_link_works_from_the_open_side_alone() {
    let app = social(ONE_SIDE, BY_TYPE);
    let bob = app.user("bob");
    for (action, following) in [
        (r#"connect: { name: "ann" }"#, "ann"),
        (r#"set: [{ name: "cy" }]"#, "cy"),
        (r#"connectOrCreate: { by: { name: "ann" }, create: { name: "ann" } }"#, "ann cy"),
        (r#"create: { name: "di" }"#, "ann cy di"),
        (r#"disconnect: { name: "cy" }"#, "ann di"),
    ] {
        bob.refused(INVALID, &update_bob(&format!("followers: {{ {action} }}")));
        bob.write(&update_bob(&format!("following: {{ {action} }}")));
        assert_eq!(relatives_of_bob(&app, "following"), following);
    }
    let link = r#"followers: { connect: { name: "ann" } }"#;
    bob.refused(INVALID, &format!(r#"createUser(data: {{ name: "ed", {link} }})"#));
    bob.refused(INVALID, &update_bob(&format!(r#"following: {{ create: {{ name: "ed", {link} }} }}"#)));
    bob.refused(
        INVALID,
        &format!(r#"upsertUser(by: {{ name: "bob" }}, create: {{ name: "bob" }}, update: {{ {link} }})"#),
    );
    bob.write(r#"createUser(data: { name: "ed", following: { connect: { name: "ann" } } })"#);
    bob.refused("FORBIDDEN", r#"updateUser(by: { name: "cy" }, data: { following: { connect: { name: "bob" } } })"#);
    assert_eq!(relatives_of_bob(&app, "followers"), "");
}

#[test]
fn link_on_a_field_opens_no_other_relation() {
    let app = social(ONE_SIDE, "");
    let bob = app.user("bob");
    bob.write(r#"createPost(data: { n: 1, author: { connect: { name: "bob" } } })"#);
    bob.refused("FORBIDDEN", r#"updatePost(by: { n: 1 }, data: { fans: { connect: { name: "ann" } } })"#);
    // The list of a reference is closed alone too.
    bob.refused(INVALID, &update_bob("posts: { disconnect: { n: 1 } }"));
}

#[test]
fn the_conditions_of_a_field_hold_although_the_type_has_link() {
    let app = social(UNLESS_SHY, BY_TYPE);
    let bob = app.user("bob").with_diagnostics();
    bob.write(&update_bob(r#"following: { connect: { name: "ann" } }"#));
    let refusal = bob.refused("FORBIDDEN", &update_bob(r#"following: { connect: { name: "cy" } }"#));
    assert!(refusal.contains("Rule 2 of User.followers: where fails at isShy."), "{refusal}");
    bob.refused("FORBIDDEN", r#"createUser(data: { name: "di", following: { connect: { name: "cy" } } })"#);

    app.apply(&schema("@access(to: [READ]) @access(to: [LINK], check: { followers: { count: { lte: 1 } } })", ""));
    app.user("cy")
        .refused("FORBIDDEN", r#"updateUser(by: { name: "cy" }, data: { following: { connect: { name: "ann" } } })"#);
}

#[test]
fn a_record_that_is_created_through_a_link_must_match_its_rule() {
    let app = social(UNLESS_SHY, "");
    let bob = app.user("bob");
    bob.refused("FORBIDDEN", &update_bob(r#"following: { create: { name: "di", isShy: true } }"#));
    bob.write(&update_bob(r#"following: { create: { name: "di" } }"#));
}

#[test]
fn a_restore_resets_only_the_open_side() {
    let app = social(ONE_SIDE, BY_TYPE);
    let admin = app.admin();
    let both = update_bob(r#"following: { set: [{ name: "ann" }] }, followers: { set: [{ name: "ann" }] }"#);
    let then = admin.values(&format!("mutation {{ {both} {{ commit {{ version }} }} }}"));
    admin.write(&both.replace("ann", "cy"));
    let id = admin.values(r#"{ user(by: { name: "bob" }) { id } }"#);
    app.user("bob").write(&format!(r#"restoreUsers(ids: ["{id}"], version: "{then}")"#));
    assert_eq!(["following", "followers"].map(|field| relatives_of_bob(&app, field)), ["ann", "cy"]);
}

#[test]
fn the_plan_says_what_link_opens() {
    let app = App::open(&schema("", ""));
    let plan = |sdl: &str| {
        let changes = app.runtime.block_on(app.server.database.diff_schema(sdl, None)).unwrap();
        changes.iter().map(|it| format!("{:?} {}: {}\n", it.safety, it.coordinate, it.description)).collect::<String>()
    };
    assert_snapshot!(plan(&schema("", &BY_TYPE.replace("User", "Post"))), @r"
    Access Post: Opens LINK to user.
    Access User.favorites: LINK on Post lets user add and remove Post records here, without the right to update them.
    ");
    assert_snapshot!(plan(&schema(ONE_SIDE, "")), @r"
    Access User.followers: Closes the field, except for its own rules.
    Access User.followers: Opens READ, LINK to the callers that the type admits.
    Access User.following: LINK on User.followers lets every caller that may write this field add and remove User records here, without the right to update them.
    ");
}

#[test]
fn link_is_refused_on_a_field_where_it_could_not_work() {
    let inverse = r#"[T!]! @relation(inverse: "b")"#;
    let many = r#"b: [T!]! @relation(inverse: "a")"#;
    let one = r#"b: T @relation(inverse: "a")"#;
    let conditional = "@access(to: [READ, LINK], where: { n: { eq: 1 } })";
    for (fields, reason) in [
        (format!("a: Int {ONE_SIDE}"), "applies to a relation"),
        (format!("a: T {ONE_SIDE}"), "Use UPDATE"),
        (format!("a: [T!]! {ONE_SIDE}"), "there is no other side"),
        (format!("a: {inverse} @readOnly {ONE_SIDE} {many}"), "@readOnly closes both sides"),
        (format!("a: {inverse} {conditional} {many}"), "can apply only to LINK"),
        (format!("a: {inverse} {conditional} {one}"), "only in a many-to-many relation"),
        (format!(r#"up: T a: [T!]! @computed(expr: "reach(up)") {ONE_SIDE}"#), "never written"),
    ] {
        let sdl = format!("type T @collection {{ id: ID! n: Int {fields} }}");
        let errors = format!("{:?}", vivarium_schema::sdl::declare(&sdl, None).err());
        assert!(errors.contains(reason), "{fields}: {errors}");
    }
}
