//! The API of a set of roles has only the types and fields that they can access.

use super::fixture::{App, BLOG, Client};
use insta::assert_snapshot;

#[test]
fn closed_names_appear_in_no_schema_and_no_hint() {
    let app = App::blog();
    let introspection = "{ __schema { types { name fields { name } inputFields { name } enumValues { name } } } }";
    let texts = |client: &Client<'_>| {
        let typos = client.ask("{ invoicx { id } users { nodes { salarx } } }").to_string();
        [client.api().to_string(), client.values(introspection), typos].map(|text| text.to_lowercase())
    };
    for (of_admin, of_ann) in texts(&app.admin()).iter().zip(texts(&app.user("ann"))) {
        for name in ["invoice", "salary"] {
            assert!(of_admin.contains(name) && !of_ann.contains(name), "{name}: {of_ann}");
        }
        assert!(!of_ann.contains("$user") && !of_ann.contains("flagged"), "rules are not shown");
    }
}

#[test]
fn a_closed_name_is_refused_like_an_undeclared_one() {
    let app = App::blog();
    let queries = [
        "{ invoices { totalCount } }",
        "{ users { nodes { salary } } }",
        r#"{ node(id: "") { ... on Invoice { id } } }"#,
    ];
    let answers = || (queries.map(|query| app.user("ann").ask(query)), app.user("ann").api());
    let while_closed = answers();
    let open_lines: Vec<&str> =
        BLOG.lines().filter(|line| !line.contains("Invoice") && !line.contains("salary")).collect();
    app.apply(&open_lines.join("\n"));
    assert_eq!(while_closed, answers());
}

#[test]
fn without_rules_only_admins_have_an_api() {
    let app = App::open("type Invoice @collection { id: ID! amount: Int! }");
    assert_snapshot!(outline(&app.key(&["user", "monitor"]), &["Query", "Mutation", "Invoice"]), @r"
    Query: node nodes!
    no Mutation
    no Invoice
    ");
}

#[test]
fn each_role_has_its_own_types_and_operations() {
    let app = App::open(BLOG);
    assert_snapshot!(outline(&app.public(), &["Query", "Mutation", "User", "Post", "Comment"]), @r"
    Query: node nodes! post posts! topic topics! comment comments! tag tags! entries! titleds!
    no Mutation
    no User
    Post: id! title! published! views! topic pinnedIn tags! comments! _meta!
    Comment: id! text! post quote _meta!
    ");
    let types = ["Mutation", "User", "UserKey", "UserWhere", "UserUpdate", "Post", "PostCreate"];
    assert_snapshot!(outline(&app.key(&["user"]), &types), @r"
    Mutation: updateUser! updateUsers! createPost! createPosts! updatePost! updatePosts! upsertPost! deletePost! deletePosts! updateTopic! updateTopics! deleteTopic! deleteTopics! createComment! createComments! updateComment! updateComments! upsertComment!
    User: id! name! age email role posts! _meta!
    UserKey: id name
    UserWhere: and or not id name age role posts
    UserUpdate: name age posts
    Post: id! title! published! views! author! topic pinnedIn tags! comments! _meta!
    PostCreate: id title! published! views! author topic pinnedIn tags comments
    ");
    assert_snapshot!(outline(&app.key(&["editor"]), &["Mutation", "Comment", "PostUpdate"]), @r"
    Mutation: updatePost! updatePosts!
    Comment: id! text! post! quote _meta!
    PostUpdate: title published views topic pinnedIn tags comments
    ");
}

/// The fields of each type, with `!` after the non-null ones.
fn outline(client: &Client<'_>, types: &[&str]) -> String {
    let line = |name: &&str| {
        let members = "{ name type { kind } }";
        let response =
            client.ask(&format!(r#"{{ __type(name: "{name}") {{ fields {members} inputFields {members} }} }}"#));
        let found = &response["data"]["__type"];
        let Some(fields) = found["fields"].as_array().or(found["inputFields"].as_array()) else {
            return format!("no {name}\n");
        };
        let fields = fields.iter().map(|field| {
            format!(
                " {}{}",
                field["name"].as_str().unwrap(),
                if field["type"]["kind"] == "NON_NULL" { "!" } else { "" }
            )
        });
        format!("{name}:{}\n", fields.collect::<String>())
    };
    types.iter().map(line).collect()
}
