//! Rules join a query's filter, so indexes serve them.

use super::fixture::{App, Client};
use insta::assert_snapshot;
use regex::Regex;
use vivarium_schema::plan::Limits;

const TASKS: &str = r#"
type User @collection @account(login: "name") { id: ID! name: String! @unique teams: [Team!]! @relation(inverse: "members") }
type Team @collection { id: ID! members: [User!]! @relation(inverse: "teams") }
type Task @collection @index(fields: ["owner", "hours"]) @access(to: [READ], where: { owner: { id: { eq: "$user.id" } } })
  { id: ID! owner: User! hours: Int! }
type Board @collection @access(to: [READ], where: { team: { members: { some: { id: { eq: "$user.id" } } } } })
  { id: ID! team: Team! }"#;

#[test]
fn a_rule_is_the_prefix_of_a_compound_index() {
    let app = tasks();
    let query = "{ tasks(where: { hours: { gt: 2 } }, orderBy: { hours: DESC }) { nodes { id } } }";
    assert_snapshot!(plan(app.user("ann"), query), @r"
    query
      tasks: Task all
        index owner_hours on Task [= a record, > 2] reversed in order
    ");
    assert_snapshot!(plan(app.user("ann"), "{ tasks { aggregate { hours { sum } } } }"), @r"
    query
      tasks: Task first 20
        aggregate from entries alone
          index owner_hours on Task [= a record]
    ");
}

#[test]
fn a_rule_over_relations_is_a_semi_join() {
    assert_snapshot!(plan(tasks().user("ann"), "{ boards { totalCount } }"), @r"
    query
      boards: Board first 20
        index team on Board [= selected] in order merged from a stream for each
          Team linked to selected records
            User by 1 id in order
    ");
}

#[test]
fn several_rules_are_a_union_of_indexes() {
    assert_snapshot!(plan(App::blog().user("ann"), "{ posts { totalCount } }"), @r"
    query
      posts: Post first 20
        Post that one of 2 accesses leads to in order
          index published on Post [= true]
          index author on Post [= a record]
    ");
}

#[test]
fn a_page_of_visible_records_reads_no_further_although_no_index_proves_the_rule() {
    let schema = r#"
      type List @collection @access(to: [READ], role: "public") { id: ID! n: Int! @unique items: [Item!]! @relation(inverse: "list") }
      type Item @collection @access(to: [READ], role: "public", where: { open: { eq: true } })
        { id: ID! open: Boolean! list: List! @relation(inverse: "items") }"#;
    let app = App::with(schema, Limits { rows_read_max: 30, speculative_rows_max: 0, ..Limits::default() });
    app.admin().write("createList(data: { n: 1 })");
    for _ in 0..5 {
        app.admin()
            .write(&format!("createItems(data: [{}])", "{ open: true, list: { connect: { n: 1 } } }".repeat(10)));
    }
    let (public, page) = (app.public(), "{ nodes { open } pageInfo { hasNextPage } }");
    assert_eq!(public.values(&format!("{{ items(first: 20) {page} }}")), ["true"; 21].join(" "));
    assert_eq!(
        public.values(&format!("{{ list(by: {{ n: 1 }}) {{ items(first: 5) {page} }} }}")),
        ["true"; 6].join(" ")
    );
    assert_eq!(public.codes("{ items { totalCount } }"), "QUERY_TOO_COMPLEX", "the limit is below the whole list");
}

fn tasks() -> App {
    let app = App::open(TASKS);
    app.admin().write(r#"createUser(data: { name: "ann" })"#);
    app
}

/// A plan without its estimates.
fn plan(client: Client<'_>, query: &str) -> String {
    let plan = client.with_diagnostics().explain(query).unwrap();
    Regex::new(", rows~.*| cost=.*").unwrap().replace_all(&plan, "").into_owned()
}
