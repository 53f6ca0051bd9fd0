//! Parses localized numbers and amounts without losing digits.

use super::options::InputError;
use std::borrow::Cow;
use vivarium_catalog::scalar;

/// The decimal separators that make a text a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fit {
    /// Only a point: `0.5`, `1,234.50`.
    Point,
    /// Only a comma: `12,50`, `1.234,50`.
    Comma,
    /// Each gives another number: `1.234`.
    Both,
    /// It does not matter: the text has neither, or is no number.
    Neither,
}

/// Currency symbols and codes that programs write beside an amount. None is also a unit of measure.
const CURRENCIES: [&str; 30] = [
    "$", "€", "£", "¥", "₹", "₽", "₩", "₺", "₴", "₪", "₫", "฿", "zł", "kr", "Kč", "USD", "EUR", "GBP", "CHF", "JPY",
    "CNY", "INR", "AUD", "CAD", "SEK", "NOK", "DKK", "PLN", "CZK", "BRL",
];

/// The currency of an amount and the number without it, as in `-$1,234.50` and `12 €`.
pub fn currency(text: &str) -> (Option<&'static str>, Cow<'_, str>) {
    if text.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b',' | b'-')) {
        return (None, text.into());
    }
    let (sign, amount) = match text.strip_prefix(['-', '\u{2212}']) {
        Some(rest) => ("-", rest.trim_start()),
        None => ("", text),
    };
    let bare = |currency: &&'static str| {
        let rest = amount.strip_prefix(*currency).or_else(|| amount.strip_suffix(*currency))?.trim();
        (!rest.is_empty()).then_some((*currency, rest))
    };
    match CURRENCIES.iter().find_map(bare) {
        Some((currency, amount)) if sign.is_empty() => (Some(currency), amount.into()),
        Some((currency, amount)) if !amount.starts_with('-') => (Some(currency), format!("-{amount}").into()),
        _ => (None, text.into()),
    }
}

/// Splits off the sign and removes unambiguous group separators such as spaces and apostrophes.
fn digits(text: &str) -> (&'static str, Cow<'_, str>) {
    let (sign, digits) = match text.strip_prefix(['-', '\u{2212}']) {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let apart = |letter: char| matches!(letter, ' ' | '\'' | '\u{2019}' | '\u{a0}' | '\u{2009}' | '\u{202f}');
    let mut groups = digits.split(apart);
    let is_alone = groups.next() == Some(digits);
    let is_grouped = groups.all(|group| group.split(['.', ',']).next().is_some_and(|group| group.len() == 3));
    (sign, if is_alone || !is_grouped { digits.into() } else { digits.replace(apart, "").into() })
}

/// Normalizes digits to a decimal point, given the decimal separator `mark`. `None` if the grouping does not fit.
fn normalize(digits: &str, mark: char) -> Option<Cow<'_, str>> {
    let other = if mark == '.' { ',' } else { '.' };
    if !digits.bytes().all(|byte| byte.is_ascii_digit() || matches!(byte, b'.' | b',' | b'e' | b'E' | b'+' | b'-')) {
        return None;
    }
    if !digits.contains([mark, other]) {
        return Some(digits.into());
    }
    let (whole, fraction) = digits.split_once(mark).map_or((digits, None), |(whole, rest)| (whole, Some(rest)));
    if fraction.is_some_and(|fraction| fraction.contains([mark, other])) {
        return None;
    }
    let groups: Vec<&str> = whole.split(other).collect();
    if let [first, between @ .., last] = &groups[..] {
        let are = |digits: usize| between.iter().all(|group| group.len() == digits);
        // In India, thousands are followed by hundreds of thousands: 12,34,567.
        let is_grouped = are(3) && first.len() <= 3 || are(2) && first.len() <= 2 && other == ',';
        let is_number = groups.iter().all(|group| group.bytes().all(|byte| byte.is_ascii_digit()));
        if !is_grouped || !is_number || last.len() != 3 || first.is_empty() || first.starts_with('0') {
            return None;
        }
    }
    let whole = whole.replace(other, "");
    Some(fraction.map_or_else(|| whole.clone(), |fraction| format!("{whole}.{fraction}")).into())
}

