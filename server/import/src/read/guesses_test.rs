//! Each guess of the reader holds for the whole file and is named, or ends in a question before the first row.

use super::*;
use serde_json::json;
use std::io::Cursor;
use std::sync::LazyLock;

const SCHEMA: &str = r#"
type Row @collection {
  id: ID! name: String city: String a: Decimal b: Decimal n: Int day: Date at: DateTime code: ID geometry: JSON
  size: Size sizes: [Size!] one: One @relation two: Two @relation old: Old @relation twos: [Two!]! @relation
  ones: [One!]! @relation real: Float yes: Boolean place: GeoPoint
}
type User @collection { id: ID! key: String @unique @column(name: "_id") name: String }
type Link @collection {
  id: ID! slug: String! @default(value: "a") note: String @default(value: "b") notify: Boolean @default(value: true)
  seen: DateTime @updatedAt tags: [String!]! @default(value: []) plain: Int made: DateTime! @default(now: true)
}
type Size { low: Decimal high: Decimal }
type One @collection { id: ID! slug: String! @unique }
type Two @collection { id: ID! number: Int! @unique legacy: Int! @unique }
type Old @collection { id: ID! email: String! @unique former: String! @unique @column(name: "_id") }
"#;

static CATALOG: LazyLock<Catalog> = LazyLock::new(|| vivarium_catalog::sdl::declare(SCHEMA, None).unwrap());

fn reading(name: &str, bytes: &[u8], options: Value) -> Result<Reading, Stop> {
    let open = || Ok(Box::new(Cursor::new(bytes.to_vec())) as Box<dyn Read + Send>);
    let named = collection(&CATALOG, &stem(name.as_ref())).unwrap_or(&CATALOG.collections[0]);
    Reading::of(&open, name, (&*CATALOG, named), &serde_json::from_value(options).unwrap())
}

/// The records and the guesses, or the option that is asked for and the question.
fn read(name: &str, bytes: impl AsRef<[u8]>, options: Value) -> String {
    let reading = match reading(name, bytes.as_ref(), options) {
        Ok(reading) => reading,
        Err(Stop::Input(question)) => return format!("asks {}: {}", question.option.unwrap_or("-"), question.reason),
        Err(Stop::Unreadable(error)) => panic!("{error}"),
    };
    let Survey { guesses, rows: count, .. } = reading.survey.clone();
    let row = |row: NextRow| match row {
        Ok(row) => Value::Object(row.record).to_string().replace('"', ""),
        Err(RowError::Invalid(problem, _)) => format!("refused: {}", problem.reason),
        Err(other) => panic!("after the survey: {other:?}"),
    };
    let rows: Vec<String> = reading.rows(Box::new(Cursor::new(bytes.as_ref().to_vec()))).unwrap().map(row).collect();
    assert_eq!(rows.len() as u64, count);
    format!("{} | {}", rows.join(" "), guesses.join("; "))
}

#[track_caller]
fn check(name: &str, options: &Value, cases: &[(&str, &str)]) {
    for (text, expected) in cases {
        let found = read(name, text, options.clone());
        assert!(found.contains(expected), "{text:.200}\nexpected: {expected}\nfound: {found:.2000}");
    }
}

#[test]
fn a_column_has_one_notation_of_its_own() {
    let late = format!("name;a\n{}x;12,50\n", "x;1.250\n".repeat(20_000));
    check(
        "a.csv",
        &json!({}),
        &[
            ("a;b\n48.1371;1,250\n", "asks decimal"),
            ("a,b\n1.250,\"12,50\"\n", "asks decimal"),
            ("name,n\na,2.000\nb,15\n", "asks decimal"),
            ("name,a\nx,1.250\n", "{name:x,a:1.250} | commas; header in line 1; decimal point in a"),
            (
                "a;b\n0.5;12,50\n",
                "{a:0.5,b:12.50} | semicolons; header in line 1; decimal point in a; decimal comma in b",
            ),
            ("name;a\nx;0.5\nx;12,50\n", "\"12,50\" has another decimal separator than \"0.5\" in line 2"),
            (&late, "{name:x,a:1250} {name:x,a:12.50} |"),
            ("day\n13/04/2024\n04/25/2024\n", "asks date-order"),
            ("day\n03.04.2024\n12.31.2024\n", "asks date-order"),
            ("day\n3/4/2024\n", "asks date-order"),
            (
                "day\n3/4/2024\n4/25/2024\n",
                "{day:2024-03-04} {day:2024-04-25} | header in line 1; month before day in day",
            ),
            ("day\n03.04.2024\n", "{day:2024-04-03} | header in line 1; day before month in day"),
            ("at\n2024-01-01T00:00:00Z\n4/25/2024 10:00\n", "asks time-zone"),
        ],
    );
    check(
        "a.jsonl",
        &json!({}),
        &[
            ("{\"name\":\"x\"}\n{\"size\":{\"low\":\"1.250\",\"high\":\"12,50\"}}", "asks decimal"),
            ("{\"name\":\"x\"}\n{\"day\":\"3/4/2024\"}\n{\"day\":\"25/4/2024\"}", "{day:2024-04-03}"),
        ],
    );
}

