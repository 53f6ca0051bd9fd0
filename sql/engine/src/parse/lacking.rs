//! PostgreSQL's statements and clauses that the parser cannot read. They are refused, and not called syntax errors.

use sqlparser::tokenizer::{Token, TokenWithSpan, TokenizerError};

use super::token_rewrite::is;
use crate::{Error, Result, hint};

/// The first words of the statements that a pattern applies to (empty for all), the pattern, and a hint at an alternative.
/// A pattern has alternatives for each token, `_` for any token, and `^` for the start of the statement.
const LACKING: &[(&str, &[&str], Option<&str>)] = &[
    ("", &["^", "create alter drop", "user role group"], Some(hint::USERS)),
    ("", &["^", "grant revoke reassign"], Some(hint::RIGHTS)),
    ("", &["^", "alter", "default", "privileges"], Some(hint::RIGHTS)),
    ("create alter", &["attach detach", "partition"], Some(hint::PLACEMENT)),
    ("create alter", &["partition", "by of"], Some(hint::PLACEMENT)),
    ("create alter", &["less", "than"], Some(hint::PLACEMENT)),
    ("", &["^", "refresh"], Some(hint::VIEWS)),
    ("create alter drop", &["materialized recursive", "view"], Some(hint::VIEWS)),
    ("", &["^", "create alter drop", "view"], Some(hint::VIEWS)),
    ("", &["^", "create alter drop", "function procedure routine trigger"], Some(hint::FUNCTIONS)),
    ("create", &["replace constraint", "function procedure trigger"], Some(hint::FUNCTIONS)),
    ("", &["^", "create alter drop", "extension"], Some(hint::EXTENSIONS)),
    ("", &["^", "create alter drop", "policy"], Some(hint::RIGHTS)),
    ("", &["^", "create alter drop", "text", "search"], Some(hint::TEXT_SEARCH)),
    ("", &["^", "analyse analyze call checkpoint cluster import listen load merge move notify"], None),
    ("", &["^", "reindex security vacuum"], None),
    ("", &["^", "create alter drop", OBJECTS], None),
    (
        "",
        &["^", "create", "or constraint default global local temp temporary unlogged recursive trusted procedural"],
        None,
    ),
    ("", &["^", "comment", "on", OBJECTS], None),
    ("", &["^", "comment", "on", "constraint"], None),
    ("", &["^", "prepare", "transaction"], None),
    ("", &["^", "commit rollback", "prepared"], None),
    ("", &["^", "set", "schema xml session names"], None),
    ("set", &["from", "current"], None),
    ("", &["^", "reset", "time transaction"], None),
    ("", &["^", "fetch"], Some("Write FETCH count FROM cursor.")),
    ("", &["^", "alter", "index schema"], None),
    ("declare", &["asensitive insensitive"], None),
    ("copy", &["where"], None),
    ("copy", &["force_quote quote", "*"], None),
    ("copy", &["header", "match"], None),
    ("copy", &["^", "copy", "binary"], None),
    ("create", &["^", "create", "type", "_", "("], None),
    ("create", &["as", "range execute"], None),
    ("create", &["^", "create", "schema", "_", "create grant authorization"], None),
    ("create", &["without", "oids"], None),
    ("create", &[")", "using"], None),
    ("create", &["_", "(", "_", "=", "_", ")", ", )"], None),
    ("create", &["including excluding of tablespace compression storage"], None),
    ("create", &["on", "only commit"], None),
    ("create alter", &["no", "inherit"], None),
    ("create alter", &["using", "index"], None),
    ("create alter", &["nulls", "not distinct"], None),
    ("create alter", &["include with exclude", "("], None),
    ("create alter", &["set", "null default", "("], None),
    (
        "alter",
        &["set", "schema tablespace statistics storage compression logged unlogged access without generated"],
        None,
    ),
    ("alter", &["set reset", "("], None),
    ("alter", &["add drop alter rename", "attribute"], None),
    ("alter", &["alter validate", "constraint"], None),
    ("alter", &["drop", "expression identity"], None),
    ("alter", &["add", "generated"], None),
    ("alter", &["restart inherit cluster replica of tablespace collate enable disable force"], None),
    ("insert update with prepare explain", &["]", "= ."], Some("Assign the whole array.")),
    ("insert", &["]", ", )"], Some("Assign the whole array.")),
    ("insert", &["(", "values", "("], None),
    ("", &["from join table update", "_", "*"], None),
    ("", &["from join update", "(", "_", ")"], None),
    ("select", &[")", "as", "("], None),
    ("", &[")", ".", "*"], None),
    ("", &["for", "_", "from"], None),
    ("", &["current", "of"], None),
    ("", &["between", "symmetric asymmetric"], None),
    ("", &["rows", "from"], None),
    ("", &["exclude", "current group ties no"], None),
    ("", &["search", "depth breadth"], None),
    ("", &["cycle", "_", "set ,"], None),
    ("", &["variadic"], None),
    ("", &["for", "key", "share"], Some("Use FOR SHARE. A foreign key needs no lock.")),
    ("", &["for", "read", "only"], None),
    ("", &["group", "by", "distinct all"], None),
    ("", &["is not", "document normalized nfc nfd nfkc nfkd of"], None),
    ("", &["collation", "for"], None),
    ("", &["uescape"], None),
    ("", &["operator treat xmlelement xmlexists xmlforest xmlparse xmlpi xmlroot xmlserialize xmltable", "("], None),
    ("", &["national", "character char"], None),
    ("", &["similar", "_", "escape"], None),
];

