//! Tables, columns and values of a catalog, whole and as a role has it.

use super::declare;
use vivarium_schema::catalog::FieldKind;
use vivarium_schema::filter::CompiledCheck;
use vivarium_schema::{Catalog, scalar};
use vivarium_sql::tables::{Content, Start, Tables};
use vivarium_sql_engine::{Utc, Value};
use vivarium_storage::{Document, DocumentBuilder, FieldId};

fn outline(tables: &Tables) -> Vec<String> {
    let columns =
        |table: &vivarium_sql::tables::Table| Vec::from_iter(table.columns.iter().map(|it| it.sql.name.clone()));
    tables.tables.iter().map(|table| format!("{}({})", table.name, columns(table).join(" "))).collect()
}

#[test]
fn equal_names_are_numbered_and_given_ones_win() {
    let catalog = declare(
        r#"type Post @collection { id: ID! authorId: Int author: Post author_id_2: Int size: Size sizeWidth: Int
                                   old: Int @column(name: "id") secret: Int @hidden tags: [Post!]! @relation(inverse: null) }
           type Size { width: Int }
           type PostsTag @collection { id: ID! }
           type Other @collection @table(name: "posts") { id: ID! }"#,
    );
    let posts = "posts_2(id_2 author_id author_id_3 author_id_2 size_width size_width_2 id)";
    assert_eq!(outline(&Tables::of(&catalog)), ["posts(id)", posts, "posts_tags(id)", "posts_tags_2(post_id tags_id)"]);
}

#[test]
fn a_foreign_key_follows_keys_to_their_values() {
    let catalog = declare(
        r#"type Order @collection @table(key: "no") { id: ID! no: Int! @unique }
           type Line @collection @table(key: ["order", "at"]) @unique(fields: ["at", "order"]) { id: ID! at: Int! order: Order! }
           type Refund @collection { id: ID! line: Line }"#,
    );
    let tables = Tables::of(&catalog);
    assert_eq!(outline(&tables), ["lines(at order_id _id)", "orders(no _id)", "refunds(id line_order_no line_at)"]);
    let refunds = tables.table("refunds").unwrap();
    assert_eq!(refunds.columns[1].filter_path, ["line", "order", "no"]);
    assert_eq!(refunds.columns.iter().map(|column| column.steps.len()).collect::<Vec<_>>(), [0, 2, 1]);
    let definition = "FOREIGN KEY (line_order_no, line_at) REFERENCES lines(order_id, at) ON UPDATE CASCADE";
    assert_eq!(refunds.foreign_keys[0].definition(refunds), definition);
}

#[test]
fn a_role_sees_its_part_under_the_same_names() {
    let whole = declare(
        r#"type User @collection @table(key: "no") { id: ID! no: Int! @unique mail: String! @unique mood: Mood
                                                      posts: [Post!]! @relation(inverse: "readers") }
           type Post @collection { id: ID! author: User! readers: [User!]! @relation(inverse: "posts") }
           type Secret @collection @table(name: "posts") { id: ID! }
           enum Mood { GLAD }"#,
    );
    let restricted = |change: &dyn Fn(&mut Catalog)| {
        let mut visible = Catalog { is_restricted: true, ..whole.clone() };
        visible.collections.pop();
        change(&mut visible);
        Tables::new(&whole, &visible)
    };
    let tables = restricted(&|visible| {
        let [_, mail, mood, posts] = &mut visible.collections[0].fields[..] else { unreachable!() };
        (mail.restrictions.opaque, mail.restrictions.nullable, mood.hidden, posts.hidden) = (true, true, true, true);
    });
    assert_eq!(outline(&tables), ["posts_2(id author_id)", "users(no mail _id)", "users_posts(user_id post_id)"]);
    let mail = &tables.table("users").unwrap().columns[1];
    assert!(mail.nullable && !mail.is_queryable && tables.enums.is_empty());
    let links = tables.table("users_posts").unwrap();
    assert_eq!((links.collection, &links.columns[0].start), (whole.collections[1].id, &Start::Linked));

    // A foreign key would show the key that the role cannot read.
    let tables = restricted(&|visible| visible.collections[0].fields[0].hidden = true);
    assert_eq!(outline(&tables), ["posts_2(id)", "users(mail mood _id)"]);
    assert!(tables.table("users").unwrap().primary_key().is_none());
}

