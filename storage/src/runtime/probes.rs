//! Simulation hooks: planted bugs, `buggify` sites and coverage marks. All compile to nothing in production.
//!
//! The run's plan enables planted bugs process-wide, before any node starts.

/// True when the planted bug `id` is on in this process. Always false in an optimised build outside simulation.
#[cfg(not(any(madsim, debug_assertions)))]
#[inline(always)]
pub const fn mutant(_id: &str) -> bool {
    false
}

/// True when the planted bug `id` is on in this process.
#[cfg(all(not(madsim), debug_assertions))]
pub fn mutant(id: &str) -> bool {
    super::mutation_testing::planted_bug() == Some(id)
}

/// Marks a rare path that simulation should cover. A no-op outside simulation.
#[cfg(not(madsim))]
#[inline(always)]
pub const fn sometimes(_name: &str) {}

/// Whether to take a legal but rare path now. Always false outside simulation.
#[cfg(not(madsim))]
#[inline(always)]
pub const fn buggify(_name: &str) -> bool {
    false
}

/// Whether a setting has a legal but unusual value in this run. Always false outside simulation.
#[cfg(not(madsim))]
#[inline(always)]
pub const fn buggify_setting(_name: &str) -> bool {
    false
}

#[cfg(madsim)]
pub use planted::{
    activate_sites, buggify, buggify_setting, disable_buggify, enable_buggify, marks, mutant, plant, reached,
    sometimes, survey,
};

#[cfg(madsim)]
mod planted {
    use std::collections::{BTreeMap, BTreeSet};
    use std::sync::{Mutex, MutexGuard, PoisonError};

    #[derive(Default)]
    struct Probes {
        planted: BTreeSet<String>,
        /// Whether `reached` also counts the bugs that are not planted.
        is_surveying: bool,
        reached: BTreeMap<String, u64>,
        marks: BTreeMap<&'static str, u64>,
        /// The seed of [`buggify`]; `None` disables it.
        buggify_seed: Option<u64>,
        /// The sites that are active whatever the seed.
        activated: BTreeSet<String>,
        /// How often each of these sites was passed.
        passed: BTreeMap<&'static str, u64>,
    }

    /// A site is active in one of this many runs, and then fires in one of this many passes.
    const ONE_IN: u64 = 4;

    static PROBES: Mutex<Option<Probes>> = Mutex::new(None);

    fn with<R>(act: impl FnOnce(&mut Probes) -> R) -> R {
        let mut guard: MutexGuard<'_, Option<Probes>> = PROBES.lock().unwrap_or_else(PoisonError::into_inner);
        act(guard.get_or_insert_with(Probes::default))
    }

    /// Enables planted bugs, before the run starts.
    pub fn plant(ids: impl IntoIterator<Item = String>) {
        with(|probes| probes.planted = ids.into_iter().collect());
    }

    /// Makes [`reached`] count the sites of all bugs, planted or not.
    pub fn survey() {
        with(|probes| probes.is_surveying = true);
    }

    /// True when the planted bug `id` is on in this process.
    pub fn mutant(id: &str) -> bool {
        with(|probes| {
            let on = probes.planted.contains(id);
            if on || probes.is_surveying {
                *probes.reached.entry(id.to_owned()).or_default() += 1;
            }
            on
        })
    }

    /// Marks that a rare path was taken.
    pub fn sometimes(name: &'static str) {
        with(|probes| *probes.marks.entry(name).or_default() += 1);
    }

    /// Enables [`buggify`]; the seed activates each site in a quarter of all runs.
    pub fn enable_buggify(seed: u64) {
        with(|probes| probes.buggify_seed = Some(seed));
    }

    /// Makes these sites active while [`buggify`] is enabled, besides those that the seed chooses.
    pub fn activate_sites(names: impl IntoIterator<Item = String>) {
        with(|probes| probes.activated = names.into_iter().collect());
    }

    /// Disables [`buggify`].
    pub fn disable_buggify() {
        with(|probes| probes.buggify_seed = None);
    }

    /// Whether to take a legal but rare path now.
    pub fn buggify(name: &'static str) -> bool {
        with(|probes| {
            let Some(site) = active_site(probes, name) else { return false };
            let passed = probes.passed.entry(name).or_default();
            *passed += 1;
            let happens = mixed(site.wrapping_add(*passed)).is_multiple_of(ONE_IN);
            if happens {
                *probes.marks.entry(name).or_default() += 1;
            }
            happens
        })
    }

    /// Whether a setting has a legal but unusual value in this run: as [`buggify`], but an active site always fires.
    pub fn buggify_setting(name: &'static str) -> bool {
        with(|probes| active_site(probes, name).map(|_| *probes.marks.entry(name).or_default() += 1).is_some())
    }

    /// The seed of a site, if it is active in this run.
    fn active_site(probes: &Probes, name: &str) -> Option<u64> {
        let site = mixed(probes.buggify_seed? ^ u64::from(crc32c::crc32c(name.as_bytes())));
        (site.is_multiple_of(ONE_IN) || probes.activated.contains(name)).then_some(site)
    }

    /// The finalizer of splitmix64.
    fn mixed(value: u64) -> u64 {
        let value = value.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        value ^ (value >> 31)
    }

    /// How often each enabled planted bug was reached.
    pub fn reached() -> BTreeMap<String, u64> {
        with(|probes| probes.reached.clone())
    }

    /// How often each rare path was taken.
    pub fn marks() -> BTreeMap<&'static str, u64> {
        with(|probes| probes.marks.clone())
    }
}
