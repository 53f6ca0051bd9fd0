//! Exact sums, whose result does not depend on the order of the values.

use std::cmp::Ordering;
use vivarium_storage::value::Decimal;

/// The maximum scale of a Decimal.
const SCALE_MAX: usize = 28;
/// One more than the greatest mantissa of a Decimal.
const MANTISSA_PAST: u128 = 1 << 96;
/// The scale of an average, unless the sum has a greater one.
const AVERAGE_SCALE: u32 = 10;

/// A sum of Decimals, as one integer for each scale.
#[derive(Clone, Debug, Default)]
pub struct DecimalSum {
    mantissas: [i128; SCALE_MAX + 1],
}

/// The magnitude of a sum: an integer part and 28 decimal places.
struct Parts {
    negative: bool,
    whole: u128,
    digits: [u8; SCALE_MAX],
}

impl DecimalSum {
    /// Adds a value without rounding.
    pub fn add(&mut self, value: Decimal) {
        let place = usize::try_from(value.scale()).expect("at most 28");
        // 2^31 values of 96 bits fit: more records than one operation reads.
        self.mantissas[place] += value.mantissa();
    }

    /// Adds `mantissa / 10^scale`, of at most 28 places.
    pub(super) fn add_scaled(&mut self, mantissa: i128, scale: u32) {
        self.mantissas[scale as usize] += mantissa;
    }

    /// The exact sum without trailing zeros; `None` if it has more digits than a Decimal.
    pub fn total(&self) -> Option<Decimal> {
        let Parts { negative, whole, digits } = self.parts();
        let scale = digits.iter().rposition(|digit| *digit != 0).map_or(0, |last| last + 1);
        let mut mantissa = whole;
        for digit in &digits[..scale] {
            mantissa = mantissa.checked_mul(10)?.checked_add(u128::from(*digit))?;
        }
        decimal(negative, mantissa, scale)
    }

    /// The sum divided by a non-zero count, rounded half to even. The scale is 10 or the sum's if greater, reduced to
    /// fit.
    pub fn average(&self, count: u64) -> Option<Decimal> {
        let Parts { negative, whole, digits } = self.parts();
        let count = u128::from(count);
        let scale_max = digits.iter().rposition(|digit| *digit != 0).map_or(0, |last| last + 1);
        let scale_max = scale_max.max(AVERAGE_SCALE as usize);
        let (mut mantissa, mut rest) = (whole / count, whole % count);
        let mut places = 0;
        let digit_at = |place: usize| u128::from(digits.get(place).copied().unwrap_or(0));
        while places < scale_max {
            let dividend = rest * 10 + digit_at(places);
            let longer = mantissa.checked_mul(10)?.checked_add(dividend / count)?;
            if longer >= MANTISSA_PAST {
                break;
            }
            (mantissa, rest) = (longer, dividend % count);
            places += 1;
        }
        // Round by the next digit of the remainder, and by whether any follow.
        let dividend = rest * 10 + digit_at(places);
        let (next, left) = (dividend / count, dividend % count);
        let more = left != 0 || digits.iter().skip(places + 1).any(|digit| *digit != 0);
        if next > 5 || (next == 5 && (more || mantissa % 2 == 1)) {
            mantissa += 1;
        }
        decimal(negative, mantissa, places).map(|average| average.normalize())
    }

    /// The sum with as many decimal places as fit, rounded half to even; `None` if its whole part does not fit.
    pub fn rounded(&self) -> Option<Decimal> {
        self.average(1)
    }

    /// The nearest double.
    pub fn double(&self) -> f64 {
        let Parts { negative, whole, digits } = self.parts();
        let fraction: String = digits.iter().map(|digit| char::from(b'0' + digit)).collect();
        let size: f64 = format!("{whole}.{fraction}").parse().expect("digits are a number");
        if negative { -size } else { size }
    }

    /// Compares two sums exactly.
    pub fn compare(&self, other: &DecimalSum) -> Ordering {
        let (one, other) = (self.parts(), other.parts());
        let size = |parts: &Parts| (parts.whole, parts.digits);
        match (one.negative, other.negative) {
            (false, false) => size(&one).cmp(&size(&other)),
            (true, true) => size(&other).cmp(&size(&one)),
            (negative, _) => {
                if negative {
                    Ordering::Less
                } else {
                    Ordering::Greater
                }
            }
        }
    }

    fn parts(&self) -> Parts {
        // Propagate carries from the last digit to the decimal point, so that every digit is between 0 and 9.
        let mut carried = [0; SCALE_MAX];
        let mut carry = 0;
        for place in (1..=SCALE_MAX).rev() {
            let sum = self.mantissas[place] + carry;
            carried[place - 1] = u8::try_from(sum.rem_euclid(10)).expect("a digit");
            carry = sum.div_euclid(10);
        }
        let whole = self.mantissas[0] + carry;
        if whole >= 0 {
            return Parts { negative: false, whole: whole.unsigned_abs(), digits: carried };
        }
        // The fraction of a negative sum counts up from its floor: complement it.
        let mut digits = [0; SCALE_MAX];
        let mut borrowed = false;
        for place in (0..SCALE_MAX).rev() {
            let taken = carried[place] + u8::from(borrowed);
            digits[place] = (10 - taken) % 10;
            borrowed = taken > 0;
        }
        Parts { negative: true, whole: whole.unsigned_abs() - u128::from(borrowed), digits }
    }
}

