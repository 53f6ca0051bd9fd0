//! Texts, bytes and UUIDs. Positions count characters from 1.

use base64::{Engine, engine::general_purpose::STANDARD};
use sqlparser::{dialect::PostgreSqlDialect, parser::Parser, tokenizer::Token};

use super::{Body::*, Call, Definition};
use crate::{
    Error, Result, SqlState, Type, Value, object_name,
    value::{
        VALUE_BYTES_MAX,
        builder::{TextBuilder, build},
        check_size,
        text::{from_hex, hex_text, join, to_hex},
    },
};

pub(super) static FUNCTIONS: &[Definition] = &[
    (
        "||(text, text) text; ||(shown, text) text; ||(text, shown) text",
        Strict(|call| concatenated(&[call.text(0)?, call.text(1)?])),
    ),
    ("||(bytea, bytea) bytea", Strict(concatenate_bytes)),
    ("concat(any, any*) text; concat_ws(text, any, any*) text", Lax(concat)),
    (
        "length char_length character_length(text) int4",
        Strict(|call| Ok(Value::Int(call.text(0)?.chars().count() as i64))),
    ),
    (
        "length(bytea) int4; octet_length(T) int4 for text bpchar bytea",
        Strict(|call| Ok(Value::Int(call.bytes(0)?.len() as i64))),
    ),
    ("lower(text) text", Strict(|call| recased(call.text(0)?, str::to_lowercase))),
    ("upper(text) text", Strict(|call| recased(call.text(0)?, str::to_uppercase))),
    ("initcap(text) text", Strict(initcap)),
    ("reverse(text) text", Strict(|call| Ok(call.text(0)?.chars().rev().collect::<String>().into()))),
    ("substr substring(T, int4, int4?) T for text bytea", Strict(substring)),
    ("overlay(text, text, int4, int4?) text", Strict(overlay)),
    ("left right(text, int4) text", Strict(side)),
    ("name[](name, int4) char", Strict(name_byte)),
    ("strpos(text, text) int4", Strict(position)),
    ("starts_with ^@(text, text) bool", Strict(|call| Ok(call.text(0)?.starts_with(call.text(1)?).into()))),
    ("btrim ltrim rtrim(text, text?) text", Strict(trim)),
    ("lpad rpad(text, int4, text?) text", Strict(pad)),
    ("repeat(text, int4) text", Strict(repeat)),
    ("replace(text, text, text) text", Strict(replace)),
    ("translate(text, text, text) text", Strict(translate)),
    ("split_part(text, text, int4) text", Strict(split_part)),
    ("ascii(text) int4", Strict(|call| Ok(call.text(0)?.chars().next().map_or(0, u32::from).into()))),
    ("chr(int4) text", Strict(chr)),
    ("to_hex(int4) text", Strict(|call| Ok(format!("{:x}", call.int(0)? as i32).into()))),
    ("to_hex(int8) text", Strict(|call| Ok(format!("{:x}", call.int(0)?).into()))),
    ("md5(T) text for text bytea", Strict(|call| Ok(to_hex(&md5::compute(call.bytes(0)?).0).into()))),
    ("encode(bytea, text) text; decode(text, text) bytea", Strict(recode)),
    ("convert_from(bytea, name) text; convert_to(text, name) bytea", Strict(convert)),
    ("quote_ident(text) text", Strict(|call| quote_name(call.text(0)?).map(Value::from))),
    ("quote_literal(shown) text", Strict(|call| quote_literal(call.text(0)?).map(Value::from))),
    (
        "quote_nullable(shown) text",
        Lax(|call| call.text(0).map_or_else(|_| Ok("NULL".to_owned()), quote_literal).map(Value::from)),
    ),
    ("parse_ident(text) _text", Strict(parse_ident)),
    ("format(text, any*) text", Lax(format)),
    ("gen_random_uuid uuid_generate_v4() uuid", Volatile(random_uuid)),
];

