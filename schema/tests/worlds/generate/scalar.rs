//! Random scalars, biased towards edge cases.
//!
//! Input and output forms come from fixed tables, so they do not depend on the database's parsing or formatting.

use crate::rng::Rng;
use crate::schema::SCHEMA;
use serde_json::{Value as Json, json};
use vivarium_oracle::literal::Literal;
use vivarium_oracle::scalar::{self, Comparable, Scalar};

/// Pieces of strings. Every cased letter is ASCII or in the oracle's table of case foldings.
const PIECES: [&str; 26] = [
    "", "a", "A", "b", "B", "ab", "aB", "z", " ", "ä", "Ä", "ß", "ẞ", "ss", "Σ", "σ", "ς", "Ж", "ж", "日", "😀",
    "\u{FFFD}", "\u{212A}", "İ", "\"\\\n\t", "%_.*",
];

/// A string of a few pieces.
pub fn random_text(rng: &mut Rng) -> String {
    (0..rng.between(1, 3)).map(|_| *rng.pick(&PIECES)).collect()
}

/// A value for a field of this type.
pub fn random_scalar(of: &str, rng: &mut Rng) -> Scalar {
    match of {
        "String" => scalar::text(&random_text(rng)),
        "ID" => {
            let name = *rng.pick(&["7", "07", "x", "X", "-1", "äöü"]);
            let mut scalar = scalar::text(name);
            if name.parse::<i64>().is_ok_and(|number| number.to_string() == name) {
                scalar.forms.push(Literal::number(name));
            }
            scalar
        }
        "Email" => scalar::text(*rng.pick(&["a@b.c", "A@b.c", "z.z@example.com", "a+b@x-y.org"])),
        "CountryCode" => scalar::text(*rng.pick(&["DE", "FR", "US", "AD"])),
        "Int" => scalar::int(*rng.pick(&[i64::from(i32::MIN), -7, -1, 0, 1, 2, 3, 20, i64::from(i32::MAX)])),
        "Float" => float(rng.pick(&FLOATS)),
        "BigInt" => {
            let number =
                *rng.pick(&[i64::MIN, i64::MIN + 1, -1, 0, 1, 255, 256, 9_007_199_254_740_993, 1 << 40, i64::MAX]);
            scalar::big_int(number)
        }
        "Decimal" => scalar::decimal(*rng.pick(&DECIMALS)),
        "DateTime" => with_forms(rng.pick(&DATE_TIMES)),
        "Duration" => {
            let (micros, answered, forms) = *rng.pick(&DURATIONS);
            Scalar {
                comparable: Comparable::Int(micros),
                json: json!(answered),
                forms: forms.iter().map(|form| Literal::text(*form)).collect(),
            }
        }
        "Date" => scalar::text(*rng.pick(&["0001-01-01", "1969-12-31", "1970-01-01", "2024-02-29", "9999-12-31"])),
        "UUID" => scalar::uuid(*rng.pick(&UUIDS)),
        "Bytes" => {
            let (bytes, base64) = *rng.pick(&BYTES);
            Scalar {
                comparable: Comparable::Bytes(bytes.to_vec()),
                json: json!(base64),
                forms: vec![Literal::text(base64)],
            }
        }
        "Boolean" => scalar::boolean(rng.percent(50)),
        "JSON" => document(rng, 2),
        name => {
            let values = SCHEMA.values(name);
            scalar::enum_value(values, rng.pick::<String>(values))
        }
    }
}

/// A Decimal of a field with `@precision(digits: 10, scale: 2)`.
pub fn random_precise(rng: &mut Rng) -> Scalar {
    let (given, kept) =
        *rng.pick(&[("0", "0.00"), ("1", "1.00"), ("1.5", "1.50"), ("-0.01", "-0.01"), ("99999999.99", "99999999.99")]);
    Scalar { json: json!(kept), ..scalar::decimal(given) }
}

fn float(&(value, answered, given): &(f64, &str, &str)) -> Scalar {
    let json = Json::Number(answered.parse().unwrap());
    Scalar {
        comparable: Comparable::Float(value),
        json,
        forms: vec![Literal::number(answered), Literal::number(given)],
    }
}

fn with_forms(&(comparable, answered, other): &(&str, &str, &str)) -> Scalar {
    let forms = vec![Literal::text(answered), Literal::text(other)];
    Scalar { comparable: Comparable::Text(comparable.to_owned()), json: json!(answered), forms }
}

