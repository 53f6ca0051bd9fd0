//! Converts a cell's text to a value of its field's type, accepting the notations of databases and spreadsheets.

use super::number::{DecimalSeparator, number, proven_separator, whole};
use super::options::{InputError, ReadOptions};
use super::{datetime, tagged};
use serde_json::{Number, Value};
use vivarium_catalog::catalog::natural_key;
use vivarium_catalog::catalog::{Catalog, Field, FieldKind, Scalar};
use vivarium_catalog::scalar::Representation;
use vivarium_catalog::{GlobalId, catalog::Collection};

/// How a cell's text is parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CellType {
    /// Verbatim text. For a required field, a quoted empty cell is the empty string.
    Text { required: bool },
    /// Base64: trimmed. A quoted empty cell is zero bytes where it would be the empty string in a text.
    Bytes { required: bool },
    /// Trimmed text: ids, addresses, codes.
    Trimmed,
    /// Another record's key: trimmed, unless it is quoted.
    Key,
    /// A whole number.
    Integer,
    /// Any number.
    Number,
    /// An exact decimal, sent as a string.
    Decimal,
    /// A large integer, sent as a string.
    BigInt,
    /// true or false.
    Boolean,
    /// A day.
    Date,
    /// An instant.
    Instant,
    /// One of these enum values.
    Enum(Vec<String>),
    /// JSON, passed through unchanged.
    Json,
    /// JSON that names other records.
    Keys,
    /// An embedded value: its members.
    Members(Vec<(String, CellType)>),
    /// A list of this element type.
    List(Box<CellType>),
    /// A record, by its id or its key.
    Record(Box<CellType>),
    /// The record's own id, which this server or another one made.
    OwnId,
}

/// The deepest embedded value whose members are converted.
const DEPTH_MAX: usize = 8;

/// Common markers for a missing value. They are not applied to text, where they may be data.
pub const MISSING: [&str; 9] = ["NULL", "\\N", "NA", "N/A", "#N/A", "NaN", "None", "NaT", "nil"];

impl CellType {
    /// What the cells of a field hold.
    pub fn of(catalog: &Catalog, field: &Field) -> CellType {
        CellType::within(catalog, field, 0)
    }

    fn within(catalog: &Catalog, field: &Field, depth: usize) -> CellType {
        let one = match &field.kind {
            FieldKind::Scalar(scalar) => CellType::of_scalar(*scalar, field.required && field.default.is_none()),
            FieldKind::Enum(id) => {
                let values = catalog.enum_type(*id).map(|declared| declared.values.as_slice()).unwrap_or_default();
                CellType::Enum(values.iter().map(|value| value.name.clone()).collect())
            }
            FieldKind::Embedded(_) if depth == DEPTH_MAX => CellType::Json,
            FieldKind::Embedded(id) => {
                let members = catalog.embedded(*id).map(|embedded| embedded.fields.as_slice()).unwrap_or_default();
                let member = |member: &Field| (member.name.clone(), CellType::within(catalog, member, depth + 1));
                CellType::Members(members.iter().map(member).collect())
            }
            FieldKind::OneToMany { target, .. } | FieldKind::ManyToMany { target, .. } => {
                let one = catalog
                    .collection(*target)
                    .map_or(CellType::Trimmed, |target| CellType::of_record(catalog, target));
                return CellType::List(Box::new(one));
            }
            FieldKind::ToOne { target, .. } | FieldKind::OneToOne { target, .. } => {
                catalog.collection(*target).map_or(CellType::Trimmed, |target| CellType::of_record(catalog, target))
            }
        };
        if field.list.is_some() { CellType::List(Box::new(one)) } else { one }
    }

    fn of_record(catalog: &Catalog, target: &Collection) -> CellType {
        let key = natural_key(catalog, target).map(|field| CellType::of(catalog, field));
        CellType::Record(Box::new(key.filter(|key| !matches!(key, CellType::Text { .. })).unwrap_or(CellType::Trimmed)))
    }

    fn of_scalar(scalar: Scalar, required: bool) -> CellType {
        match scalar.representation() {
            Representation::String if scalar == Scalar::String => CellType::Text { required },
            Representation::String | Representation::Duration | Representation::Uuid => CellType::Trimmed,
            Representation::Bytes => CellType::Bytes { required },
            Representation::Int32 => CellType::Integer,
            Representation::Int64 => CellType::BigInt,
            Representation::Float => CellType::Number,
            Representation::Decimal => CellType::Decimal,
            Representation::Boolean => CellType::Boolean,
            Representation::Date => CellType::Date,
            Representation::DateTime => CellType::Instant,
            Representation::Json => CellType::Json,
        }
    }