/// The keywords that PostgreSQL requires to be quoted when used as a name.
const KEYWORDS: &str = "all analyse analyze and any array as asc asymmetric authorization between bigint binary bit \
    boolean both case cast char character check coalesce collate collation column concurrently constraint create cross \
    current_catalog current_date current_role current_schema current_time current_timestamp current_user dec decimal \
    default deferrable desc distinct do else end except exists extract false fetch float for foreign freeze from full \
    grant greatest group grouping having ilike in initially inner inout int integer intersect interval into is isnull \
    join lateral leading least left like limit localtime localtimestamp national natural nchar none normalize not \
    notnull null nullif numeric offset on only or order out outer overlaps overlay placing position precision primary \
    real references returning right row select session_user setof similar smallint some substring symmetric table \
    tablesample then time timestamp to trailing treat trim true union unique user using values varchar variadic \
    verbose when where window with";

/// Returns a name as an SQL identifier, quoted if necessary.
pub fn quote_identifier(name: &str) -> String {
    let plain = name.starts_with(|c: char| !c.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
    if plain && !KEYWORDS.split(' ').any(|word| word == name) {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// As [`quote_identifier`], for a text of any length.
fn quote_name(text: &str) -> Result<String> {
    check_size(text.len() + text.matches('"').count()).map(|()| quote_identifier(text))
}

fn quote_literal(text: &str) -> Result<String> {
    const DOUBLED: [char; 2] = ['\\', '\''];
    build(|out| {
        out.push(if text.contains('\\') { "E'" } else { "'" })?;
        for part in text.split_inclusive(DOUBLED) {
            out.push(part)?;
            out.extend(part.chars().next_back().filter(|last| DOUBLED.contains(last)))?;
        }
        out.push("'")
    })
}

fn concatenated(texts: &[&str]) -> Result<Value> {
    check_size(texts.iter().map(|text| text.len()).sum()).map(|()| texts.concat().into())
}

fn concatenate_bytes(call: &Call) -> Result<Value> {
    let left = call.bytes(0)?;
    let right = call.bytes(1)?;
    check_size(left.len() + right.len()).map(|()| Value::Bytes([left, right].concat().into()))
}

/// Changes the case of a text, which can make it three times as long.
fn recased(text: &str, recase: fn(&str) -> String) -> Result<Value> {
    const CHUNK_BYTES: usize = 1 << 16;
    if text.len() > VALUE_BYTES_MAX / 3 {
        // Only the length of the chunks is right: a sigma depends on its neighbours.
        let mut rest = text;
        let mut bytes = 0;
        while !rest.is_empty() {
            let (chunk, after) = rest.split_at(rest.floor_char_boundary(CHUNK_BYTES));
            (rest, bytes) = (after, bytes + recase(chunk).len());
        }
        check_size(bytes)?;
    }
    Ok(recase(text).into())
}

fn concat(call: &Call) -> Result<Value> {
    let (separator, first) = match (call.name(), &call.args[0]) {
        ("concat", _) => ("", 0),
        (_, Value::Text(separator)) => (&**separator, 1),
        _ => return Ok(Value::Null),
    };
    Ok(join((first..call.args.len()).filter(|at| !call.args[*at].is_null()).map(|at| call.shown(at)), separator)?
        .into())
}

fn initcap(call: &Call) -> Result<Value> {
    let mut text = TextBuilder::default();
    let mut inside = false;
    for c in call.text(0)?.chars() {
        if inside {
            text.extend(c.to_lowercase())?;
        } else {
            text.extend(c.to_uppercase())?;
        }
        inside = c.is_alphanumeric();
    }
    Ok(text.finish().into())
}

/// Returns the characters in `start..end`, counted from 0 and clamped to the text.
fn between(text: &str, start: i64, end: i64) -> &str {
    let offset = |text: &str, position: i64| {
        text.char_indices().nth(position.max(0) as usize).map_or(text.len(), |found| found.0)
    };
    let head = &text[..offset(text, end)];
    &head[offset(head, start)..]
}

fn substring(call: &Call) -> Result<Value> {
    let (start, length) = (call.int(1)? - 1, call.int_or(2, i64::MAX / 2)?);
    if length < 0 {
        return Err(Error::new(SqlState::SUBSTRING_ERROR, "negative substring length not allowed"));
    }
    Ok(match &call.args[0] {
        Value::Bytes(bytes) => Value::Bytes(
            bytes.iter().take((start + length).max(0) as usize).skip(start.max(0) as usize).copied().collect(),
        ),
        _ => between(call.text(0)?, start, start + length).into(),
    })
}

fn overlay(call: &Call) -> Result<Value> {
    let (text, placed, start) = (call.text(0)?, call.text(1)?, call.int(2)? - 1);
    if start < 0 {
        return Err(Error::new(SqlState::SUBSTRING_ERROR, "negative substring length not allowed"));
    }
    let end = start + call.int_or(3, placed.chars().count() as i64)?;
    concatenated(&[between(text, 0, start), placed, between(text, end, i64::MAX)])
}

/// A subscript of a `name`, which is an array of 64 bytes that counts from 0 and is padded with zeros.
fn name_byte(call: &Call) -> Result<Value> {
    let Ok(at @ 0..64) = usize::try_from(call.int(1)?) else { return Ok(Value::Null) };
    Ok(match call.text(0)?.as_bytes().get(at) {
        Some(byte) if byte.is_ascii() => char::from(*byte).to_string(),
        Some(byte) => format!("\\{byte:o}"),
        None => String::new(),
    }
    .into())
}

fn side(call: &Call) -> Result<Value> {
    let (text, count) = (call.text(0)?, call.int(1)?);
    let length = text.chars().count() as i64;
    let kept = if count < 0 { length + count } else { count };
    Ok(if call.name() == "left" { between(text, 0, kept) } else { between(text, length - kept, length) }.into())
}

fn position(call: &Call) -> Result<Value> {
    let text = call.text(0)?;
    Ok(Value::Int(text.find(call.text(1)?).map_or(0, |at| text[..at].chars().count() as i64 + 1)))
}

fn trim(call: &Call) -> Result<Value> {
    let (text, characters) = (call.text(0)?, call.text_or(1, " ")?.chars().collect::<std::collections::BTreeSet<_>>());
    let text = if call.name() == "rtrim" { text } else { text.trim_start_matches(|c| characters.contains(&c)) };
    Ok(if call.name() == "ltrim" { text } else { text.trim_end_matches(|c| characters.contains(&c)) }.into())
}

fn pad(call: &Call) -> Result<Value> {
    let length = call.int(1)?.max(0);
    call.context.make_room(length as usize)?;
    let text = between(call.text(0)?, 0, length);
    let padding = call.text_or(2, " ")?.chars().cycle().take(length as usize - text.chars().count());
    let (before, after) = if call.name() == "lpad" { ("", text) } else { (text, "") };
    build(|out| out.push(before).and_then(|()| out.extend(padding)).and_then(|()| out.push(after))).map(Value::from)
}

fn repeat(call: &Call) -> Result<Value> {
    let (text, times) = (call.text(0)?, call.int(1)?.max(0) as usize);
    call.context.make_room(text.len().saturating_mul(times)).map(|()| text.repeat(times).into())
}

fn replace(call: &Call) -> Result<Value> {
    match call.text(1)? {
        "" => Ok(call.args[0].clone()),
        from => Ok(join(call.text(0)?.split(from).map(Ok), call.text(2)?)?.into()),
    }
}

fn translate(call: &Call) -> Result<Value> {
    let (mut replacements, mut to) = (std::collections::BTreeMap::new(), call.text(2)?.chars());
    for from in call.text(1)?.chars() {
        replacements.entry(from).or_insert(to.next());
    }
    let translated = call.text(0)?.chars().filter_map(|c| replacements.get(&c).copied().unwrap_or(Some(c)));
    build(|out| out.extend(translated)).map(Value::from)
}

fn split_part(call: &Call) -> Result<Value> {
    let (text, separator) = (call.text(0)?, call.text(1)?);
    let part = match call.int(2)? {
        0 => return Err(Error::invalid_argument("field position must not be zero")),
        position if separator.is_empty() => (position.abs() == 1).then_some(text),
        position @ 1.. => text.split(separator).nth(position as usize - 1),
        position => {
            text.split(separator).count().checked_sub(-position as usize).and_then(|at| text.split(separator).nth(at))
        }
    };
    Ok(part.unwrap_or_default().into())
}

fn chr(call: &Call) -> Result<Value> {
    let character = u32::try_from(call.int(0)?).ok().and_then(char::from_u32).filter(|c| *c != '\0');
    Ok(character
        .ok_or_else(|| Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, "there is no such character"))?
        .to_string()
        .into())
}

fn recode(call: &Call) -> Result<Value> {
    let bytes = call.bytes(0)?;
    let decoded = match (call.name(), call.text(1)?.to_lowercase().as_str()) {
        ("encode", "hex") => return hex_text("", bytes).map(Value::from),
        ("encode", "base64") => return Ok(join(bytes.chunks(57).map(|line| Ok(STANDARD.encode(line))), "\n")?.into()),
        ("encode", "escape") => {
            let escaped = bytes.iter().map(|byte| match byte {
                b'\\' => Ok("\\\\".to_owned()),
                0 | 128.. => Ok(format!("\\{byte:03o}")),
                _ => Ok(char::from(*byte).to_string()),
            });
            return Ok(join(escaped, "")?.into());
        }
        (_, "hex") => from_hex(call.text(0)?),
        (_, "base64") => STANDARD.decode(call.text(0)?.replace(char::is_whitespace, "")).ok(),
        (_, "escape") => return Value::from_text(call.text(0)?, Type::Bytea, call.session()),
        _ => return Err(Error::invalid_argument("the encoding must be hex, base64 or escape")),
    };
    Ok(Value::Bytes(decoded.ok_or_else(|| Error::invalid_argument("the text is not in that encoding"))?.into()))
}

fn convert(call: &Call) -> Result<Value> {
    if !matches!(call.text(1)?.to_lowercase().as_str(), "utf8" | "utf-8") {
        return Err(Error::unsupported("an encoding other than UTF8"));
    }
    Value::from_binary(call.bytes(0)?, call.callee.result)
}

fn parse_ident(call: &Call) -> Result<Value> {
    let text = Some(call.text(0)?).filter(|text| text.len() < 1000).unwrap_or_default();
    let name = Parser::new(&PostgreSqlDialect {}).try_with_sql(text).and_then(|mut parser| {
        let name = parser.parse_object_name(false)?;
        parser.expect_token(&Token::EOF).map(|_| name)
    });
    let name = name.map_err(|_| Error::invalid_argument("the string is not a valid identifier"))?;
    Ok(Value::array(object_name(&name)?.into_iter().map(Value::from)))
}

fn format(call: &Call) -> Result<Value> {
    let Ok(mut rest) = call.text(0) else { return Ok(Value::Null) };
    let mut out = TextBuilder::default();
    let mut at = 0;
    let invalid = || Error::invalid_argument("format() takes %s, %I, %L and %%, and an argument for each");
    while let Some((before, after)) = rest.split_once('%') {
        let (options, after) = after.split_at(after.find(|c| !matches!(c, '0'..='9' | '$' | '-')).ok_or_else(invalid)?);
        let (position, width) = options.split_once('$').unwrap_or(("", options));
        let (kind, after) = after.split_at_checked(1).ok_or_else(invalid)?;
        at = position.parse().unwrap_or(at + usize::from(kind != "%"));
        let piece = match (kind, call.args.get(at).filter(|_| at > 0)) {
            ("%", _) => "%".to_owned(),
            ("I", Some(Value::Null)) => {
                return Err(Error::new(
                    SqlState::NULL_VALUE_NOT_ALLOWED,
                    "null cannot be formatted as an SQL identifier",
                ));
            }
            ("L", Some(Value::Null)) => "NULL".to_owned(),
            ("s", Some(_)) => call.shown(at)?,
            ("I", Some(_)) => quote_name(&call.shown(at)?)?,
            ("L", Some(_)) => quote_literal(&call.shown(at)?)?,
            _ => return Err(invalid()),
        };
        let missing = width.trim_start_matches('-').parse::<usize>().unwrap_or(0).saturating_sub(piece.chars().count());
        let (left, right) = if width.starts_with('-') { (0, missing) } else { (missing, 0) };
        check_size(missing)?;
        out.push(before)?;
        out.extend(std::iter::repeat_n(' ', left))?;
        out.push(&piece)?;
        out.extend(std::iter::repeat_n(' ', right))?;
        rest = after;
    }
    out.push(rest)?;
    Ok(out.finish().into())
}

fn random_uuid(call: &Call) -> Result<Value> {
    let mut bytes =
        (u128::from(call.context.source.random()) << 64 | u128::from(call.context.source.random())).to_be_bytes();
    (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
    Ok(Value::Uuid(bytes))
}