/// The first words of the kinds of objects that do not exist here.
const OBJECTS: &str = "access aggregate cast collation conversion database domain event extension foreign function \
    language large materialized operator owned policy procedure publication routine rule server statistics subscription \
    system tablespace text transform trigger view";

/// The refusal that explains a syntax error at a token, if its statement has something that the parser lacks.
pub(super) fn refusal(tokens: &[TokenWithSpan], at: usize) -> Option<Error> {
    let is_end = |token: &TokenWithSpan| token.token == Token::SemiColon;
    // The parser may have taken the token that it did not expect.
    let at = at.min(tokens.len()).saturating_sub(1);
    let start = tokens[..at].iter().rposition(is_end).map_or(0, |end| end + 1);
    // Or it has failed at the first token of a statement, without taking it.
    tokens[start..].split(is_end).take(2).enumerate().find_map(|(nth, statement)| {
        let is_concerned = nth == 0 || tokens.get(at).is_some_and(is_end);
        LACKING.iter().filter(|_| is_concerned).find_map(|(heads, pattern, hint)| {
            let found = find(statement, pattern).filter(|_| heads.is_empty() || is(statement.first(), heads))?;
            let words = Vec::from_iter(found.iter().map(|token| crate::error::excerpt(token).to_uppercase()));
            let error = Error::unsupported(format_args!("this statement with {}", words.join(" ")));
            Some(hint.iter().fold(error, |error, hint| error.with_hint(*hint)))
        })
    })
}

/// Refuses `U&"..."`, which would be read as an operator between two columns. The tokens include spaces.
pub(super) fn refuse_escaped_names(tokens: &[TokenWithSpan]) -> Result<()> {
    let is_escaped = |three: &[TokenWithSpan]| {
        three[1].token == Token::Ampersand
            && is(three.first(), "u")
            && matches!(&three[2].token, Token::Word(word) if word.quote_style.is_some())
    };
    if tokens.windows(3).any(is_escaped) {
        return Err(Error::unsupported("a name with Unicode escapes").with_hint("Write the characters themselves."));
    }
    Ok(())
}

/// The refusal of a character that `U&'...'` writes as a surrogate pair.
pub(super) fn surrogate(error: &TokenizerError) -> Option<Error> {
    let code = u32::from_str_radix(error.message.strip_prefix("Invalid unicode character: ")?, 16).ok()?;
    let refusal = || Error::unsupported("a surrogate pair in an escape").with_hint("Write it as \\+01F600.");
    (0xD800..0xDC00).contains(&code).then(refusal)
}

fn find<'t>(statement: &'t [TokenWithSpan], pattern: &[&str]) -> Option<&'t [TokenWithSpan]> {
    let (pattern, starts) = pattern.strip_prefix(&["^"]).map_or((pattern, statement.len()), |rest| (rest, 1));
    let fits = |(token, wanted): (&TokenWithSpan, &&str)| {
        let sign = match token.token {
            Token::LParen => "(",
            Token::RParen => ")",
            Token::RBracket => "]",
            Token::Comma => ",",
            Token::Period => ".",
            Token::Eq => "=",
            Token::Mul => "*",
            _ => return *wanted == "_" || is(Some(token), wanted),
        };
        *wanted == "_" || wanted.contains(sign)
    };
    statement.windows(pattern.len()).take(starts).find(|window| window.iter().zip(pattern).all(fits))
}
