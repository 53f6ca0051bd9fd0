//! The files that tie a folder to its cluster: identity, secret, peer addresses and join id.

use super::text_file::{unhex, with_checksum};
use super::{DataFolder, IDENTITY_FILE, JOIN_ID_FILE, PEERS_FILE, SECRET_FILE};
use crate::disk::{io, write_atomically, write_private};
use crate::{Error, Result, hex};
use std::collections::BTreeMap;

/// The node that owns a folder. Set once; only a [`Replacement`] changes the number, and a forced recovery the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster.
    pub cluster: uuid::Uuid,
    /// The node's number within it, from 1.
    pub node: u64,
    /// The cluster's recovery epoch.
    pub epoch: Epoch,
}

/// The time of the last recovery from a lost majority, in microseconds since 1970; 0 if there was none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Epoch(pub u64);

impl DataFolder {
    /// The last saved peer addresses, for a node that cannot read them from its store. A corrupt file is ignored.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn peers(&self) -> Result<BTreeMap<u64, String>> {
        let path = self.dir.join(PEERS_FILE);
        if !path.exists() {
            return Ok(BTreeMap::new());
        }
        let bytes = std::fs::read(&path).map_err(io("read", &path))?;
        let peers = parse_peers(&String::from_utf8_lossy(&bytes));
        if peers.is_none() {
            tracing::warn!(path = %path.display(), "the list of peers is corrupt and is ignored");
        }
        Ok(peers.unwrap_or_default())
    }

    /// Durably saves the peer addresses if they have changed.
    ///
    /// # Errors
    /// [`Error::Io`].
    ///
    /// # Panics
    /// When an address has more than one line.
    pub fn set_peers(&self, peers: &BTreeMap<u64, String>) -> Result<()> {
        assert!(peers.values().all(|address| !address.contains(['\n', '\r'])), "an address is one line");
        if self.peers()? == *peers {
            return Ok(());
        }
        write_atomically(&self.dir.join(PEERS_FILE), peers_text(peers).as_bytes())
    }
    /// The folder's identity; `None` in a new folder.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the file is damaged.
    pub fn identity(&self) -> Result<Option<Identity>> {
        let path = self.dir.join(IDENTITY_FILE);
        if !path.exists() {
            return Ok(None);
        }
        let bytes = std::fs::read(&path).map_err(io("read", &path))?;
        match Identity::parse(&String::from_utf8_lossy(&bytes)) {
            Some(identity) => Ok(Some(identity)),
            None => Err(Error::Corrupt { what: "identity", path, detail: "its checksum does not match".into() }),
        }
    }
    /// The shared secret that authenticates peers; `None` for a node that has always been standalone.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the file is damaged.
    pub fn secret(&self) -> Result<Option<[u8; 32]>> {
        let Some(text) = self.read_checked(SECRET_FILE, "secret")? else { return Ok(None) };
        let bytes = text.strip_prefix("secret ").and_then(|rest| unhex(rest.trim_end()));
        bytes.map(Some).ok_or_else(|| self.corrupt(SECRET_FILE, "secret", "it is not a valid secret"))
    }
    /// Saves the secret, readable by the owner only.
    ///
    /// # Errors
    /// [`Error::Io`].
    pub fn set_secret(&self, secret: &[u8; 32]) -> Result<()> {
        write_private(&self.dir.join(SECRET_FILE), with_checksum(format!("secret {}\n", hex(secret))).as_bytes())
    }
    /// The join id, which makes joining idempotent. Created by the first call.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the file is damaged, [`Error::Io`].
    pub fn join_id(&self, make: impl FnOnce() -> [u8; 16]) -> Result<[u8; 16]> {
        if let Some(text) = self.read_checked(JOIN_ID_FILE, "card")? {
            let bytes = text.strip_prefix("card ").and_then(|rest| unhex(rest.trim_end()));
            return bytes.ok_or_else(|| self.corrupt(JOIN_ID_FILE, "card", "it is not a valid join id"));
        }
        let join_id = make();
        write_atomically(&self.dir.join(JOIN_ID_FILE), with_checksum(format!("card {}\n", hex(&join_id))).as_bytes())?;
        Ok(join_id)
    }
    /// Durably sets the identity.
    ///
    /// # Errors
    /// [`Error::Io`].
    ///
    /// # Panics
    /// When it has another identity already.
    pub fn set_identity(&self, identity: &Identity) -> Result<()> {
        let before = self.identity()?;
        assert!(before.is_none_or(|before| before == *identity), "a data folder never changes its owner");
        self.write_identity(identity)
    }
    /// Raises the recovery epoch, which fences off nodes of earlier epochs.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if the identity file is damaged, [`Error::Io`].
    ///
    /// # Panics
    /// When the folder has no identity, or one of a later epoch.
    pub fn raise_epoch(&self, epoch: Epoch) -> Result<()> {
        let before = self.identity()?.expect("only an existing cluster is recovered");
        assert!(before.epoch < epoch, "epochs ascend");
        self.write_identity(&Identity { epoch, ..before })
    }
    pub(super) fn write_identity(&self, identity: &Identity) -> Result<()> {
        write_atomically(&self.dir.join(IDENTITY_FILE), identity.text().as_bytes())
    }
}

impl Identity {
    pub(super) fn text(&self) -> String {
        let Identity { cluster, node, epoch } = self;
        let epoch = if *epoch == Epoch::default() { String::new() } else { format!("epoch {}\n", epoch.0) };
        with_checksum(format!("cluster {cluster}\nnode {node}\n{epoch}"))
    }
    fn parse(text: &str) -> Option<Identity> {
        let mut lines = text.lines();
        let cluster = lines.next()?.strip_prefix("cluster ")?.parse().ok()?;
        let node = lines.next()?.strip_prefix("node ")?.parse().ok()?;
        let epoch = match lines.next()?.strip_prefix("epoch ") {
            Some(epoch) => Epoch(epoch.parse().ok()?),
            None => Epoch::default(),
        };
        let identity = Identity { cluster, node, epoch };
        (identity.text() == text).then_some(identity)
    }
}

fn peers_text(peers: &BTreeMap<u64, String>) -> String {
    let lines: String = peers.iter().map(|(node, address)| format!("node {node} {address}\n")).collect();
    with_checksum(lines)
}

fn parse_peers(text: &str) -> Option<BTreeMap<u64, String>> {
    let mut peers = BTreeMap::new();
    for line in text.lines() {
        let Some(peer) = line.strip_prefix("node ") else { break };
        let (node, address) = peer.split_once(' ')?;
        peers.insert(node.parse().ok()?, address.to_owned());
    }
    (peers_text(&peers) == text).then_some(peers)
}
