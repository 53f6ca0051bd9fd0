//! Statistics of relatives, and computed values.

use super::{FOLDERS, folders, matching, of};
use crate::access::fixture::{App, INVALID};

#[test]
fn relatives_are_narrowed_counted_and_aggregated() {
    let app = folders();
    let admin = app.admin();
    for (filter, names) in [
        ("where: { size: { gte: 5 } }, count: { gte: 2 }", "a"),
        ("where: { size: { gte: 5 } }, count: { eq: 0 }", "c d"),
        ("where: { size: { gte: 5 } }, every: { secret: { eq: false } }", "b c d"),
        ("where: { size: { lt: 9 } }, every: { secret: { eq: false } }", "a b c d"),
        ("where: { size: { lt: 5 } }, some: {}", "a c"),
        ("where: {}, count: { eq: 1 }", "b c"),
        ("having: { size: { sum: { gte: 5 } } }", "a b"),
        ("having: { size: { sum: { isNull: true } } }", "d"),
        ("where: { secret: { eq: false } }, having: { size: { avg: { eq: 4 }, max: { eq: 6 } } }", "a"),
    ] {
        assert_eq!(admin.values(&matching(&format!("notes: {{ {filter} }}"))), names, "{filter}");
    }
    assert_eq!(admin.codes(&matching("notes: { where: { size: { gt: 1 } } }")), "BAD_USER_INPUT");
    for unset in ["count: { gt: $n }", "none: { size: { eq: $n } }", "having: { size: { max: { eq: $n } } }"] {
        let query = matching(&format!("notes: {{ where: {{ size: {{ gt: 1 }} }}, {unset} }}"));
        assert_eq!(admin.values(&format!("query ($n: Int @optional) {query}")), "a b c d", "{unset}");
    }
    admin.refused("BAD_USER_INPUT", "deleteFolders(where: { notes: { where: {}, count: { gt: 0 } } })");

    let sorted = |key: &str, rest: &str| format!("{{ folders(orderBy: {{ notesAggregate: {{ {key} }} }}{rest} }}");
    assert_eq!(admin.values(&sorted("sizeSum: DESC", ") { nodes { name } }")), "a b c d");
    assert_eq!(admin.values(&sorted("sizeMin: ASC_NULLS_LAST", ") { nodes { name } }")), "c a b d");
    for key in ["", "where: { size: { gt: 1 } }", "count: ASC, sizeSum: ASC"] {
        assert_eq!(admin.codes(&sorted(key, ") { nodes { name } }")), "BAD_USER_INPUT", "{key}");
    }
    let below = |size: u8| format!("where: {{ size: {{ lt: {size} }} }}, sizeSum: DESC");
    let cursor = admin.values(&sorted(&below(6), ", first: 1) { pageInfo { endCursor } }"));
    let rest = format!(r#", after: "{cursor}") {{ nodes {{ name }} }}"#);
    assert_eq!(admin.values(&sorted(&below(6), &rest)), "a c d");
    assert_eq!(admin.codes(&sorted(&below(7), &rest)), "INVALID_CURSOR");

    let groups = |order: &str| {
        let query = format!(
            "{{ notes {{ groups(by: {{ folder: true }}, orderBy: {{ {order} }}) {{ key {{ folder {{ name }} }} }} }} }}"
        );
        admin.values(&query)
    };
    assert_eq!(["sizeAvg: DESC", "sizeMin: DESC", "sizeMax: ASC"].map(groups), ["a b c", "b a c", "c b a"]);
}

#[test]
fn a_computed_value_is_selected_filtered_sorted_aggregated_and_grouped_by() {
    let app = folders();
    let admin = app.admin();
    assert_eq!(admin.values(&of("a", "total deepTotal biggest surplus")), "17 23 9 15");
    assert_eq!(admin.values(&of("d", "total deepTotal biggest surplus")), "0 0 null -1");
    assert_eq!(admin.values(&matching("deepTotal: { gt: 5 }, not: { biggest: { gt: 5 } }")), "b");
    assert_eq!(admin.values("{ folders(orderBy: { surplus: DESC }, first: 2) { nodes { name } } }"), "a b");
    assert_eq!(admin.values("{ notes(orderBy: { folder: { total: ASC } }, first: 2) { nodes { name } } }"), "c1 b5");
    assert_eq!(admin.values("{ folders { aggregate { total { sum max } } } }"), "23 17");
    let groups = "{ folders { groups(by: { biggest: true }) { key { biggest } aggregate { total { sum } } } } }";
    assert_eq!(admin.values(groups), "null 1 5 5 9 17");
    admin.refused(INVALID, r#"updateFolder(by: { name: "a" }, data: { total: 1 })"#);

    let plan = |selection: &str| admin.explain(&format!("{{ folders {{ nodes {{ {selection} }} }} }}")).unwrap();
    assert!(plan("total").contains("computed from Note") && !plan("name rank").contains("Note"));

    admin.write(r#"createNote(data: { name: "huge", size: 2147483647, folder: { connect: { name: "c" } } })"#);
    let overflowing = admin.ask(&of("c", "name surplus"));
    assert_eq!(overflowing["data"]["folder"], serde_json::json!({ "name": "c", "surplus": null }), "{overflowing}");
    assert_eq!(overflowing["errors"][0]["path"], serde_json::json!(["folder", "surplus"]));
    assert_eq!(admin.values(&matching("total: { gt: 17 }")), "c");
}

#[test]
fn expressions_read_enums_json_times_and_other_computed_fields() {
    let app = App::open(
        r#"enum Status { NEW PAID }
        type Address { country: CountryCode! }
        type Customer @collection {
          id: ID! preferences: JSON since: DateTime! address: Address orders: [Order!]! @relation(inverse: "customer")
          size: String @computed(expr: "text(preferences.size)")
          pots: Float @computed(expr: "number(preferences.pots)")
          odd: Float @computed(expr: "number(preferences.size)")
          spent: Decimal! @computed(expr: "sum(orders.amount)")
          lastStatus: Status @computed(expr: "last.status")
          last: Order @computed(expr: "orders", orderBy: { at: DESC })
        }
        type Order @collection {
          id: ID! status: Status! at: DateTime! quantity: Int! price: Decimal! @precision(digits: 6, scale: 2)
          customer: Customer! @relation(inverse: "orders")
          amount: Decimal! @computed(expr: "quantity * price")
          isLarge: Boolean! @computed(expr: "amount > 5 and status == 'PAID'") @index
          country: CountryCode @computed(expr: "customer.address.country")
          wait: Duration! @computed(expr: "at - customer.since")
        }"#,
    );
    let admin = app.admin();
    admin.write(
        r#"createCustomer(data: {
          preferences: { size: "L", pots: 2.5 }, since: "2026-01-01T00:00:00Z", address: { country: "SE" }
          orders: { create: [
            { status: PAID, at: "2026-01-01T01:00:00Z", quantity: 3, price: "2.50" }
            { status: NEW, at: "2026-01-01T02:00:00Z", quantity: 1, price: "9" }
          ] } })"#,
    );
    assert_eq!(admin.values("{ customers { nodes { size pots odd spent lastStatus } } }"), "L 2.5 null 16.50 NEW");
    let orders = "{ orders(orderBy: { wait: ASC }) { nodes { isLarge country wait } } }";
    assert_eq!(admin.values(orders), "true SE PT1H false SE PT2H");
    assert_eq!(admin.values("{ orders { groups(by: { country: true }) { key { country } } } }"), "SE");
    assert_eq!(admin.values("{ customers(where: { lastStatus: { eq: NEW } }) { totalCount } }"), "1");
}

#[test]
fn sums_and_averages_of_relatives_are_those_of_aggregate() {
    let app = App::open(
        r#"type Lot @collection {
          id: ID! items: [Item!]! @relation(inverse: "lot")
          price: Decimal! @computed(expr: "sum(items.price)")
          weight: Float! @computed(expr: "sum(items.weight)")
          serial: Float @computed(expr: "avg(items.serial)")
        }
        type Item @collection { id: ID! price: Decimal weight: Float serial: BigInt lot: Lot @relation(inverse: "items") }"#,
    );
    let admin = app.admin();
    admin.write(
        r#"createLot(data: { items: { create: [
          { price: "0", weight: 1e300, serial: "9223372036854775807" }
          { price: "1.5", weight: 1, serial: "9223372036854775807" }
          { price: "0.125", weight: -1e300 }
          { price: "2" }
        ] } })"#,
    );
    let aggregated = admin.values("{ items { aggregate { price { sum } weight { sum } serial { avg } } } }");
    assert!(aggregated.starts_with("3.625 1"), "{aggregated}");
    assert_eq!(admin.values("{ lots { nodes { price weight serial } } }"), aggregated);
}

