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