    /// The value of a cell that is not empty.
    ///
    /// # Errors
    /// When the text is invalid or ambiguous.
    pub fn read(&self, text: &str, options: &ReadOptions, separator: DecimalSeparator) -> Result<Value, InputError> {
        if let CellType::Text { .. } = self {
            return Ok(Value::String(text.to_owned()));
        }
        let text = text.trim();
        let is_missing = || MISSING.iter().any(|word| word.eq_ignore_ascii_case(text));
        if !matches!(
            self,
            CellType::Trimmed | CellType::Bytes { .. } | CellType::Key | CellType::Enum(_) | CellType::Record(_)
        ) && is_missing()
        {
            return Ok(Value::Null);
        }
        Ok(match self {
            CellType::Text { .. } | CellType::Bytes { .. } | CellType::Trimmed | CellType::Key => {
                Value::String(text.to_owned())
            }
            CellType::Integer | CellType::Number => {
                let digits = number(text, options, separator);
                let is_whole = |digits: &str| digits.parse::<f64>().is_ok_and(|number| number.fract() == 0.0);
                let digits = digits.map_err(|input_error| match (self, input_error.option) {
                    (CellType::Integer, None) => InputError::invalid(format!("\"{text}\" is not a whole number.")),
                    _ => input_error,
                })?;
                if *self == CellType::Integer && !is_whole(&digits) {
                    return Err(InputError::invalid(format!("\"{text}\" is not a whole number.")));
                }
                let number: Result<Number, _> = serde_json::from_str(&digits);
                Value::Number(number.map_err(|_| InputError::invalid(format!("\"{text}\" is not a number.")))?)
            }
            CellType::Decimal => Value::String(number(text, options, separator)?),
            CellType::BigInt => {
                let digits = whole(&number(text, options, separator)?);
                Value::String(digits.ok_or_else(|| InputError::invalid(format!("\"{text}\" is not a whole number.")))?)
            }
            CellType::Boolean => {
                let boolean = boolean(text);
                boolean.ok_or_else(|| InputError::invalid(format!("\"{text}\" is neither true nor false.")))?.into()
            }
            CellType::Date => datetime::date(text, options)?.into(),
            // Already in the server's format.
            CellType::Instant if text.ends_with('Z') && text.as_bytes().get(10) == Some(&b'T') && text.len() <= 27 => {
                text.into()
            }
            CellType::Instant => datetime::instant(text, options)?.into(),
            CellType::Enum(names) => {
                let found = names.iter().find(|name| normalize_name(name) == normalize_name(text));
                found.map_or(text, String::as_str).into()
            }
            CellType::Json | CellType::Keys | CellType::Members(_) => {
                let value = serde_json::from_str(text);
                let value = value.map_err(|_| {
                    InputError::invalid("The cell must hold JSON: a list as [\"a\", \"b\"], a string in quotes.")
                })?;
                self.read_json(value, options)?
            }
            CellType::List(one) => list(one, text, options, separator)?,
            CellType::OwnId if GlobalId::parse(text).is_some() => text.into(),
            CellType::OwnId => {
                let reason = format!(
                    "\"{text}\" is not a record id: the server generates ids. Skip the column with --columns \"id=\", or keep \
                     it in a field of your own, as in --columns \"id=number\"."
                );
                return Err(InputError::ambiguous("columns", reason));
            }
            CellType::Record(_) if GlobalId::parse(text).is_some() => text.into(),
            CellType::Record(key) => key.read(text, options, separator)?,
        })
    }

    /// The value of a member in JSON. Other programs write dates, and sometimes numbers, as text, and some wrap values in tags.
    ///
    /// # Errors
    /// As [`CellType::read`].
    pub fn read_json(&self, value: Value, options: &ReadOptions) -> Result<Value, InputError> {
        if *self == CellType::Json {
            return Ok(value);
        }
        Ok(match (self, tagged::untagged(value)) {
            (CellType::List(one), Value::Array(items)) => {
                let items = items.into_iter().map(|item| one.read_json(item, options));
                Value::Array(items.collect::<Result<_, _>>()?)
            }
            (CellType::Members(kinds), Value::Object(members)) => {
                let member = |(name, value): (String, Value)| {
                    let kind = kinds.iter().find(|(known, _)| *known == name).map_or(&CellType::Keys, |(_, kind)| kind);
                    Ok((name, kind.read_json(value, options)?))
                };
                Value::Object(members.into_iter().map(member).collect::<Result<_, InputError>>()?)
            }
            (
                CellType::Date
                | CellType::Instant
                | CellType::Integer
                | CellType::Number
                | CellType::Decimal
                | CellType::BigInt
                | CellType::Boolean
                | CellType::Enum(_)
                | CellType::OwnId,
                Value::String(text),
            ) if !text.is_empty() => self.read(&text, options, DecimalSeparator::LikelyPoint)?,
            (_, value) => tagged::plain(value),
        })
    }

