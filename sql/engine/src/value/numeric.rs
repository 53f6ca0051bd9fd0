//! Exact decimal numbers, with PostgreSQL's rules for the scale of a result. There is no NaN and no infinity.

use std::{
    borrow::Cow,
    cmp::Ordering,
    fmt::{self, Display},
    hash::{Hash, Hasher},
    str::FromStr,
    sync::Arc,
};

use num_bigint::{BigInt, Sign};

use crate::{Error, Result, SqlState};

/// PostgreSQL's bounds on the digits after and before the point.
const SCALE_MAX: u32 = 16_383;
const WHOLE_DIGITS_MAX: u32 = 131_072;
/// The minimum number of significant digits, and the maximum scale, of a quotient or a root.
pub(super) const SIGNIFICANT_MIN: i64 = 16;
pub(super) const INEXACT_SCALE_MAX: i64 = 1000;

/// A `numeric`. `Display` and `FromStr` keep its places: 1.50 stays 1.50, and equals 1.5.
#[derive(Clone, Debug)]
pub struct Numeric {
    unscaled: Unscaled,
    scale: u32,
}

/// The digits of a number. Those that fit in 64 bits are always `Small`, and need no allocation.
#[derive(Clone, Debug, Hash)]
enum Unscaled {
    Small(i64),
    Large(Arc<BigInt>),
}

impl Numeric {
    /// Returns the number of places after the point.
    pub fn scale(&self) -> u32 {
        self.scale
    }

    /// Returns the same number without trailing fractional zeros.
    pub fn trimmed(&self) -> Self {
        if let Some(mut small) = self.small() {
            let mut scale = self.scale;
            while scale > 0 && small % 10 == 0 {
                (small, scale) = (small / 10, if small == 0 { 0 } else { scale - 1 });
            }
            return Self::scaled(small, scale);
        }
        let zeros = self.big().magnitude().to_radix_le(10).iter().take_while(|digit| **digit == 0).count();
        let zeros = self.scale.min(zeros as u32);
        Self::raw(&*self.big() / power_of_ten(zeros), self.scale - zeros)
    }

    /// Returns the nearest float, which may be infinite.
    pub fn to_f64(&self) -> f64 {
        self.to_string().parse().expect("digits with a point are a float")
    }

    /// Returns the nearest integer, if it fits in 64 bits.
    pub fn to_i64(&self) -> Option<i64> {
        divide_rounding(&self.big(), &power_of_ten(self.scale)).try_into().ok()
    }

    /// Returns `unscaled` divided by ten to the power of `scale`.
    pub fn scaled(unscaled: i128, scale: u32) -> Self {
        let large = |_| Unscaled::Large(Arc::new(unscaled.into()));
        Self { unscaled: i64::try_from(unscaled).map_or_else(large, Unscaled::Small), scale }
    }

    /// Returns a float's first 15 digits.
    pub(crate) fn from_f64(float: f64) -> Result<Self> {
        Ok(format!("{float:.14e}").parse::<Self>()?.trimmed())
    }

    pub(crate) fn size(&self) -> usize {
        if let Unscaled::Large(large) = &self.unscaled { 56 + large.bits() as usize / 8 } else { 0 }
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.signum() == 0
    }

    pub(crate) fn signum(&self) -> i64 {
        match &self.unscaled {
            Unscaled::Small(small) => small.signum(),
            Unscaled::Large(large) if large.sign() == Sign::Minus => -1,
            Unscaled::Large(_) => 1,
        }
    }

    pub(crate) fn negated(&self) -> Self {
        self.small().map_or_else(|| Self::raw(-&*self.big(), self.scale), |small| Self::scaled(-small, self.scale))
    }

    pub(crate) fn abs(&self) -> Self {
        if self.signum() < 0 { self.negated() } else { self.clone() }
    }

