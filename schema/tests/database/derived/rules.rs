//! Rules that read derived fields, and derived fields under rules.

use crate::access::fixture::{App, INVALID};

#[test]
fn a_rule_reads_all_data_and_a_response_only_the_visible() {
    let app = App::open(
        r#"type Team @collection @access(to: [READ], role: "guest", where: { hours: { gte: 10 } })
          @access(to: [READ], role: "viewer") {
          id: ID! name: String! @unique workers: [Worker!]! @relation(inverse: "team")
          hours: Int! @computed(expr: "sum(workers.hours)")
          payroll: Int! @computed(expr: "sum(workers.salary)")
          size: Int! @computed(expr: "count(workers)") @access(to: [READ], role: "viewer")
        }
        type Worker @collection @access(to: [READ], role: "guest", where: { hours: { lt: 5 } })
          @access(to: [READ], role: "viewer") {
          id: ID! hours: Int! salary: Int! @access(to: [READ], role: "boss") team: Team! @relation(inverse: "workers")
          teamName: String! @computed(expr: "team.name")
        }"#,
    );
    app.admin().write(
        r#"createTeams(data: [
          { name: "big", workers: { create: [{ hours: 3, salary: 1 }, { hours: 8, salary: 2 }] } }
          { name: "small", workers: { create: [{ hours: 4, salary: 1 }] } }
        ])"#,
    );
    let (guest, viewer) = (app.key(&["guest"]), app.key(&["viewer"]));
    assert_eq!(guest.values("{ teams { nodes { name hours } } }"), "big 3");
    assert_eq!(guest.values("{ teams(where: { hours: { gte: 10 } }) { totalCount } }"), "0");
    assert_eq!(guest.values("{ workers(orderBy: { hours: ASC }) { nodes { teamName } } }"), "big null");
    assert!(guest.api().contains("teamName: String\n") && app.admin().api().contains("teamName: String!\n"));
    for field in ["payroll", "size"] {
        assert_eq!(guest.codes(&format!("{{ teams {{ nodes {{ {field} }} }} }}")), INVALID);
    }
    assert_eq!(guest.codes("{ teams(orderBy: { workersAggregate: { salarySum: ASC } }) { totalCount } }"), INVALID);

    let summed = "{ teams(where: { workers: { having: { hours: { sum: { lt: 5 } } } } }) { nodes { name } } }";
    assert_eq!([guest.values(summed), viewer.values(summed)], ["big", "small"]);
}

#[test]
fn rights_are_inherited_down_a_tree() {
    let app = App::open(
        r#"type User @collection @account(login: "name") { id: ID! name: String! @unique }
        type Folder @collection @condition(name: "shared", where: { owner: { id: { eq: "$user.id" } } }) {
          id: ID! name: String! @unique owner: User
          parent: Folder @relation(inverse: "children") children: [Folder!]! @relation(inverse: "parent")
          lineage: [Folder!]! @computed(expr: "reach(parent, 0)")
        }
        type Doc @collection
          @access(to: [READ, UPDATE], where: { folder: { lineage: { some: { _is: "shared" } } } }) {
          id: ID! name: String! @unique folder: Folder!
        }"#,
    );
    let admin = app.admin();
    admin.write(r#"createUsers(data: [{ name: "ann" }, { name: "bob" }])"#);
    admin.write(
        r#"createFolders(data: [
          { name: "top", owner: { connect: { name: "ann" } }
            children: { create: { name: "middle", children: { create: { name: "low" } } } } }
          { name: "other", owner: { connect: { name: "bob" } } }
        ])"#,
    );
    admin.write(r#"createDoc(data: { name: "plan", folder: { connect: { name: "low" } } })"#);
    let (ann, bob) = (app.user("ann"), app.user("bob"));
    let seen = || [&ann, &bob].map(|user| user.values("{ docs { nodes { name } } }"));
    assert_eq!(seen(), ["plan", ""]);
    ann.write(r#"updateDoc(by: { name: "plan" }, data: { name: "idea" })"#);
    bob.refused("NOT_FOUND", r#"updateDoc(by: { name: "idea" }, data: { name: "mine" })"#);
    admin.write(r#"updateFolder(by: { name: "middle" }, data: { parent: { connect: { name: "other" } } })"#);
    assert_eq!(seen(), ["", "idea"]);
}