    /// Whether its values are numbers.
    pub fn is_number(&self) -> bool {
        matches!(self, CellType::Integer | CellType::Number | CellType::Decimal | CellType::BigInt)
    }

    /// The decimal separator that a cell proves: a point for `0.5` and `1,234.50`, a comma for `12,50` and `1.234,50`,
    /// none for `1.234`.
    pub fn decimal_separator(&self, text: &str) -> Option<DecimalSeparator> {
        proven_separator(text).filter(|_| self.is_number())
    }
}

/// Spellings of true and false in databases and localized spreadsheets.
const BOOLEANS: [(&str, &str); 20] = [
    ("true", "false"),
    ("t", "f"),
    ("yes", "no"),
    ("y", "n"),
    ("on", "off"),
    ("1", "0"),
    ("1.0", "0.0"),
    ("wahr", "falsch"),
    ("ja", "nein"),
    ("vrai", "faux"),
    ("oui", "non"),
    ("verdadero", "falso"),
    ("vero", "falso"),
    ("verdadeiro", "falso"),
    ("waar", "onwaar"),
    ("prawda", "fałsz"),
    ("pravda", "nepravda"),
    ("sant", "falskt"),
    ("sand", "falsk"),
    ("истина", "ложь"),
];

fn boolean(text: &str) -> Option<bool> {
    let text = text.to_lowercase();
    BOOLEANS.iter().find_map(|(yes, no)| if text == *yes { Some(true) } else { (text == *no).then_some(false) })
}

/// A list: as JSON, as PostgreSQL writes an array, or a single element.
fn list(one: &CellType, text: &str, options: &ReadOptions, separator: DecimalSeparator) -> Result<Value, InputError> {
    if text.starts_with('[') {
        return serde_json::from_str(text).map_err(|_| InputError::invalid(LIST));
    }
    let Some(inner) = text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) else {
        if text.contains([';', '|', ',']) {
            return Err(InputError::invalid(LIST));
        }
        return Ok(Value::Array(vec![one.read(text, options, separator)?]));
    };
    let mut items = Vec::new();
    let (mut item, mut is_quoted, mut within) = (String::new(), false, false);
    let mut letters = inner.chars();
    let mut finish = |item: &mut String, is_quoted: &mut bool| {
        let text = std::mem::take(item);
        let value = match (std::mem::take(is_quoted), text.as_str()) {
            (false, "NULL") => Value::Null,
            _ => one.read(&text, options, separator)?,
        };
        items.push(value);
        Ok::<(), InputError>(())
    };
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => item.extend(letters.next()),
            '"' => (within, is_quoted) = (!within, true),
            ',' if !within => finish(&mut item, &mut is_quoted)?,
            letter => item.push(letter),
        }
    }
    if !inner.is_empty() {
        finish(&mut item, &mut is_quoted)?;
    }
    Ok(Value::Array(items))
}

const LIST: &str = "Write a list as JSON, [\"red\",\"blue\"], or as {red,blue}.";

