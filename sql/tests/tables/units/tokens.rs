//! The tokens of a dump's statements.

use proptest::prelude::*;
use vivarium_sql::dump::Name;
use vivarium_sql::internals::{Cursor, literal, with_needed_quotes};
use vivarium_sql::tables::quote;

#[test]
fn groups_are_one_token() {
    let mut cursor = Cursor::new(r#"Create TABLE a."B ""c" (x int DEFAULT f(')', 1), y text[]) E'\'' $$ ) $$"#);
    assert!(!cursor.eat("CREATE TAB") && cursor.eat("CREATE TABLE"));
    assert_eq!(cursor.name(), Some(Name { schema: "a".into(), name: "B \"c".into() }));
    assert!(!cursor.has("DEFAULT"));
    let parts: Vec<&str> = cursor.list().unwrap().into_iter().map(Cursor::rest).collect();
    assert_eq!(parts, ["x int DEFAULT f(')', 1)", "y text[]"]);
    assert_eq!((cursor.text().as_deref(), cursor.token(), cursor.token()), (Some("'"), Some("$$ ) $$"), None));
}

#[test]
fn only_needed_quotes_stay() {
    let quoted = r#"ON "public"."order" USING "btree" ("lower"("Name"), '"a"'::"text", "a""b")"#;
    assert_eq!(with_needed_quotes(quoted), r#"ON public."order" USING btree (lower("Name"), '"a"'::text, "a""b")"#);
}

proptest! {
    #[test]
    fn what_is_quoted_is_read_back(text in "['\"(,ü \\\\a]{0,8}") {
        let written = format!("({}, {})", quote(&text), literal(&text));
        let mut parts = Cursor::new(&written).list().unwrap();
        prop_assert_eq!((parts[0].identifier(), parts[1].text()), (Some(text.clone()), Some(text)));
    }

    #[test]
    fn tokens_cover_any_text(text in "['\"()\\[\\]$Eü \\\\,.]{0,12}") {
        let mut cursor = Cursor::new(&text);
        let mut tokens = String::new();
        while !cursor.is_empty() {
            let _ = ({ cursor }.name(), { cursor }.text(), { cursor }.list());
            tokens += cursor.token().unwrap();
        }
        prop_assert_eq!(tokens.replace(' ', ""), text.replace(' ', ""));
    }
}
