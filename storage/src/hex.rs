//! Bytes as text.

/// Two hexadecimal digits in lower case for each byte.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