/// A name's letters and digits in lowercase, so that `Sample Number` matches `sampleNumber`.
pub fn normalize_name(name: &str) -> String {
    name.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(kind: &CellType, text: &str) -> String {
        match kind.read(text, &ReadOptions::default(), DecimalSeparator::Unknown) {
            Ok(value) => value.to_string(),
            Err(input_error) => input_error.option.unwrap_or("wrong").to_owned(),
        }
    }

    #[test]
    fn numbers_keep_their_digits_or_are_asked_about() {
        let all =
            |kind: CellType, texts: &[&str]| texts.iter().map(|text| read(&kind, text)).collect::<Vec<_>>().join(" ");
        assert_eq!(
            all(CellType::Integer, &["007", "+5", " 5.0", "1e3", "1.5", "x", "NA", "5e", "-"]),
            "7 5 5.0 1e+3 wrong wrong null wrong wrong"
        );
        assert_eq!(
            all(CellType::Number, &[".5", "1.", "-0.25", "NaN", "1,5", "1.234", "0.123"]),
            "0.5 1 -0.25 null 1.5 decimal 0.123"
        );
        assert_eq!(
            all(
                CellType::Decimal,
                &[
                    "12345678901234567.890",
                    "1,234.50",
                    "1.234,50",
                    "12,50",
                    "1.234.567",
                    "12,34,567.89",
                    "1\u{2019}234.50"
                ]
            ),
            r#""12345678901234567.890" "1234.50" "1234.50" "12.50" "1234567" "1234567.89" "1234.50""#
        );
        assert_eq!(
            all(
                CellType::BigInt,
                &["9007199254740993.0", "1e3", "1.25e2", "-12e-1", "0.50", "-120e-1", "0e9", "1e99", "\u{2212}5"]
            ),
            r#""9007199254740993" "1000" "125" wrong wrong "-12" "0" wrong "-5""#
        );
        assert_eq!(all(CellType::Integer, &["1 234 567", "1'234", "12 34"]), "1234567 1234 wrong");
        let with = |decimal, text| {
            number(text, &ReadOptions { decimal: Some(decimal), ..ReadOptions::default() }, DecimalSeparator::Unknown)
                .unwrap_or_default()
        };
        assert_eq!(
            [with('.', "1,234.50"), with(',', "1.234,50"), with(',', "12,50"), with('.', "1.234"), with(',', "1.234")],
            ["1234.50", "1234.50", "12.50", "1.234", "1234"]
        );
        assert_eq!([with('.', "12,34"), with(',', "1,2,3"), with('.', "1234,567")], ["", "", ""]);
        // The separator that other numbers prove decides; a contradiction is reported as ambiguous.
        let beside = |separator, text| {
            number(text, &ReadOptions::default(), separator)
                .unwrap_or_else(|input_error| input_error.option.unwrap().to_owned())
        };
        assert_eq!(
            ["1.234", "1,234", "12,50"].map(|text| beside(DecimalSeparator::Point, text)),
            ["1.234", "1234", "decimal"]
        );
        assert_eq!(
            ["1.234", "1,234", "12.50"].map(|text| beside(DecimalSeparator::Comma, text)),
            ["1234", "1.234", "decimal"]
        );
        assert_eq!(
            ["1.234", "1,234", "12,50"].map(|text| beside(DecimalSeparator::LikelyPoint, text)),
            ["1.234", "decimal", "decimal"]
        );
        let shown = ["0.5", "1,234.50", "-$1,234.50", "12,50", "1.234,50 €", "1.234", "7", "x"]
            .map(|text| CellType::Decimal.decimal_separator(text));
        let (point, comma) = (Some(DecimalSeparator::Point), Some(DecimalSeparator::Comma));
        assert_eq!(shown, [point, point, point, comma, comma, None, None, None]);
    }

    #[test]
    fn other_values_are_read_as_programs_write_them() {
        let truths: Vec<String> = ["t", "No", "1.0", "0", "x", "WAHR", "FALSCH", "VRAI", "Faux"]
            .iter()
            .map(|text| read(&CellType::Boolean, text))
            .collect();
        assert_eq!(truths, ["true", "false", "true", "false", "wrong", "true", "false", "true", "false"]);
        let names = CellType::Enum(vec!["IN_PROGRESS".into(), "DONE".into()]);
        assert_eq!(
            [read(&names, "in progress"), read(&names, "Done "), read(&names, "x")],
            ["\"IN_PROGRESS\"", "\"DONE\"", "\"x\""]
        );
        let list = CellType::List(Box::new(CellType::Text { required: true }));
        assert_eq!(read(&list, "[\"a\"]"), "[\"a\"]");
        assert_eq!(read(&list, "{red,\"a,\\\"b\",NULL,\"\"}"), "[\"red\",\"a,\\\"b\",null,\"\"]");
        assert_eq!([read(&list, "{}"), read(&list, "red"), read(&list, "red;blue")], ["[]", "[\"red\"]", "wrong"]);
        assert_eq!(read(&CellType::Text { required: true }, " NA"), "\" NA\"");
    }

    proptest! {
        #[test]
        fn any_text_is_read_or_refused(text in "[0-9.,eE+ {}\"\\\\-]{0,16}|\\PC{0,12}") {
            for kind in [CellType::Integer, CellType::Number, CellType::Decimal, CellType::Boolean, CellType::Json, CellType::List(Box::new(CellType::Number))] {
                for separator in [DecimalSeparator::Point, DecimalSeparator::Comma, DecimalSeparator::LikelyPoint, DecimalSeparator::Unknown] {
                    let _ = kind.read(&text, &ReadOptions::default(), separator);
                }
            }
        }

        #[test]
        fn a_number_is_read_as_it_is_written(value: f64) {
            prop_assume!(value.is_finite());
            let read = number(&value.to_string(), &ReadOptions::default(), DecimalSeparator::Point).unwrap();
            prop_assert_eq!(read.parse::<f64>().unwrap(), value);
        }
    }
}
