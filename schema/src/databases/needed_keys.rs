//! Which members lack a master key that a database seals its writes under. Such a node is not ready, for any database.

use super::Databases;
use crate::database::registry::DatabaseInfo;
use crate::{ApiError, Code, TransactionError};
use std::collections::BTreeSet;
use vivarium_consensus::MemberKeys;
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::BoxFuture;

impl Databases {
    /// The members that answer, and whose configured keys lack one that a live database needs, by the local store.
    ///
    /// # Errors
    /// Node errors.
    pub fn members_missing_keys(&self) -> BoxFuture<'_, Result<BTreeSet<u64>, TransactionError>> {
        Box::pin(async move {
            let needed = self.required_masters()?;
            if needed.is_empty() {
                return Ok(BTreeSet::new());
            }
            let members = self.main().node().member_keys().await?;
            Ok(needed.into_iter().flat_map(|(master, _)| lacking(&members, master)).collect())
        })
    }

    /// The master keys that live databases seal their writes under, each with the name of the oldest of those.
    pub(super) fn required_masters(&self) -> Result<Vec<(Fingerprint, String)>, TransactionError> {
        let (needed, directory) = (self.main().node().needed_masters()?, self.hosted.current()?);
        let live = |id| directory.entries.get(id).filter(|info| info.is_live()).map(|info| info.name.clone());
        Ok(needed.required.iter().filter_map(|(master, ids)| Some((*master, ids.iter().find_map(live)?))).collect())
    }

    /// Refuses a dropped database that would make a node unready.
    pub(super) async fn check_key_of(&self, info: &DatabaseInfo) -> Result<(), TransactionError> {
        let node = self.main().node();
        let required = node.keyrings()?.get(&info.id).and_then(|keyring| keyring.required_master());
        let Some(master) = required else { return Ok(()) };
        let own = node.master_keys();
        // Running nodes keep a key that has left their configuration, and only an undrop lets a rotation replace it.
        if own.fingerprints().contains(&master) && !own.configured().contains(&master) {
            return Ok(());
        }
        let nodes = Vec::from_iter(lacking(&node.member_keys().await?, master).map(|id| format!("node {id}")));
        if nodes.is_empty() {
            return Ok(());
        }
        let message = format!(
            "The database {} needs the master key {master}, which is missing on {}. Nothing was changed: add that key \
             on every node. If it is lost, pass --without-key; no node is then ready until you remove the encrypted \
             collections.",
            info.name,
            nodes.join(" and ")
        );
        Err(ApiError::new(Code::PreconditionFailed, message).with("fingerprint", master.to_string()).into())
    }
}

fn lacking(members: &MemberKeys, master: Fingerprint) -> impl Iterator<Item = u64> {
    members.iter().filter(move |(_, keys)| keys.as_ref().is_some_and(|keys| !keys.contains(&master))).map(|(id, _)| *id)
}