/// The number, its output form, and another input form.
const FLOATS: [(f64, &str, &str); 10] = [
    (f64::MIN, "-1.7976931348623157e308", "-1.7976931348623157e308"),
    (-1.5, "-1.5", "-15e-1"),
    (0.0, "0.0", "0"),
    (0.0, "0.0", "-0.0"),
    (5e-324, "5e-324", "5e-324"),
    (0.1, "0.1", "1e-1"),
    (1.0, "1.0", "1"),
    (2.5, "2.5", "25e-1"),
    (1e300, "1e300", "1e300"),
    (f64::MAX, "1.7976931348623157e308", "1.7976931348623157e308"),
];

const DECIMALS: [&str; 12] = [
    "0",
    "0.00",
    "-0.01",
    "0.01",
    "1",
    "1.0",
    "1.10",
    "-1.5",
    "256",
    "0.0000000000000000000000000001",
    "99999999999999999999999999.99",
    "-7922816251426433759354395033",
];

/// The sort key, the output form, and another input form of the same instant.
const DATE_TIMES: [(&str, &str, &str); 7] = [
    ("0001-01-01T00:00:00.000000", "0001-01-01T00:00:00Z", "0001-01-01T01:00:00+01:00"),
    ("1969-12-31T23:59:59.999999", "1969-12-31T23:59:59.999999Z", "1970-01-01T00:59:59.999999+01:00"),
    ("1970-01-01T00:00:00.000000", "1970-01-01T00:00:00Z", "1969-12-31T19:30:00-04:30"),
    ("2024-02-29T12:00:00.500000", "2024-02-29T12:00:00.500000Z", "2024-02-29T12:00:00.5Z"),
    ("2024-02-29T12:00:00.500001", "2024-02-29T12:00:00.500001Z", "2024-02-29T13:30:00.500001+01:30"),
    ("2026-07-01T00:00:00.000000", "2026-07-01T00:00:00Z", "2026-06-30T22:00:00-02:00"),
    ("9999-12-31T23:59:59.999999", "9999-12-31T23:59:59.999999Z", "9999-12-31T23:59:59.999999Z"),
];

/// Microseconds, the output form, and the input forms.
const DURATIONS: [(i64, &str, &[&str]); 7] = [
    (-500_000, "-PT0.5S", &["-PT0.5S", "-PT0.500S"]),
    (0, "PT0S", &["PT0S", "P0D", "-PT0S"]),
    (1, "PT0.000001S", &["PT0.000001S"]),
    (1_000_000, "PT1S", &["PT1S"]),
    (5_400_000_000, "PT1H30M", &["PT1H30M", "PT90M", "PT5400S"]),
    (86_400_000_000, "P1D", &["P1D", "PT24H"]),
    (694_861_000_000, "P8DT1H1M1S", &["P8DT1H1M1S", "P1W1DT1H1M1S"]),
];

const UUIDS: [&str; 5] = [
    "00000000-0000-0000-0000-000000000000",
    "0190163d-8694-739b-aea5-966c26f8ad91",
    "0190163d-8694-739b-aea5-966c26f8ad92",
    "7fffffff-ffff-ffff-ffff-ffffffffffff",
    "ffffffff-ffff-ffff-ffff-ffffffffffff",
];

const BYTES: [(&[u8], &str); 7] = [
    (&[], ""),
    (&[0], "AA=="),
    (&[0, 0], "AAA="),
    (&[0, 255], "AP8="),
    (&[1], "AQ=="),
    (&[104, 105], "aGk="),
    (&[255], "/w=="),
];

/// A JSON document. Integers and short strings: how numbers compare across their kinds is tested elsewhere.
fn document(rng: &mut Rng, depth: usize) -> Scalar {
    scalar::json(&random_json(rng, depth))
}

fn random_json(rng: &mut Rng, depth: usize) -> Json {
    match rng.below(if depth == 0 { 4 } else { 7 }) {
        0 => json!(rng.percent(50)),
        1 => json!(*rng.pick(&[-1, 0, 1, 2])),
        2 | 3 => json!(*rng.pick(&["", "a", "b"])),
        4 => Json::Array((0..rng.below(3)).map(|_| random_json(rng, depth - 1)).collect()),
        _ => {
            let names = rng.some(&["a", "b", "c"], 3);
            let member = |name: &&str| {
                let null = rng.percent(15);
                let value = if null { Json::Null } else { random_json(rng, depth - 1) };
                ((*name).to_owned(), value)
            };
            Json::Object(names.iter().map(member).collect())
        }
    }
}