    pub(crate) fn plus(&self, other: &Self) -> Result<Self> {
        let scale = self.scale.max(other.scale);
        if let Some((left, right)) = self.aligned(other) {
            return Ok(Self::scaled(left + right, scale));
        }
        Self::checked(self.widened(scale) + other.widened(scale), scale)
    }

    pub(crate) fn minus(&self, other: &Self) -> Result<Self> {
        self.plus(&other.negated())
    }

    pub(crate) fn times(&self, other: &Self) -> Result<Self> {
        let product = match self.small().zip(other.small()) {
            Some((left, right)) => Self::scaled(left * right, self.scale + other.scale),
            None => Self::checked(&*self.big() * &*other.big(), self.scale + other.scale)?,
        };
        Ok(if product.scale > SCALE_MAX { product.round(SCALE_MAX.into()) } else { product })
    }

    pub(crate) fn divide(&self, other: &Self) -> Result<Self> {
        let ((weight, first), (other_weight, other_first)) = (self.leading(), other.leading());
        let weight = weight - other_weight - i64::from(first <= other_first);
        let scale = (SIGNIFICANT_MIN - weight * 4).max(self.scale.max(other.scale).into());
        self.divide_to(other, scale.min(INEXACT_SCALE_MAX) as u32)
    }

    /// Returns the quotient without its fraction.
    pub(crate) fn divide_whole(&self, other: &Self) -> Result<Self> {
        let scale = self.scale.max(other.scale);
        Self::checked(self.widened(scale) / other.divisor()?.widened(scale), 0)
    }

    pub(crate) fn remainder(&self, other: &Self) -> Result<Self> {
        let scale = self.scale.max(other.scale);
        Ok(Self::raw(self.widened(scale) % other.divisor()?.widened(scale), scale))
    }

    /// Returns the square root of a number that is not negative, to its usual scale or to `scale`.
    pub(crate) fn sqrt(&self, scale: Option<u32>) -> Self {
        let usual = || (SIGNIFICANT_MIN - (self.leading().0 * 2 + 1)).max(self.scale.into()).min(INEXACT_SCALE_MAX);
        let scale = scale.unwrap_or_else(|| usual() as u32);
        let exact = (scale + 1).max(self.scale);
        Self::raw(self.abs().widened(exact * 2).sqrt(), exact).round(scale.into())
    }

    pub(crate) fn power(&self, exponent: i32) -> Result<Self> {
        let times = exponent.unsigned_abs();
        let digits = (self.big().bits() / 3).max(self.scale.into()) * u64::from(times);
        if digits > 2 * u64::from(WHOLE_DIGITS_MAX) {
            return Err(overflow());
        }
        let exact = Self::raw(self.big().pow(times), self.scale * times);
        let (scale, one) = (self.scale.max(SIGNIFICANT_MIN as u32), Self::from(1));
        if exponent < 0 { one.divide_to(&exact, scale) } else { exact.divide_to(&one, scale) }
    }

    /// Rounds half away from zero to `places` decimal places, which may be negative.
    pub(crate) fn round(&self, places: i64) -> Self {
        self.rescale(places, divide_rounding)
    }

    pub(crate) fn truncate(&self, places: i64) -> Self {
        self.rescale(places, |dividend, divisor| dividend / divisor)
    }

    pub(crate) fn floor(&self) -> Self {
        let whole = self.truncate(0);
        if whole > *self { Self::raw(&*whole.big() - 1, 0) } else { whole }
    }

