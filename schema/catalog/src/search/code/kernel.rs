//! The layout of codes, and their sums with a rounded target.
//!
//! Invariant: all sums are exact integers, so the processor's vector instructions give the same as plain ones.

/// The bytes of one vector register.
pub(super) type Lanes = [u8; 32];
/// What each of the 16 patterns of four signs adds to a sum.
pub(super) type Table = [u8; 16];

/// The components that one [`Lanes`] of nibbles holds: the first 32 in the low halves of its bytes.
pub(super) const WIDTH_STEP: usize = 64;
/// Signs lie in blocks of so many rows. Each [`Lanes`] of a block has the same eight components of all its rows, so that
/// one instruction looks up a table for all.
pub(super) const BLOCK_ROWS: usize = 32;
/// The most that one sign adds. Four entries of tables then fit a byte, and 4,096 components 16 bits.
pub(super) const SIGN_WEIGHT_MAX: i8 = 15;

pub(super) fn row_lanes(width: usize) -> usize {
    width / WIDTH_STEP
}

pub(super) fn block_lanes(width: usize) -> usize {
    width / 8
}

/// Adds a row of the four bits from `shift` on of each byte.
pub(super) fn push_nibbles(lanes: &mut Vec<Lanes>, bytes: &[u8], shift: u32) {
    let pair = |low: u8, high: u8| (low >> shift) & 15 | (high >> shift) << 4;
    let pack = |bytes: &[u8; WIDTH_STEP]| std::array::from_fn(|at| pair(bytes[at], bytes[at + WIDTH_STEP / 2]));
    lanes.extend(bytes.as_chunks::<WIDTH_STEP>().0.iter().map(pack));
}

pub(super) fn nibbles_of(lanes: &[Lanes], width: usize, row: usize) -> &[Lanes] {
    &lanes[row * row_lanes(width)..][..row_lanes(width)]
}

/// Adds the last row. Each byte has eight signs, the first in its lowest bit.
pub(super) fn push_signs(lanes: &mut Vec<Lanes>, row: usize, bytes: impl ExactSizeIterator<Item = u8>) {
    let start = row / BLOCK_ROWS * bytes.len();
    lanes.resize(start + bytes.len(), Lanes::default());
    lanes[start..].iter_mut().zip(bytes).for_each(|(lanes, byte)| lanes[lane_of(row)] = byte);
}

pub(super) fn signs_of(lanes: &[Lanes], width: usize, row: usize) -> impl ExactSizeIterator<Item = u8> {
    lanes[row / BLOCK_ROWS * block_lanes(width)..][..block_lanes(width)].iter().map(move |lanes| lanes[lane_of(row)])
}

/// The first 16 rows of a block have the even bytes, which widen to 16 bits in the order of the rows.
fn lane_of(row: usize) -> usize {
    row % 16 * 2 + row % BLOCK_ROWS / 16
}

/// For each row of a block, the sum of the entries that its signs choose: one in each table.
pub(super) fn sign_sums(block: &[Lanes], tables: &[Table]) -> [u16; BLOCK_ROWS] {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") {
        #[expect(unsafe_code, reason = "the processor has the instructions, as was just checked")]
        return unsafe { avx2::sign_sums(block, tables) };
    }
    plain_sign_sums(block, tables)
}

/// The dot product of each row's nibbles with a target, whose bytes are signed. It is below 2^23, and so exact as `f32`.
pub(super) fn nibble_dots(rows: &[Lanes], target: &[Lanes], dots: &mut [f32]) {
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") {
        #[expect(unsafe_code, reason = "the processor has the instructions, as was just checked")]
        return unsafe { avx2::nibble_dots(rows, target, dots) };
    }
    dots.iter_mut().zip(rows.chunks(target.len() / 2)).for_each(|(dot, row)| *dot = plain_dot(row, target) as f32);
}

/// Has the processor begin to load these values.
#[inline]
pub(super) fn prefetch<T>(values: &[T]) {
    for value in values {
        #[cfg(target_arch = "x86_64")]
        #[expect(unsafe_code, reason = "every such processor has the instruction, which cannot fault")]
        unsafe {
            std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(std::ptr::from_ref(value).cast());
        }
        #[cfg(not(target_arch = "x86_64"))]
        let _ = value;
    }
}

pub(super) fn plain_sign_sums(block: &[Lanes], tables: &[Table]) -> [u16; BLOCK_ROWS] {
    let mut sums = [0; BLOCK_ROWS];
    for (lanes, [low, high]) in block.iter().zip(tables.as_chunks::<2>().0) {
        for (sum, byte) in sums.iter_mut().zip(lanes) {
            *sum += u16::from(low[usize::from(byte & 15)] + high[usize::from(byte >> 4)]);
        }
    }
    std::array::from_fn(|row| sums[lane_of(row)])
}

