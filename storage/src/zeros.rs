//! Finds where the data of a preallocated file ends.
//!
//! Whole blocks are compared, which is `memcmp` even in an unoptimised build: every start scans tens of megabytes.

static ZEROS: [u8; 4096] = [0; 4096];

/// The length of `bytes` without its trailing zeros.
pub(crate) fn data_len(mut bytes: &[u8]) -> usize {
    while let Some(rest) = bytes.strip_suffix(&ZEROS) {
        bytes = rest;
    }
    bytes.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

/// Whether all bytes are zero.
pub(crate) fn is_zero(bytes: &[u8]) -> bool {
    bytes.chunks(ZEROS.len()).all(|chunk| *chunk == ZEROS[..chunk.len()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_byte_is_found_on_either_side_of_a_block_boundary() {
        for length in [0, 1, 4095, 4096, 4097, 8192, 10_000] {
            let zeros = vec![0; length];
            assert!(is_zero(&zeros) && data_len(&zeros) == 0, "{length}");
            for at in [0, 1, 1807, 1808, 4095, 4096, 5903, 5904, 8191, 9999].into_iter().filter(|at| *at < length) {
                let mut bytes = zeros.clone();
                bytes[at] = 1;
                assert!(!is_zero(&bytes) && data_len(&bytes) == at + 1, "{at} of {length}");
            }
        }
    }
}
