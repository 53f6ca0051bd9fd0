//! Logarithms, exponentials and fractional powers of a `numeric`, rounded to the scale that PostgreSQL chooses.
//! They are computed in fixed point: a `BigInt` counts units of the last of `places` decimal places.

use num_bigint::{BigInt, Sign};

use super::numeric::{INEXACT_SCALE_MAX, Numeric, SIGNIFICANT_MIN, overflow, power_of_ten};
use crate::{Error, Result};

/// The places that are computed beyond those of the result, for the rounding errors of all steps.
const GUARD_PLACES: i64 = 24;
/// More places would take seconds, during which a statement cannot be cancelled.
const PLACES_MAX: i64 = 5000;
/// PostgreSQL's bound on the argument of `exp`.
const EXPONENT_MAX: f64 = 6000.0;
/// How often an argument's root is taken, or it is halved, so that its series converges quickly.
const ROOTS: usize = 8;
const HALVINGS: usize = 20;

impl Numeric {
    /// Returns the natural logarithm of a positive number.
    pub(crate) fn ln(&self) -> Result<Self> {
        let scale = result_scale(self.ln_weight(), &[self]);
        let places = places(scale)?;
        Ok(Self::raw(self.fixed_ln(places), places).round(scale))
    }

    /// Returns the logarithm of a positive number to a positive base.
    pub(crate) fn log(&self, base: &Self) -> Result<Self> {
        let (weight, base_weight) = (self.ln_weight(), base.ln_weight());
        let scale = result_scale(weight - base_weight, &[self, base]);
        let places = places(scale + weight.abs() + 2 * base_weight.abs())?;
        Self::raw(self.fixed_ln(places), places).divide_to(&Self::raw(base.fixed_ln(places), places), scale as u32)
    }

    pub(crate) fn exp(&self) -> Result<Self> {
        self.exp_to(result_scale(decimal_weight(self.to_f64()), &[self]))
    }

    /// Returns a power of a number that is not negative.
    pub(crate) fn real_power(&self, exponent: &Self) -> Result<Self> {
        if self.is_zero() {
            return Ok(Self::from(0).round(SIGNIFICANT_MIN));
        }
        let product = |wanted: i64| {
            let places = places(wanted + exponent.weight().max(0))?;
            Self::raw(self.fixed_ln(places), places).times(exponent)
        };
        let weight = decimal_weight(product(0)?.to_f64());
        let scale = result_scale(weight, &[self, exponent]);
        product(scale + weight.max(0))?.exp_to(scale)
    }

    fn exp_to(&self, scale: i64) -> Result<Self> {
        let estimate = self.to_f64();
        if estimate.abs() >= EXPONENT_MAX {
            return if estimate > 0.0 { Err(overflow()) } else { Ok(Self::from(0).round(scale)) };
        }
        let places = places(scale + decimal_weight(estimate).max(0))?;
        let (one, small) = (power_of_ten(places), self.round(places.into()).widened(places) / (1u32 << HALVINGS));
        let (mut sum, mut term, mut count) = (BigInt::ZERO, one.clone(), 0u32);
        while term.sign() != Sign::NoSign {
            (sum, count) = (sum + &term, count + 1);
            term = term * &small / &one / count;
        }
        Ok(Self::raw((0..HALVINGS).fold(sum, |root, _| &root * &root / &one), places).round(scale))
    }

    fn fixed_ln(&self, places: u32) -> BigInt {
        let (one, weight) = (power_of_ten(places), self.weight());
        let digits = self.widened(self.scale()) * &one / power_of_ten((i64::from(self.scale()) + weight) as u32);
        let tens = if weight == 0 { BigInt::ZERO } else { series_ln(&one * 10u8, &one) * weight };
        series_ln(digits, &one) + tens
    }

    /// Returns the power of ten of its first digit.
    fn weight(&self) -> i64 {
        let (weight, first) = self.leading();
        weight * 4 + i64::from(first.max(1).ilog10())
    }

    /// Estimates the power of ten of its logarithm.
    fn ln_weight(&self) -> i64 {
        if (Self::scaled(9, 1)..=Self::scaled(11, 1)).contains(self) {
            return self.minus(&1.into()).map_or(0, |distance| distance.weight());
        }
        let (groups, weight) = self.groups();
        let first = groups.iter().zip([1.0, 1e-4]).map(|(group, unit)| f64::from(*group) * unit).sum::<f64>();
        (first.ln() + 4.0 * weight as f64 * std::f64::consts::LN_10).abs().log10() as i64
    }
}

/// Returns the logarithm of a number from 1 to 10, by the series of `artanh`.
fn series_ln(number: BigInt, one: &BigInt) -> BigInt {
    let root = (0..ROOTS).fold(number, |root, _| (root * one).sqrt());
    let mut power = (&root - one) * one / (&root + one);
    let (square, mut sum, mut odd) = (&power * &power / one, BigInt::ZERO, 1u32);
    while power.sign() != Sign::NoSign {
        sum += &power / odd;
        (power, odd) = (power * &square / one, odd + 2);
    }
    sum << (ROOTS + 1)
}

/// Returns about the power of ten of `exp(exponent)`.
fn decimal_weight(exponent: f64) -> i64 {
    (exponent.clamp(-EXPONENT_MAX, EXPONENT_MAX) * std::f64::consts::LOG10_E) as i64
}

/// Returns the scale that gives a result of this weight its significant digits, and no fewer places than an operand.
fn result_scale(weight: i64, operands: &[&Numeric]) -> i64 {
    let scales = operands.iter().map(|operand| i64::from(operand.scale()));
    scales.fold(SIGNIFICANT_MIN - weight, i64::max).min(INEXACT_SCALE_MAX)
}

fn places(wanted: i64) -> Result<u32> {
    let places = Some(wanted + GUARD_PLACES).filter(|places| *places <= PLACES_MAX).map(|places| places as u32);
    places.ok_or_else(|| Error::unsupported(format_args!("a logarithm or a power to more than {PLACES_MAX} digits")))
}
