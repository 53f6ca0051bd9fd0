//! The standard deviation of a sample, from exact sums: it is the nearest double, in whatever order the values come.

use num_bigint::{BigInt, BigUint};
use std::collections::BTreeMap;

/// A mantissa is split here, so that 2^31 products of its halves fit in 128 bits.
const HALF_BITS: u32 = 48;
/// The weight of a double's last bit is at least 2 to this power.
const EXPONENT_MIN: i64 = -1074;

/// The sums of some numbers and of their squares. Each number is `mantissa * base^exponent`.
#[derive(Debug)]
pub(super) struct Moments {
    base: u32,
    by_exponent: BTreeMap<i32, Sums>,
}

#[derive(Debug, Default)]
struct Sums {
    mantissas: i128,
    /// The products of the mantissas' halves: low and low, high and low, high and high.
    squares: [u128; 3],
}

impl Moments {
    /// For doubles.
    pub(super) fn binary() -> Moments {
        Moments { base: 2, by_exponent: BTreeMap::new() }
    }

    /// For integers and decimals.
    pub(super) fn decimal() -> Moments {
        Moments { base: 10, by_exponent: BTreeMap::new() }
    }

    /// Adds a number whose mantissa has at most 96 bits.
    pub(super) fn add(&mut self, mantissa: i128, exponent: i32) {
        let size = mantissa.unsigned_abs();
        let (high, low) = (size >> HALF_BITS, size & ((1 << HALF_BITS) - 1));
        let sums = self.by_exponent.entry(exponent).or_default();
        sums.mantissas += mantissa;
        for (sum, product) in sums.squares.iter_mut().zip([low * low, high * low, high * high]) {
            *sum += product;
        }
    }

    pub(super) fn add_float(&mut self, value: f64) {
        let bits = value.to_bits();
        let (biased, fraction) = (((bits >> 52) & 0x7FF) as i32, i128::from(bits & ((1 << 52) - 1)));
        // Subnormal numbers have no implicit leading one.
        let (size, exponent) = if biased == 0 { (fraction, -1074) } else { (fraction | 1 << 52, biased - 1075) };
        self.add(if value < 0.0 { -size } else { size }, exponent);
    }

    /// The deviation of the `count` numbers; infinite on overflow, and `None` for fewer than two.
    pub(super) fn deviation(&self, count: u64) -> Option<f64> {
        let least = *self.by_exponent.keys().next().filter(|_| count > 1)?;
        let power = |exponent: u32| BigInt::from(self.base).pow(exponent);
        // Both are in units of the least exponent.
        let (mut sum, mut squares) = (BigInt::ZERO, BigInt::ZERO);
        for (exponent, sums) in &self.by_exponent {
            let [low, mixed, high] = sums.squares.map(BigInt::from);
            let unit = power(exponent.abs_diff(least));
            sum += &unit * sums.mantissas;
            squares += (low + (mixed << (HALF_BITS + 1)) + (high << (2 * HALF_BITS))) * &unit * &unit;
        }
        let (mut dividend, mut divisor) = (squares * count - &sum * &sum, BigInt::from(count) * (count - 1));
        *(if least < 0 { &mut divisor } else { &mut dividend }) *= power(2 * least.unsigned_abs());
        Some(root(dividend.magnitude(), divisor.magnitude()))
    }
}

/// The double nearest to the square root of a fraction.
fn root(dividend: &BigUint, divisor: &BigUint) -> f64 {
    if dividend.bits() == 0 {
        return 0.0;
    }
    // The weight of the root's last bit, which gives it 56 or 57 bits, or two more than the least double has.
    let exponent = ((dividend.bits() as i64 - divisor.bits() as i64).div_euclid(2) - 56).max(EXPONENT_MIN - 2);
    let shift = 2 * exponent.unsigned_abs();
    let (dividend, divisor) =
        if exponent < 0 { (dividend << shift, divisor.clone()) } else { (dividend.clone(), divisor << shift) };
    let floor = (&dividend / &divisor).sqrt();
    let is_exact = &floor * &floor * divisor == dividend;
    let dropped = (floor.bits() as i64 - 53).max(EXPONENT_MIN - exponent);
    let floor = floor.iter_u64_digits().next().unwrap_or(0);
    let (kept, rest, half) = (floor >> dropped, floor & ((1 << dropped) - 1), 1 << (dropped - 1));
    let rounds_up = rest > half || rest == half && (!is_exact || kept & 1 == 1);
    // The leading bit of a mantissa adds one to the biased exponent above it, and so does a carry.
    let biased = (exponent + dropped - EXPONENT_MIN).unsigned_abs().min(0x7FF);
    f64::from_bits(((biased << 52) + kept + u64::from(rounds_up)).min(f64::INFINITY.to_bits()))
}
