//! The first commit after a forced recovery or a restore, which records the versions that may have been lost.

use super::command::{EncodedCommit, Write};
use vivarium_storage::engine::LostVersions;
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{Mutation, Version};

/// While versions are ahead of the clock they rise by one per commit. Skipping this many keeps lost ones unused.
const VERSIONS_SKIPPED: u64 = 1_000_000;

/// The version and the command of a commit that follows `kept`, the last surviving commit, and writes `mutations`.
pub(crate) fn recovery_commit(kept: Version, mut mutations: Vec<Mutation>, runtime: &Runtime) -> (Version, Vec<u8>) {
    let clock = runtime.now_micros();
    let resumed = Version(if clock > kept.0 { clock } else { kept.0 + VERSIONS_SKIPPED });
    mutations.push(LostVersions { kept, resumed }.mutation());
    let writes: Vec<_> = mutations
        .iter()
        .map(|write| Write { space: write.space, key: &write.key, value: write.value.as_deref() })
        .collect();
    (resumed, EncodedCommit::commit(kept, &writes, None).finish(resumed))
}
