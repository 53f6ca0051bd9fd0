//! Bounds against exact distances, and the kernels against each other.

use super::*;
use crate::search::vector::{DIMENSIONS_MAX, Metric, Target, VectorSpace, to_bytes};

/// Numbers from -1 to 1.
fn numbers(mut state: u64) -> impl Iterator<Item = f32> {
    std::iter::repeat_with(move || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 40) as f32 / (1 << 23) as f32 - 1.0
    })
}

fn cloud(count: usize, dimensions: usize) -> Vec<Vec<u8>> {
    let mut numbers = numbers(dimensions as u64);
    (0..count).map(|_| to_bytes(numbers.by_ref().take(dimensions))).collect()
}

fn encode(vectors: &[Vec<u8>], approximate: bool) -> (Frame, Codes) {
    let space = VectorSpace { dimensions: vectors[0].len() / 4, metric: Metric::Dot, approximate };
    let mut sample = Sample::new(Some(space));
    vectors.iter().for_each(|vector| sample.add(vector));
    let frame = sample.into_frame();
    let mut codes = Codes::with_capacity(&frame, vectors.len());
    vectors.iter().for_each(|vector| codes.push(&frame, vector));
    (frame, codes)
}

fn scanned(probe: &Probe, codes: &Codes) -> Vec<f32> {
    let mut bounds = Vec::new();
    probe.push_bounds(codes, &mut bounds);
    bounds
}

/// Asserts that the bounds hold between the first `targets` vectors and all. Returns by how much the scanned and the fine
/// ones fall short of a cosine distance at most.
fn assert_bounds(vectors: &[Vec<u8>], targets: usize, approximate: bool) -> [f32; 2] {
    let ((frame, codes), mut widest) = (encode(vectors, approximate), [0.0_f32; 2]);
    for (metric, _) in Metric::ALL {
        for target in vectors[..targets].iter().map(|vector| Target::new(metric, vector.clone())) {
            let probe = Probe::new(&frame, &target).unwrap();
            for (row, scanned) in scanned(&probe, &codes).into_iter().enumerate() {
                let key = probe.key(target.rank(&vectors[row]));
                for (widest, bound) in widest.iter_mut().zip([scanned, probe.fine_bound(&codes, row).unwrap()]) {
                    assert!(bound <= key || key.is_nan() && !bound.is_nan(), "{metric:?} {row}: {bound} {key}");
                    *widest = widest.max(if metric == Metric::Cosine { key - bound } else { 0.0 });
                }
            }
        }
    }
    widest
}

#[test]
fn no_bound_exceeds_its_distance_at_any_size() {
    for (dimensions, targets) in [(1, 21), (3, 21), (130, 21), (DIMENSIONS_MAX, 2)] {
        let mut vectors = Vec::new();
        for size in [f32::MAX, 0.0, f32::from_bits(1), 1e-20, 1.0, -1.0, 1.000_001] {
            for pace in [0.0, 0.001, 1.7] {
                vectors.push(to_bytes((0..dimensions).map(|at| size * libm::cosf(pace * at as f32))));
            }
        }
        assert_bounds(&vectors, targets, false);
        assert_bounds(&vectors, targets, true);
    }
}

#[test]
fn bounds_are_as_tight_as_their_bits_allow() {
    let vectors = cloud(70, 384);
    let ([nibbles, bytes], [signs, likely]) = (assert_bounds(&vectors, 4, false), assert_bounds(&vectors, 4, true));
    assert!(nibbles < 0.2 && bytes < 0.025 && signs < 0.35 && likely < 0.08, "{nibbles} {bytes} {signs} {likely}");
}

#[test]
fn what_all_vectors_share_widens_no_bound() {
    let shifted = |vector: &Vec<u8>| to_bytes(crate::search::vector::components(vector).map(|it| it + 6.0));
    let [signs, _] = assert_bounds(&Vec::from_iter(cloud(70, 384).iter().map(shifted)), 4, true);
    assert!(signs < 0.004, "{signs}");
}

#[test]
fn the_rotation_keeps_lengths_and_spreads_a_single_component() {
    for dimensions in [64, 192, 960] {
        let frame = Sample::new(Some(VectorSpace { dimensions, metric: Metric::Dot, approximate: false })).into_frame();
        for hot in [0, dimensions / 2, dimensions - 1] {
            let (_, offset) = frame.split(&to_bytes((0..dimensions).map(|at| f32::from(at == hot))));
            assert!((square_of(&offset) - 1.0).abs() < 1e-12);
            assert!((0.25..0.75).contains(&square_of(&offset[..dimensions / 2])), "{dimensions} {hot}");
            assert!(step_of(&offset, 1.0) < 5.0 / (dimensions as f64).sqrt(), "{dimensions} {hot}");
        }
    }
}

#[test]
fn a_copied_row_has_the_bounds_of_its_original() {
    let vectors = cloud(70, 100);
    for approximate in [false, true] {
        let (frame, mut codes) = encode(&vectors, approximate);
        let probe = Probe::new(&frame, &Target::new(Metric::Euclidean, vectors[0].clone())).unwrap();
        let (mut expected, mut copy) = (scanned(&probe, &codes), Codes::with_capacity(&frame, 0));
        (1..70).rev().for_each(|row| copy.push_row(&frame, &codes, row));
        assert_eq!(probe.fine_bound(&copy, 0), probe.fine_bound(&codes, 69));
        let bytes = codes.heap_bytes();
        codes.coarsen();
        copy.push_row(&frame, &codes, 0);
        expected.reverse();
        assert_eq!(scanned(&probe, &copy), expected);
        assert!(copy.is_coarse() && copy.heap_bytes() == bytes - 70 * (64 + 8));
    }
}

#[test]
fn the_kernels_of_this_processor_equal_the_plain_ones() {
    let mut bytes = numbers(1).map(|it| (it * 127.0) as i8 as u8);
    let mut drawn =
        |count| Vec::from_iter((0..count).map(|_| -> Lanes { std::array::from_fn(|_| bytes.next().unwrap()) }));
    let (row_lanes, block_lanes) = (kernel::row_lanes(DIMENSIONS_MAX), kernel::block_lanes(DIMENSIONS_MAX));
    let (row, target) = (drawn(row_lanes), drawn(2 * row_lanes));
    let largest = vec![[u8::MAX; 32]; row_lanes];
    for (row, target) in
        [(&row, target), (&largest, vec![[127; 32]; 2 * row_lanes]), (&largest, vec![[129; 32]; 2 * row_lanes])]
    {
        let mut dot = [0.0];
        kernel::nibble_dots(row, &target, &mut dot);
        assert_eq!(f64::from(dot[0]), f64::from(kernel::plain_dot(row, &target)));
    }
    let block = drawn(block_lanes);
    let tables = Vec::from_iter(drawn(2 * block_lanes).iter().map(|it| std::array::from_fn(|at| it[at] % 61)));
    assert_eq!(kernel::sign_sums(&block, &tables), kernel::plain_sign_sums(&block, &tables));
    assert_eq!(kernel::sign_sums(&block, &vec![[60; 16]; 2 * block_lanes]), [61_440; BLOCK_ROWS]);
}
