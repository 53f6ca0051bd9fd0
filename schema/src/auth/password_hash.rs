//! The password hashes that other systems have computed.
//!
//! Invariant: the cost of a stored hash is bounded, because anybody can make the server pay it by signing in.

use super::Secret;
use crate::{ApiError, Code};
use argon2::{Params, PasswordHash};

const ARGON2_MEMORY_KIB_MAX: u32 = 128 * 1024;
const ARGON2_ITERATIONS_MAX: u32 = 10;
const ARGON2_BYTES_MAX: usize = 512;
/// They name one algorithm. `$2x$` marks the hashes of a faulty implementation.
const BCRYPT_PREFIXES: [&str; 3] = ["$2a$", "$2b$", "$2y$"];
const BCRYPT_COST_MIN: u32 = 4;
/// About a second, as for the costliest argon2 hash. Each step doubles the time.
const BCRYPT_COST_MAX: u32 = 14;
const MALFORMED: &str = "This is neither a bcrypt hash, such as $2b$10$ and 53 characters, nor an argon2 hash in the PHC \
                         format, such as $argon2id$v=19$m=19456,t=2,p=1$SALT$HASH, with a salt of 8 to 48 bytes and a \
                         hash of 10 to 64 bytes. Other hashes, such as Django's pbkdf2_sha256 and bcrypt_sha256, cannot \
                         be imported: leave them out, and let those users reset their passwords.";

/// Checks that a hash from elsewhere is one that sign-in can compare, at a bounded cost.
///
/// # Errors
/// `BAD_USER_INPUT`, with nothing of the hash.
pub fn check_password_hash(hash: &Secret) -> Result<(), ApiError> {
    let checked = if is_bcrypt(hash) { check_bcrypt(hash.expose()) } else { check_argon2(hash.expose()) };
    checked.map_err(|message| ApiError::new(Code::BadUserInput, message))
}

/// Whether a hash is bcrypt's, which its user's first sign-in replaces.
pub fn is_bcrypt(hash: &Secret) -> bool {
    BCRYPT_PREFIXES.iter().any(|prefix| hash.expose().starts_with(prefix))
}

/// The error is a sentence.
fn check_bcrypt(hash: &str) -> Result<(), String> {
    match hash.parse::<bcrypt::HashParts>().map(|parts| parts.get_cost()) {
        Ok(BCRYPT_COST_MIN..=BCRYPT_COST_MAX) => Ok(()),
        Ok(cost) if cost > BCRYPT_COST_MAX => {
            Err(format!("This hash is too costly: the cost of bcrypt is at most {BCRYPT_COST_MAX}."))
        }
        _ => Err(MALFORMED.to_owned()),
    }
}

/// The error is a sentence.
fn check_argon2(hash: &str) -> Result<(), String> {
    let parsed = PasswordHash::new(hash).ok().filter(|parsed| {
        argon2::Algorithm::try_from(parsed.algorithm.as_str()).is_ok()
            && parsed.version.is_none_or(|version| argon2::Version::try_from(version).is_ok())
            && parsed.salt.is_some_and(|salt| salt.len() >= argon2::MIN_SALT_LEN)
            && parsed.hash.is_some()
            && hash.len() <= ARGON2_BYTES_MAX
    });
    let cost = parsed.and_then(|parsed| Params::try_from(&parsed).ok()).ok_or(MALFORMED)?;
    if cost.m_cost() > ARGON2_MEMORY_KIB_MAX || cost.t_cost() > ARGON2_ITERATIONS_MAX {
        return Err(format!(
            "This hash is too costly: m is at most {ARGON2_MEMORY_KIB_MAX}, and t {ARGON2_ITERATIONS_MAX}."
        ));
    }
    Ok(())
}
