//! Imports of a dump, and of a database once.

use super::source::{PASSWORD, Postgres};
use super::target::Target;
use serde_json::json;
use std::io::Write;

const NOTES: &str = "--\n-- PostgreSQL database dump\n--
CREATE TABLE public.notes (id integer NOT NULL, text text, at timestamp without time zone, next_id integer);
COPY public.notes (id, text, at, next_id) FROM stdin;
1\tfirst\t2024-07-01 12:00:00\t2
2\t\\N\t\\N\t1
\\.
ALTER TABLE ONLY public.notes ADD CONSTRAINT p PRIMARY KEY (id);
ALTER TABLE ONLY public.notes ADD CONSTRAINT f FOREIGN KEY (next_id) REFERENCES public.notes(id);
--\n-- PostgreSQL database dump complete\n--\n";

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(bytes).unwrap();
    packed.finish().unwrap()
}

#[test]
fn a_dump_that_is_refused_leaves_nothing() {
    let target = Target::start();
    let packed = gzip(NOTES.as_bytes());
    std::fs::write(target.folder.path("cut.sql.gz"), &packed[..packed.len() - 30]).unwrap();
    target.folder.write("cut.sql", &NOTES[..NOTES.find("ALTER").unwrap()]);
    target.folder.write("script.sql", "CREATE TABLE notes (id integer);");
    target.folder.write("notes.sql", NOTES);
    for (code, arguments, words) in [
        (4, &["cut.sql"][..], "cut short in line 8"),
        (4, &["cut.sql.gz"], "cut short"),
        (4, &["script.sql"], "not pg_dump output"),
        (4, &["notes.sql", "--strict"], "column type notes.at: timestamps without a zone"),
        (2, &["notes.sql", "--time-zone", "Mars"], "Unknown time zone Mars"),
        (2, &["notes.sql", "Note.csv"], "without other files"),
        (2, &["Note.csv", "--dry-run"], "only to a dump"),
    ] {
        let said = target.import(code, arguments);
        assert!(said.contains(words), "{arguments:?}: {said}");
    }
    assert_eq!(target.sdl(), "");
}

#[test]
fn a_foreign_key_that_cannot_be_enforced_fails_the_import_until_its_schema_is_applied() {
    let target = Target::start();
    // Each record would need the other one first.
    let cycle = "ALTER TABLE ONLY public.notes ADD CONSTRAINT g FOREIGN KEY (id) REFERENCES public.notes(id);\nALTER";
    target.folder.write("notes.sql", &NOTES.replacen("ALTER", cycle, 1));
    let said = target.import(4, &["notes.sql"]);
    assert!(said.starts_with("Not carried over unchanged: foreign key (1)"), "{said}");
    assert!(said.contains("cannot be enforced here: g.") && target.sdl().is_empty(), "{said}");

    target.import(0, &["notes.sql", "--dry-run"]);
    target.apply(&std::fs::read_to_string(target.folder.path("notes.graphql")).unwrap());
    assert!(target.import(0, &["notes.sql"]).contains("Note: 2 records"));
}