/// Normalizes a number with the decimal separator `mark` to JSON syntax without losing digits.
pub fn number(text: &str, mark: char) -> Result<String, InputError> {
    let wrong = || InputError::invalid(format!("\"{text}\" is not a number."));
    let (sign, digits) = digits(text);
    let plain = normalize(&digits, mark).ok_or_else(wrong)?;
    let (mantissa, exponent) = plain.find(['e', 'E']).map_or((&*plain, ""), |at| plain.split_at(at));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let is_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let power = exponent.get(1..).unwrap_or_default().trim_start_matches(['+', '-']);
    if !is_digits(whole)
        || !is_digits(fraction)
        || !is_digits(power)
        || whole.len() + fraction.len() == 0
        || exponent.len() == 1
    {
        return Err(wrong());
    }
    let whole = match whole.trim_start_matches('0') {
        "" => "0",
        whole => whole,
    };
    let point = if fraction.is_empty() { "" } else { "." };
    Ok(format!("{sign}{whole}{point}{fraction}{exponent}"))
}

/// A result of [`number`] without the zeros at the end of its fraction, if a `Decimal` has no room for them. PostgreSQL
/// pads each value of Prisma's `numeric(65,30)` to 30 places.
pub fn without_excess_zeros(number: String) -> String {
    let has_plain_fraction = number.contains('.') && !number.contains(['e', 'E']);
    if !has_plain_fraction || scalar::exact(&number).is_some() {
        return number;
    }
    number.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Expands a result of [`number`] if it is an integer: `1e3` is 1000, `5.0` is 5.
pub fn whole(number: &str) -> Option<String> {
    /// More than any field can hold.
    const DIGITS_MAX: i32 = 40;
    let (sign, number) = number.strip_prefix('-').map_or(("", number), |rest| ("-", rest));
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let fraction = fraction.trim_end_matches('0');
    if whole == "0" && fraction.is_empty() {
        return Some("0".to_owned());
    }
    let exponent: i32 = exponent.parse().ok().filter(|exponent| (-DIGITS_MAX..=DIGITS_MAX).contains(exponent))?;
    let digits = format!("{whole}{fraction}");
    let end = i32::try_from(whole.len()).ok()? + exponent;
    let end = usize::try_from(end).ok().filter(|end| *end > 0)?;
    let digits = match digits.get(end..) {
        Some(rest) if rest.bytes().any(|byte| byte != b'0') => return None,
        Some(_) => digits[..end].to_owned(),
        None => format!("{digits:0<end$}"),
    };
    let digits = digits.trim_start_matches('0');
    Some(format!("{sign}{}", if digits.is_empty() { "0" } else { digits }))
}

/// The digits of a number in JSON's syntax, without the zeros at both ends.
pub fn significant(number: &str) -> String {
    let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
    mantissa.replace(['-', '.'], "").trim_matches('0').to_owned()
}

/// The decimal separators that make a cell a number or an amount.
pub fn fit(text: &str) -> Fit {
    let (_, text) = currency(text.trim());
    match (number(&text, '.'), number(&text, ',')) {
        (Ok(_), Err(_)) => Fit::Point,
        (Err(_), Ok(_)) => Fit::Comma,
        (Ok(point), Ok(comma)) if point != comma => Fit::Both,
        _ => Fit::Neither,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_amount_is_a_number_in_one_currency() {
        let found = ["$1,234.50", "-$5", "12\u{a0}€", "CHF 1’234.50", "5", "€", "$5 €", "5 GB"].map(|text| {
            let (currency, amount) = currency(text);
            format!("{} {amount}", currency.unwrap_or("-"))
        });
        assert_eq!(found, ["$ 1,234.50", "$ -5", "€ 12", "CHF 1’234.50", "- 5", "- €", "$ 5 €", "- 5 GB"]);
    }
}
