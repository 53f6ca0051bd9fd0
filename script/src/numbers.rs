//! Finds the JSON texts whose numbers `numbers.js` must remember. All others are parsed without that cost.

/// A double keeps every number of this many digits.
const EXACT_DIGITS_MAX: usize = 15;
/// 2^53. From here on, one double stands for several integers.
const AMBIGUOUS_MIN: f64 = 9_007_199_254_740_992.0;

/// Whether a JSON text has a number that a double rounds, or does not tell from its neighbors.
pub(crate) fn has_inexact(json: &str) -> bool {
    let bytes = json.as_bytes();
    let mut is_quoted = false;
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        let start = at;
        at += 1;
        match *byte {
            b'"' => is_quoted = !is_quoted,
            b'\\' => at += 1,
            b'0'..=b'9' if !is_quoted => {
                while matches!(bytes.get(at), Some(b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-')) {
                    at += 1;
                }
                if is_inexact(&json[start..at]) {
                    return true;
                }
            }
            _ => {}
        }
    }
    false
}

/// `number` has no sign.
fn is_inexact(number: &str) -> bool {
    if number.len() <= EXACT_DIGITS_MAX && !number.contains(['e', 'E']) {
        return false;
    }
    let Ok(double) = number.parse::<f64>() else { return false };
    double >= AMBIGUOUS_MIN || significant_digits(number) != significant_digits(&format!("{double:e}"))
}

fn significant_digits(number: &str) -> String {
    let mantissa = number.split_once(['e', 'E']).map_or(number, |(mantissa, _)| mantissa);
    mantissa.replace('.', "").trim_matches('0').to_owned()
}
