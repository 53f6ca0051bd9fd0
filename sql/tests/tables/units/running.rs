//! The description of a running statement, which shows no literal.

use vivarium_sql::internals::{KEPT_BYTES_MAX, StatementText};
use vivarium_sql::port::RunningStatement;

fn described(script: &str, position: usize) -> String {
    RunningStatement::new(StatementText::new(script).at(position)).without_literals()
}

#[test]
fn literals_and_comments_are_left_out() {
    let script = "SELECT \"A b\", 'it''s;', E'a\\'b', $$!$$, $t$x$t$, X'1f', U&'x', -1.5e3 /* c */ -- d\n\
                  FROM t WHERE a::text <> $1; ;\nCOMMIT;";
    assert_eq!(described(script, 0), "SELECT \"A b\", ?, ?, ?, ?, ?, ?, -? FROM t WHERE a::text <> $1");
    assert_eq!(described(script, 1), "COMMIT");
}

#[test]
fn a_text_that_is_cut_inside_a_literal_shows_none_of_it() {
    for quote in ["'", "$$", "$t$"] {
        let script = format!("SELECT {quote}{}{quote}; COMMIT", "secret ".repeat(KEPT_BYTES_MAX));
        assert_eq!([described(&script, 0), described(&script, 1)], ["SELECT", ""]);
    }
}
