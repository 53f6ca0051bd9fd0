//! Every record that a mutation writes needs a rule, and hidden records can be neither named nor changed.

use super::fixture::App;

const VIEWS: &str = "{ posts(orderBy: { title: ASC }) { nodes { title views } } }";

#[test]
fn a_hidden_record_is_not_found_and_a_visible_one_is_forbidden() {
    let app = App::blog();
    let ann = app.user("ann");
    for field in [
        r#"updatePost(by: { title: "TITLE" }, data: { views: 1 })"#,
        r#"updatePost(by: { title: "TITLE" }, increment: { views: 1 })"#,
        r#"deletePost(by: { title: "TITLE" })"#,
    ] {
        ann.refused("FORBIDDEN", &field.replace("TITLE", "news"));
        let hidden = ann.refused("NOT_FOUND", &field.replace("TITLE", "secret"));
        assert_eq!(hidden.replace("secret", "absent"), ann.refused("NOT_FOUND", &field.replace("TITLE", "absent")));
        ann.write(&field.replace("TITLE", "draft"));
    }
    ann.refused("NOT_FOUND", r#"deletePost(by: { title: "secret" }, if: { views: { eq: 0 } })"#);
    assert_eq!(app.admin().values(VIEWS), "hello 20 news 30 secret 40");
}

#[test]
fn a_create_must_pass_the_check() {
    let app = App::blog();
    let ann = app.user("ann");
    assert_eq!(ann.values(r#"mutation { createPost(data: { title: "a" }) { post { author { name } } } }"#), "ann");
    ann.refused("FORBIDDEN", r#"createPost(data: { title: "b", author: { connect: { name: "bob" } } })"#);
}

#[test]
fn payloads_show_readable_records_only() {
    let app = App::open(
        r#"type Tip @collection
          @access(to: [READ], role: "public", where: { open: { eq: true } })
          @access(to: [CREATE, UPDATE], role: "public") { id: ID! n: Int! @unique open: Boolean! }"#,
    );
    let public = app.public();
    public.write("createTips(data: [{ n: 1, open: true }, { n: 2, open: false }])");
    for field in [
        "createTip(data: { n: 3, open: false }) { tip { n } }",
        "createTip(data: { n: 3, open: false }) { tipEdge { cursor } }",
        "createTips(data: [{ n: 3, open: false }]) { tips { n } }",
        "updateTip(by: { n: 1 }, data: { open: false }) { tip { n } }",
        "updateTips(where: { n: { eq: 1 } }, data: { open: false }) { tips { n } }",
    ] {
        assert_eq!(public.codes(&format!("mutation {{ {field} }}")), "FORBIDDEN", "{field}");
    }
    assert_eq!(app.admin().values("{ tips(orderBy: { n: ASC }) { nodes { n open } } }"), "1 true 2 false");
    let query = "mutation { createTip(data: { n: 3, open: false }) { query { tips { nodes { n } } } } }";
    assert_eq!(public.values(query), "1");
}

#[test]
fn bulk_writes_match_writable_records_only() {
    let app = App::blog();
    let ann = app.user("ann");
    let all = "where: { views: { gt: 0 } }, maxAffected: 2";
    assert_eq!(
        ann.values(&format!("mutation {{ updatePosts({all}, data: {{ views: 1 }}) {{ affectedCount }} }}")),
        "2"
    );
    assert_eq!(app.admin().values(VIEWS), "draft 1 hello 1 news 30 secret 40");
    assert_eq!(ann.values(&format!("mutation {{ deletePosts({all}) {{ affectedCount }} }}")), "2");
    assert_eq!(app.admin().values(VIEWS), "news 30 secret 40");
}

#[test]
fn an_update_neither_gives_a_record_away_nor_takes_one() {
    let app = App::blog();
    let ann = app.user("ann");
    let to_bob = r#"data: { author: { connect: { name: "bob" } } }"#;
    ann.refused("FORBIDDEN", &format!(r#"updatePost(by: {{ title: "hello" }}, {to_bob})"#));
    ann.refused("FORBIDDEN", &format!("updatePosts(where: {{ views: {{ gt: 0 }} }}, {to_bob})"));
    ann.refused("FORBIDDEN", r#"updatePost(by: { title: "news" }, data: { author: { connect: { name: "ann" } } })"#);
}

#[test]
fn one_rule_must_allow_both_states_of_an_update() {
    let app = App::open(
        r#"type Job @collection @access(to: [READ], role: "public")
          @access(to: [UPDATE], role: "public", where: { step: { eq: 1 } }, check: { step: { eq: 2 } })
          @access(to: [UPDATE], role: "public", where: { step: { eq: 2 } }, check: { step: { eq: 3 } })
          { id: ID! step: Int! @unique }"#,
    );
    app.admin().write("createJob(data: { step: 1 })");
    app.public().refused("FORBIDDEN", "updateJob(by: { step: 1 }, data: { step: 3 })");
    app.public().write("updateJob(by: { step: 1 }, data: { step: 2 })");
    app.public().write("updateJob(by: { step: 2 }, data: { step: 3 })");
}

#[test]
fn nested_writes_need_the_rules_of_the_records_they_write() {
    let app = App::blog();
    let ann = app.user("ann");
    for data in [
        r#"posts: { create: [{ title: "new", author: { connect: { name: "bob" } } }] }"#,
        r#"posts: { update: [{ by: { title: "news" }, data: { views: 0 } }] }"#,
        r#"posts: { disconnect: [{ title: "news" }] }"#,
        r#"posts: { connect: [{ title: "draft" }] }, pinned: { connect: { title: "news" } }"#,
        r#"posts: { delete: [{ title: "news" }] }"#,
    ] {
        ann.refused("FORBIDDEN", &update_topic("art", data));
        ann.write(&update_topic("art", &data.replace("news", "draft").replace("bob", "ann")));
    }
    ann.refused("FORBIDDEN", &update_topic("zen", r#"posts: { connect: [{ title: "news" }] }"#));
}

#[test]
fn a_hidden_record_cannot_be_referenced() {
    let app = App::blog();
    let fields = [
        ("NOT_FOUND", r#"createComment(data: { text: "a", post: { connect: { title: "secret" } } })"#),
        ("NOT_FOUND", r#"updateComment(by: { text: "nice" }, data: { post: { connect: { id: "ID" } } })"#),
        ("NOT_FOUND", r#"updateTopic(by: { title: "law" }, data: { posts: { disconnect: [{ id: "ID" }] } })"#),
        ("NOT_FOUND", r#"updateTopic(by: { title: "law" }, data: { pinned: { update: { views: 1 } } })"#),
        ("REFERENCE_VIOLATION", r#"updateComment(by: { text: "nice" }, data: { quote: { from: "ID" } })"#),
    ];
    let (ann, id) = (app.user("ann"), app.post_id("secret"));
    ann.refused("NOT_FOUND", r#"updateComment(by: { text: "oops" }, data: { post: { update: { views: 1 } } })"#);
    let errors = || fields.map(|(code, field)| ann.refused(code, &field.replace("ID", &id)));
    let while_hidden = errors();
    app.admin().write(r#"deletePost(by: { title: "secret" })"#);
    assert_eq!(while_hidden, errors());
}

#[test]
fn a_link_needs_a_rule_at_both_ends() {
    let app = App::blog();
    let ann = app.user("ann");
    let tags = |post: &str, action: &str, tag: &str| {
        format!(r#"updatePost(by: {{ title: "{post}" }}, data: {{ tags: {{ {action}: [{{ name: "{tag}" }}] }} }})"#)
    };
    ann.write(&tags("draft", "connect", "rust"));
    ann.refused("FORBIDDEN", &tags("news", "connect", "rust"));
    ann.refused("FORBIDDEN", &tags("draft", "connect", "featured"));
    ann.refused("FORBIDDEN", r#"createPost(data: { title: "a", tags: { connect: [{ name: "featured" }] } })"#);
    app.admin().write(&tags("draft", "connect", "featured"));
    ann.refused("FORBIDDEN", &tags("draft", "disconnect", "featured"));
    ann.refused("FORBIDDEN", &tags("draft", "set", "rust"));
}

#[test]
fn set_and_delete_many_leave_hidden_relatives() {
    let app = App::blog();
    let (ann, admin) = (app.user("ann"), app.admin());
    ann.write(r#"updatePost(by: { title: "hello" }, data: { tags: { set: [] } })"#);
    assert_eq!(admin.values(r#"{ post(by: { title: "hello" }) { tags { nodes { name } } } }"#), "flagged");
    let law = r#"{ topic(by: { title: "law" }) { posts(orderBy: { title: ASC }) { nodes { title } } } }"#;
    ann.write(&update_topic("law", r#"posts: { set: [{ title: "draft" }] }"#));
    assert_eq!(admin.values(law), "draft secret");
    ann.write(&update_topic("law", "posts: { deleteMany: { views: { gt: 0 } } }"));
    assert_eq!(admin.values(law), "secret");
}

#[test]
fn an_upsert_that_meets_a_hidden_record_violates_its_key() {
    let app = App::blog();
    for field in [
        r#"upsertPost(by: { title: "secret" }, create: { title: "secret" }, update: { views: 0 })"#,
        r#"upsertPost(by: { title: "secret" }, create: { title: "secret" })"#,
        r#"upsertPost(by: { id: "SECRET" }, create: { title: "mine" })"#,
        r#"createPosts(data: [{ title: "secret", views: 0 }], onConflict: { key: TITLE, action: UPDATE })"#,
        r#"createPosts(data: [{ title: "secret" }], onConflict: { key: TITLE, action: IGNORE })"#,
        r#"createPosts(data: [{ id: "SECRET", title: "mine" }], onConflict: { key: ID, action: UPDATE })"#,
        r#"createPost(data: { id: "SECRET", title: "mine" })"#,
    ] {
        app.user("ann").refused("UNIQUE_VIOLATION", &field.replace("SECRET", &app.post_id("secret")));
    }
    assert_eq!(app.admin().values(VIEWS), "draft 10 hello 20 news 30 secret 40");
}

#[test]
fn constraint_errors_do_not_quote_closed_fields() {
    let app = App::open(
        r#"type Seat @collection @access(to: [READ, UPDATE], role: "public")
          @unique(fields: ["vault", "n"], name: "place")
          @check(expr: { or: [{ n: { lt: 10 } }, { vault: { eq: "diamond" } }] }) {
          id: ID!
          n: Int!
          vault: String @access(to: [READ], role: "staff")
        }"#,
    );
    app.admin().write(r#"createSeats(data: [{ n: 1, vault: "emerald" }, { n: 2, vault: "emerald" }])"#);
    for (code, n, value) in [("UNIQUE_VIOLATION", 2, "emerald"), ("CHECK_VIOLATION", 10, "diamond")] {
        let field = format!("updateSeats(where: {{ n: {{ eq: 1 }} }}, data: {{ n: {n} }})");
        assert!(app.admin().refused(code, &field).contains(value));
        let errors = app.public().refused(code, &field);
        assert!(!errors.contains(value) && !errors.contains("vault"), "{errors}");
    }
}

#[test]
fn a_restricted_delete_names_visible_records_only() {
    let app = App::blog();
    let (delete, id) = (r#"deleteTopic(by: { title: "law" })"#, app.post_id("secret"));
    let (ann, bob) = (app.user("ann"), app.user("bob"));
    assert!(bob.refused("REFERENCE_VIOLATION", delete).contains(&id));
    let errors = ann.refused("REFERENCE_VIOLATION", delete);
    assert!(!errors.contains(&id), "{errors}");
    bob.write(&update_topic("law", r#"posts: { create: [{ title: "a" }, { title: "b" }, { title: "c" }] }"#));
    assert_eq!(ann.refused("REFERENCE_VIOLATION", delete), errors, "the number of hidden records does not show");
}

#[test]
fn a_cascade_needs_no_rule() {
    let app = App::blog();
    app.user("ann").write(r#"deletePost(by: { title: "hello" })"#);
    assert_eq!(app.admin().values("{ comments { nodes { text } } }"), "oops");
}

#[test]
fn taking_a_one_to_one_target_is_an_update_of_its_holder() {
    let app = App::blog();
    app.admin().write(&update_topic("art", r#"pinned: { connect: { title: "news" } }"#));
    let ann = app.user("ann");
    for (topic, codes) in [("art", ["UNIQUE_VIOLATION", "FORBIDDEN"]), ("law", ["UNIQUE_VIOLATION"; 2])] {
        let pin = r#"updatePost(by: { title: "hello" }, data: { pinnedIn: { connect: { title: "TOPIC" } } })"#;
        let fields = [pin.replace("TOPIC", topic), update_topic(topic, r#"pinned: { connect: { title: "hello" } }"#)];
        for (code, field) in codes.into_iter().zip(fields) {
            assert!(!ann.refused(code, &field).contains(&app.post_id("secret")));
        }
    }
    ann.write(&update_topic("law", "pinned: null"));
    assert_eq!(app.admin().values(r#"{ topic(by: { title: "law" }) { pinned { title } } }"#), "secret");
}

fn update_topic(title: &str, data: &str) -> String {
    format!(r#"updateTopic(by: {{ title: "{title}" }}, data: {{ {data} }})"#)
}
