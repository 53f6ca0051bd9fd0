//! Verifies tokens against an issuer's current keys, and caches the results.
//!
//! Invariant: a cached token is accepted only while the key set that verified it is current.

use super::IssuerSettings;
use super::key_set::KeySet;
use super::key_source::KeySource;
use super::token::{Rejection, TOKEN_BYTES_MAX, Unverified};
use arc_swap::ArcSwapOption;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use vivarium_schema::auth::{Digest, Jwt};
use vivarium_storage::runtime::BoxFuture;

const REFRESH_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// The minimum interval between key reloads, so that made-up `kid`s cannot flood the issuer.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// How long keys stay in use while their source is unreadable.
const KEY_AGE_MAX: Duration = Duration::from_secs(60 * 60);
/// The total length of cached tokens. Their parsed claims take a small multiple of it.
const CACHE_BYTES_MAX: u64 = 8 << 20;
const CACHE_TOKENS_EXPECTED: usize = 8192;

/// Verifies the tokens of one issuer. Clones share keys and cache.
#[derive(Clone)]
pub struct Verifier(Arc<Shared>);

struct Shared {
    settings: IssuerSettings,
    source: KeySource,
    keys: ArcSwapOption<LoadedKeys>,
    /// When the last read began. Locked for the duration of a read.
    attempted: Arc<Mutex<Option<Instant>>>,
    cache: Cache<Digest, CachedToken, TokenLength>,
}

#[derive(Clone)]
struct LoadedKeys {
    set: Arc<KeySet>,
    /// Incremented whenever the key set changes.
    generation: u64,
    loaded: Instant,
}

#[derive(Clone)]
struct CachedToken {
    verified: Arc<Jwt>,
    generation: u64,
    bytes: usize,
}

#[derive(Clone)]
struct TokenLength;

impl Weighter<Digest, CachedToken> for TokenLength {
    fn weight(&self, _: &Digest, token: &CachedToken) -> u64 {
        token.bytes as u64
    }
}

impl Verifier {
    /// Reads a JWKS file immediately. A URL is fetched later, so that an issuer's outage does not block startup.
    ///
    /// # Errors
    /// A message fragment, for invalid settings or an unusable file.
    pub fn new(settings: IssuerSettings) -> Result<Verifier, String> {
        settings.validate()?;
        let shared = Shared {
            source: KeySource::new(&settings)?,
            settings,
            keys: ArcSwapOption::empty(),
            attempted: Arc::default(),
            cache: Cache::with_weighter(CACHE_TOKENS_EXPECTED, CACHE_BYTES_MAX, TokenLength),
        };
        if !shared.settings.has_key_url() {
            shared.load()?;
        }
        Ok(Verifier(Arc::new(shared)))
    }

    /// Reloads the keys periodically. Never returns.
    pub fn keep_fresh(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.refresh_if_due().await;
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        })
    }

    /// The contents of a token that was verified before and is still valid.
    pub fn cached(&self, token: &str, now_micros: u64) -> Option<Arc<Jwt>> {
        if token.len() > TOKEN_BYTES_MAX {
            return None;
        }
        let CachedToken { verified, generation, .. } = self.0.cache.get(&Digest::of(token.as_bytes()))?;
        (generation == self.keys()?.generation && now_micros < verified.expires_at).then_some(verified)
    }

    /// Verifies a token. An unknown `kid` reloads the keys first.
    ///
    /// # Errors
    /// [`Rejection`].
    pub fn verify<'a>(&'a self, token: &'a str, now_micros: u64) -> BoxFuture<'a, Result<Arc<Jwt>, Rejection>> {
        Box::pin(async move {
            if let Some(verified) = self.cached(token, now_micros) {
                return Ok(verified);
            }
            let unverified = Unverified::parse(token, &self.0.settings, now_micros)?;
            if self.keys().is_none_or(|keys| unverified.key(&keys.set).is_none()) {
                self.refresh().await;
            }
            let keys = self.keys().ok_or(Rejection::KeysUnavailable)?;
            let verified = Arc::new(unverified.verify(&keys.set)?);
            let cached = CachedToken { verified: verified.clone(), generation: keys.generation, bytes: token.len() };
            self.0.cache.insert(verified.digest, cached);
            Ok(verified)
        })
    }

    fn keys(&self) -> Option<Arc<LoadedKeys>> {
        self.0.keys.load_full().filter(|keys| keys.loaded.elapsed() < KEY_AGE_MAX)
    }

    async fn refresh_if_due(&self) {
        if self.keys().is_none_or(|keys| keys.loaded.elapsed() >= REFRESH_INTERVAL) {
            self.refresh().await;
        }
    }

    /// Reloads the keys unless that was tried recently. Concurrent callers wait for the same read.
    async fn refresh(&self) {
        let mut attempted = self.0.attempted.clone().lock_owned().await;
        if attempted.is_some_and(|attempted| attempted.elapsed() < RETRY_INTERVAL) {
            return;
        }
        let shared = self.0.clone();
        // The task owns the lock, so the read completes even if the request that started it is cancelled.
        let read = tokio::task::spawn_blocking(move || {
            *attempted = Some(Instant::now());
            if let Err(reason) = shared.load() {
                tracing::warn!(issuer = shared.settings.issuer, reason, "cannot refresh the JWT issuer's keys");
            }
        });
        // The task is only cancelled at shutdown.
        let _ = read.await;
    }

    /// Simulates the passing of `time`, followed by one round of [`Verifier::keep_fresh`].
    #[cfg(test)]
    pub(super) async fn advance(&self, time: Duration) {
        if let Some(attempted) = self.0.attempted.lock().await.as_mut() {
            *attempted -= time;
        }
        let aged = |keys: Arc<LoadedKeys>| Arc::new(LoadedKeys { loaded: keys.loaded - time, ..(*keys).clone() });
        self.0.keys.store(self.0.keys.load_full().map(aged));
        self.refresh_if_due().await;
    }
}

impl Shared {
    fn load(&self) -> Result<(), String> {
        let set = Arc::new(self.source.load()?);
        let generation = self.keys.load_full().map_or(0, |old| old.generation + u64::from(old.set != set));
        // An empty set is installed too: the issuer has withdrawn its keys.
        self.keys.store(Some(Arc::new(LoadedKeys { set: set.clone(), generation, loaded: Instant::now() })));
        if set.is_empty() {
            return Err(format!("{} has no key for RS256 (2048 bits or more), ES256 or EdDSA", self.settings.keys));
        }
        Ok(())
    }
}
