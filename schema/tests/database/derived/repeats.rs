//! Aggregates over a path that can lead to one record several times.

use vivarium_schema::sdl;

/// `Order.total` is computed by this expression.
fn shop(expression: &str) -> String {
    format!(
        r#"type Product @collection {{ id: ID! price: Int! name: String! parts: [Part!]! @relation(inverse: "product") }}
        type Part @collection {{ id: ID! price: Int! product: Product! @relation(inverse: "parts") }}
        type Label @collection {{ id: ID! price: Int! }}
        type Line @collection @unique(fields: ["order", "gift"]) {{
          id: ID! order: Order! @relation(inverse: "lines") product: Product! gift: Product label: Label @unique
          price: Int! @computed(expr: "product.price") same: Product! @computed(expr: "product")
        }}
        type Extra {{ product: Product! }}
        type Customer @collection {{ id: ID! orders: [Order!]! @relation(inverse: "customer") }}
        type Order @collection {{
          id: ID! lines: [Line!]! @relation(inverse: "order") extras: [Extra!] offers: [Product!]!
          customer: Customer @relation(inverse: "orders") products: [Product!]! @computed(expr: "lines.product")
          total: Float @computed(expr: "{expression}")
        }}"#
    )
}

#[test]
fn exactly_the_aggregates_over_records_that_can_repeat_are_rejected() {
    let repeating = [
        ("sum(lines.product.price)", "Line.product"),
        ("1 + sum(lines.product.parts.price)", "Line.product"),
        ("avg(lines.same.price)", "Line.same"),
        ("length(join(extras.product.name, ','))", "Extra.product"),
        ("sum(customer.orders.lines.gift.price)", "Line.gift"),
        ("sum(customer.orders.offers.price)", "Order.offers"),
        ("sum(customer.orders.products.price)", "Order.products"),
    ];
    for (expression, relation) in repeating {
        let errors = sdl::declare(&shop(expression), None).unwrap_err();
        let expected = format!("Order.total takes a record only once, even if {relation} leads");
        assert!(errors.len() == 1 && errors[0].message.starts_with(&expected), "{expression}: {errors:?}");
    }
    let distinct = [
        "sum(lines.price)",
        "sum(products.price)",
        "sum(products.parts.price)",
        "sum(offers.parts.price)",
        "sum(lines.gift.price)",
        "sum(customer.orders.lines.label.price)",
        "max(lines.product.price)",
        "count(lines.product)",
    ];
    for expression in distinct {
        assert_eq!(sdl::declare(&shop(expression), None).err(), None, "{expression}");
    }
}
