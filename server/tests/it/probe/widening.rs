//! A rule that is widened gives a line that the accepted ones lack.

use super::new_lines;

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
        ["sees An anonymous user has READ of Page if Page.status is LIVE or REVIEW."]
    );
}

#[test]
fn an_alternative_that_anonymous_users_have_is_not_repeated_for_a_member() {
    let types = r#"
        type Page @collection @access(to: [READ], role: "public", where: { isLive: { eq: true } }) # rule
        { id: ID! isLive: Boolean! isShared: Boolean! }"#;
    assert_eq!(
        new_lines(types, "# rule", r#"@access(to: [READ], role: "user", where: { isShared: { eq: true } })"#),
        ["sees A stranger has READ of Page if Page.isShared is true."]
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
fn a_rule_that_only_an_upsert_can_use_is_untried() {
    let types = r#"
        type Page @collection(operations: [GET, CREATE, UPSERT])
          @access(to: [CREATE, READ], role: "user")
          @access(to: [UPDATE], where: { owner: { _is: "me" } }) {
          id: ID!
          slug: String! @unique
          owner: User!
        }"#;
    let lines = new_lines(types, r#"where: { owner: { _is: "me" } }"#, r#"role: "user""#);
    let line = r#"untried Page has a rule that an upsert can use: (to: [UPDATE], role: ["user"])."#;
    assert!(lines.iter().any(|each| each == line), "{lines:?}");
}

#[test]
fn a_value_becomes_a_prefix() {
    let types = r#"
        type Page @collection @access(to: [READ], role: "user", where: { path: { eq: "/" } }) { id: ID! path: String! }"#;
    assert_eq!(
        new_lines(types, "{ eq", "{ startsWith"),
        ["untried A rule tests a pattern, a size or a part of Page.path, which was not varied."]
    );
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
    assert_eq!(new_lines(types, " @hidden", ""), ["sees An anonymous user has READ of Calendar."]);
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
    let line = "own A user in Article.author has CREATE of their Article";
    assert_eq!(new_lines(types, " @access(to: [READ])", ""), [format!("{line}.")]);

    let for_admins = types.replace(r#"role: "user""#, r#"role: "admin""#);
    assert_eq!(new_lines(&for_admins, "admin", "user"), [format!("{line} (except isApproved).")]);
}

#[test]
fn an_invited_member_changes_another_field_as_he_accepts() {
    let types = r#"
        enum Status { INVITED ACTIVE }
        type Team @collection @access(to: [READ], role: "user") {
          id: ID!
          owner: User!
          members: [Member!]! @relation(inverse: "team")
        }
        type Member @collection
          @condition(name: "active", where: { user: { _is: "me" }, status: { eq: ACTIVE } })
          @access(to: [CREATE], where: { team: { owner: { _is: "me" } } })
          @access(to: [READ], where: { user: { _is: "me" } })
          @access(to: [UPDATE], where: { user: { _is: "me" }, status: { eq: INVITED } }, check: { _is: "active" }) {
          id: ID!
          status: Status!
          user: User! @access(to: [CREATE, READ])
          team: Team! @access(to: [CREATE, READ]) @relation(inverse: "members")
          isBoss: Boolean! @access(to: [CREATE, READ])
          note: String @access(to: [CREATE, READ])
        }
        type Secret @collection
          @access(to: [READ], where: { team: { members: { some: { _is: "active" } } } })
          @access(to: [DELETE], where: { team: { members: { some: { _is: "active", isBoss: { eq: true } } } } }) {
          id: ID!
          team: Team!
        }"#;
    let opened = |field: &str| new_lines(types, &format!("{field} @access(to: [CREATE, READ])"), field);
    for (field, start) in [
        ("Team!", "gains A stranger can use createMember and then updateMember(status, team) to gain"),
        ("Boolean!", "gains A user in Member.user can use updateMember(isBoss, status) to gain DELETE of Secret"),
    ] {
        let lines = opened(field);
        assert!(lines.iter().any(|line| line.starts_with(start)), "{lines:?}");
    }
    let lines = opened("String");
    assert!(matches!(&lines[..], [only] if only.starts_with("own A user in Member.user has UPDATE")), "{lines:?}");
}

#[test]
fn a_buyer_changes_a_field_that_no_rule_reads_as_he_pays() {
    let types = r#"
        type Currency @collection @access(to: [READ], role: "user") { id: ID! }
        type Invoice @collection
          @access(to: [READ], where: { buyer: { _is: "me" } })
          @access(to: [UPDATE], where: { buyer: { _is: "me" }, isPaid: { eq: false }, paidAt: { isNull: true } },
            check: { isPaid: { eq: true }, paidAt: { isNull: false } }) {
          id: ID!
          isPaid: Boolean!
          paidAt: DateTime
          amount: Int! @access(to: [READ])
          currency: Currency! @access(to: [READ])
          seller: User! @readOnly @default(value: "$user.id")
          buyer: User! @access(to: [READ])
        }"#;
    for (of, field) in [("Int!", "amount"), ("Currency!", "currency")] {
        let lines = new_lines(types, &format!("{of} @access(to: [READ])"), of);
        let start = format!("writes A user in Invoice.buyer can change Invoice.{field} in Ann's record");
        assert!(lines.iter().any(|line| line.starts_with(&start)), "{lines:?}");
    }
}

#[test]
fn the_rule_of_a_field_opens_it_together_with_a_status() {
    let types = r#"
        type Order @collection @access(to: [READ, UPDATE], role: "user") {
          id: ID!
          isPaid: Boolean!
          amount: Int! @access(to: [READ]) # rule
          seller: User! @readOnly @default(value: "$user.id")
        }"#;
    let rule = "@access(to: [UPDATE], where: { isPaid: { eq: false } }, check: { isPaid: { eq: true } })";
    let lines = new_lines(types, "# rule", rule);
    assert!(lines.iter().any(|line| line.starts_with("writes A stranger can change Order.amount")), "{lines:?}");
}
