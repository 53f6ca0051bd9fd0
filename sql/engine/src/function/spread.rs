//! The running state of variances, deviations, covariances and regressions.

use super::{Callee, float, numeric};
use crate::{Error, Numeric, Result, Type, Value};

#[derive(Clone)]
pub(super) enum Spread {
    /// The sum of exact numbers, and that of their squares.
    Exact(Numeric, Numeric),
    /// The count, the sums of x and y, and the sums of the products of their deviations: xx, yy and xy.
    Floats([f64; 6]),
}

impl Spread {
    pub fn new(callee: &Callee) -> Self {
        if callee.result == Type::Numeric { Self::Exact(0.into(), 0.into()) } else { Self::Floats([0.0; 6]) }
    }

    /// Adds a row without nulls. Floats follow the updating formulas of Youngs and Cramer.
    pub fn add(&mut self, operands: &[Value]) -> Result<()> {
        match self {
            Self::Exact(sum, squares) => {
                let value = numeric(&operands[0])?;
                (*sum, *squares) = (sum.plus(&value)?, squares.plus(&value.times(&value)?)?);
            }
            Self::Floats([n, sx, sy, sxx, syy, sxy]) => {
                let (y, x) = (float(&operands[0])?, float(&operands[operands.len() - 1])?);
                let (is_x_finite, is_y_finite) = (x.is_finite() && sx.is_finite(), y.is_finite() && sy.is_finite());
                (*n, *sx, *sy) = (*n + 1.0, *sx + x, *sy + y);
                // For the first row the deviations are 0, or NaN if a value is not finite.
                let (dx, dy, pairs) = (x * *n - *sx, y * *n - *sy, (*n * (*n - 1.0)).max(1.0));
                (*sxx, *syy, *sxy) = (*sxx + dx * dx / pairs, *syy + dy * dy / pairs, *sxy + dx * dy / pairs);
                let overflows = |sum: f64, squares: f64| sum.is_infinite() || squares.is_infinite();
                if is_x_finite && overflows(*sx, *sxx) || is_y_finite && overflows(*sy, *syy) {
                    return Err(Error::out_of_range("value"));
                }
            }
        }
        Ok(())
    }

    pub fn merged(&self, other: &Self) -> Result<Self> {
        let (Self::Exact(sum, squares), Self::Exact(other_sum, other_squares)) = (self, other) else {
            return Err(Error::mistyped(Type::Numeric));
        };
        Ok(Self::Exact(sum.plus(other_sum)?, squares.plus(other_squares)?))
    }

    /// Returns the result for `count` rows, which is at least 1.
    pub fn finish(&self, count: i64, callee: &Callee) -> Result<Value> {
        let (name, freedom) = (callee.name.as_str(), count - i64::from(!callee.name.ends_with("_pop")));
        match self {
            Self::Exact(sum, squares) => {
                let spread = squares.times(&count.into())?.minus(&sum.times(sum)?)?;
                if freedom <= 0 || spread.is_zero() {
                    return Ok((freedom > 0).then(|| Numeric::from(0)).into());
                }
                let variance = spread.divide(&(count * freedom).into())?;
                Ok(if name.starts_with("var") { variance } else { variance.sqrt(Some(variance.scale())) }.into())
            }
            &Self::Floats([n, sx, sy, sxx, syy, sxy]) => {
                let ratio = |dividend: f64, divisor: f64| (divisor != 0.0).then(|| dividend / divisor);
                Ok(Value::from(match name {
                    "corr" if sxx == 0.0 || syy == 0.0 => None,
                    "corr" => ratio(sxy, (sxx * syy).sqrt()),
                    "regr_slope" => ratio(sxy, sxx),
                    "regr_intercept" => ratio(sy * sxx - sx * sxy, sxx * n),
                    name if name.starts_with("stddev") => ratio(sxx, freedom as f64).map(f64::sqrt),
                    _ => ratio(sxy, freedom as f64),
                }))
            }
        }
    }
}
