//! The exports of other products, from their schema or from none to records with their relations.

use crate::harness::{Server, TestDir, fail, succeed};
use serde_json::{Value, json};

/// A server for files in a folder.
struct Move {
    test_dir: TestDir,
    server: Server,
}

impl Move {
    /// With what `schema convert` makes of a schema.
    fn converting(schema: &str) -> Move {
        let test_dir = TestDir::new();
        let sdl = succeed(&["schema", "convert", &test_dir.write("theirs", schema)]);
        Move::with(test_dir, &sdl)
    }

    fn with(test_dir: TestDir, sdl: &str) -> Move {
        let schema = test_dir.write("schema.graphql", sdl);
        let server = Server::start(&["--data", &test_dir.text("data"), "--schema", &schema]);
        Move { test_dir, server }
    }

    fn lines(&self, name: &str, objects: &[Value]) -> String {
        self.test_dir.write(name, &Vec::from_iter(objects.iter().map(Value::to_string)).join("\n"))
    }

    /// The summary of each file.
    fn import(&self, arguments: &[&str]) -> Vec<Value> {
        let said = succeed(&[&["import", "--url", &self.server.url, "--json"], arguments].concat());
        said.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    fn refusal(&self, arguments: &[&str]) -> String {
        fail(4, &[&["import", "--url", &self.server.url], arguments].concat())
    }

    /// The answer to a query, without quotes.
    fn read(&self, query: &str) -> String {
        self.server.data(query, json!({})).to_string().replace('"', "")
    }
}

fn infer(test_dir: &TestDir, name: &str, content: &Value, options: &[&str]) -> String {
    succeed(&[&["schema", "infer", &test_dir.write(name, &content.to_string())], options].concat())
}

/// An item as Amplify writes it with conflict detection.
fn item(model: &str, texts: &[(&str, &str)], state: &str) -> Value {
    let time = json!({ "S": "2024-01-02T03:04:05.000Z" });
    let mut item = json!({ "__typename": { "S": model }, "createdAt": time, "updatedAt": time,
        "_version": { "N": "2" }, "_lastChangedAt": { "N": "1704164645000" } });
    texts.iter().for_each(|(name, text)| item[name] = json!({ "S": text }));
    if state == "deleted" {
        (item["_deleted"], item["_ttl"]) = (json!({ "BOOL": true }), json!({ "N": "1706756645" }));
    }
    json!({ "Item": item })
}

#[test]
fn amplify_keeps_one_to_one_shared_and_composite_relations() {
    let moved = Move::converting(
        r#"type Desk @model { id: ID! lamp: Lamp @hasOne plan: Plan @hasOne(fields: ["id"]) }
           type Lamp @model { id: ID! desk: Desk @belongsTo }
           type Plan @model { id: ID! size: Int }
           type Room @model { floor: Int! @primaryKey(sortKeyFields: ["door"]) door: String! chairs: [Chair] @hasMany }
           type Chair @model { id: ID! }"#,
    );
    let files = [
        ("Desk.csv", "id,deskLampId\nd1,l1\nd2,\nd3,\n"),
        ("Lamp.csv", "id,lampDeskId\nl1,d1\nl2,d2\n"),
        // An older table.
        ("Lamp.jsonl", r#"{"id":"l3","deskLampId":"d3"}"#),
        ("Plan.csv", "id,size\nd2,7\n"),
        ("Room.csv", "floor,door\n1,a\n2,a\n"),
        (
            "Chair.jsonl",
            "{\"id\":\"c1\",\"roomChairsFloor\":2,\"roomChairsDoor\":\"a\"}\n{\"id\":\"c2\",\"roomChairsFloor\":null}",
        ),
    ];
    let files = files.map(|(name, text)| moved.test_dir.write(name, text));
    moved.import(&files.each_ref().map(String::as_str));

    assert_eq!(
        moved.read("{ desks { nodes { lamp { amplifyId } plan { size } } } }"),
        "{desks:{nodes:[{lamp:{amplifyId:l1},plan:null},{lamp:{amplifyId:l2},plan:{size:7}},{lamp:{amplifyId:l3},plan:null}]}}"
    );
    assert_eq!(
        moved.read("{ chairs { nodes { room { floor } } } }"),
        "{chairs:{nodes:[{room:{floor:2}},{room:null}]}}"
    );
}

#[test]
fn amplify_keeps_a_link_that_only_the_second_key_of_a_one_to_one_relation_has() {
    let converting = |column: &str, index: &str| {
        Move::converting(&format!(
            r#"type Desk @model {{ id: ID! lampID: ID lamp: Lamp @hasOne(fields: ["lampID"]) }}
               type Lamp @model {{ id: ID! {column}: ID {index} desk: Desk @belongsTo(fields: ["{column}"]) }}"#
        ))
    };
    let files = |moved: &Move, column: &str| {
        let desks = moved.lines("Desk.jsonl", &[json!({ "id": "d1" })]);
        [desks, moved.lines("Lamp.jsonl", &[json!({ "id": "l1", column: "d1" })])]
    };
    let links = |moved: &Move| moved.read("{ lamps { nodes { desk { amplifyId } } } }");

    let indexed = converting("deskID", r#"@index(name: "byDesk")"#);
    let [desks, lamps] = files(&indexed, "deskID");
    indexed.import(&[&desks, &lamps]);
    assert_eq!(links(&indexed), "{lamps:{nodes:[{desk:{amplifyId:d1}}]}}");

    let renamed = converting("deskKey", "");
    let [desks, lamps] = files(&renamed, "deskKey");
    assert!(renamed.refusal(&[&desks, &lamps]).contains("deskKey=desk"));
    renamed.import(&[&desks, &lamps, "--columns", "deskKey=desk"]);
    assert_eq!(links(&renamed), "{lamps:{nodes:[{desk:{amplifyId:d1}}]}}");
}

#[test]
fn only_a_table_of_amplify_loses_the_type_tags_in_its_cells() {
    let moved = Move::converting(
        "type Post @model { id: ID! tags: [String] free: AWSJSON stops: [Stop] } type Stop { city: String days: Int }",
    );
    let time = "2024-01-02T03:04:05.000Z";
    let cells = [r#"[{"S":"a"}]"#, r#"{"S":{"L":[{"N":"1"}]}}"#, r#"[{"M":{"city":{"S":"C"},"days":{"N":"2"}}}]"#];
    let [tags, free, stops] = cells.map(|cell| format!("\"{}\"", cell.replace('"', "\"\"")));
    let tagged =
        format!("id,__typename,createdAt,updatedAt,tags,free,stops\np1,Post,{time},{time},{tags},{free},{stops}\n");
    moved.import(&[&moved.test_dir.write("Post.csv", &tagged)]);
    moved.import(&[&moved.test_dir.write("posts.csv", &format!("id,free\np2,{tags}\n"))]);

    assert_eq!(
        moved.read("{ posts { nodes { tags free stops { city days } } } }"),
        "{posts:{nodes:[{tags:[a],free:{S:[1]},stops:[{city:C,days:2}]},{tags:null,free:[{S:a}],stops:null}]}}"
    );
}

#[test]
fn the_export_of_a_converted_schema_is_imported_with_its_relations() {
    let prisma = r#"model User {
          id Int @id
          profile Profile?
        }
        model Profile {
          id Int @id
          user User @relation(fields: [id], references: [id])
          photos Photo[]
        }
        model Photo {
          name String @id
          owner Int @map("profile")
          profile Profile @relation(fields: [owner], references: [id])
        }"#;
    let first = Move::converting(prisma);
    let files = [("User.csv", "id\n1\n2\n"), ("Profile.csv", "id\n2\n"), ("Photo.csv", "name,profile\na,2\n")];
    first.import(&files.map(|(name, text)| first.test_dir.write(name, text)).each_ref().map(String::as_str));

    for (ending, format) in [("jsonl", &[][..]), ("csv", &["--csv"])] {
        let folder = first.test_dir.text(ending);
        succeed(&[&["export", "--url", &first.server.url, "--all", "--out", &folder], format].concat());
        let second = Move::converting(prisma);
        let files = ["User", "Profile", "Photo"].map(|name| format!("{folder}/{name}.{ending}"));
        second.import(&files.each_ref().map(String::as_str));
        let photos = second.read("{ photos { nodes { profile { user { prismaId } } } } }");
        assert_eq!(photos, "{photos:{nodes:[{profile:{user:{prismaId:2}}}]}}", "{ending}");
    }
}

#[test]
fn amplify_arrives_without_its_bookkeeping_and_its_deleted_items() {
    let moved = Move::converting(
        r#"type Post @model { id: ID! title: String! version: Int tags: [Tag] @manyToMany(relationName: "Labels") }
           type Tag @model { id: ID! posts: [Post] @manyToMany(relationName: "Labels") }"#,
    );
    let post = |id, state| item("Post", &[("id", id), ("title", state), ("title#createdAt", "x")], state);
    let link = |tag, state| item("Labels", &[("id", tag), ("postId", "p1"), ("tagId", tag)], state);
    let files = [
        moved.lines("Labels.json", &[link("t1", "kept"), link("t2", "deleted")]),
        moved.lines("Post.json", &[post("p2", "deleted"), post("p1", "kept")]),
        moved.test_dir.write(
            "Tag.csv",
            "id,__typename,_version,_lastChangedAt,_deleted\nt1,Tag,1,5,\nt2,Tag,1,5,false\nt3,Tag,2,6,true\n",
        ),
    ];
    for _ in 0..2 {
        let summaries = moved.import(&files.each_ref().map(String::as_str));
        let said = |name: &str| summaries.iter().find(|it| it["collection"] == name).unwrap()["reading"].to_string();
        assert!(
            said("Post").contains("1 deleted item left out\",\"left out: __typename (1), _version (1)"),
            "{summaries:?}"
        );
        assert!(said("Tag").contains("1 deleted item left out\",\"left out: __typename (2)"), "{summaries:?}");
        assert!(said("Post.tags").contains("createdAt (1), updatedAt (1), id (1)"), "{summaries:?}");
        assert_eq!(summaries[2]["links"], 1);
    }
    assert_eq!(
        moved.read("{ tags { totalCount } posts { nodes { title version updatedAt tags { nodes { amplifyId } } } } }"),
        "{tags:{totalCount:2},posts:{nodes:[{title:kept,version:null,updatedAt:2024-01-02T03:04:05Z,tags:{nodes:[{amplifyId:t1}]}}]}}"
    );
    let mixed = moved.lines("posts.json", &[post("p1", "kept"), item("Tag", &[("id", "t9")], "kept")]);
    assert!(moved.refusal(&[&mixed]).contains("and this one is a \"Tag\""));
}

#[test]
fn the_files_of_a_snapshot_of_fauna_arrive_with_their_expiry_and_their_ids() {
    let document = |id: &str, coll: &str, mut fields: Value| {
        (fields["id"], fields["coll"], fields["ts"]) = (json!(id), json!(coll), json!("2025-03-01T10:00:00.123456Z"));
        fields
    };
    let moved = Move::converting(
        "type Team { id: ID label: String! @unique } type Invite { team: Team! code: String! } type Note { text: String }",
    );
    let first =
        moved.lines("Team_00_000000.jsonl", &[document("1", "Team", json!({ "label": "a", "data": { "id": "own" } }))]);
    let second = moved.lines("Team_01_000000.jsonl", &[document("2", "Team", json!({ "label": "b" }))]);
    let fields = json!({ "code": "x", "team": { "id": "2", "coll": "Team" }, "ttl": "2099-01-01T00:00:00Z" });
    let invites = moved.lines("Invite_00_000000.jsonl", &[document("3", "Invite", fields)]);
    assert!(moved.refusal(&[&first, &invites]).contains("@ttl(field: \"ttl\")"));
    assert_eq!(moved.read("{ teams { totalCount } }"), "{teams:{totalCount:0}}");
    let summaries = moved.import(&[&invites, &first, &second, "--columns", "ttl="]);
    assert!(json!(summaries).to_string().contains("1 document with a ttl will not expire"), "{summaries:?}");
    assert_eq!(
        moved.read("{ teams { nodes { faunaId teamId } } invites { nodes { team { label } } } }"),
        "{teams:{nodes:[{faunaId:1,teamId:own},{faunaId:2,teamId:null}]},invites:{nodes:[{team:{label:b}}]}}"
    );
    let older =
        json!({ "ref": { "@ref": { "id": "4" } }, "ts": 1, "ttl": { "@ts": "2099-01-01T00:00:00Z" }, "data": {} });
    assert!(moved.refusal(&[&moved.lines("Note.jsonl", &[older])]).contains("@ttl"));
    let sdl = succeed(&["schema", "infer", &first, &second, &invites]);
    assert_eq!(sdl.matches("@collection").count(), 2, "{sdl}");
    assert!(sdl.contains("type Invite @collection @ttl(field: \"ttl\")"), "{sdl}");
}

#[test]
fn the_links_of_fauna_arrive_whatever_their_members_are_called() {
    let moved = Move::converting(
        r#"type User @collection(name: "people") { drives: [Car!] @relation name: String }
           type Car { drivers: [User!] @relation plate: String }"#,
    );
    let older =
        |id: &str, collection: &str| json!({ "@ref": { "id": id, "collection": { "@ref": { "id": collection } } } });
    let plain = |id: &str, collection: &str| json!({ "id": id, "coll": collection });
    let tagged = |id: &str, collection: &str| json!({ "@ref": { "id": id, "coll": { "@mod": collection } } });
    let link = |user: Value, car: Value| json!({ "id": "9", "coll": "car_drivers", "ts": "2025-03-01T10:00:00Z", "left": car, "right": user });
    let wrapped = json!({ "ref": older("8", "user_drives"), "ts": 1,
        "data": { "userID": older("1", "people"), "carID": older("2", "Car") } });
    let links = [link(plain("1", "people"), plain("3", "Car")), link(tagged("1", "people"), tagged("4", "Car"))];
    moved.import(&[
        &moved.lines("user_drives.jsonl", &[wrapped]),
        &moved.lines("car_drivers_00_000000.jsonl", &links),
        &moved.lines("people.jsonl", &[json!({ "id": "1" })]),
        &moved.lines("Car.jsonl", &["2", "3", "4", "5"].map(|id| json!({ "id": id }))),
    ]);
    assert_eq!(
        moved.read("{ users { nodes { drives(orderBy: { faunaId: ASC }) { nodes { faunaId } } } } }"),
        "{users:{nodes:[{drives:{nodes:[{faunaId:2},{faunaId:3},{faunaId:4}]}}]}}"
    );
}

#[test]
fn objects_under_their_ids_are_records() {
    let test_dir = TestDir::new();
    let tagged = |kind: &str, value: Value| json!({ "__datatype__": kind, "value": value });
    let export = json!({ "__collections__": {
        "rooms": { "hall": { "place": tagged("geopoint", json!({ "_latitude": 50.5, "_longitude": 7.25 })),
                             "__collections__": { "posts": { "a": { "text": "x" }, "b": { "text": "y" } } } } },
        "users": { "ann": { "since": tagged("timestamp", json!({ "_seconds": 86_400, "_nanoseconds": 0 })),
                            "room": tagged("documentReference", json!("rooms/hall")) } } } });
    let rooms = infer(&test_dir, "rooms.json", &export, &[]);
    assert!(rooms.contains("place: GeoPoint!") && rooms.contains("without __collections__.users (1)"), "{rooms}");
    let others = r#"type User @collection { id: ID! key: String! @unique @column(name: "id") since: DateTime! room: Room }
                    type Post @collection { id: ID! key: String! @column(name: "_id") text: String room: Room }"#;
    let moved = Move::with(test_dir, &format!("{rooms}\n{others}"));
    let file = moved.test_dir.text("rooms.json");
    assert!(moved.import(&[&file])[0]["reading"].to_string().contains("left out: __collections__.posts (2)"));
    moved.import(&[&file, "--collection", "User"]);
    let path = "__collections__.rooms.*.__collections__.posts.*";
    moved.import(&[&file, "--collection", "Post", "--records", path, "--columns", "_parentKey=room"]);
    assert_eq!(
        moved.read("{ users { nodes { key since room { place } } } posts { nodes { key room { roomId } } } }"),
        "{users:{nodes:[{key:ann,since:1970-01-02T00:00:00Z,room:{place:{latitude:50.5,longitude:7.25}}}]},\
         posts:{nodes:[{key:a,room:{roomId:hall}},{key:b,room:{roomId:hall}}]}}"
    );
}

#[test]
fn inference_finds_the_records_in_each_wrapper_or_asks() {
    let test_dir = TestDir::new();
    let keyed = json!({ "-Nq1": { "n": 1, "list": [{ "a": 1 }] }, "-Nq2": { "n": 2 } });
    let key = "id: ID!\n  noteId: String! @unique @column(name: \"_id\")\n  n: Int!";
    let typed = json!({ "n": { "integerValue": "1" }, "l": { "arrayValue": { "values": [{ "mapValue": { "fields": { "s": { "stringValue": "a" } } } }] } } });
    let document = json!({ "name": "projects/p/databases/(default)/documents/notes/a", "fields": typed, "createTime": "2024-01-02T03:04:05Z" });
    for (content, words) in [
        (keyed.clone(), key),
        (json!({ "messages": keyed }), key),
        (json!({ "notes": { "ann": { "n": 1 }, "bob": { "n": 2 } }, "count": 2 }), key),
        (json!({ "notes": { "hall": keyed } }), "parentKey: String!"),
        (json!({ "documents": [document] }), "n: Int!\n  l: [NoteL!]!\n  createTime: DateTime!"),
        (document.clone(), key),
        (json!([{ "document": document, "readTime": "x" }, { "readTime": "x" }]), key),
        (typed, "id: ID!\n  n: Int!"),
        (
            json!({ "records": [{ "id": "rec1", "createdTime": "2024-01-02T03:04:05.000Z", "fields": { "n": 1, "Full Name": "a" } }] }),
            "n: Int!\n  fullName: String!",
        ),
        (json!({ "Notes": [{ "PutRequest": { "Item": { "n": { "N": "1" } } } }] }), "id: ID!\n  n: Int!\n}"),
        (json!({ "name": "a", "places": { "home": { "city": "b" }, "work": { "city": "c" } } }), "places: NotePlaces!"),
        (json!({ "data": { "total": 1, "items": [{ "n": 1 }] }, "meta": { "total": 1 } }), "id: ID!\n  n: Int!\n}"),
        (json!({ "fields": [{ "n": 1 }], "createTime": "x" }), "id: ID!\n  n: Int!\n}"),
        (json!([{ "id": "recipe-1", "fields": { "n": 1 } }, { "id": "soup", "fields": { "n": 2 } }]), "NoteFields!"),
        (json!({ "home": { "city": "a" }, "work": { "city": "b" } }), "--records '*' (also to import).\ntype Note"),
        (json!({ "name": "a", "scores": { "2023": { "n": 1 }, "2024": { "n": 2 } } }), "scores: JSON!"),
        (json!({ "page": { "total": 1, "items": [{ "n": 1 }] }, "meta": { "total": 1 } }), "id: ID!\n  n: Int!\n}"),
        (json!({ "2024": { "items": [{ "n": 1 }] } }), "id: ID!\n  n: Int!\n}"),
        (json!({ "data": [{ "n": 1 }], "included": keyed }), "id: ID!\n  n: Int!\n}"),
    ] {
        let sdl = infer(&test_dir, "notes.json", &content, &[]);
        assert!(sdl.contains(words), "{content}: {sdl}");
    }
    for (content, words) in [
        (
            json!({ "ann": { "n": 1, "list": [{ "a": 1 }] }, "bob": { "list": [{ "a": 2 }] } }),
            "--records '*', or --records .",
        ),
        (json!({ "version": 3, "users": keyed }), "--records 'users.*', or"),
        (json!({ "users": keyed, "posts": keyed }), "--records 'users.*' or --records 'posts.*'"),
    ] {
        let said = fail(4, &["schema", "infer", &test_dir.write("notes.json", &content.to_string())]);
        assert!(said.contains(words), "{content}: {said}");
    }
}

#[test]
fn objects_around_one_list_are_records_only_if_they_have_fields() {
    let moved = Move::with(TestDir::new(), "type Note @collection { id: ID! n: Int }");
    let write = |content: Value| moved.test_dir.write("Note.json", &content.to_string());
    moved.import(&[&write(json!({ "page": { "total": 1, "items": [{ "n": 1 }] }, "meta": { "total": 1 } }))]);
    moved.import(&[&write(json!({ "pages": { "736": { "title": "a", "revisions": [{ "n": 2 }] } } }))]);
    let people = write(json!({ "ann": { "n": 3, "list": [{ "n": 4 }] }, "bob": { "n": 5 } }));
    assert!(moved.refusal(&[&people]).contains("pass --records '*'"));
    assert_eq!(moved.read("{ notes(orderBy: { n: ASC }) { nodes { n } } }"), "{notes:{nodes:[{n:1},{n:2}]}}");
}

#[test]
fn a_response_with_types_and_times_keeps_all_its_members() {
    let test_dir = TestDir::new();
    let hit =
        |kind: &str| json!({ "__typename": kind, "createdAt": "a", "updatedAt": "b", "PO#": "x", "_deleted": true });
    let sdl = infer(&test_dir, "hits.json", &json!([hit("Issue"), hit("Pull")]), &[]);
    assert!(sdl.contains("typename: String!") && sdl.contains("po: String!"), "{sdl}");
    let table = test_dir.write("hits.csv", "__typename,_version,_lastChangedAt,Order #\nIssue,1,5,7\n");
    assert!(succeed(&["schema", "infer", &table]).contains("order: Int!"));
    let moved = Move::with(
        test_dir,
        "type Hit @collection {
           id: ID! typename: String createdAt: String updatedAt: String po: String deleted: Boolean
         }",
    );
    moved.import(&[&moved.lines("Hit.jsonl", &[hit("Issue")])]);
    assert_eq!(
        moved.read("{ hits { nodes { typename po deleted } } }"),
        "{hits:{nodes:[{typename:Issue,po:x,deleted:true}]}}"
    );
}

#[test]
fn inference_gives_amounts_times_ids_and_doubles_their_types() {
    let test_dir = TestDir::new();
    let bank = test_dir.write("bank.csv", "payee,sum,note\nAnn,\"$1,036.47\",rent\nBob,-$5.00\n");
    assert!(fail(4, &["schema", "infer", &bank]).contains("pass --short-rows"));
    let sdl = succeed(&["schema", "infer", &bank, "--short-rows"]);
    assert!(sdl.contains("With --decimal they have a type.\n  sum: String!\n  note: String\n"), "{sdl}");
    let sdl = succeed(&["schema", "infer", &bank, "--short-rows", "--decimal", "."]);
    assert!(sdl.contains("# Amounts in $.\n  sum: Decimal!"), "{sdl}");
    let account = r#"{"_id":{"$oid":"65a1"},"account_id":7,"at":{"$date":"2009-04-01T00:00:00.000-0700"},"v":[16.110000610351562]}"#;
    let sdl = succeed(&["schema", "infer", &test_dir.write("accounts.json", account)]);
    let fields = "sourceId: String! @unique @column(name: \"_id\")\n  accountId: Int!\n  at: DateTime!\n  v: [Float!]!";
    assert!(sdl.contains(fields), "{sdl}");
}

#[test]
fn the_tables_of_prisma_arrive_with_their_links() {
    let moved = Move::converting(
        "model Cook {\n id Int @id\n email String @unique\n dishes Dish[]\n}\n\
         model Dish {\n id Int @id\n name String @unique\n cook Cook @relation(fields: [by], references: [email])\n by String\n tags Tag[]\n}\n\
         model Tag {\n id Int @id\n slug String @unique\n dishes Dish[]\n}",
    );
    let write = |name: &str, text: &str| moved.test_dir.write(name, text);
    let (cooks, tags) = (write("Cook.csv", "id,email\n1,a@example.com\n"), write("Tag.csv", "id,slug\n1,hot\n2,red\n"));
    let dishes = write("Dish.csv", "id,name,by\n2,soup,a@example.com\n");
    moved.import(&[&write("_DishToTag.csv", "A,B\n2,1\n2,1\n"), &dishes, &cooks, &tags]);
    let query = "{ dishes { nodes { cook { prismaId } tags { nodes { slug } } } } }";
    assert_eq!(moved.read(query), "{dishes:{nodes:[{cook:{prismaId:1},tags:{nodes:[{slug:hot}]}}]}}");
    let dangling = write("pairs.csv", "dish_id,tag_id\n9,1\n2,9\n2,\n2,2\n");
    assert!(
        moved.refusal(&[&dangling, "--collection", "Tag.dishes", "--keep-going"]).contains("3 lines were rejected")
    );
    assert_eq!(moved.read(query), "{dishes:{nodes:[{cook:{prismaId:1},tags:{nodes:[{slug:hot},{slug:red}]}}]}}");
    let valued = write("dish_tags.csv", "dish_id,tag_id,weight\n2,1,5\n");
    assert!(moved.refusal(&[&valued]).contains("\"weight\" is not a field of Dish.tags"));
}

#[test]
fn a_folder_of_prisma_files_is_one_schema() {
    let test_dir = TestDir::new();
    std::fs::create_dir_all(test_dir.path("prisma/models")).unwrap();
    test_dir.write("prisma/schema.prisma", "model Cook {\n id Int @id\n tags Tag[]\n}");
    test_dir.write("prisma/models/tag.prisma", "model Tag {\n id Int @id\n cooks Cook[]\n}");
    test_dir.write("prisma/seed.ts", "export const seed = {");
    let sdl = succeed(&["schema", "convert", &test_dir.text("prisma")]);
    assert!(sdl.contains(r#"tags: [Tag!]! @relation(inverse: "cooks")"#), "{sdl}");
}

#[test]
fn the_links_of_a_model_of_prisma_to_itself_keep_their_direction() {
    let moved = Move::converting(
        "model User {\n id Int @id\n following User[] @relation(\"Follows\")\n followedBy User[] @relation(\"Follows\")\n}",
    );
    let write = |name: &str, text: &str| moved.test_dir.write(name, text);
    moved.import(&[&write("User.csv", "id\n1\n2\n"), &write("_Follows.csv", "A,B\n1,2\n")]);
    assert_eq!(
        moved.read("{ user(by: { prismaId: 1 }) { followedBy { nodes { prismaId } } following { totalCount } } }"),
        "{user:{followedBy:{nodes:[{prismaId:2}]},following:{totalCount:0}}}"
    );
}

#[test]
fn a_collection_that_is_named_like_a_part_of_an_export_gets_its_own_file() {
    let sdl = "type Sale @collection { id: ID! n: Int } type Sale_24_000123 @collection { id: ID! n: Int }";
    let moved = Move::with(TestDir::new(), sdl);
    for (file, collection) in [("Sale_24_000123.jsonl", "Sale_24_000123"), ("Sale_24_000124.jsonl", "Sale")] {
        assert_eq!(moved.import(&[&moved.lines(file, &[json!({ "n": 1 })])])[0]["collection"], collection);
    }
}
