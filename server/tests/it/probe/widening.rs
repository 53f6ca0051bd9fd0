//! A rule that is widened gives a line that the accepted ones lack.

use super::{USERS, lines, report};

/// The lines that are new after a replacement in `types`.
fn new_lines(types: &str, from: &str, to: &str) -> Vec<String> {
    let original = lines(&report(&format!("{USERS}{types}")));
    let widened = lines(&report(&format!("{USERS}{}", types.replace(from, to))));
    widened.difference(&original).cloned().collect()
}

#[test]
fn each_alternative_of_a_rule_has_its_own_condition() {
    let types = r#"
        enum Status { DRAFT REVIEW LIVE }
        type Page @collection
          @access(to: [READ], role: "public", where: { or: [{ status: { eq: LIVE } }, { isShared: { eq: true } }] }) {
          id: ID!
          status: Status!
          isShared: Boolean!
        }"#;
    assert_eq!(
        new_lines(types, "eq: LIVE", "ne: DRAFT"),
        ["sees A visitor has READ of Page if Page.isShared is true, or if Page.status is LIVE or REVIEW."]
    );
}

#[test]
fn a_rule_that_is_not_tried_must_be_accepted_again() {
    let types = r#"
        extend schema @bucket(name: "carts", to: [READ], owner: "$user.id")
        type Page @collection
          @access(to: [READ], where: { org: { eq: "$jwt.org" } })
          @access(to: [CREATE], role: "importer")
          @access(to: [READ], role: "public") {
          id: ID!
          org: String!
        }"#;
    for (from, to) in [
        (r#"owner: "$user.id""#, r#"role: "user""#),
        ("org: { eq", "org: { ne"),
        ("[CREATE]", "[CREATE, DELETE]"),
        (r#"[READ], role: "public""#, r#"[READ, HISTORY], role: "public""#),
    ] {
        assert_eq!(new_lines(types, from, to).len(), 1, "{to}");
    }
}

#[test]
fn a_check_of_two_references_without_a_where_lets_a_stranger_take_a_record() {
    let types = r#"
        type Folder @collection @access(to: [READ], where: { owner: { _is: "me" } }) { id: ID! owner: User! }
        type Page @collection
          @access(to: [READ], role: "user")
          @access(to: [UPDATE], where: { owner: { _is: "me" }, folder: { owner: { _is: "me" } } }) {
          id: ID!
          owner: User!
          folder: Folder!
        }"#;
    let lines = new_lines(types, "[UPDATE], where", "[UPDATE], check");
    let theft = "gains A stranger can use updatePage(folder, owner) to gain UPDATE of Page.";
    assert!(lines.iter().any(|line| line == theft), "{lines:?}");
}

#[test]
fn a_member_of_an_embedded_value_is_no_longer_hidden() {
    let types = r#"
        type Login { name: String token: String @hidden }
        type Calendar @collection @access(to: [READ], role: "public") { id: ID! login: Login }"#;
    assert_eq!(new_lines(types, " @hidden", ""), ["sees A visitor has READ of Calendar."]);
}

#[test]
fn an_author_approves_his_own_article_or_any_user_writes_one() {
    let types = r#"
        type Article @collection
          @access(to: [READ], role: "public", where: { isApproved: { eq: true } })
          @access(to: [CREATE], role: "user") {
          id: ID!
          isApproved: Boolean! @default(value: false) @access(to: [READ])
          author: User! @default(value: "$user.id") @readOnly
        }"#;
    let line = "untried What users publish in their own records was not judged: CREATE of Article";
    assert_eq!(new_lines(types, " @access(to: [READ])", ""), [format!("{line}.")]);

    let for_admins = types.replace(r#"role: "user""#, r#"role: "admin""#);
    assert_eq!(new_lines(&for_admins, "admin", "user"), [format!("{line} (except isApproved).")]);
}
