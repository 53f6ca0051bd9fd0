//! Schema inference on example files, and on generated files that the importer must then accept.

use super::*;
use insta::assert_snapshot;
use proptest::prelude::*;
use serde_json::{Value, json};

fn inferred(files: &[(&str, &str)], options: &ReadOptions) -> Result<String, InferError> {
    let folder = tempfile::tempdir().unwrap();
    let write = |(name, text): &(&str, &str)| {
        std::fs::write(folder.path().join(name), text).unwrap();
        folder.path().join(name)
    };
    infer(&Vec::from_iter(files.iter().map(write)), None, options)
}

#[test]
fn a_table_gets_the_narrowest_types_that_lose_nothing() {
    let people = "Staff list\n\nid,Full Name,zip,age,views,price,ratio,ok,born,seen,local,Größe,not,empty\n\
        1,Ann,01234,7,3000000000,1.50,1e-40,true,2024-01-31,2024-01-31T10:00:00Z,2024-01-31 10:00,NA,x,\n\
        2,Bob,56789,NA,1,2,0.5,FALSE,,2024-01-31 10:00:00.5+00,2024-02-01 11:00,M,y,\n";
    assert_snapshot!(inferred(&[("people.csv", people)], &ReadOptions::default()).unwrap(), @r#"
    type Person @collection @table(key: "personId") {
      id: ID!
      personId: Int! @unique @column(name: "id")
      fullName: String!
      zip: String!
      age: Int
      views: BigInt!
      price: Decimal!
      ratio: Float!
      ok: Boolean!
      born: Date
      seen: DateTime!
      # Times that are not in UTC. With --time-zone they are a DateTime, which keeps no offset.
      local: String!
      grosse: String @column(name: "Größe")
      not2: String! @column(name: "not")
      # The files have no value for it.
      empty: String
    }
    "#);
}

#[test]
fn a_column_that_no_option_can_type_says_why() {
    let file = [("births.csv", "day,at\n03/04/45,2024-10-27 02:30\n03/04/24,2024-10-28 02:30\n")];
    let options = json!({ "timeZone": "Europe/Berlin" });
    assert_snapshot!(inferred(&file, &serde_json::from_value(options).unwrap()).unwrap(), @r#"
    type Birth @collection {
      id: ID!
      # Dates with a year that fits two centuries. With four digits they have a type.
      day: String!
      # Times that the clocks of this zone skipped or repeated. With an offset, as in +01:00, they have a type.
      at: String!
    }
    "#);
}

#[test]
fn options_settle_what_could_be_read_in_two_ways() {
    let file = [("2024-sales.csv", "day;sum;at;note\n3/4/2024;1.234;2024-04-03 10:00;x\n")];
    assert_snapshot!(inferred(&file, &ReadOptions::default()).unwrap(), @r#"
    type Row2024Sale @collection @table(name: "2024-sales") {
      id: ID!
      # Dates in another notation. With --date-order they have a type.
      day: String!
      # Numbers that can be read in two ways. With --decimal they have a type.
      sum: String!
      # Times that are not in UTC. With --time-zone they are a DateTime, which keeps no offset.
      at: String!
      note: String!
    }
    "#);
    let options = json!({ "decimal": ",", "dateOrder": "dmy", "timeZone": "UTC", "columns": ["note=", "sum=total"] });
    assert_snapshot!(inferred(&file, &serde_json::from_value(options).unwrap()).unwrap(), @r#"
    type Row2024Sale @collection @table(name: "2024-sales") {
      id: ID!
      day: Date!
      total: Int!
      at: DateTime!
    }
    "#);
}

#[test]
fn a_date_with_a_named_month_has_a_type_with_the_option_of_its_comment() {
    let options = serde_json::from_value(json!({ "dateOrder": "mdy" })).unwrap();
    let sdl = inferred(&[("a.csv", "a,b\n\"March 3, 2024\",31 Mar 2024\n")], &options).unwrap();
    assert!(sdl.contains("a: Date!\n  b: Date!"), "{sdl}");
}

#[test]
fn documents_of_mongodb_and_fauna_keep_their_ids_and_types() {
    let mongo = r#"{"_id":{"$oid":"65a1"},"at":{"$date":{"$numberLong":"1714979289000"}},"sum":{"$numberDecimal":"1.50"},"n":{"$numberLong":"1"},"raw":{"$binary":{"base64":"AQI=","subType":"00"}},"lines":[{"sku":"a","weight":0.5}],"any":1,"grid":[[1]],"map":{"a b":1}}
        {"_id":{"$oid":"65a2"},"at":{"$date":"2024-05-06T07:08:09.123Z"},"lines":[{"sku":"b"}],"any":"x"}"#;
    let fauna = r#"[{"ref":{"@ref":{"id":"1"}},"ts":17,"data":{"born":{"@date":"1980-03-04"},"boss":{"@ref":{"id":"2"}},"tags":["a",null]}}]"#;
    assert_snapshot!(inferred(&[("orders.jsonl", mongo), ("Status.json", fauna)], &ReadOptions::default()).unwrap(), @r#"
    type Order @collection @table(key: "orderId") {
      id: ID!
      orderId: String! @unique @column(name: "_id")
      at: DateTime!
      sum: Decimal
      n: BigInt
      raw: Bytes
      lines: [OrderLines!]!
      any: JSON!
      grid: JSON
      map: JSON
    }

    type OrderLines {
      sku: String!
      weight: Float
    }

    type Status @collection @table(key: "statusId") {
      id: ID!
      statusId: String! @unique @column(name: "id")
      born: Date!
      boss: String!
      tags: [String]!
    }
    "#);
}

#[test]
fn no_first_row_and_no_id_is_left_out() {
    let fauna = r#"{"ref":{"@ref":{"id":"101"}},"ts":1,"data":{"id":"mine"}}"#;
    for (name, text, columns, words) in [
        ("a.csv", ",price\n0,9.5\n1,3.25\n", None, "price: Decimal!"),
        ("a.csv", ",mpg,cyl\nMazda,21,6\n", Some("=model"), "model: String!"),
        ("a.jsonl", r#"{"_id":{"$oid":"65a1"},"id":5}"#, None, r#"String! @unique @column(name: "_id")"#),
        (
            "a.json",
            r#"{"id":5,"customer":"A","lines":[{"sku":"a"},{"sku":"b"}]}"#,
            None,
            "\"lines\", without id, customer.\n# If the whole object is one record, pass --records .",
        ),
        ("a.jsonl", fauna, None, "ref: String!"),
        ("a.json", r#"{"Item":{"n":{"N":"1"},"tags":{"L":[{"S":"a"}]}}}"#, None, "n: Int!\n  tags: [String!]!\n}"),
        ("a.json", r#"{"id":"1","coll":"A","ts":"2024-05-06T07:08:09Z","n":1}"#, None, "\"id\")\n  n: Int!\n}"),
    ] {
        let options = ReadOptions { columns: Vec::from_iter(columns.map(str::to_owned)), ..ReadOptions::default() };
        let sdl = inferred(&[(name, text)], &options).unwrap();
        assert!(sdl.contains(words), "{text}: {sdl}");
    }
}

#[test]
fn files_that_no_schema_takes_whole_are_refused() {
    for (name, text, words) in [
        ("a.csv", "a,b\n1,2\n3\n", "line 3: The line has 1 cell,"),
        ("a.csv", "a,a\n1,2\n", "Two columns have the same name"),
        ("a.csv", "Staff list\nage,name\n1,Ann\n", "pass --skip 1"),
        ("a.csv", "Report,,\n,,\nname,city,age\nAnn,Rome,31\n", "pass --skip 2"),
        ("a.csv", "Report,May,\nname,city,age\nAnn,Rome,31\n", "pass --skip 1"),
        ("a.csv", "Konto;Giro\nInhaber;Ann\n\nDatum;Text;Betrag\n01.03.2024;a;1,50\n", "pass --skip 3"),
        ("a.csv", "email,,\na@example.com,Ann,Bonn\n", "--skip 0"),
        ("a.csv", "name\nSmith, John\nDoe, Jane\n", "--skip 0"),
        ("a.csv", "\"\",\"mpg\"\n\"Mazda\",21\n\"Fiat\",22\n", "A column has no name"),
        ("a.jsonl", "{\"a\":[1,\"x\",0.123456789012345678901234567890123]}", "more digits"),
        ("a.jsonl", "{\"a\":1}\n{\"a\":", "line 2"),
        ("a.json", "[]", "no columns"),
        ("a.json", r#"[{"uid":"0x1","name":"x"},{"uid":"0x1","dgraph.type":"A"}]"#, "An export of Dgraph"),
        ("a.csv", "a,a\n1,2\n", "--columns \"a#2=a2\""),
        ("a.csv", "Datum;Betrag, EUR\n01.02.2024;12,50\n", "--delimiter ';'"),
        ("a.csv", "Ann,34,2024-01-02\nBob,45,2024-02-03\n", "\"34\" is not a name"),
        ("a.csv", "Exported,2024-05-01\nsku,qty\nA,1\n", "--skip 1"),
        ("a.csv", "Ann,1990,2020\nBob,1985,2019\n", "--skip 0"),
        ("a.json", r#"{"data":[{"a":1}],"links":[{"b":1}]}"#, "--records data or --records links"),
    ] {
        let failure = inferred(&[(name, text)], &ReadOptions::default()).unwrap_err();
        assert!(failure.to_string().contains(words), "{text}: {failure}");
    }
}

#[test]
fn the_proposed_skip_leads_to_the_header() {
    let notes: String = (0..20).map(|note| format!("Note {note},x\n")).collect();
    for above in [
        "Report\nAccount,Giro\n",
        "Report,,\nAccount,Giro,\n,,\n",
        "Report,,\nFrom,May,2024\n",
        "Report\nOwner,Ann,Lee\nBank,First,Rome\n",
        "Owner,Ann,Lee\nBank,First,Rome\n\n",
        "Exported,2024-05-01,10\nRows,2,3\n",
        "Exported,by,Ann,today\n",
        "\"A title of\ntwo lines\"\n\n\n",
        "sep=,\nReport\n",
        &notes,
    ] {
        let text = format!("{above}name,city,age\nAnn,Rome,31\nBob,Oslo,45\n");
        let question = inferred(&[("a.csv", &text)], &ReadOptions::default()).unwrap_err().to_string();
        let skip = question.split("--skip ").nth(1).and_then(|rest| rest.split(';').next()?.parse().ok());
        assert_eq!(skip, Some(above.lines().count() as u64), "{text}: {question}");
        let sdl = inferred(&[("a.csv", &text)], &ReadOptions { skip, ..ReadOptions::default() }).unwrap();
        assert!(sdl.contains("name: String!\n  city: String!\n  age: Int!"), "{text}: {sdl}");
    }
}

#[test]
fn addresses_versions_and_phone_numbers_are_text() {
    for (decimal, cells, expected) in [
        (',', "192.168.100.200 172.217.168.110 0", "write BigInt.\n  a: String!"),
        (',', "1.100.200 2.101.300", "a: String!"),
        (',', "612.345.678 NA", "a: String\n"),
        (',', "612'345'678", "a: String!"),
        (',', "31.03.2024 1.4.2024", "--date-order they have a type.\n  a: String!"),
        (',', "1.2.3 1.10", "a: String!"),
        ('.', "100,200,300 101,202,303", "a: String!"),
        ('.', "1. 2.", "a: String!"),
        (',', "1.234.567 12.345", "a: Int!"),
        (',', "1.234.567 -1.234.567", "a: Int!"),
        (',', "1.234.567,50 2.345.678", "a: Decimal!"),
    ] {
        let text = format!("a;b\n{};x\n", cells.replace(' ', ";x\n"));
        let options = ReadOptions { decimal: Some(decimal), ..ReadOptions::default() };
        let sdl = inferred(&[("a.csv", &text)], &options).unwrap();
        assert!(sdl.contains(expected), "{cells}: {sdl}");
    }
    let sdl = inferred(&[("a.csv", "a;b\n192.168.100.200;x\n")], &ReadOptions::default()).unwrap();
    assert!(!sdl.contains("--decimal"), "{sdl}");
}

#[test]
fn names_and_hints_come_from_the_file() {
    for (name, text, words) in [
        ("towns.tsv", "city, state\tpeople\nAustin, TX\t900\n", "cityState: String!"),
        ("a.csv", "country,2019,2020\nChad,15.9,16.4\nPeru,1950,33\n", "field2019: Decimal!"),
        ("movies.csv", "a,b\n1,2\n", "type Movie @collection {"),
        ("TvSeries.csv", "a,b\n1,2\n", "type TvSeries @collection(plural"),
        ("order_statuses.csv", "a,b\n1,2\n", "type OrderStatus @collection {"),
        ("parties.csv", "a,b\n1,2\n", "type Party @collection {"),
        ("a.csv", "Pre\u{301}nom,b\n1,2\n", "prenom: Int!"),
        ("a.csv", "Имя файла,b\n1,2\n", "imyaFayla: Int!"),
        ("a.csv", "a;b\n12,50;x\n7;y\n", "# Numbers in another notation. With --decimal they have a type.\n  a:"),
        ("a.csv", "a,b\n31.03.2024,x\n", "With --date-order they have a type.\n  a:"),
        ("a.csv", "a,b\n2024/03/31,x\n", "With --date-order they have a type.\n  a:"),
        ("a.csv", "a,b\n1,x\n-,y\n2,z\n", "With --null \"-\" they have a type.\n  a: String!\n  b: String!"),
        ("a.json", r#"{"total":1,"result":{"items":[{"n":1}]}}"#, "  id: ID!\n  n: Int!\n}"),
        ("a.csv", "a,b\n[1],x\n{},y\n", "# Cells with JSON. They can be JSON, or a list.\n  a: String!\n  b:"),
        ("a.csv", "a,b\n\"March 3, 2024\",x\n", "With --date-order they have a type.\n  a:"),
        ("a.json", r#"[{"on":{"$ref":"users","$id":"1"}}]"#, "# The ids of references to \"users\".\n  on: String!"),
        ("a.json", r#"[{"on":{"$ref":"users","$id":"1"}},{"on":{"$ref":"teams","$id":"1"}}]"#, "  on: JSON!"),
        ("a.json", r#"[{"on":[{"$ref":"users","$id":"1"},{"$ref":"teams","$id":"1"}]}]"#, "  on: JSON!"),
        ("users.json", r#"{"users":[null,{"n":1}],"rooms":[{"m":1}]}"#, "@column(name: \"_id\")\n  n: Int!\n}"),
    ] {
        let sdl = inferred(&[(name, text)], &ReadOptions::default()).unwrap();
        assert!(sdl.contains(words), "{text}: {sdl}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn every_cell_comes_back_under_the_proposed_schema(
        titles in prop::collection::btree_set("id|ID|_id|a|a_b|aB|A B|a\\.b|or|ü|1st|rowId", 2..5),
        cells in prop::collection::vec("-?[0-9]{1,20}|[0-9]\\.[0-9]{1,3}|true|x|2024-0[1-2]-3[01]", 8),
    ) {
        let rows = Vec::from_iter(cells.chunks(4).map(|row| &row[..titles.len()]));
        let text = format!("{}\n{}\n{}\n", Vec::from_iter(titles.clone()).join(","), rows[0].join(","), rows[1].join(","));
        let catalog = sdl::declare(&inferred(&[("rows.csv", &text)], &ReadOptions::default()).unwrap(), None).unwrap();
        let (collection, options) = (&catalog.collections[0], ReadOptions::default());
        let mut read = {
            let open = || Ok(Box::new(std::io::Cursor::new(text.clone())) as Box<dyn std::io::Read + Send>);
            crate::read::Reading::of(&open, "rows.csv", (&catalog, collection), &options).unwrap().rows(open().unwrap()).unwrap()
        };
        for row in rows {
            let record = read.next().unwrap().unwrap().record;
            let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            prop_assert_eq!(Vec::from_iter(collection.fields.iter().map(|field| text(&record[&field.name]))), row);
        }
    }
}

#[test]
fn a_line_with_too_many_values_does_not_prevent_a_schema() {
    let text = format!("{{\"shape\":[[1]]}}\n{{\"shape\":[[{}0]]}}\n", "0,".repeat(200_000));
    let sdl = inferred(&[("regions.jsonl", &text)], &ReadOptions::default()).unwrap();
    assert!(sdl.contains("shape: JSON"), "{sdl}");
}
