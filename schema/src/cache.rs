//! A bounded cache that hashes and evicts identically in every process, as simulation requires.

use quick_cache::sync::{Cache, DefaultLifecycle};
use quick_cache::{OptionsBuilder, Weighter};
use std::hash::{BuildHasherDefault, DefaultHasher, Hash};

/// Fixed, because the default depends on the number of cores.
const SHARDS: usize = 8;

/// A hit compares the whole key, so a collision costs time and nothing else.
type Hashing = BuildHasherDefault<DefaultHasher>;

pub(crate) type BoundedCache<K, V, W> = Cache<K, V, W, Hashing>;

pub(crate) fn bounded_cache<K: Eq + Hash, V: Clone, W: Weighter<K, V> + Clone>(
    capacity: usize,
    weighter: W,
) -> BoundedCache<K, V, W> {
    let options = OptionsBuilder::new()
        .shards(SHARDS)
        .estimated_items_capacity(capacity)
        .weight_capacity(capacity as u64)
        .build()
        .expect("the capacities are given");
    Cache::with_options(options, weighter, Hashing::default(), DefaultLifecycle::default())
}