    /// Rounds to `numeric(precision, scale)`.
    pub(crate) fn fit(&self, precision: u32, scale: u32) -> Result<Self> {
        let limit = 10i128.checked_pow(precision).filter(|_| scale == self.scale);
        if self.small().zip(limit).is_some_and(|(small, limit)| small.abs() < limit) {
            return Ok(self.clone());
        }
        let rounded = self.round(scale.into());
        if rounded.big().magnitude() >= power_of_ten(precision).magnitude() {
            let detail = format!("The number does not fit numeric({precision},{scale}).");
            return Err(Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "numeric field overflow").with_detail(detail));
        }
        Ok(rounded)
    }

    /// Returns the digits in base 10,000, without zeros at either end, and the power of the first.
    pub(crate) fn groups(&self) -> (Vec<u16>, i64) {
        if self.is_zero() {
            return (Vec::new(), 0);
        }
        let scale = self.scale.next_multiple_of(4);
        let digits = self.widened(scale).magnitude().to_radix_le(10);
        let group = |digits: &[u8]| digits.iter().rev().fold(0, |group, digit| group * 10 + u16::from(*digit));
        let mut groups: Vec<u16> = digits.chunks(4).map(group).skip_while(|group| *group == 0).collect();
        groups.reverse();
        (groups, digits.len().div_ceil(4) as i64 - i64::from(scale / 4) - 1)
    }

    pub(super) fn leading(&self) -> (i64, u16) {
        if let Some(digits) = self.small().filter(|small| *small != 0).map(|small| small.unsigned_abs() as u64) {
            let exponent = i64::from(digits.ilog10()) - i64::from(self.scale);
            let (length, wanted) = (digits.ilog10(), exponent.rem_euclid(4) as u32);
            let factor = 10u64.pow(length.abs_diff(wanted));
            return (exponent.div_euclid(4), if length < wanted { digits * factor } else { digits / factor } as u16);
        }
        let (groups, weight) = self.groups();
        (weight, groups.first().copied().unwrap_or(0))
    }

    pub(super) fn divide_to(&self, other: &Self, scale: u32) -> Result<Self> {
        if let Some(quotient) = self.small_quotient(other.divisor()?, scale) {
            return Ok(Self::scaled(quotient, scale));
        }
        let dividend = &*self.big() * power_of_ten(scale + other.scale);
        Self::checked(divide_rounding(&dividend, &(&*other.divisor()?.big() * power_of_ten(self.scale))), scale)
    }

    /// Returns the digits of a quotient, if 128 bits are enough to compute them.
    fn small_quotient(&self, divisor: &Self, scale: u32) -> Option<i128> {
        let factor = 10i128.checked_pow((scale + divisor.scale).checked_sub(self.scale)?)?;
        let (dividend, divisor) = (self.small()?.checked_mul(factor)?, divisor.small()?);
        let magnitude = dividend.checked_abs()?.checked_add(divisor.abs() / 2)? / divisor.abs();
        Some(magnitude * dividend.signum() * divisor.signum())
    }

    fn divisor(&self) -> Result<&Self> {
        if self.is_zero() { Err(Error::division_by_zero()) } else { Ok(self) }
    }

    fn rescale(&self, places: i64, divide: fn(&BigInt, &BigInt) -> BigInt) -> Self {
        let places = places.clamp(-i64::from(WHOLE_DIGITS_MAX), SCALE_MAX.into());
        if places >= self.scale.into() {
            return Self::raw(self.widened(places as u32), places as u32);
        }
        let kept = divide(&self.big(), &power_of_ten((i64::from(self.scale) - places) as u32));
        Self::raw(kept * power_of_ten((-places).max(0) as u32), places.max(0) as u32)
    }

    pub(super) fn widened(&self, scale: u32) -> BigInt {
        &*self.big() * power_of_ten(scale - self.scale)
    }

    /// Returns its digits, if they fit in 64 bits.
    pub(crate) fn small(&self) -> Option<i128> {
        if let Unscaled::Small(small) = self.unscaled { Some(small.into()) } else { None }
    }

    fn big(&self) -> Cow<'_, BigInt> {
        match &self.unscaled {
            Unscaled::Small(small) => Cow::Owned((*small).into()),
            Unscaled::Large(large) => Cow::Borrowed(large),
        }
    }

    /// Returns the digits of two small numbers at their common scale, unless their scales are far apart.
    fn aligned(&self, other: &Self) -> Option<(i128, i128)> {
        let (left, right) = (self.small()?, other.small()?);
        let factor = i128::from(10i64.checked_pow(self.scale.abs_diff(other.scale))?);
        Some(if self.scale < other.scale { (left * factor, right) } else { (left, right * factor) })
    }

    pub(super) fn raw(unscaled: BigInt, scale: u32) -> Self {
        let small = i64::try_from(&unscaled).ok();
        Self { unscaled: small.map_or_else(|| Unscaled::Large(Arc::new(unscaled)), Unscaled::Small), scale }
    }

    fn checked(unscaled: BigInt, scale: u32) -> Result<Self> {
        let digits = unscaled.bits() as f64 * std::f64::consts::LOG10_2;
        if digits > f64::from(WHOLE_DIGITS_MAX + scale) { Err(overflow()) } else { Ok(Self::raw(unscaled, scale)) }
    }
}