/// Writes the text of a value to the only field of a type as the writer would, and reads it back.
fn stored_and_read(field: &str, text: &str) -> Result<String, String> {
    let catalog =
        declare(&format!("type T @collection {{ id: ID! a: {field} }} enum Mood {{ SO @sql(name: \"so-so\") }}"));
    let tables = Tables::of(&catalog);
    let column = &tables.tables[0].columns[1];
    let Content::Value(field) = &column.content else { panic!("it is no id") };
    let value = Value::from_text(text, column.sql.ty, &Utc).expect("the text is one of the type");
    let input = column.to_input(&catalog, &value).map_err(|error| error.code.as_str())?;
    let coerce = |input: &vivarium_schema::Input| match (field.kind, input) {
        (_, vivarium_schema::Input::Null) => Ok(vivarium_storage::Value::Null),
        (FieldKind::Scalar(scalar), _) => scalar::coerce(scalar, field.precision, input),
        _ => Ok(vivarium_storage::Value::Int(0)),
    };
    let stored = match &input {
        vivarium_schema::Input::List(items) if field.list.is_some() => {
            vivarium_storage::Value::List(items.iter().map(coerce).collect::<Result<_, _>>()?)
        }
        one => coerce(one)?,
    };
    let mut builder = DocumentBuilder::new();
    builder.set(FieldId(1), stored);
    let bytes = builder.finish(1, None).expect("the document is small");
    let read = column.to_sql(&catalog, Document::trusted(&bytes).field(FieldId(1))).expect("it was written so");
    Ok(read.to_text(column.sql.ty, &Utc).expect("it has the column's type"))
}

#[test]
fn values_come_back_as_they_were_written() {
    let cases = [
        ("Int", "-2147483648"),
        ("BigInt", "9223372036854775807"),
        ("Float", "1e+300"),
        (r#"Float @column(type: "real")"#, "0.1"),
        ("Decimal", "-1.50"),
        ("Decimal @precision(digits: 28, scale: 2)", "99999999999999999999999999.99"),
        ("Boolean", "t"),
        ("String", "it's \"é\""),
        ("DateTime", "0001-01-01 00:00:00+00"),
        (r#"DateTime @column(type: "timestamp")"#, "9999-12-31 23:59:59.999999"),
        ("Date", "9999-12-31"),
        (r#"String @column(type: "time")"#, "08:30:00.5"),
        ("Duration", "-1 days -02:00:00.5"),
        ("UUID", "00112233-4455-6677-8899-aabbccddeeff"),
        ("Bytes", "\\x00ff"),
        ("JSON", r#"{"a": [1, 2.50, null], "bb": "x"}"#),
        (r#"JSON @column(type: "json")"#, r#"{"b":1,"a":2}"#),
        ("[Int]", "{1,NULL}"),
        ("[JSON]", "{[1],2}"),
        ("[Mood!]", "{so-so}"),
    ];
    for (field, text) in cases {
        assert_eq!(stored_and_read(field, text).as_deref(), Ok(text), "{field}");
    }
}

#[test]
fn what_no_field_holds_is_refused() {
    let cases = [
        ("Float", "NaN", "0A000"),
        ("Float", "Infinity", "0A000"),
        ("DateTime", "infinity", "0A000"),
        ("Date", "-infinity", "0A000"),
        ("Mood", "SO", "22P02"),
    ];
    for (field, text, code) in cases {
        assert_eq!(stored_and_read(field, text), Err(code.to_owned()), "{field} {text}");
    }
}

#[test]
fn a_limit_on_the_length_holds_as_its_regex_does() {
    let holds = |regex: &str, text: &str| {
        let catalog =
            declare(&format!("type T @collection {{ id: ID! a: String @check(expr: {{ regex: \"{regex}\" }}) }}"));
        let collection = &catalog.collections[0];
        let check = CompiledCheck::compile(&catalog, collection, &collection.checks[0]).expect("it was declared");
        let mut builder = DocumentBuilder::new();
        builder.set(FieldId(1), vivarium_storage::Value::String(text.to_owned()));
        check.holds(Document::trusted(&builder.finish(1, None).expect("the document is small")))
    };
    let longest = "é".repeat(1_000);
    let cases = [("0,2", ""), ("0,2", "é\n"), ("0,2", "ab\n"), ("2,", "😀"), ("2,", "abc"), ("0,1000", &longest)];
    // With a group, the pattern is compiled as a regex, as an older release compiles every one.
    let found = ["(?s)^.{}$", "(?s)^(?:.){}$"]
        .map(|regex| cases.map(|(bounds, text)| holds(&regex.replace("{}", &format!("{{{bounds}}}")), text)));
    assert_eq!(found, [[true, true, false, false, true, true]; 2]);
}
