//! Verifies tokens against an issuer's current keys, and caches the results.
//!
//! Invariant: a cached token is accepted only by the database that verified it, and while that key set is current.

use super::key_set::{ALGORITHMS, KeySet};
use super::key_source::KeySource;
use super::lead::ClockLead;
use super::token::{Purpose, Rejection, Unverified};
use super::{Discovery, IssuerSettings};
use crate::auth::SlowLane;
use arc_swap::ArcSwapOption;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use vivarium_schema::auth::{Digest, Jwt};
use vivarium_storage::runtime::BoxFuture;

const REFRESH_INTERVAL: Duration = Duration::from_secs(10 * 60);
/// The interval between reads of a source that fails.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// The same while a sign-in waits for keys, without which nobody gets in through the provider.
const SIGN_IN_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long keys stay in use while their source is unreadable.
const KEY_AGE_MAX: Duration = Duration::from_secs(60 * 60);
/// The memory of the cached tokens: about ten thousand of the usual size.
const CACHE_BYTES_MAX: u64 = 32 << 20;
const CACHE_TOKENS_EXPECTED: usize = 8192;

/// Verifies the tokens of one issuer. Clones share keys and cache.
#[derive(Clone)]
pub struct Verifier(Arc<Shared>);

struct Shared {
    settings: IssuerSettings,
    /// The prefixes of the database's other issuers, if this one has none.
    reserved: Vec<String>,
    lead: ClockLead,
    source: KeySource,
    keys: ArcSwapOption<LoadedKeys>,
    /// When the last read began. Locked for the duration of a read.
    attempted: Arc<Mutex<Option<Instant>>>,
    cache: Cache<Digest, CachedToken, TokenBytes>,
}

#[derive(Clone)]
struct LoadedKeys {
    set: Arc<KeySet>,
    discovery: Option<Arc<Discovery>>,
    /// Incremented whenever the key set changes.
    generation: u64,
    loaded: Instant,
}

#[derive(Clone)]
struct CachedToken {
    verified: Arc<Jwt>,
    /// The databases of a pattern share the cache, but each has its own audience.
    database: Arc<str>,
    generation: u64,
    bytes: usize,
}

#[derive(Clone)]
struct TokenBytes;

impl Weighter<Digest, CachedToken> for TokenBytes {
    fn weight(&self, _: &Digest, token: &CachedToken) -> u64 {
        token.bytes as u64
    }
}

impl Verifier {
    /// Reads a JWKS file immediately. A URL is fetched later, so that an issuer's outage does not block startup.
    ///
    /// # Errors
    /// A message fragment, for invalid settings or an unusable file.
    pub fn new(settings: IssuerSettings, reserved: Vec<String>) -> Result<Verifier, String> {
        settings.validate()?;
        let shared = Shared {
            source: KeySource::new(&settings)?,
            settings,
            reserved,
            lead: ClockLead::default(),
            keys: ArcSwapOption::empty(),
            attempted: Arc::default(),
            cache: Cache::with_weighter(CACHE_TOKENS_EXPECTED, CACHE_BYTES_MAX, TokenBytes),
        };
        if matches!(shared.source, KeySource::File(_)) {
            shared.load()?;
        }
        Ok(Verifier(Arc::new(shared)))
    }

    /// Takes over the downloaded keys of the verifier that it replaces, so that a reload outlasts an issuer's outage.
    pub fn inherit(&self, older: &Verifier) {
        self.0.lead.inherit(&older.0.lead);
        if self.0.settings.keys == older.0.settings.keys && self.keys().is_none() {
            self.0.keys.store(older.keys());
        }
    }

    /// The length of the tokens in its cache.
    pub fn cached_bytes(&self) -> usize {
        self.0.cache.weight() as usize
    }

    /// The `iss` of its tokens.
    pub fn issuer(&self) -> &str {
        &self.0.settings.issuer
    }

