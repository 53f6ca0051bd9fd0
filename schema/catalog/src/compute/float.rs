//! The conversions of a Float, with the results of PostgreSQL's casts.

use vivarium_storage::value::Decimal;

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