#[test]
fn a_schema_is_proposed_edited_and_filled_once() {
    let target = Target::start();
    std::fs::write(target.folder.path("notes.sql.gz"), gzip(NOTES.as_bytes())).unwrap();
    let arguments = ["notes.sql.gz", "--strict", "--time-zone", "Europe/Berlin"];
    target.import(0, &[&arguments[..], &["--dry-run"]].concat());
    assert_eq!(target.sdl(), "");
    let proposed = std::fs::read_to_string(target.folder.path("notes.graphql")).unwrap();
    let edited =
        target.folder.write("notes.graphql", &proposed.replace("text: String", "body: String @column(name: \"text\")"));
    assert!(target.import(8, &[&arguments[..], &["--dry-run"]].concat()).contains("exists"));
    crate::harness::succeed(&["schema", "apply", "--url", &target.server.url, &edited]);
    assert!(target.import(0, &arguments).contains("Note: 2 records from notes, table notes in"));
    assert!(target.import(0, &arguments).contains("2 there already"));
    let notes = target.server.data("{ notes { nodes { body at next { noteId } } } }", json!({}));
    let first = json!({ "body": "first", "at": "2024-07-01T10:00:00Z", "next": { "noteId": 2 } });
    assert_eq!(notes["notes"]["nodes"], json!([first, { "body": null, "at": null, "next": { "noteId": 1 } }]));

    target.folder.write("later.sql", &NOTES.replace("first", "changed"));
    assert!(target.import(4, &["later.sql"]).contains("table notes, line 6"));
    assert!(target.import(0, &["later.sql", "--on-conflict", "update"]).contains("1 updated"));
    target.folder.write("wider.sql", &NOTES.replace("text text", "title text").replace("id, text", "id, title"));
    assert!(target.import(4, &["wider.sql"]).contains("no field for the column title"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn every_format_of_a_dump_gives_the_rows_of_the_shop() {
    let (postgres, target) = (Postgres::with_shop(), Target::start());
    let said = target.import(0, &["--from", &postgres.url]);
    assert!(said.contains("view big_orders: left out") && said.contains("30 links"), "{said}");
    target.assert_has_rows_of(&postgres);
    // Each import must find every record unchanged, or it would be refused.
    for (file, arguments) in [
        ("copy.sql", &["--clean", "--create"][..]),
        ("inserts.sql.gz", &["--inserts", "--compress=1"]),
        (
            "columns.sql",
            &["--column-inserts", "--rows-per-insert=7", "--on-conflict-do-nothing", "--quote-all-identifiers"],
        ),
        ("custom.dump", &["--format=custom"]),
        ("archive.tar", &["--format=tar"]),
        ("folder", &["--format=directory"]),
    ] {
        postgres.dump(&target.folder.text(file), arguments);
        let said = target.import(0, &[file, "--json"]);
        assert!(said.matches("\"created\":0,").count() == 8 && said.contains("\"there\":360,"), "{file}: {said}");
    }
    postgres.dump(&target.folder.text("schema.sql"), &["--schema-only"]);
    postgres.dump(&target.folder.text("data.sql"), &["--data-only", "--disable-triggers"]);
    assert!(target.import(4, &["data.sql"]).contains("declares no table"));
    assert!(target.import(0, &["schema.sql", "data.sql"]).contains("360 there already"));
    target.assert_has_rows_of(&postgres);
    let declared =
        "SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'orders'::regclass ORDER BY 1;
        SELECT column_name, character_maximum_length, is_identity, column_default FROM information_schema.columns
        WHERE table_name IN ('customers', 'categories') AND column_name IN ('id', 'name') ORDER BY table_name, 1;
        SELECT indexdef FROM pg_indexes WHERE tablename = 'products' ORDER BY 1; SELECT max(status) FROM orders;";
    assert_eq!(target.sql(declared), postgres.run(declared));
    let category = "INSERT INTO categories (name) VALUES ('New') RETURNING id;";
    assert_eq!([target.sql(category), postgres.run(category)], ["5\n", "5\n"]);

    let custom = std::fs::read(target.folder.path("custom.dump")).unwrap();
    std::fs::write(target.folder.path("cut.dump"), &custom[..custom.len() - 100]).unwrap();
    assert!(target.import(4, &["cut.dump"]).contains("pg_restore failed"));
    let output = target.command(&["custom.dump"]).env("PATH", target.folder.path("")).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("Install PostgreSQL's client programs"));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_password_is_used_and_never_shown() {
    let (postgres, target) = (Postgres::start("replica"), Target::start());
    postgres.run("CREATE TABLE notes (text text);");
    let with = |password: &str| postgres.url.replace("shop@", &format!("shop:{password}@"));
    let (right, wrong) = (with(&PASSWORD.replace('/', "%2F")), with("s3crwrong"));
    for (code, arguments, words) in [
        (0, &["--from", &right][..], "Warning"),
        (3, &["--from", &wrong], "password authentication failed"),
        (3, &["--from", &wrong, "--follow"], "password authentication failed"),
        (4, &["--from", &right, "--follow"], "needs wal_level = logical, and the source has replica"),
        (2, &["--from", &with(PASSWORD)], "%2F"),
        (2, &["--follow", &wrong], "--follow"),
        (2, &[&wrong], "--from"),
    ] {
        let output = target.command(arguments).env_remove("PGPASSWORD").output().unwrap();
        let said = String::from_utf8([output.stderr, output.stdout].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && said.contains(words) && !said.contains("s3cr"),
            "{arguments:?}: {said}"
        );
    }
}