/// With so many parents, one pass over the children finds the relatives of all.
#[test]
fn the_sums_of_many_parents_are_those_of_each() {
    let app = App::open(FOLDERS);
    let folder = |at: usize| {
        let note = |nth: usize| format!(r#"{{ name: "{at}-{nth}", size: {}, secret: {} }}"#, at * 7 % 300, nth == 1);
        format!(r#"{{ name: "{at}", notes: {{ create: [{}] }} }}"#, String::from_iter((0..at % 3).map(note)))
    };
    app.admin().write(&format!("createFolders(data: [{}])", String::from_iter((0..300).map(folder))));
    for (client, most) in [(app.admin(), 2), (app.key(&["guest"]), 1)] {
        let mut totals = Vec::from_iter((0..300).map(|at| (at % 3).min(most) * (at * 7 % 300)));
        totals.sort_unstable_by(|one, other| other.cmp(one));
        let expected = Vec::from_iter(totals[..20].iter().map(usize::to_string)).join(" ");
        for order in ["total: DESC", "notesAggregate: { sizeSum: DESC }"] {
            let query = format!("{{ folders(orderBy: {{ {order} }}, first: 20) {{ nodes {{ total }} }} }}");
            assert_eq!(client.values(&query), expected, "{order}");
        }
        let all = client.values("{ folders { aggregate { total { sum } } } }");
        assert_eq!(all, totals.iter().sum::<usize>().to_string());
    }
}
