//! The keys of credential cells: `[0b][owner u32][kind][id]`. See docs/internals/format.md, "Credentials".

use crate::meta;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{DatabaseId, Key, KeyRange, MetaKind};

/// What a credential cell holds. The numbers are stored, and never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CellKind {
    ApiKey = 1,
    RevokedKey = 2,
    Account = 3,
    SessionToken = 4,
    MailToken = 5,
    NotBefore = 6,
    LastUse = 7,
    CursorKey = 8,
    Identity = 9,
    SignInMails = 10,
    SpentFlow = 11,
    SignUp = 12,
    SignUpAddress = 13,
    SignUpToken = 14,
    SignUpBytes = 15,
}

impl CellKind {
    pub(crate) fn key(self, owner: DatabaseId, id: &[u8]) -> Key {
        meta::key(MetaKind::Credential, owner, &[&[self as u8][..], id].concat())
    }

    pub(crate) fn range(self, owner: DatabaseId) -> KeyRange {
        KeyRange::prefix(&self.key(owner, &[]))
    }

    /// Whether backups leave it out, so that a restore cannot revive what was ended or used since.
    pub(crate) fn is_transient(self) -> bool {
        matches!(self, CellKind::SessionToken | CellKind::MailToken | CellKind::SignInMails | CellKind::SpentFlow)
            || matches!(
                self,
                CellKind::SignUp | CellKind::SignUpAddress | CellKind::SignUpToken | CellKind::SignUpBytes
            )
            || (self == CellKind::Identity && mutant("backup-omits-identities"))
    }

    /// The owner, kind and id of a key; `None` for other keys, and for kinds of later releases.
    pub(crate) fn split(key: &[u8]) -> Option<(DatabaseId, CellKind, &[u8])> {
        use CellKind::*;
        let (owner, rest) = meta::split(MetaKind::Credential, key)?;
        let (tag, id) = rest.split_first()?;
        let kinds = [
            ApiKey,
            RevokedKey,
            Account,
            SessionToken,
            MailToken,
            NotBefore,
            LastUse,
            CursorKey,
            Identity,
            SignInMails,
            SpentFlow,
            SignUp,
            SignUpAddress,
            SignUpToken,
            SignUpBytes,
        ];
        Some((owner, kinds.into_iter().find(|kind| *kind as u8 == *tag)?, id))
    }
}
