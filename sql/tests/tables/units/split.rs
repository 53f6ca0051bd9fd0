//! From the text of a dump to its statements and rows.

use super::dump::framed;
use proptest::prelude::*;
use vivarium_sql::dump::Error;
use vivarium_sql::internals::{Item, Splitter};

fn split(dump: &[u8]) -> Result<Vec<(u64, Item)>, Error> {
    let mut splitter = Splitter::new(dump);
    let mut items = Vec::new();
    while let Some(item) = splitter.next_item()? {
        items.push((splitter.line(), item));
    }
    Ok(items)
}

fn statement(text: &str) -> Item {
    Item::Statement(text.to_owned())
}

#[test]
fn semicolons_end_statements_only_in_code() {
    let statements = [
        "SELECT 'a;''b', \"c;\"\"d\", E'\\';''\\\\', e$1, '\n\\.\n-- no comment'",
        "CREATE FUNCTION f() AS $_$ a; $$ b; $$ $_$",
        "CREATE FUNCTION g() BEGIN ATOMIC SELECT CASE WHEN a THEN 1 END; SELECT 2; END",
        "CREATE RULE r AS ON INSERT TO t DO (SELECT 1; SELECT 2)",
        "BEGIN",
        "CREATE TABLE begin (atomic integer)",
    ];
    let items = split(framed(&(statements.join(";\n") + ";")).as_bytes()).unwrap();
    assert_eq!(items.into_iter().map(|(_, item)| item).collect::<Vec<_>>(), statements.map(statement));
}

#[test]
fn comments_and_commands_are_left_out_and_lines_are_counted() {
    let body = "\\connect shop\n/* a; /* b */ ' */ A -- it's;\nB; C;;\nCOPY t (a) FROM stdin;\n-- x;\n\n\\\\.\n\\.\nD;";
    let row = |text: &str| Item::Row(text.into());
    let expected = [
        (5, statement("A B")),
        (6, statement("C")),
        (7, statement("COPY t (a) FROM stdin")),
        (8, row("-- x;")),
        (9, row("")),
        (10, row("\\\\.")),
        (12, statement("D")),
    ];
    assert_eq!(split(framed(body).as_bytes()).unwrap(), expected);
    assert_eq!(split(framed(body).replace('\n', "\r\n").as_bytes()).unwrap(), expected);
}

#[test]
fn a_carriage_return_in_a_text_stays() {
    let dump = framed("SELECT 'a\r\nb\nc';");
    for dump in [dump.replace('\n', "\r\n"), dump] {
        assert_eq!(split(dump.as_bytes()).unwrap(), [(4, statement("SELECT 'a\r\nb\nc'"))]);
    }
}

#[test]
fn a_dump_that_is_cut_anywhere_is_refused() {
    let dump = framed("A 'x\n-- PostgreSQL database dump complete\n';\nCOPY t FROM stdin;\n1\n\\.\nB;");
    let end = dump.rfind("complete").unwrap() + "complete".len();
    for length in 0..end {
        let error = split(&dump.as_bytes()[..length]).unwrap_err();
        assert!(matches!(error, Error::Cut { .. } | Error::NoDump), "{length}: {error}");
    }
    let continued = format!("{}\n{dump}", &dump[..dump.find("B;").unwrap()]);
    assert!(matches!(split(continued.as_bytes()), Err(Error::Cut { .. })));
}

#[test]
fn a_dump_of_supabase_is_whole_only_with_its_end() {
    let preamble = "\nSET row_security = off;\nSELECT pg_catalog.set_config('search_path', '', false);\n";
    let body = "CREATE TABLE t (a int);\nSET default_tablespace = '';\nGRANT ALL ON TABLE t TO anon;\n";
    for dump in [
        format!("{preamble}{body}RESET ALL;"),
        format!("{preamble}{body}ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO anon;"),
        format!("SET session_replication_role = replica;\n{}RESET ALL;", framed(&format!("{preamble}{body}"))),
    ] {
        split(dump.as_bytes()).unwrap();
        let end = dump.find(" complete").map_or(dump.len(), |at| at + " complete".len());
        (0..end).for_each(|length| assert!(split(&dump.as_bytes()[..length]).is_err(), "{}", &dump[..length]));
    }
    let cut = format!("{preamble}{body}");
    assert!(matches!(split(format!("{cut}{}", framed("")).as_bytes()), Err(Error::Unmarked { .. })));
    assert!(matches!(split(format!("SET a = 1;\n{body}RESET ALL;").as_bytes()), Err(Error::NoDump)));
}

#[test]
fn other_files_and_endless_lines_are_refused() {
    assert!(matches!(split(b"-- MySQL dump\nCREATE TABLE t (a int);"), Err(Error::NoDump)));
    assert!(matches!(split(b"--\n-- PostgreSQL database cluster dump\n"), Err(Error::Cluster)));
    let endless = std::io::BufReader::new(std::io::repeat(b'a'));
    assert!(matches!(Splitter::new(endless).next_item(), Err(Error::TooLong { line: 1 })));
}

proptest! {
    #[test]
    fn statements_come_back_as_they_were_written(texts in prop::collection::vec("[;'\"$\\\\(/*\n a-]{0,8}", 1..5)) {
        let write = |text: &String| {
            let (single, double) = (text.replace('\'', "''"), text.replace('"', "\"\""));
            format!("S '{single}' \"{double}\" E'{}' $q${text} $q$", single.replace('\\', "\\\\"))
        };
        let written: Vec<String> = texts.iter().map(write).collect();
        let items = split(framed(&(written.join(";\n") + ";")).as_bytes()).unwrap();
        let expected: Vec<Item> = written.into_iter().map(Item::Statement).collect();
        prop_assert_eq!(items.into_iter().map(|(_, item)| item).collect::<Vec<_>>(), expected);
    }
}
