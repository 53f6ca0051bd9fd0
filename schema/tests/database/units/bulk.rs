//! The order of an import, the keys of its sources, and the parsing of its lines.

use crate::fixtures::node::{TestNode, deadline, run};
use vivarium_consensus::Consistency;
use vivarium_schema::bulk::{Line, in_import_order};
use vivarium_schema::internals::SourceKeys;
use vivarium_schema::sdl;
use vivarium_storage::{CollectionId, DatabaseId};

#[test]
fn what_is_referred_to_comes_first() {
    let sdl = r#"
        type Line @collection { id: ID! order: Order! @relation(inverse: "lines") product: Product! @relation }
        type Order @collection { id: ID! lines: [Line!]! @relation(inverse: "order") next: Order @relation buyer: Buyer @relation }
        type Product @collection { id: ID! name: String! }
        type Buyer @collection { id: ID! home: Town! @relation favourite: Order @relation(inverse: null) }
        type Town @collection { id: ID! name: String! }
    "#;
    let catalog = sdl::declare(sdl, None).unwrap();
    let names: Vec<&str> = in_import_order(&catalog).iter().map(|collection| collection.name.as_str()).collect();
    assert_eq!(names, ["Product", "Town", "Order", "Line", "Buyer"]);
}

#[test]
fn the_key_is_on_record() {
    let key = run(async {
        let fixture = TestNode::open("type Tag @collection { id: ID! name: String }").await;
        let transaction = fixture.node.begin(Consistency::Strong, deadline()).await.unwrap();
        SourceKeys::new(&transaction, DatabaseId(1), CollectionId(7)).unwrap().key("monday.csv 1")
    });
    let hex: String = key.iter().map(|byte| format!("{byte:02x}")).collect();
    insta::assert_snapshot!(hex, @"080000000100000007d9724df2fdff1f7988fad471491b63ac");
}

#[test]
fn a_line_is_parsed_as_its_json_value() {
    let many_members = Vec::from_iter((0..80).map(|number| format!(r#""m{}": {number}"#, number % 50))).join(", ");
    let texts = [
        "[0, -0, -7, 9223372036854775807, 9223372036854775808, -9223372036854775809, 1.5, 1.50, 1e400, 2E-3]",
        "[340282366920938463463374607431768211455, 3402823669209384634633746074317682114550]",
        r#"{"a": 1, "b": {"c": [null, true, "\u00e9\n"], "c": {}}, "a": []}"#,
        &format!("{{{many_members}}}"),
        "null",
    ];

    for text in texts {
        let value: serde_json::Value = serde_json::from_str(text).unwrap();
        assert_eq!(serde_json::from_str::<Line>(text).unwrap(), Line::from(&value), "{text}");
        assert_eq!(serde_json::from_value::<Line>(value.clone()).unwrap(), Line::from(&value), "{text}");
    }
}
