//! An account email between its attempts, in the memory of the node that sends it.
//!
//! A draft lets a retry repeat the same token under the same `Idempotency-Key`. Losing one loses no email: the queue still
//! has the order, and the next attempt issues another token.

use crate::functions::Call;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use vivarium_schema::auth::{Mail, MailKind, Notice};
use vivarium_storage::{DatabaseId, DocumentId};

/// For all databases of a node.
const DRAFTS_MAX: usize = 10_000;
/// Longer than any backoff. A draft that is unused for so long belongs to an email that was dropped, or sent by another node.
const UNUSED_TIME_MAX: Duration = Duration::from_secs(2 * 3_600);
/// Half of the lifetime of a code, and of the shortest one of other tokens.
const CODE_AGE_MAX: Duration = Duration::from_secs(5 * 60);
const TOKEN_AGE_MAX: Duration = Duration::from_secs(30 * 60);

/// The database of an email, and its id in the queue.
pub(super) type DraftKey = (DatabaseId, DocumentId);

pub(super) struct Draft {
    pub message: Message,
    /// The requests that have not been accepted yet; `None` until the message is composed.
    pub calls: Option<Vec<(Receiver, Call)>>,
    /// Whether a request was accepted, which may have been the email itself.
    pub is_partly_sent: bool,
    /// Whether it has been counted against the daily limit.
    pub is_counted: bool,
    issued_at: Instant,
}

pub(super) enum Message {
    Mail(Mail),
    Notice(Notice),
}

/// Who gets a request. It is looked up for each attempt, so that a reload can correct its settings.
pub(super) enum Receiver {
    Hook,
    Destination(String),
}

/// Each with the time of its last attempt.
#[derive(Default)]
pub(super) struct Drafts(Mutex<BTreeMap<DraftKey, (Draft, Instant)>>);

impl Draft {
    pub(super) fn new(message: Message) -> Draft {
        Draft { message, calls: None, is_partly_sent: false, is_counted: false, issued_at: Instant::now() }
    }

    /// Whether its token would expire soon after its arrival.
    pub(super) fn is_stale(&self) -> bool {
        let Some(mail) = self.unsent_mail() else { return false };
        self.issued_at.elapsed() > if mail.kind == MailKind::SignIn { CODE_AGE_MAX } else { TOKEN_AGE_MAX }
    }

    /// Its token, unless a service has accepted that.
    pub(super) fn unsent_mail(&self) -> Option<&Mail> {
        match &self.message {
            Message::Mail(mail) if !self.is_partly_sent => Some(mail),
            Message::Mail(_) | Message::Notice(_) => None,
        }
    }
}

impl Message {
    /// What a hook or a function gets of it.
    pub(super) fn members(&self) -> Map<String, Value> {
        match self {
            Message::Mail(mail) => mail.members(),
            Message::Notice(notice) => notice.members(),
        }
    }

    /// The line that stands for it during development.
    pub(super) fn printed(&self, database: &str) -> String {
        let mail = match self {
            Message::Mail(mail) => mail,
            Message::Notice(notice) => return format!("{} mail to {:?}", notice.kind.name(), notice.to),
        };
        let heading = format!("{} mail to {:?}", mail.kind.name(), mail.to);
        let route = match mail.kind {
            MailKind::Verify => "verify",
            MailKind::Reset => "password",
            MailKind::SignIn => "sign-in",
            MailKind::NewEmail => "email",
        };
        let code = mail.code.as_ref().map(|code| format!(", with the code {}", code.expose())).unwrap_or_default();
        format!("{heading}{code}, for /db/{database}/auth/{route}: {}", mail.token.expose())
    }
}

impl Drafts {
    pub(super) fn take(&self, key: DraftKey) -> Option<Draft> {
        self.lock().remove(&key).map(|(draft, _)| draft)
    }

    /// Keeps a draft for the next attempt, if there is room.
    pub(super) fn keep(&self, key: DraftKey, draft: Draft) {
        let mut drafts = self.lock();
        drafts.retain(|_, (_, used_at)| used_at.elapsed() < UNUSED_TIME_MAX);
        if drafts.len() < DRAFTS_MAX {
            drafts.insert(key, (draft, Instant::now()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<DraftKey, (Draft, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
