//! Password hashing with argon2id, on a bounded number of threads. An imported hash may also be bcrypt's.
//!
//! Invariant: a hash holds its slot until it is finished, even if its client has disconnected.

use argon2::password_hash::Error as HashError;
use argon2::{Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier, Version};
use ring::rand::{SystemRandom, generate};
use std::ops::RangeInclusive;
use std::sync::Arc;
use tokio::sync::Semaphore;
use vivarium_schema::auth::{Secret, is_bcrypt};
use vivarium_schema::shared_pool::SharedPool;
use vivarium_schema::{ApiError, Code};
use vivarium_storage::fair_queue::Class;

/// The length of a new password.
const CHARACTERS: RangeInclusive<usize> = 8..=1_024;
/// About 30 ms a hash. Stored hashes carry their own parameters.
const MEMORY_KIB: u32 = 19 * 1024;
const ITERATIONS: u32 = 2;

/// The slots for hashing, and the queue in front of them.
pub struct PasswordPool {
    running: Arc<Semaphore>,
    running_max: usize,
    /// Running and waiting.
    admitted: SharedPool,
    admitted_max: usize,
    public_percent: usize,
}

impl PasswordPool {
    /// A pool of `running_max` slots, by default half of the cores.
    pub fn new(running_max: Option<u16>, waiting_max: u16, public_percent: usize) -> PasswordPool {
        let half = || std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1));
        let running = running_max.map_or_else(half, usize::from);
        PasswordPool {
            running: Arc::new(Semaphore::new(running)),
            running_max: running,
            admitted: SharedPool::default(),
            admitted_max: running + usize::from(waiting_max),
            public_percent,
        }
    }

    /// The memory of the running hashes, if none of them was imported with other parameters.
    pub fn bytes(&self) -> usize {
        (self.running_max - self.running.available_permits()) * MEMORY_KIB as usize * 1024
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` for its length; `UNAVAILABLE` when the queue or the memory is full.
    pub async fn hash(&self, class: Class, password: Secret) -> Result<Secret, ApiError> {
        check_length(&password)?;
        self.run(class, move || hash(&password)).await?
    }

    /// Whether a password matches. Without a stored hash it returns false, in the same amount of time.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the queue or the memory is full.
    pub async fn verify(&self, class: Class, password: Secret, stored: Option<Secret>) -> Result<bool, ApiError> {
        self.run(class, move || {
            if let Some(stored) = stored
                && let Some(is_match) = compare(&password, &stored)?
            {
                return Ok(is_match);
            }
            std::hint::black_box(hash(&password)?);
            Ok(false)
        })
        .await?
    }

    /// Hashes a password that has matched an imported hash. It may have any length that its system has allowed.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the queue or the memory is full.
    pub async fn rehash(&self, class: Class, password: Secret) -> Result<Secret, ApiError> {
        self.run(class, move || hash(&password)).await?
    }

    async fn run<T: Send + 'static>(
        &self,
        class: Class,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let message = "The server is checking too many passwords (rate_limits.hashes_max and hashes_waiting_max). Try \
                       again later.";
        let busy = || ApiError::new(Code::Unavailable, message);
        let admitted = self.admitted.take(class, 1);
        if !admitted.fits(self.admitted_max, self.public_percent) {
            return Err(busy());
        }
        let running = Arc::clone(&self.running).acquire_owned().await.expect("the semaphore is never closed");
        let task = tokio::task::spawn_blocking(move || {
            let _slots = (admitted, running);
            work()
        });
        task.await.map_err(|_| busy())
    }
}

/// Hashes a new password on this thread.
///
/// # Errors
/// `BAD_USER_INPUT` for its length; `UNAVAILABLE` when the memory is full.
pub fn hash_password(password: &Secret) -> Result<Secret, ApiError> {
    check_length(password)?;
    hash(password)
}

fn check_length(password: &Secret) -> Result<(), ApiError> {
    if CHARACTERS.contains(&password.expose().chars().count()) {
        return Ok(());
    }
    let message = format!("A password must have {} to {} characters.", CHARACTERS.start(), CHARACTERS.end());
    Err(ApiError::new(Code::BadUserInput, message))
}

/// Whether a password matches; `None` for a malformed hash, and for the empty password, whose hash some systems store for
/// the users who have no password.
fn compare(password: &Secret, stored: &Secret) -> Result<Option<bool>, ApiError> {
    if password.expose().is_empty() {
        return Ok(None);
    }
    if is_bcrypt(stored) {
        return Ok(bcrypt::verify(password.expose(), stored.expose()).ok());
    }

    let Ok(mut stored) = PasswordHash::new(stored.expose()) else { return Ok(None) };
    // A hash without a version is of version 16, but the library would assume its newest.
    stored.version.get_or_insert(Version::V0x10.into());
    match argon2id().verify_password(password.expose().as_bytes(), &stored) {
        Err(HashError::OutOfMemory) => Err(out_of_memory()),
        outcome => Ok(Some(outcome.is_ok())),
    }
}

fn argon2id() -> Argon2<'static> {
    Params::new(MEMORY_KIB, ITERATIONS, 1, None).expect("the parameters are valid").into()
}

fn hash(password: &Secret) -> Result<Secret, ApiError> {
    let salt: [u8; 16] = generate(&SystemRandom::new()).expect("the system provides random bytes").expose();
    match argon2id().hash_password_with_salt(password.expose().as_bytes(), &salt) {
        Err(HashError::OutOfMemory) => Err(out_of_memory()),
        outcome => Ok(Secret::new(outcome.expect("request bodies are far below 4 GiB").to_string())),
    }
}

fn out_of_memory() -> ApiError {
    ApiError::new(Code::Unavailable, "There is too little free memory to hash a password. Try again later.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use vivarium_schema::auth::check_password_hash;

    #[test]
    fn hashes_are_salted_argon2id() {
        let [one, other] = [(); 2].map(|()| hash(&Secret::new("password".to_owned())).unwrap().expose().to_owned());
        assert!(one.starts_with("$argon2id$v=19$m=19456,t=2,p=1$") && one != other, "{one}");
    }

    #[test]
    fn only_complete_argon2_hashes_of_bounded_cost_are_imported() {
        let own = hash(&Secret::new("password".to_owned())).unwrap().expose().to_owned();
        let accepts = |text: String| check_password_hash(&Secret::new(text)).is_ok();
        assert!(accepts(own.clone()) && accepts(own.replace("argon2id", "argon2i")));
        for (from, to) in
            [("argon2id", "scrypt"), ("v=19", "v=7"), ("m=19456", "m=4194304"), ("t=2", "t=11"), ("p=1", "p=0")]
        {
            assert!(!accepts(own.replace(from, to)), "{to}");
        }
        assert!(!accepts(own.rsplit_once('$').unwrap().0.to_owned()) && !accepts("password".to_owned()));
    }

    #[test]
    fn only_complete_bcrypt_hashes_of_bounded_cost_are_imported() {
        // From Python's bcrypt.
        let given = "$2a$04$IWzI0yJ6oxh1um7XkCDgyOzwUchJxjlU/VWf1C4ITRxKpKv.4YqC6";
        for prefix in ["$2a$", "$2b$", "$2y$"] {
            let stored = Secret::new(given.replace("$2a$", prefix));
            let matches = |password: &str| compare(&Secret::new(password.to_owned()), &stored).unwrap().unwrap();
            assert!(check_password_hash(&stored).is_ok() && matches("sixsix") && !matches("sixsiy"), "{prefix}");
        }
        let accepts = |text: String| check_password_hash(&Secret::new(text)).is_ok();
        assert!(accepts(given.replace("$04$", "$14$")) && !accepts(given[..59].to_owned()));
        for (from, to) in [("$04$", "$15$"), ("$04$", "$03$"), ("$2a$", "$2x$"), (&given[10..14], "!!!!")] {
            assert!(!accepts(given.replace(from, to)), "{to}");
        }
    }

    #[test]
    fn the_hash_of_the_empty_password_opens_nothing() {
        let empty = Secret::new(String::new());
        let of_bcrypt = Secret::new("$2a$10$tYhjWBSbWW4BxeOwe5L.Qu.yhSTaloRV2PdYqricKfmuPr560U84K".to_owned());
        assert!(bcrypt::verify("", of_bcrypt.expose()).unwrap());

        for stored in [of_bcrypt, hash(&empty).unwrap()] {
            assert_ne!(compare(&empty, &stored).unwrap(), Some(true));
        }
    }

    #[test]
    fn an_argon2_hash_without_a_version_is_of_version_16() {
        // From argon2-cffi.
        let stored = "$argon2i$m=1024,t=2,p=1$MDEyMzQ1Njc4OWFiY2RlZg$46ZaRU8sOeJ33WyvfMuG+OuAQTJizXuASkYKTlggBOc";
        assert_eq!(compare(&Secret::new("password1".to_owned()), &Secret::new(stored.to_owned())).unwrap(), Some(true));
    }

    #[tokio::test]
    async fn an_abandoned_hash_keeps_its_slot_and_a_full_queue_refuses_only_visitors() {
        let pool = PasswordPool::new(Some(1), 1, 25);
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        assert!(pool.run(Class::Public, move || finished.recv()).now_or_never().is_none());
        let mut waiting = Box::pin(pool.run(Class::Public, || ()));
        assert!(waiting.as_mut().now_or_never().is_none());
        assert_eq!(pool.run(Class::Public, || ()).await.unwrap_err().code, Code::Unavailable);
        let mut of_user = Box::pin(pool.run(Class::Client, || ()));
        assert!(of_user.as_mut().now_or_never().is_none());
        assert!(pool.run(Class::Client, || ()).await.unwrap_err().message.contains("hashes_waiting_max"));
        drop(finish);
        waiting.await.unwrap();
        of_user.await.unwrap();
    }
}
