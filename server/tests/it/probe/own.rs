//! What users may do with their own records, and with computed copies of closed fields.

use super::{USERS, lines, new_lines, report};

const EXPENSES: &str = r#"
enum Status { DRAFT SENT APPROVED }
type Department @collection @access(to: [READ], role: "user") { id: ID! manager: User! }
type Expense @collection
  @access(to: [READ], where: { employee: { _is: "me" } })
  @access(to: [UPDATE], where: { employee: { _is: "me" }, status: { eq: DRAFT } }, check: { status: { ne: APPROVED } })
  @access(to: [READ], where: { department: { manager: { _is: "me" } } }) {
  id: ID!
  employee: User! @default(value: "$user.id") @readOnly
  department: Department! @access(to: [READ])
  status: Status!
  cents: Int!
  refund: Int @access(to: [READ])
}"#;
const UPDATE: &str = "own A user in Expense.employee has UPDATE of their Expense";

#[test]
fn a_right_outlives_its_state() {
    assert_eq!(
        new_lines(EXPENSES, ", status: { eq: DRAFT }", ""),
        [format!("{UPDATE} (except department, employee, refund, status to APPROVED).")]
    );
}

#[test]
fn an_owner_writes_a_value_or_a_field_that_is_for_somebody_else() {
    assert_eq!(
        new_lines(EXPENSES, "ne: APPROVED", "isNull: false"),
        [format!("{UPDATE} (except department, employee, refund) if Expense.status is DRAFT.")]
    );
    assert_eq!(
        new_lines(EXPENSES, "Int @access(to: [READ])", "Int"),
        [format!("{UPDATE} (except department, employee, status to APPROVED) if Expense.status is DRAFT.")]
    );
}

#[test]
fn the_values_that_an_owner_cannot_write_are_named_as_a_whole() {
    let types = EXPENSES.replace("cents: Int!", "cents: Int! kind: String!");
    for (check, exception) in [
        ("cents: { lt: 1000 }", "(except cents to at least 1000, "),
        (r#"kind: { in: ["a", "b"] }"#, r#", kind to anything but "a" or "b", "#),
    ] {
        let lines = lines(&report(&format!("{USERS}{}", types.replace("status: { ne: APPROVED }", check))));
        assert!(lines.iter().any(|line| line.starts_with(UPDATE) && line.contains(exception)), "{lines:?}");
    }
}

#[test]
fn a_right_outlives_a_membership_or_needs_both() {
    let types = r#"
        type Team @collection { id: ID! members: [User!]! }
        type Post @collection @condition(name: "joined", where: { team: { members: { some: { _is: "me" } } } })
          @access(to: [READ], where: { or: [{ author: { _is: "me" } }, { _is: "joined" }] })
          @access(to: [DELETE], where: { author: { _is: "me" }, _is: "joined", isLocked: { eq: false } }) {
          id: ID! team: Team! author: User! isLocked: Boolean!
        }"#;
    assert_eq!(
        new_lines(types, r#", _is: "joined", "#, ", "),
        ["own A user in Post.author has DELETE of their Post if Post.isLocked is false."]
    );
    assert_eq!(
        new_lines(types, ", isLocked: { eq: false }", ""),
        ["own A user in Team.members who is also in Post.author has DELETE of their Post."]
    );
}

#[test]
fn a_new_field_changes_no_line_of_another_collection() {
    let types = r#"
        type Project @collection @access(to: [READ], role: "user") { id: ID! name: String owner: User! }
        type Task @collection
          @access(to: [READ], role: "user")
          @access(to: [CREATE, UPDATE, DELETE], where: { project: { owner: { _is: "me" } } }) {
          id: ID! title: String project: Project!
        }"#;
    for field in ["reviewer: User", "reviewer: User @readOnly", "reviewer: User @hidden"] {
        let lines = new_lines(types, "name: String", field);
        assert!(lines.iter().all(|line| !line.contains("Task")), "{lines:?}");
    }
}

#[test]
fn a_private_record_and_those_below_it_are_silent() {
    let types = r#"
        type List @collection @access(to: [CREATE, READ, UPDATE, DELETE], where: { owner: { _is: "me" } }) {
          id: ID! name: String owner: User! @default(value: "$user.id") @readOnly
        }
        type Item @collection @access(to: [CREATE, READ, UPDATE], where: { list: { owner: { _is: "me" } } }) {
          id: ID! list: List!
        }"#;
    assert_eq!(lines(&report(&format!("{USERS}{types}"))), lines(&report(USERS)));
}

#[test]
fn a_closed_field_becomes_readable_or_is_copied() {
    let types = r#"
        type Card @collection @access(to: [READ], role: "user") {
          id: ID!
          owner: User!
          pin: String @access(to: [READ], role: "admin")
          code: String @hidden
          loud: String @computed(expr: "upper(code)") @hidden
          # copy
        }"#;
    let line = "sees A stranger has READ of Card";
    assert_eq!(
        new_lines(types, "# copy", r#"hint: String @computed(expr: "lower(pin)") @access(to: [READ])"#),
        [format!("{line}.hint (computed from Card.pin).")]
    );
    assert_eq!(
        new_lines(types, r#"") @hidden"#, r#"")"#),
        [format!("{line} (except code, pin)."), format!("{line}.loud (computed from Card.code).")]
    );
}
