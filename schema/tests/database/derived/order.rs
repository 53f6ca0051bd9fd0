//! Computed fields keep the order of the relation that they name.

use crate::access::fixture::App;

const FOLDERS: &str = r#"
    type Folder @collection
      @access(to: [READ], role: "guest", where: { name: { ne: "bills" } })
      @access(to: [READ], role: "clerk")
      @access(to: [UPDATE], role: "clerk", check: { price: { lt: 5 }, labels: { ne: "never" } }) {
      id: ID! name: String! @unique rank: Int ownPrice: Int label: Label
      parent: Folder @relation(inverse: "children") children: [Folder!]! @relation(inverse: "parent")
      lineage: [Folder!]! @computed(expr: "reach(parent, 0)")
      ranked: [Folder!]! @computed(expr: "children", orderBy: { rank: ASC })
      path: String! @computed(expr: "join(lineage.name, '/')")
      names: String! @computed(expr: "join(ranked.name, ',')")
      lineageLabels: [Label!]! @computed(expr: "lineage.label")
      labels: String! @computed(expr: "join(lineageLabels.text, ',')")
      positive: [Folder!]! @computed(expr: "ranked", where: { rank: { gt: 0 } })
      siblings: [Folder!]! @computed(expr: "parent.ranked")
      above: [Folder!]! @computed(expr: "parent.lineage")
      rankedLabels: [Label!]! @computed(expr: "ranked.label")
      firstPositive: Folder @computed(expr: "ranked", where: { rank: { gt: 0 } })
      priced: Folder @computed(expr: "lineage", where: { ownPrice: { isNull: false } })
      price: Int @computed(expr: "priced.ownPrice")
    }
    type Label @collection @access(to: [READ, LINK], role: "clerk") @access(to: [READ], role: "guest") { id: ID! text: String! @unique }"#;

/// The tree home > work > taxes, bills, fees and void. No order is that of the ids.
fn folders() -> App {
    let app = App::open(FOLDERS);
    app.admin().write(r#"createLabels(data: [{ text: "x" }, { text: "y" }, { text: "never" }])"#);
    app.admin().write(
        r#"createFolders(data: [
          { name: "taxes", rank: 3, label: { connect: { text: "x" } } }
          { name: "fees", rank: 2, label: { connect: { text: "y" } } }
          { name: "bills", rank: 1, label: { connect: { text: "y" } } }
          { name: "void", rank: 0 }
          { name: "home", ownPrice: 9, label: { connect: { text: "y" } } }
        ])"#,
    );
    app.admin().write(
        r#"createFolder(data: { name: "work", ownPrice: 7, parent: { connect: { name: "home" } }
          children: { connect: [{ name: "taxes" }, { name: "fees" }, { name: "bills" }, { name: "void" }] } })"#,
    );
    app
}

#[test]
fn joins_lists_and_first_records_follow_the_order_of_their_relation() {
    let app = folders();
    let callers = [app.admin(), app.key(&["guest"])];
    for (folder, selection, all, visible) in [
        ("taxes", "path labels", "taxes/work/home x,y", "taxes/work/home x,y"),
        ("work", "names", "void,bills,fees,taxes", "void,fees,taxes"),
        ("work", "positive { nodes { name } }", "bills fees taxes", "fees taxes"),
        ("work", "positive(orderBy: { name: DESC }) { nodes { name } }", "taxes fees bills", "taxes fees"),
        ("taxes", "siblings { nodes { name } }", "void bills fees taxes", "void fees taxes"),
        ("taxes", "above { totalCount nodes { name } }", "2 work home", "2 work home"),
        ("work", "rankedLabels { nodes { text } aggregate { count } }", "y x 2", "y x 2"),
        ("work", r#"rankedLabels(where: { text: { eq: "x" } }) { nodes { text } }"#, "x", "x"),
        ("work", "firstPositive { name }", "bills", "fees"),
        ("taxes", "priced { name } price", "work 7", "work 7"),
    ] {
        let query = super::of(folder, selection);
        assert_eq!(callers.each_ref().map(|caller| caller.values(&query)), [all, visible], "{selection}");
    }
    assert_eq!(callers[0].values(&super::matching("price: { eq: 9 }")), "home");
}

#[test]
fn a_cursor_keeps_its_place_when_a_record_comes_before_it() {
    let app = folders();
    let admin = app.admin();
    let cursor = admin.values(&super::of("work", "rankedLabels(first: 1) { pageInfo { endCursor } }"));
    admin.write(r#"updateFolder(by: { name: "void" }, data: { label: { connect: { text: "never" } } })"#);
    let page = |side: &str| {
        admin.values(&super::of("work", &format!(r#"rankedLabels({side}: "{cursor}") {{ nodes {{ text }} }}"#)))
    };
    assert_eq!([page("before"), page("after")], ["never", "x"]);
}

#[test]
fn a_check_follows_the_order_from_the_new_version_of_its_record() {
    let app = folders();
    let clerk = app.key(&["clerk"]);
    let update = |data: &str| format!(r#"updateFolder(by: {{ name: "home" }}, data: {{ {data} }})"#);
    clerk.refused("FORBIDDEN", &update("rank: 1"));
    clerk.refused("FORBIDDEN", &update(r#"ownPrice: 1, label: { connect: { text: "never" } }"#));
    clerk.write(&update("ownPrice: 1"));
}