fn decimal(negative: bool, mantissa: u128, scale: usize) -> Option<Decimal> {
    let mantissa = i128::try_from(mantissa).ok()?;
    let mantissa = if negative { -mantissa } else { mantissa };
    Decimal::try_from_i128_with_scale(mantissa, u32::try_from(scale).expect("at most 28")).ok()
}

/// Bits per limb of a float sum.
const PLACE_BITS: usize = 32;
/// Enough limbs for every double, 2^-1074 to 2^1024, and for sums of many of them.
const PLACES: usize = (1074 + 1024) / PLACE_BITS + 4;

/// A sum of doubles as one wide binary number, rounded only when the total is read.
#[derive(Clone, Debug)]
pub struct FloatSum {
    /// Least significant first: limb n has weight 2^(32 n - 1074). Each can absorb 2^31 values without a carry.
    places: Box<[i64; PLACES]>,
}

impl Default for FloatSum {
    fn default() -> FloatSum {
        FloatSum { places: Box::new([0; PLACES]) }
    }
}

impl FloatSum {
    /// The memory that each allocates.
    pub(super) const BYTES: usize = size_of::<[i64; PLACES]>();

    /// Adds a value without rounding.
    pub fn add(&mut self, value: f64) {
        let bits = value.to_bits();
        let exponent = usize::try_from((bits >> 52) & 0x7FF).expect("eleven bits");
        let fraction = bits & ((1 << 52) - 1);
        // Subnormal numbers have no implicit leading one.
        let (mantissa, shift) = if exponent == 0 { (fraction, 0) } else { (fraction | 1 << 52, exponent - 1) };
        let mut wide = u128::from(mantissa) << (shift % PLACE_BITS);
        let mut place = shift / PLACE_BITS;
        while wide != 0 {
            let part = i64::try_from(wide & u128::from(u32::MAX)).expect("32 bits");
            self.places[place] += if value < 0.0 { -part } else { part };
            wide >>= PLACE_BITS;
            place += 1;
        }
    }

    /// The nearest double, ties to even; infinite on overflow.
    pub fn total(&self) -> f64 {
        let mut carried = [0i64; PLACES];
        let negative = self.carry(1, &mut carried) < 0;
        if negative {
            let carry = self.carry(-1, &mut carried);
            assert!(carry >= 0, "one of a number and its opposite is not negative");
        }
        let Some(top) = carried.iter().rposition(|place| *place != 0) else { return 0.0 };
        let word = |place: usize| u128::try_from(carried[place]).expect("carried places are not negative");
        // At least the 64 highest bits, and whether any lower bit is set.
        let mut high = 0u128;
        for back in 0..3 {
            high = (high << PLACE_BITS) | if top >= back { word(top - back) } else { 0 };
        }
        let below = (0..top.saturating_sub(2)).any(|place| carried[place] != 0);
        let bits = 128 - high.leading_zeros();
        // The lowest bit of `high` has weight 2^base.
        let base = i32::try_from(PLACE_BITS * top).expect("a few thousand") - 64 - 1074;
        // A double has 53 bits, and none below 2^-1074.
        let dropped = (i32::try_from(bits).expect("at most 96") - 53).max(-1074 - base).max(0);
        let kept = high >> dropped;
        let rest = high & ((1 << dropped) - 1);
        let half = if dropped == 0 { 0 } else { 1u128 << (dropped - 1) };
        let up = dropped > 0 && (rest > half || (rest == half && (below || kept & 1 == 1)));
        let mantissa = u64::try_from(kept + u128::from(up)).expect("54 bits at most");
        let size = scaled(mantissa, base + dropped);
        if negative { -size } else { size }
    }

    /// Writes the limbs of the sum times `sign` with carries propagated, and returns the final carry.
    fn carry(&self, sign: i64, carried: &mut [i64; PLACES]) -> i64 {
        let mut carry = 0;
        for (place, out) in self.places.iter().zip(carried.iter_mut()) {
            let sum = sign * place + carry;
            *out = sum & i64::from(u32::MAX);
            carry = sum >> PLACE_BITS;
        }
        carry
    }
}

/// `mantissa * 2^exponent`, which is a double or infinite.
fn scaled(mantissa: u64, exponent: i32) -> f64 {
    #[allow(clippy::cast_precision_loss, reason = "53 bits, or a power of two")]
    let mut size = mantissa as f64;
    let mut left = exponent;
    // Scale by factors that are doubles themselves. This is exact, because no intermediate product is smaller than the
    // result.
    while left > 0 && size.is_finite() {
        let step = left.min(1000);
        size *= f64::powi(2.0, step);
        left -= step;
    }
    while left < 0 {
        let step = left.max(-1000);
        size *= f64::powi(2.0, step);
        left -= step;
    }
    size
}