pub(super) fn plain_dot(row: &[Lanes], target: &[Lanes]) -> i32 {
    let product = |nibble: u8, step: &u8| i16::from(nibble) * i16::from(step.cast_signed());
    let mut sum = 0;
    for (lanes, [low, high]) in row.iter().zip(target.as_chunks::<2>().0) {
        for ((byte, low), high) in lanes.iter().zip(low).zip(high) {
            sum += i32::from(product(byte & 15, low) + product(byte >> 4, high));
        }
    }
    sum
}

#[cfg(target_arch = "x86_64")]
mod avx2 {
    use super::{BLOCK_ROWS, Lanes, Table};
    use std::arch::x86_64::*;

    /// A scan waits for memory more than it computes, and the processor's own prefetching stops at each page.
    const PREFETCH_BYTES: usize = 3_072;

    #[target_feature(enable = "avx2")]
    pub(super) fn sign_sums(block: &[Lanes], tables: &[Table]) -> [u16; BLOCK_ROWS] {
        let (mut even, mut odd) = (_mm256_setzero_si256(), _mm256_setzero_si256());
        for ([one, other], [a, b, c, d]) in block.as_chunks::<2>().0.iter().zip(tables.as_chunks::<4>().0) {
            prefetch_after(one);
            let ((one_low, one_high), (other_low, other_high)) = (nibbles(one), nibbles(other));
            let bytes = _mm256_add_epi8(
                _mm256_add_epi8(look_up(a, one_low), look_up(b, one_high)),
                _mm256_add_epi8(look_up(c, other_low), look_up(d, other_high)),
            );
            even = _mm256_add_epi16(even, _mm256_and_si256(bytes, _mm256_set1_epi16(0xff)));
            odd = _mm256_add_epi16(odd, _mm256_srli_epi16::<8>(bytes));
        }
        let mut sums = [0; BLOCK_ROWS];
        for (four, word) in sums.as_chunks_mut::<4>().0.iter_mut().zip([words(even), words(odd)].as_flattened()) {
            *four = [*word as u16, (word >> 16) as u16, (word >> 32) as u16, (word >> 48) as u16];
        }
        sums
    }

    #[target_feature(enable = "avx2")]
    pub(super) fn nibble_dots(rows: &[Lanes], target: &[Lanes], dots: &mut [f32]) {
        if let [out] = dots {
            *out = dot::<false>(rows, target) as f32;
            return;
        }
        for (out, row) in dots.iter_mut().zip(rows.chunks(target.len() / 2)) {
            *out = dot::<true>(row, target) as f32;
        }
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    fn dot<const IS_SCAN: bool>(row: &[Lanes], target: &[Lanes]) -> i32 {
        let mut sums = _mm256_setzero_si256();
        for (lanes, [of_low, of_high]) in row.iter().zip(target.as_chunks::<2>().0) {
            if IS_SCAN {
                prefetch_after(lanes);
            }
            let (low, high) = nibbles(lanes);
            let pairs =
                _mm256_add_epi16(_mm256_maddubs_epi16(low, load(of_low)), _mm256_maddubs_epi16(high, load(of_high)));
            sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
        }
        let four = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256::<1>(sums));
        let two = _mm_add_epi32(four, _mm_srli_si128::<8>(four));
        _mm_cvtsi128_si32(_mm_add_epi32(two, _mm_srli_si128::<4>(two)))
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    fn prefetch_after(lanes: &Lanes) {
        _mm_prefetch::<_MM_HINT_T0>(lanes.as_ptr().wrapping_add(PREFETCH_BYTES).cast());
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    fn nibbles(lanes: &Lanes) -> (__m256i, __m256i) {
        let (bytes, mask) = (load(lanes), _mm256_set1_epi8(15));
        (_mm256_and_si256(bytes, mask), _mm256_and_si256(_mm256_srli_epi16::<4>(bytes), mask))
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    fn look_up(table: &Table, nibbles: __m256i) -> __m256i {
        let table = u128::from_le_bytes(*table);
        _mm256_shuffle_epi8(_mm256_broadcastsi128_si256(_mm_set_epi64x((table >> 64) as i64, table as i64)), nibbles)
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    #[expect(unsafe_code, reason = "it reads the 32 bytes at any alignment; safe code compiles to five instructions")]
    fn load(lanes: &Lanes) -> __m256i {
        unsafe { _mm256_loadu_si256(lanes.as_ptr().cast()) }
    }

    #[inline]
    #[target_feature(enable = "avx2")]
    fn words(all: __m256i) -> [i64; 4] {
        [
            _mm256_extract_epi64::<0>(all),
            _mm256_extract_epi64::<1>(all),
            _mm256_extract_epi64::<2>(all),
            _mm256_extract_epi64::<3>(all),
        ]
    }
}
