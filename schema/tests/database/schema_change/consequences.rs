//! A plan names every consequence, and a change has no others.

use crate::auth::fixture::{ANN, USERS, bearer};
use crate::live::fixture::*;
use insta::assert_snapshot;
use vivarium_schema::database::{ApplyOptions, Error};

const STAFF: &str = r#"
    enum Role { EDITOR }
    type User @collection @account(login: "name", role: "role") {
      id: ID! name: String! @unique nick: String @unique role: Role verifiedAt: DateTime }
    type Draft @collection @access(to: [READ], role: "EDITOR") @access(to: [READ], role: "CHIEF")
      @access(to: [READ], role: "public", where: { open: { eq: true } }) { id: ID! name: String! open: Boolean }"#;
const LINKS: &str = r#"
    type Link @collection @ttl(field: "since", after: "P36500D") { id: ID! name: String! since: DateTime }
    type Click @collection { id: ID! link: Link @relation(onDelete: SET_NULL) }"#;

async fn plan(database: &Database, sdl: &str) -> String {
    let changes = database.diff_schema(sdl, None).await.unwrap();
    changes.iter().map(|change| format!("{:?} {change}\n", change.safety)).collect()
}

#[tokio::test]
async fn a_plan_says_who_loses_or_gains_access() {
    let Host { main: db, .. } = &Host::open(STAFF).await;
    create(db, "User", "ann", r#"role: EDITOR, verifiedAt: "2020-01-01T00:00:00Z""#).await;
    create(db, "User", "bob", "").await;
    create(db, "Draft", "a", "").await;
    let mut plans = Vec::new();
    for (from, to) in [
        (r#"role: "role""#, r#"role: "role", verified: "verifiedAt""#),
        (r#"login: "name""#, r#"login: "nick""#),
        (r#"login: "name""#, r#"subject: "name""#),
        (r#", role: "role""#, ""),
        (r#"@account(login: "name", role: "role")"#, ""),
        ("{ EDITOR }", r#"{ CHIEF @rename(from: "EDITOR") }"#),
        ("role: Role", "role: Role! @default(value: EDITOR)"),
        ("open: Boolean", "open: Boolean! @default(value: true)"),
    ] {
        plans.push(plan(db, &STAFF.replace(from, to)).await);
    }
    assert_snapshot!(plans.join("\n"), @r#"
    Access User: Users without verifiedAt cannot sign in until they have verified their address. This concerns 1 of 2 records.
    Breaking User: /auth/sign-up responds with 202 and no session from now on. The app needs a page that posts the emailed token and the password to /auth/verify. /auth/email takes such a token in place of the password.

    Access User: Users sign in with their nick from now on. Those without one cannot sign in. This concerns all 2 records.

    Access User: Removes login from @account: nobody can sign in with a password, and all sessions are revoked. This concerns 2 records.
    Access User: A JWT belongs to the user whose name is its sub. Users without one match no JWT. This concerns no record now.

    Access User: Removes role from @account: users lose the roles in their records, and that access. This concerns 2 records.

    Access User: Removes @account: its users can no longer sign in, and their sessions are revoked. This concerns 2 records.

    Breaking Role.CHIEF: Renames EDITOR to CHIEF. Records that hold it keep it.
    Access Draft: A rule still references role: "EDITOR". Users whose role becomes CHIEF lose that access.
    Access Draft: A rule already references role: "CHIEF". Users whose role was EDITOR gain that access.
    Safe schema: A rule references the role "EDITOR", which is not in the enum Role, so only an API key or a JWT can have it.

    NeedsBackfill User.role: Changes the type from Role to Role!. Records without a value get the default.
    Safe User.role: Changes the default of new records.
    Access User: Users without role gain the access of its default. This concerns 1 of 2 records.
    Access User: New users get the role EDITOR by default, and its access.

    NeedsBackfill Draft.open: Changes the type from Boolean to Boolean!. Records without a value get the default.
    Safe Draft.open: Changes the default of new records.
    Access Draft.open: A rule reads the field, so the default can change who has access to a record. This concerns the only record.
    "#);
}

#[tokio::test]
async fn a_plan_says_what_begins_to_expire() {
    let Host { main: db, .. } = &Host::open(LINKS).await;
    create(db, "Link", "permanent", "").await;
    create(db, "Link", "old", r#"since: "2020-01-01T00:00:00Z""#).await;
    let required = LINKS.replace("since: DateTime", "since: DateTime! @default(now: true)");
    assert!(matches!(db.apply_schema(&required, ApplyOptions::default()).await, Err(Error::Breaking(_))));
    let mut plans = Vec::new();
    for sdl in [required, LINKS.replace("P36500D", "P1D"), LINKS.replace("SET_NULL", "CASCADE")] {
        plans.push(plan(db, &sdl).await);
    }
    assert_snapshot!(plans.join("\n"), @r#"
    NeedsBackfill Link.since: Changes the type from DateTime to DateTime!. Records without a value get the default.
    Safe Link.since: Changes the default of new records.
    NeedsBackfill Link: Builds the index since. Reads 2 records.
    Breaking Link: Records without since never expired. They get the default, and expire "P36500D" after that time. This concerns 1 of 2 records.

    Breaking Link: Records expire "P1D" after their since. Records past that time are deleted immediately. This concerns 1 of 2 records.

    Safe Click.link: Changes onDelete from SET_NULL to CASCADE.
    Safe Click: Records are deleted when their Link expires (onDelete: CASCADE).
    Safe Click.link: Deleting a record of Link also deletes every Click whose link refers to it.
    "#);
}

#[tokio::test]
async fn a_plan_names_each_collection_whose_expiry_newly_cascades() {
    let before = r#"type Cart @collection { id: ID! at: DateTime }
        type Item @collection @ttl(field: "until") {
          id: ID! until: DateTime cart: Cart @relation(onDelete: CASCADE) }"#;
    let after = before.replace("Cart @collection", r#"Cart @collection @ttl(field: "at")"#);
    let said = "Safe Item: Records are deleted when their Cart expires (onDelete: CASCADE).\n";
    let Host { main: db, .. } = &Host::open(before).await;
    let planned = plan(db, &after).await;
    assert!(planned.contains(said) && !planned.contains("their Item"), "{planned}");
    let Host { main: db, .. } = &Host::open(&after.replace("CASCADE", "SET_NULL")).await;
    assert!(plan(db, &after).await.contains(said));
    apply(db, &after).await;
    assert!(!plan(db, &after.replace("at: DateTime", "at: DateTime size: Int")).await.contains("CASCADE"));
}

#[tokio::test]
async fn a_plan_says_what_other_values_mean() {
    let before = r#"type Lock { code: String @hidden size: Int }
        type Part { label: String pin: String @hidden lock: Lock team: Team }
        type Team @collection @access(to: [READ], role: "user") { id: ID! listed: Boolean }
        type Note @collection
          @access(to: [READ], role: "user", where: { open: { isNull: false }, team: { listed: { eq: true } } }) {
          id: ID! name: String main: Part open: String team: Team price: Decimal }"#;
    let Host { main: db, .. } = &Host::open(before).await;
    let values = "Note.open: A rule reads the field, so its new values can change";
    for (from, to, said) in [
        ("main: Part", "main: JSON", "can read what was hidden in it: pin, lock.code, team."),
        ("open: String", r#"open: String @default(value: "a")"#, "Note.open: A rule reads the field, so the default"),
        ("listed: Boolean", "listed: Boolean @default(value: true)", "Team.listed: A rule reads the field"),
        ("open: String", "open: Int", values),
        ("open: String", r#"open: String @computed(expr: "upper(name)")"#, values),
        ("Decimal", "Decimal @precision(digits: 6, scale: 3)", "rewrites the values with scale 3"),
    ] {
        let planned = plan(db, &before.replace(from, to)).await;
        assert!(planned.contains(said), "{planned}");
    }
    for (from, to) in [("main: Part", "main: JSON @hidden"), ("name: String", "name: Int")] {
        let planned = plan(db, &before.replace(from, to)).await;
        assert!(!planned.contains("was hidden") && !planned.contains("A rule reads"), "{planned}");
    }
}

#[tokio::test]
async fn a_plan_says_once_who_is_deleted_with_whom() {
    let boards = r#"type Board @collection { id: ID! cards: [Card!]! @relation(inverse: "board", onDelete: CASCADE) }
        type Card @collection { id: ID! board: Board @relation(inverse: "cards") copyOf: Card }"#;
    let Host { main: db, .. } = &Host::open(TASKS).await;
    let boards = format!("{TASKS} {boards}");
    assert_snapshot!(plan(db, &boards).await, @r"
    Safe Board: Adds the collection.
    Safe Card: Adds the collection.
    Safe Card.board: Deleting a record of Board also deletes every Card whose board refers to it.
    ");
    apply(db, &boards).await;

    let fields =
        "copyOf: Card @relation(onDelete: CASCADE) pin: Pin } type Pin { to: Board @relation(onDelete: CASCADE)";
    assert_snapshot!(plan(db, &boards.replace("copyOf: Card", fields)).await, @r"
    Safe Card.copyOf: Changes onDelete from RESTRICT to CASCADE.
    Safe Card.pin: Adds the field.
    Safe Pin: Adds the type.
    Safe Card.copyOf: Deleting a record of Card also deletes every Card whose copyOf refers to it.
    Safe Card.pin: Deleting a record of Board also deletes every Card whose pin.to refers to it.
    ");
}

#[tokio::test]
async fn a_filled_field_keeps_its_values_while_their_types_change() {
    let before = r#"enum Mood { CALM WILD } type Home { city: String floor: Int }
        type Person @collection { id: ID! name: String! mood: Mood @index home: Home
          age: Int @check(expr: { gt: 0 }) price: Decimal }"#;
    let after = r#"enum Mood { CALM LOUD @rename(from: "WILD") }
        type Home { town: String @rename(from: "city") floor: [Int!] }
        type Person @collection { id: ID! name: String! mood: Mood! @default(value: CALM) @index
          home: Home! @default(value: { town: "Rome" })
          age: Int! @default(value: 1) @check(expr: { gt: 0 }) price: Decimal @precision(digits: 4, scale: 2) }"#;
    let (Host { main: db, .. }, admin) = (&Host::open(before).await, &Session::admin());
    create(db, "Person", "a", r#"mood: WILD, home: { city: "Oslo", floor: 2 }, age: 7, price: "1.5""#).await;
    create(db, "Person", "b", "").await;
    assert!(!plan(db, after).await.contains("@check"));
    let narrow = after.replace("scale: 2", "scale: 0");
    let forced = db.apply_schema(&narrow, ApplyOptions { force: true, ..ApplyOptions::default() }).await;
    assert!(matches!(forced, Err(Error::Refused(_))), "a precision never discards a value: {forced:?}");
    apply(db, after).await;
    let people = "{ people(orderBy: [{ mood: DESC }]) { nodes { mood home { town floor } age price } } }";
    assert_eq!(values(&ask(db, admin, people).await), "LOUD Oslo 2 7 1.50 CALM Rome null 1 null");
}

#[tokio::test]
async fn sessions_stay_ended_when_the_account_returns() {
    let host = Host::open(USERS).await;
    let mut session = bearer(&host.sign_up(ANN).await.token);
    apply(&host.main, &USERS.replace("name: String", r#"name: String! @default(value: "")"#)).await;
    assert!(host.accepts(&session).await);
    let plain = "type User @collection { id: ID! email: Email! @unique name: String subject: String @unique }";
    for without_passwords in [plain, &USERS.replace(r#"login: "email", "#, "")] {
        apply(&host.main, without_passwords).await;
        apply(&host.main, USERS).await;
        assert!(!host.accepts(&session).await);
        let old = std::mem::replace(&mut session, host.sign_in(ANN).await.unwrap());
        assert!(host.accepts(&session).await && !host.accepts(&old).await);
    }
}

#[tokio::test]
async fn a_plan_names_once_each_default_that_loses_a_dollar() {
    let Host { main: db, .. } = &Host::open(TASKS).await;
    let inns = format!(
        r#"{TASKS} type Inn @collection {{ id: ID! price: String! @default(value: "$$") fee: String @default(value: "$5") }}
           extend type Inn {{ signs: [String!] @default(value: ["a$$", "$$x$$"]) }}"#
    );
    assert_snapshot!(plan(db, &inns).await, @r#"
    Safe Inn: Adds the collection.
    Safe schema: Warning: "$$" in the default of Inn.price is stored as "$", because a text that begins with $$ loses one $. To store "$$", write "$$$".
    Safe schema: Warning: "$$x$$" in the default of Inn.signs is stored as "$x$$", because a text that begins with $$ loses one $. To store "$$x$$", write "$$$x$$".
    "#);
    apply(db, &inns).await;
    assert!(!plan(db, &inns.replace("fee: String", "size: Int fee: String")).await.contains("Warning"));
}

#[tokio::test]
async fn a_plan_names_the_ways_to_sign_in_that_come_and_go() {
    let with = |methods: &str| {
        STAFF.replace(r#"role: "role""#, &format!(r#"role: "role", verified: "verifiedAt", methods: {methods}"#))
    };
    let Host { main: db, .. } = &Host::open(&with("PASSWORD")).await;
    create(db, "User", "ann", "").await;
    let plan = plan(db, &with("CODE")).await;
    assert!(plan.contains("Removes the method PASSWORD: nobody can sign in with a password. This concerns"), "{plan}");
    assert!(plan.contains("Adds the method CODE: users can sign in with a code"), "{plan}");
}
