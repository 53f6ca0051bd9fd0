//! A record whose value overflows, or cannot be computed at all, fails no filter, order or rule.

use crate::access::fixture::App;

/// `stock` overflows its type for "high" and "low". `worth` cannot be computed for "dear".
fn shop(rules: &str) -> App {
    let app = App::open(&format!(
        r#"type Product @collection {rules} {{
          id: ID! name: String! @unique price: BigInt! lots: [Lot!]! @relation(inverse: "product")
          rack: Rack @relation(inverse: "products")
          stock: Int! @computed(expr: "sum(lots.quantity)")
          worth: BigInt! @computed(expr: "price * sum(lots.quantity)")
          weight: BigInt! @computed(expr: "sum(lots.grams)")
          each: Decimal @computed(expr: "price / (count(lots) - 1)")
        }}
        type Lot @collection {{ id: ID! quantity: Int! grams: BigInt product: Product! @relation(inverse: "lots") }}
        type Rack @collection {{
          id: ID! name: String! @unique products: [Product!]! @relation(inverse: "rack")
          valuable: [Product!]! @computed(expr: "products", where: {{ worth: {{ gt: 100 }} }})
          best: Product @computed(expr: "products", orderBy: {{ worth: DESC }})
          fullest: Product @computed(expr: "products", orderBy: {{ stock: DESC }})
          stock: Int! @computed(expr: "sum(products.stock)")
          valuables: Int! @computed(expr: "count(valuable)")
        }}"#
    ));
    app.admin().write(
        r#"createRacks(data: [
          { name: "a", products: { create: [
            { name: "fern", price: "1", lots: { create: [{ quantity: 3, grams: "1" }] } }
            { name: "high", price: "0", lots: { create: [
              { quantity: 2000000000, grams: "9000000000000000000" }
              { quantity: 2000000000, grams: "9000000000000000000" }
            ] } }
          ] } }
          { name: "b", products: { create: [
            { name: "low", price: "0", lots: { create: [{ quantity: -2000000000 }, { quantity: -2000000000 }] } }
            { name: "dear", price: "9000000000000000000", lots: { create: [{ quantity: 2 }] } }
          ] } }
        ])"#,
    );
    app
}

const CONDITIONS: [(&str, &str); 14] = [
    ("stock: { gt: 0 }", "dear fern high"),
    ("not: { stock: { gt: 0 } }", "low"),
    (r#"weight: { gt: "9100000000000000000" }"#, "high"),
    ("rack: { stock: { lt: 0 } }", "dear low"),
    ("not: { each: { gt: 5 } }", "high low"),
    ("worth: { gt: 0 }", "fern"),
    ("not: { worth: { gt: 0 } }", "high low"),
    ("not: { worth: { isNull: false } }", ""),
    (r#"or: [{ worth: { gt: 0 } }, { name: { eq: "dear" } }]"#, "dear fern"),
    ("rack: { products: { none: { worth: { gt: 100 } } } }", "fern high"),
    ("not: { rack: { products: { having: { worth: { max: { gt: 100 } } } } } }", "fern high"),
    ("rack: { valuable: { count: { eq: 0 } } }", "fern high"),
    ("rack: { valuables: { eq: 0 } }", "fern high"),
    ("rack: { best: { price: { lt: 5 } } }", "fern high"),
];

#[test]
fn what_cannot_be_computed_matches_no_filter_and_no_rule() {
    let rule = |(at, (condition, _)): (usize, &(&str, &str))| {
        format!(
            r#"@access(to: [READ], role: "user", where: {{ and: [{{ {condition} }}, {{ name: {{ ne: "$jwt.c{at}" }} }}] }})"#
        )
    };
    let app = shop(&String::from_iter(CONDITIONS.iter().enumerate().map(rule)));
    let list = |arguments: &str| format!("{{ products({arguments} orderBy: {{ name: ASC }}) {{ nodes {{ name }} }} }}");
    for (at, (condition, names)) in CONDITIONS.into_iter().enumerate() {
        assert_eq!(app.admin().values(&list(&format!("where: {{ {condition} }},"))), names, "{condition}");
        let reader = app.jwt(serde_json::json!({ format!("c{at}"): "nothing" }));
        assert_eq!(reader.values(&list("")), names, "as a rule: {condition}");
    }
}

#[test]
fn an_overflow_sorts_by_its_wide_value_and_a_failure_as_null() {
    let app = shop("");
    let admin = app.admin();
    let sorted = |key: &str, rest: &str| format!("{{ products(orderBy: [{{ {key} }}, {{ name: ASC }}]{rest} }}");
    assert_eq!(admin.values(&sorted("stock: DESC", ") { nodes { name } }")), "high fern dear low");
    assert_eq!(admin.values(&sorted("worth: ASC", ") { nodes { name } }")), "dear high low fern");
    for (key, rest) in [("weight: DESC", "fern dear low"), ("worth: ASC", "high low fern")] {
        let cursor = admin.values(&sorted(key, ", first: 1) { pageInfo { endCursor } }"));
        assert_eq!(admin.values(&sorted(key, &format!(r#", after: "{cursor}") {{ nodes {{ name }} }}"#))), rest);
    }
    let racks = "{ racks(orderBy: { productsAggregate: { stockSum: ASC } }) { nodes { name fullest { name } } } }";
    assert_eq!(admin.values(racks), "b dear a high");

    assert_eq!(admin.values("{ products { aggregate { stock { sum } } } }"), "5");
    let greatest = admin.ask("{ products { totalCount aggregate { stock { max } } } }");
    let expected = serde_json::json!({ "totalCount": 4, "aggregate": { "stock": { "max": null } } });
    assert_eq!(greatest["data"]["products"], expected, "{greatest}");
    assert_eq!(greatest["errors"][0]["extensions"]["code"], "BAD_USER_INPUT");
}
