//! Password hashing with argon2id, on a bounded number of threads.
//!
//! Invariant: a hash holds its slot until it is finished, even if its client has disconnected.

use argon2::password_hash::SaltString;
use argon2::{Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier};
use ring::rand::{SystemRandom, generate};
use std::ops::RangeInclusive;
use std::sync::Arc;
use tokio::sync::Semaphore;
use vivarium_schema::auth::Secret;
use vivarium_schema::{ApiError, Code};

/// The length of a new password.
const CHARACTERS: RangeInclusive<usize> = 8..=1_024;
/// About 30 ms a hash. Stored hashes carry their own parameters.
const MEMORY_KIB: u32 = 19 * 1024;
const ITERATIONS: u32 = 2;

/// The slots for hashing, and the queue in front of them.
pub struct PasswordPool {
    running: Arc<Semaphore>,
    /// Running and waiting.
    admitted: Arc<Semaphore>,
}

impl PasswordPool {
    /// A pool of `running_max` slots, by default half of the cores.
    pub fn new(running_max: Option<u16>, waiting_max: u16) -> PasswordPool {
        let half = || std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).max(1));
        let running = running_max.map_or_else(half, usize::from);
        let admitted = Arc::new(Semaphore::new(running + usize::from(waiting_max)));
        PasswordPool { running: Arc::new(Semaphore::new(running)), admitted }
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` for its length; `UNAVAILABLE` when the queue is full.
    pub async fn hash(&self, password: Secret) -> Result<Secret, ApiError> {
        if !CHARACTERS.contains(&password.expose().chars().count()) {
            let message = format!("A password must have {} to {} characters.", CHARACTERS.start(), CHARACTERS.end());
            return Err(ApiError::new(Code::BadUserInput, message));
        }
        self.run(move || hash(&password)).await
    }

    /// Whether a password matches. Without a stored hash it returns false, in the same amount of time.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the queue is full.
    pub async fn verify(&self, password: Secret, stored: Option<Secret>) -> Result<bool, ApiError> {
        self.run(move || match stored.as_ref().and_then(|stored| PasswordHash::new(stored.expose()).ok()) {
            Some(stored) => argon2id().verify_password(password.expose().as_bytes(), &stored).is_ok(),
            None => {
                std::hint::black_box(hash(&password));
                false
            }
        })
        .await
    }

    async fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, ApiError> {
        let busy = || ApiError::new(Code::Unavailable, "The server is checking too many passwords. Try again later.");
        let admitted = Arc::clone(&self.admitted).try_acquire_owned().map_err(|_| busy())?;
        let running = Arc::clone(&self.running).acquire_owned().await.expect("the semaphore is never closed");
        let task = tokio::task::spawn_blocking(move || {
            let _slots = (admitted, running);
            work()
        });
        task.await.map_err(|_| busy())
    }
}

fn argon2id() -> Argon2<'static> {
    Params::new(MEMORY_KIB, ITERATIONS, 1, None).expect("the parameters are valid").into()
}

fn hash(password: &Secret) -> Secret {
    let salt: [u8; 16] = generate(&SystemRandom::new()).expect("the system provides random bytes").expose();
    let salt = SaltString::encode_b64(&salt).expect("16 bytes are a valid salt");
    let hash =
        argon2id().hash_password(password.expose().as_bytes(), &salt).expect("request bodies are far below 4 GiB");
    Secret::new(hash.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn hashes_are_salted_argon2id() {
        let [one, other] = [(); 2].map(|()| hash(&Secret::new("password".to_owned())).expose().to_owned());
        assert!(one.starts_with("$argon2id$v=19$m=19456,t=2,p=1$") && one != other, "{one}");
    }

    #[tokio::test]
    async fn an_abandoned_hash_keeps_its_slot_and_a_full_queue_refuses() {
        let pool = PasswordPool::new(Some(1), 1);
        let (finish, finished) = std::sync::mpsc::channel::<()>();
        assert!(pool.run(move || finished.recv()).now_or_never().is_none());
        let mut waiting = Box::pin(pool.run(|| ()));
        assert!(waiting.as_mut().now_or_never().is_none());
        assert_eq!(pool.run(|| ()).await.unwrap_err().code, Code::Unavailable);
        drop(finish);
        waiting.await.unwrap();
    }
}
