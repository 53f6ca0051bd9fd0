//! `multiply`: exact products, rounded only to a declared scale.

use crate::access::fixture::App;

const PRICES: &str = r#"
    type Price @collection {
      id: ID!
      name: String! @unique
      whole: Int
      real: Float
      free: Decimal
      cents: Decimal @precision(digits: 6, scale: 2)
    }"#;

#[test]
fn a_product_is_exact_or_rounded_to_the_precision_or_refused() {
    let app = App::open(PRICES);
    let admin = app.admin();
    admin.write(r#"createPrice(data: { name: "a" })"#);
    let cases = [
        ("whole", "21", "-2", Ok("-42")),
        ("whole", "2147483647", "2", Err("Price.whole")),
        ("whole", "null", "2", Err("no number to multiply")),
        ("real", "1.5", "0.5", Ok("0.75")),
        ("real", "1e308", "10", Err("the product does not fit")),
        ("free", r#""2.50""#, r#""1.10""#, Ok("2.75")),
        ("free", r#""2.50""#, "2", Ok("5.00")),
        ("free", r#""0.000000000000001""#, r#""0.000000000000001""#, Err("the product does not fit")),
        ("cents", r#""19.99""#, r#""1.19""#, Ok("23.79")),
        ("cents", r#""0.05""#, r#""-0.5""#, Ok("-0.03")),
        // Rounding to 28 places first would give 0.01.
        ("cents", r#""0.01""#, r#""0.4999999999999999999999999999""#, Ok("0.00")),
        ("cents", r#""9999.99""#, "2", Err("@precision")),
    ];
    for (field, stored, factor, expected) in cases {
        admin.write(&format!(r#"updatePrice(by: {{ name: "a" }}, data: {{ {field}: {stored} }})"#));
        let update = format!(r#"updatePrice(by: {{ name: "a" }}, multiply: {{ {field}: {factor} }})"#);
        match expected {
            Ok(product) => {
                assert_eq!(admin.values(&format!("mutation {{ {update} {{ price {{ {field} }} }} }}")), product)
            }
            Err(reason) => {
                let errors = admin.refused("BAD_USER_INPUT", &update);
                assert!(errors.contains(reason) && errors.contains(&format!(r#"["multiply","{field}"]"#)), "{errors}");
            }
        }
    }
}

#[test]
fn upserts_and_bulk_updates_multiply_under_the_rules() {
    let app = App::blog();
    app.user("ann").write("updatePosts(where: { views: { gt: 0 } }, multiply: { views: 3 })");
    let create = r#"{ title: "news", author: { connect: { name: "bob" } } }"#;
    app.admin().write(&format!(r#"upsertPost(by: {{ title: "news" }}, create: {create}, multiply: {{ views: -1 }})"#));
    assert_eq!(app.admin().values("{ posts(orderBy: { title: ASC }) { nodes { views } } }"), "30 60 -30 40");
    let both = r#"updatePost(by: { title: "news" }, increment: { views: 1 }, multiply: { views: 2 })"#;
    assert!(app.admin().refused("BAD_USER_INPUT", both).contains("by increment and by multiply"));
}
