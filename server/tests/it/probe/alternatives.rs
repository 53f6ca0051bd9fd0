//! Records that have one of several references.

use super::{USERS, lines, new_lines, report};

const CALENDARS: &str = r#"
type Team @collection { id: ID! admin: User! }
type Room @collection { id: ID! }
type Calendar @collection
  @check(expr: { or: [
    { owner: { isNull: false }, team: { isNull: true }, room: { isNull: true } }
    { owner: { isNull: true }, team: { isNull: false }, room: { isNull: true } }
    { owner: { isNull: true }, team: { isNull: true }, room: { isNull: false } }
  ] })
  @access(to: [READ], where: { or: [{ owner: { _is: "me" } }, { team: { admin: { _is: "me" } } }] }) {
  id: ID! owner: User team: Team room: Room
}
type Event @collection @access(to: [READ], role: "user", where: { calendar: { team: { admin: { _is: "me" } } } }) {
  id: ID! calendar: Calendar!
}"#;

#[test]
fn each_alternative_and_the_records_below_it_are_built() {
    let all = lines(&report(&format!("{USERS}{CALENDARS}")));
    assert!(all.contains("sees A user in Team.admin has READ of Event if Calendar.team is set."), "{all:#?}");
    assert!(all.len() <= 8 && !all.iter().any(|line| line.starts_with("untried")), "{all:#?}");

    let rule = r#"{ calendar: { team: { admin: { _is: "me" } } } }"#;
    assert_eq!(
        new_lines(CALENDARS, rule, "{ calendar: { room: { isNull: false } } }"),
        ["sees A stranger has READ of Event if Calendar.room is set."]
    );
}

#[test]
fn a_reference_that_is_tied_to_an_enum_is_built_and_written() {
    let types = r#"
        enum Kind { PERSONAL SHARED }
        type Team @collection @access(to: [READ], role: "user") { id: ID! admin: User! }
        type Board @collection
          @check(expr: { or: [{ kind: { eq: PERSONAL }, team: { isNull: true } }, { kind: { eq: SHARED }, team: { isNull: false } }] })
          @access(to: [READ], where: { team: { admin: { _is: "me" } } })
          @access(to: [CREATE], where: { author: { _is: "me" }, or: [{ team: { isNull: true } }, { team: { admin: { _is: "me" } } }] })
          @access(to: [READ, UPDATE], where: { author: { _is: "me" }, kind: { eq: PERSONAL } }) {
          id: ID! kind: Kind! team: Team author: User! @default(value: "$user.id") @readOnly
        }"#;
    let all = lines(&report(&format!("{USERS}{types}")));
    assert!(!all.iter().any(|line| line.starts_with("untried")), "{all:#?}");

    let new = new_lines(types, "eq: PERSONAL } }) {", r#"eq: PERSONAL } }, check: { author: { _is: "me" } }) {"#);
    let moved = "writes A stranger can set Board.team to Ann's Team in their own record";
    assert!(new.iter().any(|line| line.starts_with(moved)), "{new:#?}");
}
