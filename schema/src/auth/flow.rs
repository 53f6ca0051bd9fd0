//! A flow: a sign-in that takes two requests. The client keeps it, under a MAC, so any node can finish it.
//!
//! Invariant: a flow is finished at most once, since the commit that finishes it writes its digest. Backups omit
//! the digests, so the MAC covers the cluster's id, which every restore changes.

use super::cells::CellKind;
use super::time::{HOUR, MINUTE};
use super::{Digest, Secret, invalid_proof};
use crate::{ApiError, TransactionError, meta};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{Runtime, mutant};
use vivarium_storage::{DatabaseId, Key};

const LIFETIME: u64 = 10 * MINUTE;
/// How long after its end a flow stays marked as spent, for nodes whose clocks are behind.
const SPENT_MARGIN: u64 = HOUR;
/// The key signs cursors too.
const MAC_LABEL: &[u8] = b"vivarium sign-in flow\0";

/// What a flow is for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FlowPurpose {
    /// Signing in through a provider, or linking an identity there.
    Provider {
        /// The provider's name in the configuration.
        name: String,
        /// The page to which the provider returns; `None` for a native dialog.
        redirect: Option<String>,
    },
    /// Adding a passkey.
    CreatePasskey,
    /// Signing in with a passkey.
    GetPasskey,
}

/// A flow that this database has started, and that has not expired.
#[derive(Clone)]
pub struct Flow {
    text: Secret,
    content: Content,
}

#[derive(Clone, Serialize, Deserialize)]
struct Content {
    purpose: FlowPurpose,
    session: Option<u64>,
    expires_at: u64,
    random: Digest,
}

impl Flow {
    pub(crate) fn start(
        key: &[u8; 32],
        cluster: &[u8; 16],
        purpose: FlowPurpose,
        session: Option<u64>,
        runtime: &Runtime,
    ) -> Flow {
        let expires_at = runtime.now_micros() + LIFETIME;
        let content = Content { purpose, session, expires_at, random: Digest(runtime.random_bytes()) };
        let body = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&content).expect("a flow has a JSON form"));
        let tag = URL_SAFE_NO_PAD.encode(mac(key, &body).chain_update(cluster).finalize().into_bytes());
        Flow { text: Secret::new(format!("{body}.{tag}")), content }
    }

    /// The flow of a text that was signed with this key in this cluster.
    pub(crate) fn open(key: &[u8; 32], cluster: &[u8; 16], text: &Secret) -> Result<Flow, ApiError> {
        let content = text.expose().split_once('.').and_then(|(body, tag)| {
            mac(key, body).chain_update(cluster).verify_slice(&URL_SAFE_NO_PAD.decode(tag).ok()?).ok()?;
            serde_json::from_slice(&URL_SAFE_NO_PAD.decode(body).ok()?).ok()
        });
        Ok(Flow {
            text: text.clone(),
            content: content.ok_or_else(|| invalid_proof("the flow is not of this database"))?,
        })
    }

    /// What the client keeps.
    pub fn text(&self) -> &Secret {
        &self.text
    }

    /// What it is for.
    pub fn purpose(&self) -> &FlowPurpose {
        &self.content.purpose
    }

    /// 256 bits in base64url that only a holder of the flow knows, and that reveal nothing about those of another label.
    pub fn derive(&self, label: &str) -> String {
        URL_SAFE_NO_PAD.encode(mac(self.text.expose().as_bytes(), label).finalize().into_bytes())
    }

    /// The id of the session in which it began, and which must finish it.
    pub(crate) fn session(&self) -> Option<u64> {
        self.content.session
    }

    /// Refuses a flow that has expired or was finished.
    pub(crate) fn check(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        now: u64,
    ) -> Result<(), TransactionError> {
        if now >= self.content.expires_at {
            return Err(invalid_proof("the flow has expired").into());
        }
        if meta::get::<u64>(transaction, &self.key(database))?.is_some() && !mutant("flow-is-finished-twice") {
            return Err(invalid_proof("the flow was finished already").into());
        }
        Ok(())
    }

    /// As [`Flow::check`], and marks it as finished.
    pub(crate) fn spend(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        now: u64,
    ) -> Result<(), TransactionError> {
        self.check(transaction, database, now)?;
        meta::put(transaction, self.key(database), &(self.content.expires_at + SPENT_MARGIN));
        Ok(())
    }

    fn key(&self, database: DatabaseId) -> Key {
        CellKind::SpentFlow.key(database, &Digest::of(&self.content.random.0).0)
    }
}

fn mac(key: &[u8], text: &str) -> Hmac<Sha256> {
    let mac = Hmac::<Sha256>::new_from_slice(key).expect("HMAC takes keys of any length");
    mac.chain_update(MAC_LABEL).chain_update(text)
}