impl From<i64> for Numeric {
    fn from(int: i64) -> Self {
        Self { unscaled: Unscaled::Small(int), scale: 0 }
    }
}

impl FromStr for Numeric {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let invalid = || Error::invalid_text("numeric", text);
        let signed = text.trim();
        let unsigned = signed.strip_prefix(['+', '-']).unwrap_or(signed);
        if ["nan", "inf", "infinity"].iter().any(|word| unsigned.eq_ignore_ascii_case(word)) {
            return Err(Error::unsupported("a numeric that is NaN or infinite"));
        }
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits: Vec<u8> = whole.bytes().chain(fraction.bytes()).map(|byte| byte.wrapping_sub(b'0')).collect();
        if digits.is_empty() || digits.iter().any(|digit| *digit > 9) {
            return Err(invalid());
        }
        let scale = fraction.len() as i64 - i64::from(exponent.parse::<i32>().map_err(|_| invalid())?);
        if scale > SCALE_MAX.into() || digits.len() as i64 - scale > WHOLE_DIGITS_MAX.into() {
            return Err(overflow());
        }
        let sign = if signed.starts_with('-') { Sign::Minus } else { Sign::Plus };
        let unscaled = BigInt::from_radix_be(sign, &digits, 10).ok_or_else(invalid)?;
        Ok(if scale < 0 {
            Self::raw(unscaled * power_of_ten(-scale as u32), 0)
        } else {
            Self::raw(unscaled, scale as u32)
        })
    }
}

impl Display for Numeric {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scale = self.scale as usize;
        let digits = format!("{:0>1$}", self.big().magnitude().to_string(), scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - scale);
        let (sign, point) = (if self.signum() < 0 { "-" } else { "" }, if scale > 0 { "." } else { "" });
        write!(formatter, "{sign}{whole}{point}{fraction}")
    }
}

impl Ord for Numeric {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self.aligned(other), self.scale.max(other.scale)) {
            (Some((left, right)), _) => left.cmp(&right),
            (None, _) if self.scale == other.scale => self.big().cmp(&other.big()),
            (None, scale) => self.widened(scale).cmp(&other.widened(scale)),
        }
    }
}

impl PartialOrd for Numeric {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Numeric {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Numeric {}

impl Hash for Numeric {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.trimmed().unscaled.hash(state);
    }
}

pub(super) fn power_of_ten(exponent: u32) -> BigInt {
    10u64.checked_pow(exponent).map_or_else(|| BigInt::from(10).pow(exponent), BigInt::from)
}

fn divide_rounding(dividend: &BigInt, divisor: &BigInt) -> BigInt {
    let magnitude = (dividend.magnitude() * 2u8 + divisor.magnitude()) / (divisor.magnitude() * 2u8);
    BigInt::from_biguint(dividend.sign() * divisor.sign(), magnitude)
}

pub(super) fn overflow() -> Error {
    Error::new(SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "value overflows numeric format")
}