#[test]
fn no_row_or_column_is_left_out_silently() {
    let counted: String = (1..=1_100).chain(5_000..5_002).map(|n| format!("{n},x\n")).collect();
    check(
        "a.csv",
        &json!({}),
        &[
            ("Ann,Rome\nBob,Oslo\nname,city\nzed,Bern\n", "pass --skip 2"),
            ("Report,\n\nname,city\nAnn,Rome\n", "header in line 3, 2 lines above it left out"),
            ("name,city\nAnn,Rome\ncity,name\nOslo,Bob\n", "a different header"),
            (
                "name,city\nAnn,Rome\nName,City\nBob,Oslo\n",
                "{name:Bob,city:Oslo} | commas; header in line 1; 1 repeated",
            ),
            ("name,city\n\"name\",\"city\"\n", "{name:name,city:city} |"),
            (
                ",name\n0,a\n1,b\n",
                "{name:a} {name:b} | commas; header in line 1; column 1 counts the rows and is left out",
            ),
            (&format!(",name\n{counted}"), "asks columns: A column without a name"),
        ],
    );
    check("a.tsv", &json!({}), &[("name\nLee, Ann\n", "{name:Lee, Ann} |"), ("name,city\na,b\n", "{name:a,city:b} |")]);
}

#[test]
fn a_reference_is_looked_up_in_the_key_that_it_means() {
    check(
        "a.csv",
        &json!({}),
        &[
            ("one_id\nx\n", "{one:x} | header in line 1; one_id is one.slug"),
            ("old_id\n7\n", "{old:{former:7}} | header in line 1; old_id is old.former"),
            ("two_id\n1\n", "pass --columns \"two_id=two.number\" or --columns \"two_id=two.legacy\""),
            ("old\n7\n", "asks columns"),
            ("twos\n[1]\n", "--columns \"twos=twos.legacy\""),
            ("twos.legacy\n\"{1,2}\"\n", "{twos:[{legacy:1},{legacy:2}]}"),
            ("two\nAAAAB6urq6urq6urq6urq6urq6s\n", "{two:AAAAB6urq6urq6urq6urq6urq6s}"),
        ],
    );
    check(
        "a.jsonl",
        &json!({}),
        &[
            ("{\"name\":\"x\"}\n{\"old\":{\"$oid\":\"65a1\"}}", "{old:{former:65a1}}"),
            ("{\"name\":\"x\"}\n{\"two\":1}", "asks columns"),
            (r#"{"old":{"id":"0x1"}}"#, "{old:{former:0x1}}"),
            (r#"{"old":{"id":"103","coll":"olds"}}"#, "{old:{former:103}}"),
            (r#"{"old":{"id":"AAAAB6urq6urq6urq6urq6urq6s"}}"#, "{old:{id:AAAAB6urq6urq6urq6urq6urq6s}}"),
        ],
    );
}

#[test]
fn a_reference_to_another_collection_is_refused() {
    let forms = [
        r#"{"$ref":"NAME","$id":"1"}"#,
        r#"{"__datatype__":"documentReference","value":"rooms/a/NAME/1"}"#,
        r#"{"referenceValue":"projects/p/databases/d/documents/NAME/1"}"#,
        r#"{"@ref":{"id":"1","coll":{"@mod":"NAME"}}}"#,
        r#"{"@ref":{"id":"1","collection":{"@ref":{"id":"NAME"}}}}"#,
        r#"{"id":"1","coll":"NAME"}"#,
        r#"{"id":"1","__typename":"NAME"}"#,
    ];
    for form in forms {
        let line = |field: &str, name: &str| format!("{{\"{field}\":{}}}\n", form.replace("NAME", name));
        // The first line of a file is surveyed in another way than the others.
        let file =
            |names: &[&str]| "{\"n\":1}\n".to_owned() + &String::from_iter(names.iter().map(|name| line("old", name)));
        let other = "refused: The reference leads to \"users\", but the field leads to";
        let mixed = "refused: The reference leads to \"people\", and another of this field to";
        check(
            "a.jsonl",
            &json!({}),
            &[
                (&file(&["olds", "Old"]), "{old:{former:1}} {old:{former:1}} |"),
                (&file(&["users"]), other),
                (&line("ones", "users"), other),
                (&line("old.former", "users"), other),
                (&file(&["people", "people"]), "\"people\" as Old in old"),
                (&file(&["people", "users"]), &format!("{{old:{{former:1}}}} {other}")),
                (&file(&["olds", "people"]), &format!("{{old:{{former:1}}}} {mixed} \"Old\"")),
                (&file(&["people", "firms"]), &format!("{mixed} \"firms\"")),
            ],
        );
    }
    let sets =
        [(r#"{"ones":{"a":true,"b":true}}"#, "{ones:[a,b]}"), (r#"{"ones":{"$undefined":true}}"#, "{ones:null}")];
    check("a.jsonl", &json!({}), &sets);
    let text = r#"{"twos.legacy":{"7":true}}"#;
    let row = reading("a.jsonl", text.as_bytes(), json!({})).unwrap().rows(Box::new(text.as_bytes())).unwrap().next();
    assert_eq!(row.unwrap().unwrap().record["twos"], json!([{ "legacy": 7 }]));
}

#[test]
fn the_member_that_is_named_after_the_collection_has_its_records() {
    let holes = "{key:1,name:Ann} {key:3,name:Bob} | the objects at \"users.*\", each with its key as its id, without rooms; 2 nulls";
    check(
        "users.json",
        &json!({}),
        &[
            (r#"{"users":[null,{"name":"Ann"},null,{"name":"Bob"}],"rooms":[{"name":"x"}]}"#, holes),
            (r#"{"users":[{"name":"Ann"},null]}"#, "{key:0,name:Ann} |"),
            (r#"[null,{"name":"Ann"}]"#, "{key:1,name:Ann} |"),
            (r#"[{"name":"Ann"},null]"#, "pass --records '*'"),
            (r#"{"users":[null,nil,{"name":"Ann"}]}"#, "not valid JSON"),
            (r#"{"users":{"ann":{"name":"Ann"}},"log":[{"name":"x"}]}"#, "{key:ann,name:Ann} |"),
            (
                r#"{"rooms":[{"name":"x"}],"users":[{"name":"Ann"}]}"#,
                "{name:Ann} | the elements of \"users\", without rooms; no _id (--records 'users.*'",
            ),
            (r#"{"users":[null,{"name":"Ann"}],"rooms":{"a":{"users":{"1":{"name":"x"}}}}}"#, "{key:1,name:Ann} |"),
            (r#"{"users":[],"log":[{"name":"x"}]}"#, "pass --records users or --records log"),
            (r#"{"users":{"ann":{"age":1}},"log":[{"name":"x"}]}"#, "pass --records 'users.*' or --records log"),
            (r#"{"people":{"-a":{"name":"Ann"}},"log":[{"name":"x"}]}"#, "pass --records 'people.*' or --records log"),
            (r#"{"data":[{"name":"Ann"}],"includes":{"users":[{"name":"x"}]}}"#, "asks records"),
            (
                r#"{"hits":[{"name":"Ann"}],"years":{"2024":{"count":1}}}"#,
                "{name:Ann} | the elements of \"hits\", without years (1)",
            ),
        ],
    );
    check("olds.json", &json!({}), &[(r#"{"olds":[{"email":"a"}]}"#, "asks records: No object has an _id")]);
    let rooms = r#"{"rooms":[{"users":[{"name":"a"}]},null,{"users":{"x":{"name":"b"}}}]}"#;
    let options = |records: &str| json!({ "records": records, "columns": ["_parentKey="] });
    check("users.json", &options("rooms.*.users.*"), &[(rooms, "{key:0,name:a} {key:x,name:b} |")]);
    check("users.json", &options("rooms.*.users"), &[(rooms, "1 null left out; 1 value of another form")]);
    check("users.json", &options("a.b"), &[(r#"{"a":{"b":[{}],"c":[{}]}}"#, "\"a.b\", without a.c")]);
}

#[test]
fn what_a_value_loses_is_counted() {
    let point = r#"{"type":"Point","coordinates":[1,2,3]}"#;
    check(
        "a.csv",
        &json!({}),
        &[
            ("a,b\n$5,$6\n$7,8\n", "; the currency $ left out in a (2), b (1)"),
            (
                "name,n,yes\nNone,None,none\nx,1,checked\n",
                "yes:true} | commas; header in line 1; \"None\" as null in n (1), yes (1)",
            ),
            ("real\n0.12345678901234567891\n0.10000000000000001\n0.30000000000000004\n", "numbers rounded in real (1)"),
            (&format!("n,place\n1,\"{}\"\n", point.replace('"', "\"\"")), "heights left out in place (1)"),
        ],
    );
    for (members, phrase) in [
        (r#""real":{"$numberDouble":"NaN"}"#, "\"NaN\" as null in real (2)"),
        (r#""yes":"None""#, "\"None\" as null in yes (2)"),
        (r#""sizes":[{"low":"NA"}]"#, "\"NA\" as null in sizes (2)"),
        (r#""real":9007199254740993"#, "numbers rounded in real (2)"),
        (
            r#""geometry":[1234567890123456789012345678901234567891,0.12345678901234567891]"#,
            "numbers rounded in geometry (2)",
        ),
        (&format!("\"place\":{point}"), "heights left out in place (2)"),
        (r#""name":{"$ref":"users","$id":"1"}"#, "the collections of references left out in name (2)"),
        (r#""ref":{"@ref":{"id":"1"}},"ts":1,"data":{"n":1}"#, "left out: ts (2), ref (2)"),
        (r#""@doc":{"coll":"Row","ts":1,"n":1}"#, "left out: coll (2), ts (2)"),
        (r#""real":0.30000000000000004,"name":"None","geometry":{"$ref":"users","$id":"1"}"#, ""),
    ] {
        let found = read("a.jsonl", format!("{{{members}}}\n").repeat(2), json!({}));
        assert!(found.ends_with(&format!("| {phrase}")), "{members}: {found}");
    }
}

#[test]
fn the_id_of_a_fauna_document_goes_to_the_field_for_ref() {
    let sdl = r#"type Setting @collection {
        id: ID! faunaId: String! @unique @column(name: "@ref") ownId: String @column(name: "id") key: String
    }"#;
    let catalog = vivarium_catalog::sdl::declare(sdl, None).unwrap();
    let text = r#"{"ref":{"@ref":{"id":"302"}},"ts":1,"data":{"key":"noid"}}"#;
    let open = || Ok(Box::new(Cursor::new(text)) as Box<dyn Read + Send>);
    let reading = Reading::of(&open, "a.jsonl", (&catalog, &catalog.collections[0]), &ReadOptions::default()).unwrap();
    let row = reading.rows(Box::new(text.as_bytes())).unwrap().next().unwrap().unwrap();
    assert_eq!(Value::Object(row.record), json!({ "key": "noid", "faunaId": "302" }));
}

#[test]
fn the_exports_of_other_databases_give_their_records_or_stop() {
    let item = r#"{"name":{"S":"x"},"a":{"N":"1.50"},"city":{"NULL":true},"sizes":{"L":[{"M":{"low":{"N":"2"}}}]}}"#;
    let record = "{name:x,a:1.50,city:null,sizes:[{low:2}]} | ";
    let document = |id: u8, coll: &str| format!(r#"{{"id":"{id}","coll":{coll},"ts":"2024-05-06T07:08:09Z","n":1}}"#);
    check(
        "a.json",
        &json!({ "columns": ["id=code"] }),
        &[
            (&format!("{{\"Item\":{item}}}"), &format!("{record}items of DynamoDB")),
            (item, record),
            (&format!("{{\"Items\":[{item}],\"Count\":1}}"), record),
            (
                r#"{"Item":{"geometry":{"M":{"s":{"SS":["a"]},"n":{"NS":["1"]},"b":{"BOOL":true}}}}}"#,
                "{s:[a],n:[1],b:true}",
            ),
            (&format!("{{\"Item\":{item}}}\n{{\"name\":\"y\"}}"), "asks -: The file begins with an item of DynamoDB"),
            (r#"{"Metadata":{},"Keys":{"name":{"S":"x"}},"NewImage":{}}"#, "asks -: This is an incremental export"),
            (r#"{"geometry":{"S":"x"}}"#, "{geometry:{S:x}} | "),
            (&document(7, "\"Row\""), "{code:7,n:1} | documents of Fauna"),
            (&document(7, r#"{"@mod":"Row"}"#), "{code:7,n:1} | documents of Fauna"),
            (&format!("{}\n{}", document(7, "\"Row\""), document(8, "\"One\"")), "asks -: The file begins with a doc"),
            (r#"[{"uid":"0x1","namespace":"0x0","Row.name":"x"}]"#, "asks -: An export of Dgraph"),
            (
                r#"[{"uid":"0x1","name":"x"},{"uid":"0x2","name":"y"},{"uid":"0x1","n":1}]"#,
                "asks -: An export of Dgraph",
            ),
        ],
    );
    let response = r#"{"data":{"q":[{"uid":"0x1","name":"x"},{"uid":"0x2","name":"y","n":1},{"uid":"0x3","n":2}]}}"#;
    check("a.json", &json!({ "columns": ["uid=code"] }), &[(response, "{code:0x2,name:y,n:1} {code:0x3,n:2} |")]);
    check("g01.rdf.gz", &json!({}), &[("", "An export of Dgraph")]);
}

#[test]
fn only_a_similar_field_is_suggested_for_an_unknown_column() {
    check("a.csv", &json!({}), &[("name,ciyt\nx,y\n", "\"ciyt=city\""), ("name,xx\nx,y\n", "\"xx=FIELD\"")]);
}

#[test]
fn a_rejected_row_keeps_its_cells_apart() {
    let text = "name,n\n\"Lee, \"\"Ann\"\"\",x\n";
    let mut rows = reading("a.csv", text.as_bytes(), json!({})).unwrap().rows(Box::new(text.as_bytes())).unwrap();
    let Some(Err(RowError::Invalid(_, row))) = rows.next() else { panic!("the row is not rejected") };
    assert_eq!(row, "\"Lee, \"\"Ann\"\"\",x");
}

#[test]
fn a_list_inside_an_object_gives_its_elements() {
    let feature = r#"{"type":"Feature","properties":{"name":"a"},"geometry":{"type":"Point","coordinates":[1,2]}}"#;
    let features = format!("{{\"features\":[{feature},\n{feature}],\"type\":\"FeatureCollection\"}}");
    check("a.geojson", &json!({}), &[(&features, "{name:a,geometry:{type:Point,coordinates:[1,2]}} | the GeoJSON")]);
    check(
        "a.json",
        &json!({}),
        &[
            (
                r#"{"total":2,"data":[{"n":1},{"n":2}],"next":"]}"}"#,
                "{n:1} {n:2} | the elements of \"data\", without total, next",
            ),
            (r#"{"name":"x","sizes":[{"low":1}]}"#, "{name:x,sizes:[{low:1}]} | "),
            (r#"{"nome":"x","sizes":[{"low":1}]}"#, "pass --records sizes, or --records ."),
            (r#"{"a1":[{"n":1}],"a2":[{"n":2}]}"#, "pass --records a1 or --records a2"),
            ("{\"name\":\"x\",\"sizes\":[\n{\"low\":1}]}", "{name:x,sizes:[{low:1}]} | "),
        ],
    );
    check(
        "a.json",
        &json!({ "records": "a.b" }),
        &[
            ("{\"b\":[{\"n\":0}],\"a\":{\"b\":[{\"n\":1}]}}\n{\"a\":{\"b\":[{\"n\":2}]}}", "{n:1} {n:2} |"),
            (r#"{"a":{"c":[{"n":1}]}}"#, "asks records"),
            (r#"{"a":{"b":[{"n":1}"#, "truncated"),
        ],
    );
}

#[test]
fn the_marks_of_a_spreadsheet_are_removed_only_on_request() {
    let marked = "\u{feff}name,code\n'=1,'\tx\n''-a,'b\n";
    check(
        "a.csv",
        &json!({}),
        &[(marked, "asks spreadsheet"), ("name\n'=1\n", "{name:'=1} | header in line 1; ' before")],
    );
    check("a.csv", &json!({ "spreadsheet": true }), &[(marked, "{name:=1,code:\\tx} {name:'-a,code:'b} |")]);
    check("a.csv", &json!({ "spreadsheet": false }), &[(marked, "{name:''-a,code:'b} |")]);
}

#[test]
fn backslashes_are_read_as_their_format_means_them() {
    check(
        "a.txt",
        &json!({ "format": "copy", "columns": ["name", "city"] }),
        &[
            ("\\Na\t\\N\n\\116\ta\\N\n", "{name:Na,city:null} {name:N,city:aN} |"),
            ("a\\0\tb\n", "refused: The line has a zero byte"),
            ("a\tb\n\\.\nc\td\n", "Data follows"),
        ],
    );
    let late = format!("name\tcity\n{}a\tC:\\data\n", "a\t\\N\n".repeat(20_000));
    check("a.tsv", &json!({}), &[(&late, "asks format")]);
    let mysql = "name,city\n\"19\\\" \\\\\",\\N\n";
    check("a.csv", &json!({}), &[(mysql, "--backslash-escapes")]);
    check("a.csv", &json!({ "backslashEscapes": true }), &[(mysql, "{name:19\\ \\\\,city:null} |")]);
}

#[test]
fn marks_that_are_removed_inside_a_cell_are_counted() {
    let file = "name,city\na,'=1\n\"[\n\t'@core',\n\t'@forms']\",b\n";
    let found = read("a.csv", file, json!({ "spreadsheet": true }));
    assert!(found.ends_with("; ' removed from the middle of cells in name (2, first in line 3)"), "{found}");
    assert!(!read("a.csv", file, json!({ "spreadsheet": false })).contains("removed"));
}

#[test]
fn an_empty_cell_is_null_in_an_optional_field_and_the_default_in_a_required_one() {
    for options in [json!({}), json!({ "null": [""] })] {
        check(
            "Link.csv",
            &options,
            &[
                (
                    "plain,slug,note,notify,seen,tags\n1,,,,,\n",
                    "{plain:1,slug:a,note:null,notify:null,seen:null,tags:[]} |",
                ),
                ("slug,note,made,plain\nx,\"\",,\n", "{slug:x,note:,plain:null} |"),
                (
                    "slug,note\nw,\\N\nx,\"\\N\"\n",
                    "{slug:w,note:null} {slug:x,note:\\\\N} | commas; header in line 1; \"\\N\" as null in note (1)",
                ),
            ],
        );
    }
    check("Link.csv", &json!({ "shortRows": true }), &[("slug,note\nw,a\nx\n", "{slug:x,note:null} |")]);
    check(
        "a.csv",
        &json!({}),
        &[
            ("n,one.slug,ones\n1,,\n", "{n:1,one:null,ones:[]} |"),
            ("n,size.low,size.high\n1,2,\n2,,\n", "{n:1,size:{low:2,high:null}} {n:2,size:null} |"),
            ("n,size.low\n1,\n", "{n:1,size.low:null} |"),
        ],
    );
}

#[test]
fn a_line_that_cannot_be_decoded_is_rejected_with_the_option() {
    let halves = read("a.csv", b"name,city\n\xc3,\xa9\n", json!({ "encoding": "utf-8" }));
    assert!(halves.starts_with("refused: The line has bytes"), "{halves}");
    let late = [b"name\n".as_slice(), &b"Bern\n".repeat(20_000), b"Jos\xe9\n"].concat();
    assert!(read("a.csv", late, json!({})).contains("pass another --encoding"));
}

#[test]
fn titles_in_another_case_leave_the_content_of_a_row() {
    let content = |text: &'static str, earlier: &[String]| {
        let mut reading = reading("a.csv", text.as_bytes(), json!({})).unwrap();
        reading.hash_titles_as(earlier);
        (reading.hashed_titles(), reading.rows(Box::new(text.as_bytes())).unwrap().next().unwrap().unwrap().content)
    };
    let first = content("name,City\na,b\n", &[]);
    assert_eq!(content("CITY;NAME\nb;a\n", &first.0), first);
}

#[test]
fn a_wide_header_is_answered_with_a_short_message() {
    let titles = |count: usize| (0..count).map(|n| format!("c{n},")).collect::<String>() + "name\n";
    let answer = read("a.csv", titles(16_000), json!({ "skip": 0, "delimiter": "," }));
    assert!(answer.starts_with("asks columns") && answer.len() < 1_000, "{answer:.200}");
    assert!(read("a.csv", titles(17_000), json!({ "skip": 0, "delimiter": "," })).contains("at most 16384"));
}
