//! What the probe cannot build, write or judge is a line.

use super::{USERS, lines, report, try_report};
use crate::harness::TestDir;

fn untried(types: &str) -> Vec<String> {
    let lines = lines(&report(&format!("{USERS}{types}")));
    lines.iter().filter_map(|line| line.strip_prefix("untried ")).map(str::to_owned).collect()
}

#[test]
fn an_impossible_check_is_untried() {
    let types = r#"
        type Note @collection @access(to: [READ], role: "user") { id: ID! size: Int! @check(expr: { gt: 5, lt: 5 }) }
        type Tag @collection { id: ID! note: Note! }"#;
    assert_eq!(untried(types), ["No record of Note could be built.", "No record of Tag could be built."]);
}

#[test]
fn checks_keys_files_and_encryption_are_no_obstacle() {
    let types = r#"
        type Address { zip: String! @check(expr: { regex: "^[0-9]{5}$" }) }
        type Trip @collection @check(expr: { isOrdered: { eq: true }, isShared: { eq: true } })
          @access(to: [CREATE, READ, UPDATE], where: { driver: { _is: "me" } }) {
          id: ID!
          number: Int! @autoIncrement @unique
          code: String! @unique @check(expr: { regex: "^[A-Z]{4}$" })
          stars: Int! @check(expr: { gte: 1, lte: 5 })
          end: Date!
          start: Date!
          isOrdered: Boolean @computed(expr: "start < end")
          to: Address!
          ticket: File!
          card: String! @encrypted
          driver: User!
          guest: User!
          isShared: Boolean @computed(expr: "stars > 0")
        }"#;
    assert_eq!(untried(types), [""; 0]);
}

#[test]
fn a_write_that_a_trigger_rejects_is_untried() {
    let types = r#"
        type Gift @collection @trigger(run: "refuse", on: [CREATED]) @access(to: [CREATE], role: "user") { id: ID! to: User! }"#;
    let dir = TestDir::new();
    dir.write("app.js", "export function refuse(changes, tx) { tx.fail('CLOSED', 'Not today.'); }");
    let report = try_report(&format!("{USERS}{types}"), Some(&dir.path("app.js"))).unwrap();
    assert!(lines(&report).contains("untried createGift failed with REJECTED."), "{report}");
}

#[test]
fn the_values_that_only_a_trigger_may_read_are_untried() {
    let types = r#"
        type Request @collection @trigger(run: "admit", on: [CREATED]) @access(to: [CREATE], role: "user") {
          id: ID! note: String isApproved: Boolean decidedAt: DateTime @access(to: [READ])
        }"#;
    let dir = TestDir::new();
    dir.write("app.js", "export function admit() {}");
    let report = try_report(&format!("{USERS}{types}"), Some(&dir.path("app.js"))).unwrap();
    let line = "untried The trigger admit was not tried with all values in CREATE of Request (except decidedAt).";
    assert!(lines(&report).contains(line), "{report}");

    let extended = format!("{USERS}{}", types.replace("note: String", "note: String isUrgent: Boolean"));
    assert_eq!(lines(&try_report(&extended, Some(&dir.path("app.js"))).unwrap()), lines(&report));
}

#[test]
fn claims_roles_of_keys_buckets_and_rules_that_never_hold_are_untried() {
    let types = r#"
        extend schema @bucket(name: "flags", to: [READ], role: "public")
        type Page @collection
          @access(to: [READ], where: { org: { eq: "$jwt.org" } })
          @access(to: [READ], role: "importer")
          @access(to: [READ, DELETE], role: "user", where: { meta: { hasKey: "open" } }) {
          id: ID!
          org: String!
          meta: JSON
        }"#;
    let expected = [
        "A rule tests a pattern, a size or a part of Page.meta, which was not varied.",
        r#"Page has a rule for a role that no user's record can have: (to: [READ], role: ["importer"])."#,
        r#"Page has a rule that never matched: (to: [READ, DELETE], role: ["user"], where: { meta: { hasKey: "open" } })."#,
        r#"Page has a rule that reads a JWT: (to: [READ], role: ["user"], where: { org: { eq: "$jwt.org" } })."#,
        r#"The bucket "flags" has a rule that was not tried: (to: [READ], role: ["public"])."#,
    ];
    assert_eq!(untried(types), expected);
}