    /// Reloads the keys periodically. Never returns.
    pub fn keep_fresh(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            loop {
                self.refresh_if_due(Purpose::Bearer).await;
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        })
    }

    /// The contents of a token that was verified before and is still valid.
    pub fn cached(&self, digest: Digest, database: &str, now_micros: u64) -> Option<Arc<Jwt>> {
        let cached = self.0.cache.get(&digest)?;
        let is_current = cached.generation == self.keys()?.generation && now_micros < cached.verified.expires_at;
        (is_current && *cached.database == *database).then_some(cached.verified)
    }

    /// Verifies a token for a database, in `lane` if there is one. An unknown `kid` reloads the keys first.
    ///
    /// # Errors
    /// [`Rejection`].
    pub async fn verify(
        &self,
        token: &str,
        database: &str,
        now_micros: u64,
        lane: Option<&SlowLane>,
    ) -> Result<Arc<Jwt>, Rejection> {
        let (mut verified, generation) = self.check(token, database, Purpose::Bearer, now_micros, lane).await?;
        verified.issued_at = verified.issued_at.map(|issued_at| self.0.lead.local_time(issued_at, now_micros));
        let verified = Arc::new(verified);
        let cached =
            CachedToken { verified: verified.clone(), database: database.into(), generation, bytes: verified.bytes() };
        self.0.cache.insert(verified.digest, cached);
        Ok(verified)
    }

    /// Verifies the ID token of a sign-in, which is used once, and so is not cached.
    ///
    /// # Errors
    /// [`Rejection`].
    pub async fn verify_once(&self, token: &str, now_micros: u64) -> Result<Jwt, Rejection> {
        // Its nonce ties it to a database, and its audience does not.
        Ok(self.check(token, "", Purpose::SignIn, now_micros, None).await?.0)
    }

    /// The issuer's discovery document, which is read with its keys; `None` while it cannot be read.
    pub async fn discovery(&self) -> Option<Arc<Discovery>> {
        self.refresh_if_due(Purpose::SignIn).await;
        self.keys()?.discovery.clone()
    }

    /// The contents of a valid token, and the generation of the keys that verified it.
    async fn check(
        &self,
        token: &str,
        database: &str,
        purpose: Purpose,
        now_micros: u64,
        lane: Option<&SlowLane>,
    ) -> Result<(Jwt, u64), Rejection> {
        let arrived = Instant::now();
        let unverified = Unverified::parse(token, &self.0.settings, database, purpose, now_micros)?;
        if self.0.reserved.iter().any(|prefix| unverified.subject().starts_with(prefix)) {
            return Err(Rejection::Invalid("sub begins with the prefix of another issuer"));
        }
        if self.keys().is_none_or(|keys| unverified.key(&keys.set).is_none()) {
            self.refresh(arrived, purpose).await;
        }
        let keys = self.keys().ok_or(Rejection::KeysUnavailable)?;
        let check = async { unverified.verify(&keys.set) };
        let verified = match lane {
            Some(lane) => lane.run(check).await?,
            None => check.await?,
        };
        Ok((verified, keys.generation))
    }

    fn keys(&self) -> Option<Arc<LoadedKeys>> {
        self.0.keys.load_full().filter(|keys| keys.loaded.elapsed() < KEY_AGE_MAX)
    }

    async fn refresh_if_due(&self, purpose: Purpose) {
        if self.keys().is_none_or(|keys| keys.loaded.elapsed() >= REFRESH_INTERVAL) {
            self.refresh(Instant::now(), purpose).await;
        }
    }

    /// Makes sure of a read of the keys that began after `since`. After a recent failure of their source, only a sign-in
    /// that has no keys reads again. It waits for its turn, so that tokens with made-up `kid`s cannot use up the read
    /// that finds a new key. Callers share a read.
    async fn refresh(&self, since: Instant, purpose: Purpose) {
        let mut attempted = self.0.attempted.clone().lock_owned().await;
        if let Some(began) = *attempted {
            let has_failed = self.keys().is_none_or(|keys| keys.loaded < began);
            let is_urgent = purpose == Purpose::SignIn && self.keys().is_none();
            if began >= since || has_failed && !is_urgent && began.elapsed() < RETRY_INTERVAL {
                return;
            }
            let interval = if is_urgent { SIGN_IN_RETRY_INTERVAL } else { self.0.source.interval_min() };
            tokio::time::sleep(interval.saturating_sub(began.elapsed())).await;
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
        self.refresh_if_due(Purpose::Bearer).await;
    }
}

impl Shared {
    fn load(&self) -> Result<(), String> {
        let (set, discovery) = self.source.load()?;
        let (set, discovery) = (Arc::new(set), discovery.map(Arc::new));
        let generation = self.keys.load_full().map_or(0, |old| old.generation + u64::from(old.set != set));
        // An empty set is installed too: the issuer has withdrawn its keys.
        self.keys.store(Some(Arc::new(LoadedKeys { set: set.clone(), discovery, generation, loaded: Instant::now() })));
        if set.is_empty() {
            return Err(format!(
                "{} has no key for {ALGORITHMS} (RSA needs 2048 bits or more)",
                self.source.location()
            ));
        }
        Ok(())
    }
}
