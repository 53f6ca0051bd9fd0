//! Floats of 16 bits (IEEE 754 binary16), which SQL's `halfvec` holds. Each is exactly an `f32`.

/// The distance between the halves below the normal ones: 2^-24.
const SMALLEST: f32 = 1.0 / 16_777_216.0;
/// The least normal half: 2^-14.
const NORMAL_MIN: f32 = 1.0 / 16_384.0;
const LARGEST: f32 = 65_504.0;
/// The bits of a fraction that a half lacks, and the difference of the two biases at the place of the exponent.
const DROPPED_BITS: u32 = 13;
const BIAS: u32 = (127 - 15) << 23;
const SIGN: u16 = 0x8000;
const EXPONENT: u16 = 0x7c00;

/// The nearest half, or the even one of two. `None` if it would not be finite.
pub fn nearest(number: f32) -> Option<f32> {
    let magnitude = number.abs();
    let rounded = if magnitude < NORMAL_MIN {
        (magnitude / SMALLEST).round_ties_even() * SMALLEST
    } else {
        let (bits, mask) = (magnitude.to_bits(), (1 << DROPPED_BITS) - 1);
        f32::from_bits((bits + mask / 2 + ((bits >> DROPPED_BITS) & 1)) & !mask)
    };
    (number.is_finite() && rounded <= LARGEST).then(|| rounded.copysign(number))
}

/// The bits of a result of [`nearest`].
pub fn to_bits(half: f32) -> u16 {
    let magnitude = match half.abs() {
        small if small < NORMAL_MIN => (small / SMALLEST) as u16,
        normal => ((normal.to_bits() - BIAS) >> DROPPED_BITS) as u16,
    };
    if half.is_sign_negative() { magnitude | SIGN } else { magnitude }
}

/// The half with these bits; NaN for all that are not finite.
pub fn from_bits(bits: u16) -> f32 {
    let magnitude = match bits & EXPONENT {
        0 => f32::from(bits & !SIGN) * SMALLEST,
        EXPONENT => f32::NAN,
        _ => f32::from_bits((u32::from(bits & !SIGN) << DROPPED_BITS) + BIAS),
    };
    if bits & SIGN == 0 { magnitude } else { -magnitude }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_half_keeps_its_bits_and_takes_the_numbers_that_are_nearest_to_it() {
        for bits in 0..EXPONENT - 1 {
            let (half, next) = (from_bits(bits), from_bits(bits + 1));
            assert_eq!([to_bits(half), to_bits(-half)], [bits, bits | SIGN]);
            let (middle, even) = (half.midpoint(next), if bits.is_multiple_of(2) { half } else { next });
            let found = [half, middle.next_down(), middle, middle.next_up(), -middle].map(nearest);
            assert_eq!(found, [half, half, even, next, -even].map(Some), "{bits}");
        }
        assert_eq!([0x3c00, 0xc000, 0x7bff].map(from_bits), [1.0, -2.0, LARGEST]);
        assert_eq!([65_519.0, 65_520.0, f32::MAX, f32::NAN].map(nearest), [Some(LARGEST), None, None, None]);
    }
}