#[test]
fn a_branch_that_never_holds_is_untried() {
    let branches = |rule: &str| {
        let types = format!(
            r#"type Doc @collection @access(to: [READ], where: {{ owner: {{ _is: "me" }} }}) @access({rule}) {{
              id: ID! owner: User! isOpen: Boolean! tags: [String!]!
            }}"#
        );
        Vec::from_iter(untried(&types).into_iter().filter(|line| line.contains("never matched")))
    };
    let mine = r#"{ owner: { _is: "me" } }"#;
    let tagged = r#"{ tags: { hasAll: ["a", "b"] } }"#;

    let line =
        r#"Doc has a rule with a branch that never matched: (to: [READ], role: ["user"], where: { or: [TAGGED] })."#;
    assert_eq!(branches(&format!("to: [READ], where: {{ or: [{mine}, {tagged}] }}")), [line.replace("TAGGED", tagged)]);
    for rule in [
        format!("to: [READ], where: {{ or: [{mine}, {{ or: [{{ isOpen: {{ eq: true }} }}, {tagged}] }}] }}"),
        format!("to: [READ], where: {{ not: {{ and: [{{ not: {mine} }}, {{ not: {tagged} }}] }} }}"),
        format!("to: [READ], where: {{ not: {{ owner: {{ not: {{ _is: \"me\" }} }}, not: {tagged} }} }}"),
        format!("to: [UPDATE], where: {mine}, check: {{ or: [{mine}, {tagged}] }}"),
        r#"to: [READ], where: { owner: { or: [{ _is: "me" }, { email: { endsWith: "@corp.com" } }] } }"#.to_owned(),
    ] {
        let lines = branches(&rule);
        assert!(
            matches!(&lines[..], [only] if ["hasAll", "endsWith", "… #"].iter().any(|part| only.contains(part))),
            "{lines:?}"
        );
    }
    assert_eq!(branches(&format!("to: [READ], where: {{ or: [{mine}, {{ isOpen: {{ eq: true }} }}] }}")), [""; 0]);
}

#[test]
fn a_sign_up_is_untried_if_it_may_set_what_an_update_may_not() {
    let sign_ups = |create: &str, update: &str| {
        let sdl = format!(
            r#"type User @collection @account(login: "email")
              @condition(name: "me", where: {{ id: {{ eq: "$user.id" }} }})
              @access(to: [READ], where: {{ _is: "me" }})
              @access(to: [CREATE], role: "public" {create})
              @access(to: [UPDATE], {update}) {{
              id: ID!
              email: Email! @unique
              isStaff: Boolean! @default(value: false)
            }}
            type Secret @collection @access(to: [READ], where: {{ reader: {{ _is: "me", isStaff: {{ eq: true }} }} }}) {{
              id: ID!
              reader: User!
            }}"#
        );
        Vec::from_iter(lines(&report(&sdl)).into_iter().filter(|line| line.contains("sign-up")))
    };
    let own = r#"where: { _is: "me" }"#;
    let plain = "check: { isStaff: { eq: false } }";
    let line = r#"untried A sign-up that sets User.isStaff was not tried: (to: [CREATE], role: ["public"]"#;

    assert_eq!(sign_ups("", own), [""; 0]);
    assert_eq!(sign_ups("", r#"where: { _is: "me", isStaff: { eq: false } }"#), [format!("{line}).")]);
    assert_eq!(sign_ups("", &format!("{own}, {plain}")), [format!("{line}).")]);
    assert_eq!(sign_ups(plain, &format!("{own}, {plain}")), [format!("{line}, {plain}).")]);
}
