//! The patterns that select the tables of a dump.

use vivarium_sql::dump::{Name, Selection};

fn matches_table(pattern: &str, name: &Name) -> bool {
    Selection::new(&[], &[pattern.to_owned()], &[]).unwrap().includes(name)
}

#[test]
fn patterns_are_read_as_names_in_sql_with_wildcards() {
    let name = Name { schema: "audit".to_owned(), name: "Page \"v.1\" log".to_owned() };
    for pattern in ["*", "AUDIT.*", "a?dit.*l*g", r#""Page ""v.1"" log""#, r#"*."Page"*"#] {
        assert!(matches_table(pattern, &name), "{pattern}");
    }
    for pattern in ["audit", "Page*", "public.*", "audi.*", r#""*""#, "*lo", "*log?"] {
        assert!(!matches_table(pattern, &name), "{pattern}");
    }
    for pattern in ["", "a.", "a.b.c", "\"a"] {
        assert!(Selection::new(&[], &[pattern.to_owned()], &[]).is_err(), "{pattern}");
    }
}
