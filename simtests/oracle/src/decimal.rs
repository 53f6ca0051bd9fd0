//! Schoolbook arithmetic on strings of decimal digits, independent of the library that the database uses.

use std::cmp::Ordering;

/// The greatest mantissa of a Decimal.
const MANTISSA_MAX: &str = "79228162514264337593543950335";

/// Digits after the point that a Decimal can have.
const SCALE_MAX: usize = 28;

/// Digits that a sum can have beyond those of its longest term.
const CARRY_DIGITS: usize = 20;

/// Compares numbers of up to 40 digits on each side of the point.
pub fn compare(one: &str, other: &str) -> Ordering {
    let parts = |text: &str| {
        let (sign, whole, fraction) = split(text);
        let digits = format!("{whole:0>40}{fraction:0<40}");
        (sign == "-" && digits.contains(|digit| digit != '0'), digits)
    };
    match (parts(one), parts(other)) {
        ((false, one), (false, other)) => one.cmp(&other),
        ((true, one), (true, other)) => other.cmp(&one),
        ((true, _), (false, _)) => Ordering::Less,
        ((false, _), (true, _)) => Ordering::Greater,
    }
}

/// The exact sum of numbers, each taken a given number of times.
pub fn sum(terms: &[(String, i64)]) -> String {
    let point = CARRY_DIGITS + terms.iter().map(|(term, _)| split(term).1.len()).max().unwrap_or(0);
    let places = terms.iter().map(|(term, _)| split(term).2.len()).max().unwrap_or(0);
    let mut columns = vec![0; point + places];
    for (term, times) in terms {
        let (sign, whole, fraction) = split(term);
        let factor = if sign == "-" { -times } else { *times };
        for (column, digit) in columns[point - whole.len()..].iter_mut().zip(whole.bytes().chain(fraction.bytes())) {
            *column += factor * i64::from(digit - b'0');
        }
    }
    let (sign, digits) = match propagate_carries(columns.clone()) {
        Some(digits) => ("", digits),
        None => ("-", propagate_carries(columns.iter().map(|column| -column).collect()).expect("it was negated")),
    };
    format!("{sign}{}", shortest(&digits[..point], &digits[point..]))
}

/// Long division to ten places or the dividend's scale, whichever is more and as far as fits. Ties round to even.
pub fn divide(digits: &str, count: u64) -> String {
    let (sign, whole, fraction) = split(digits);
    let places_max = fraction.trim_end_matches('0').len().max(10);
    let mut quotient = String::new();
    let mut rest = 0;
    let step = |digit: u8, rest: &mut u64| -> char {
        let dividend = *rest * 10 + u64::from(digit);
        *rest = dividend % count;
        char::from(b'0' + u8::try_from(dividend / count).expect("the remainder is below the divisor"))
    };
    for digit in whole.bytes() {
        quotient.push(step(digit - b'0', &mut rest));
    }
    let mut following = fraction.bytes().map(|digit| digit - b'0').collect::<Vec<u8>>().into_iter();
    let mut places = 0;
    let next = loop {
        let digit = following.next();
        let next = step(digit.unwrap_or(0), &mut rest);
        let longer = format!("{quotient}{next}");
        if places == places_max || !fits(&longer) {
            break next;
        }
        quotient = longer;
        places += 1;
    };
    let more = rest != 0 || following.any(|digit| digit != 0);
    let odd = quotient.ends_with(['1', '3', '5', '7', '9']);
    if next > '5' || (next == '5' && (more || odd)) {
        quotient = incremented(&quotient);
    }
    let point = quotient.len() - places;
    let text = shortest(&quotient[..point], &quotient[point..]);
    if text == "0" { text } else { format!("{sign}{text}") }
}

/// A Decimal in a response: padded to `scale`, or else without trailing zeros. `None` if it is out of range.
pub fn format(digits: &str, scale: Option<usize>) -> Option<String> {
    let (sign, whole, fraction) = split(digits);
    let short = shortest(whole, fraction);
    let sign = if short == "0" { "" } else { sign };
    let (_, whole, fraction) = split(&short);
    (fits(&short.replace('.', "")) && fraction.len() <= SCALE_MAX).then(|| match scale {
        Some(scale) => format!("{sign}{whole}.{fraction:0<scale$}"),
        None => format!("{sign}{short}"),
    })
}

/// The sign, and the digits before and after the point.
fn split(number: &str) -> (&str, &str, &str) {
    let (sign, digits) = number.strip_prefix('-').map_or(("", number), |digits| ("-", digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    (sign, whole, fraction)
}

fn fits(mantissa: &str) -> bool {
    let digits = mantissa.trim_start_matches('0');
    (digits.len(), digits) <= (MANTISSA_MAX.len(), MANTISSA_MAX)
}

/// Turns column sums into digits; `None` if the number is negative.
fn propagate_carries(mut columns: Vec<i64>) -> Option<String> {
    let mut carry = 0;
    for column in columns.iter_mut().rev() {
        let sum = *column + carry;
        (*column, carry) = (sum.rem_euclid(10), sum.div_euclid(10));
    }
    (carry == 0).then(|| columns.iter().map(|digit| char::from(b'0' + *digit as u8)).collect())
}

fn shortest(whole: &str, fraction: &str) -> String {
    let whole = whole.trim_start_matches('0');
    let fraction = fraction.trim_end_matches('0');
    let whole = if whole.is_empty() { "0" } else { whole };
    if fraction.is_empty() { whole.to_owned() } else { format!("{whole}.{fraction}") }
}

fn incremented(digits: &str) -> String {
    let kept = digits.trim_end_matches('9');
    let zeros = "0".repeat(digits.len() - kept.len());
    match kept.char_indices().next_back() {
        None => format!("1{zeros}"),
        Some((at, last)) => format!("{}{}{zeros}", &kept[..at], char::from(last as u8 + 1)),
    }
}
