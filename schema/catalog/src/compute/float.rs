//! The conversions of a Float, with the results of PostgreSQL's casts.

use vivarium_storage::value::Decimal;

/// PostgreSQL prints a number with an exponent unless that is in this range.
const PLAIN_EXPONENTS: std::ops::Range<i32> = -4..15;
/// 2^53. From here on doubles are at least two apart.
const WHOLE_MIN: f64 = 9_007_199_254_740_992.0;

/// The nearest float of 32 bits.
pub(super) fn real(number: f64) -> Result<f64, String> {
    #[allow(clippy::cast_possible_truncation, reason = "rounding is its purpose")]
    let real = number as f32;
    if real.is_finite() && (real != 0.0 || number == 0.0) {
        return Ok(real.into());
    }
    Err(format!("{number:e} does not fit a float of 32 bits"))
}

/// Rounds to at least one significant digit, and drops the zeros at the end of the fraction.
pub(super) fn decimal(number: f64, digits: usize) -> Result<Decimal, String> {
    let (mantissa, exponent) = split(&format!("{number:.*e}", digits - 1));
    let mantissa = mantissa.trim_end_matches('0').trim_end_matches('.');
    let scale = scale(mantissa, exponent).max(0).unsigned_abs();
    let fitted = integer(mantissa, exponent).and_then(|whole| Decimal::try_from_i128_with_scale(whole, scale).ok());
    fitted.ok_or_else(|| "a Decimal has more than 28 digits".to_owned())
}

/// The shortest text that is nearer to the number than to any other. Of two that are equally near, the even one.
pub(super) fn text(number: f64) -> String {
    let shortest = format!("{number:e}");
    let places = fraction_digits(&split(&shortest).0);
    let nearest = |places: usize| format!("{number:.places$e}");
    let mut candidates = [nearest(places), shortest].into_iter().chain((places + 1..).map(nearest));
    let is_exact = |text: &String| text.parse() == Ok(number) && !is_halfway(text, number);
    let (mantissa, exponent) = split(&candidates.find(is_exact).expect("17 digits identify a double"));
    if !PLAIN_EXPONENTS.contains(&exponent) {
        return format!("{mantissa}e{exponent:+03}");
    }
    let whole = mantissa.replace('.', "").parse().expect("a mantissa has at most 17 digits");
    match u32::try_from(scale(&mantissa, exponent)) {
        Ok(scale) => Decimal::new(whole, scale).to_string(),
        Err(_) => number.to_string(),
    }
}

/// Whether a text lies midway between the number and its neighbour, as 1e23 does. Only large integers can.
#[allow(clippy::cast_possible_truncation, reason = "such a double is an integer")]
fn is_halfway(scientific: &str, number: f64) -> bool {
    let (mantissa, exponent) = split(scientific);
    let Some(written) =
        integer(&mantissa, exponent).filter(|_| number.abs() >= WHOLE_MIN && scale(&mantissa, exponent) <= 0)
    else {
        return false;
    };
    let distance = |to: f64| (to as i128).abs_diff(written);
    [number.next_down(), number.next_up()].into_iter().any(|neighbour| distance(neighbour) == distance(number))
}

/// The digits of a mantissa, followed by the zeros that its exponent puts before the point.
fn integer(mantissa: &str, exponent: i32) -> Option<i128> {
    // Nothing is left of a zero with one digit.
    let digits: i128 = mantissa.replace('.', "").parse().unwrap_or(0);
    digits.checked_mul(10_i128.checked_pow(scale(mantissa, exponent).min(0).unsigned_abs())?)
}

/// How many digits of a mantissa come after the number's point.
fn scale(mantissa: &str, exponent: i32) -> i32 {
    i32::try_from(fraction_digits(mantissa)).expect("a mantissa is short") - exponent
}

fn fraction_digits(mantissa: &str) -> usize {
    mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len())
}

fn split(scientific: &str) -> (String, i32) {
    let (mantissa, exponent) = scientific.split_once('e').expect("a Float is finite");
    (mantissa.to_owned(), exponent.parse().expect("an exponent is an integer"))
}
