//! The text of a finite float as PostgreSQL prints it, for SQL and for computed fields.
//!
//! It is the shortest that is nearer to the number than to any other. Of two that are equally near, it is the even one.

use std::fmt::LowerExp;
use std::str::FromStr;

/// A number below this power of ten has an exponent.
const PLAIN_EXPONENT_MIN: i32 = -4;

/// A number in scientific notation.
struct Scientific {
    sign: &'static str,
    /// Without the point, which follows the first.
    digits: String,
    exponent: i32,
}

/// The text of a `double precision`.
///
/// # Panics
/// If it is not finite.
pub fn of_double(number: f64) -> String {
    shortest(number, f64::MANTISSA_DIGITS, f64::DIGITS).text(f64::DIGITS)
}

/// The text of a `real`.
///
/// # Panics
/// If it is not finite.
pub fn of_real(number: f32) -> String {
    shortest(number, f32::MANTISSA_DIGITS, f32::DIGITS).text(f32::DIGITS)
}

/// The type has so many `bits`, and tells all numbers with `safe_digits` apart.
fn shortest<F: Copy + PartialEq + FromStr + LowerExp>(number: F, bits: u32, safe_digits: u32) -> Scientific {
    let usual = format!("{number:e}");
    let parsed = Scientific::parse(&usual);
    if parsed.digits.len() <= safe_digits as usize && !parsed.is_halfway(bits) {
        return parsed;
    }
    let places = parsed.digits.len() - 1;
    let nearest = |places: usize| format!("{number:.places$e}");
    let candidates = [nearest(places), usual].into_iter().chain((places + 1..).map(nearest));
    let exact = candidates.filter(|text| text.parse::<F>().is_ok_and(|read| read == number));
    exact.map(|text| Scientific::parse(&text)).find(|each| !each.is_halfway(bits)).expect("a float has an exact text")
}

impl Scientific {
    fn parse(text: &str) -> Scientific {
        let (mantissa, exponent) = text.split_once('e').expect("the float is finite");
        Scientific {
            sign: if mantissa.starts_with('-') { "-" } else { "" },
            digits: mantissa.chars().filter(char::is_ascii_digit).collect(),
            exponent: exponent.parse().expect("an exponent is an integer"),
        }
    }

    /// Whether it lies midway between two floats, as 1e23 does: it then needs exactly one bit more than they have. A
    /// fraction that does is longer than the texts of both.
    fn is_halfway(&self, bits: u32) -> bool {
        let bits_needed = || -> Option<u32> {
            let zeros = usize::try_from(self.exponent + 1).ok()?.checked_sub(self.digits.len())?;
            let whole = self.digits.parse::<u64>().ok()?;
            let fives = 5_u64.checked_pow(u32::try_from(zeros).ok()?)?;
            let odd = whole.checked_shr(whole.trailing_zeros())?.checked_mul(fives)?;
            Some(u64::BITS - odd.leading_zeros())
        };
        bits_needed() == Some(bits + 1)
    }

    /// It has an exponent if it would need more than `whole_digits_max` before the point.
    fn text(&self, whole_digits_max: u32) -> String {
        let Scientific { sign, digits, exponent } = self;
        let distance = exponent.unsigned_abs() as usize;
        if *exponent < PLAIN_EXPONENT_MIN || i64::from(*exponent) >= i64::from(whole_digits_max) {
            let (first, rest) = digits.split_at(1);
            let point = if rest.is_empty() { "" } else { "." };
            format!("{sign}{first}{point}{rest}e{exponent:+03}")
        } else if *exponent < 0 {
            let zeros = "0".repeat(distance - 1);
            format!("{sign}0.{zeros}{digits}")
        } else if digits.len() > distance + 1 {
            let (whole, fraction) = digits.split_at(distance + 1);
            format!("{sign}{whole}.{fraction}")
        } else {
            let zeros = "0".repeat(distance + 1 - digits.len());
            format!("{sign}{digits}{zeros}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_plain_within_the_digits_of_its_type() {
        for text in ["0", "-0", "1200", "-12.5", "0.0001", "1e-05", "123456789012345", "1e+15", "-1.5e+300", "5e-324"] {
            assert_eq!(of_double(text.parse().unwrap()), text);
        }
        for text in ["0.1", "123456", "1.234567e+06", "3.4028235e+38"] {
            assert_eq!(of_real(text.parse().unwrap()), text);
        }
    }

    #[test]
    fn a_tie_is_even_and_no_text_lies_midway_between_two_floats() {
        let doubles = [
            ("959.75982666015625", "959.7598266601562"),
            ("1e23", "9.999999999999999e+22"),
            ("18014398509481992", "1.8014398509481992e+16"),
        ];
        for (number, text) in doubles {
            assert_eq!(of_double(number.parse().unwrap()), text);
        }
        assert_eq!(of_real(9e9), "8.999999e+09");
    }
}
