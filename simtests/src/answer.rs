//! Classifies a response as success, definite failure or unknown outcome, for simulated and real clients alike.

use crate::check::Violation;
use crate::history::End;
use crate::workload::{Action, Reply, notes};

/// Error codes that guarantee that nothing was written, besides those that the model predicts.
const DEFINITE_FAILURES: [&str; 6] = [
    "TRANSACTION_CONFLICT",
    "UNIQUE_VIOLATION",
    "NOT_FOUND",
    "REFERENCE_VIOLATION",
    "PRECONDITION_FAILED",
    "DISK_FULL",
];
/// Error codes for a malformed request. The workloads never send one.
const BAD_REQUESTS: [&str; 7] = [
    "GRAPHQL_PARSE_FAILED",
    "GRAPHQL_VALIDATION_FAILED",
    "BAD_USER_INPUT",
    "OPERATION_RESOLUTION_FAILURE",
    "QUERY_TOO_COMPLEX",
    "PAGE_TOO_LARGE",
    "INVALID_CURSOR",
];

/// Error codes for a request or data that the schema rejects. Nothing was written.
const SCHEMA_REFUSALS: [&str; 3] = ["GRAPHQL_VALIDATION_FAILED", "BAD_USER_INPUT", "SCHEMA_REFUSED"];

/// The state of the responding node's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disk {
    /// It has no faults.
    Sound,
    /// Faults were injected, so errors are expected.
    Faulty,
    /// As `Faulty`, and it may fall below its reserve. Only real disks have one.
    Small,
}

/// The interpretation of a response.
#[derive(Clone, Debug)]
pub struct Classification {
    /// How the call ended.
    pub end: End,
    /// A violation that this response proves by itself, unless the [`Circumstances`] explain it.
    pub violation: Option<Violation>,
}

/// What happens in a run, and makes refusals correct that are violations in other runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Circumstances {
    /// Wall clocks jump, so the snapshot of a cursor may expire between two calls.
    pub clocks_jump: bool,
    /// A workload changes the schema, which ends the walks over one snapshot.
    pub schema_changes: bool,
}

impl Circumstances {
    /// True if the response is a refusal for one of them.
    pub fn explain(self, reply: &Reply) -> bool {
        self.clocks_jump && is_refusal(reply, "INVALID_CURSOR", "is gone")
            || self.schema_changes && is_refusal(reply, "INVALID_CURSOR", "The schema has changed since")
    }
}

fn is_refusal(reply: &Reply, code: &str, words: &str) -> bool {
    let is_it = |error: &(String, String)| error.0 == code && error.1.to_lowercase().contains(&words.to_lowercase());
    !reply.errors.is_empty() && reply.errors.iter().all(is_it)
}

/// True if the earlier version that an action names was rejected. The checkers `stream` and `past` judge that.
pub fn refuses_version(action: &Action, reply: &Reply) -> bool {
    // After a forced recovery, a lost version may be beyond the newest commit.
    let refuses = |(code, message): &(String, String)| {
        code == "INVALID_CURSOR" || code == "BAD_USER_INPUT" && message.contains("later than the newest commit")
    };
    action.note_task().is_some_and(|task| task.past_version().is_some()) && reply.errors.iter().any(refuses)
}

/// True if a user's subscription was refused or ended because of its token. The checker `live` judges that.
pub fn refuses_token(action: &Action, reply: &Reply) -> bool {
    let is_of_user = matches!(action.note_task(), Some(notes::Task::Message(viewer, ..)) if viewer.user().is_some());
    is_of_user && reply.errors.iter().any(|(code, _)| code == "UNAUTHENTICATED")
}

/// Classifies the response to an action.
pub fn judge(action: &Action, reply: Reply, disk: Disk) -> Classification {
    let codes: Vec<&str> = reply.errors.iter().map(|(code, _)| code.as_str()).collect();
    if codes.is_empty() {
        return match reply.version {
            version if version.is_some() || !action.has_version() => {
                Classification { end: End::Done { version, reply }, violation: None }
            }
            _ => {
                let violation = Violation::new("certificate", "no-version", format!("{action:?} names no version"));
                Classification { end: End::Lost("no version".into()), violation: Some(violation) }
            }
        };
    }
    if refuses_version(action, &reply) || refuses_token(action, &reply) {
        return Classification { end: End::Refused(reply), violation: None };
    }
    let schema_says_no = |code: &str| action.depends_on_schema() && SCHEMA_REFUSALS.contains(&code);
    let detail = || format!("{action:?} was answered {:?}", reply.errors);
    let violation = if codes.iter().any(|code| BAD_REQUESTS.contains(code) && !schema_says_no(code)) {
        Some(Violation::new("workload", "bad-request", detail()))
    } else if codes.contains(&"INTERNAL_SERVER_ERROR") && disk == Disk::Sound {
        Some(Violation::new("certificate", "internal-error", detail()))
    } else if codes.contains(&"DISK_FULL") && (disk != Disk::Small || !action.is_mutation()) {
        Some(Violation::new("certificate", "wrongly-refused", detail()))
    } else {
        None
    };
    let refused = codes.iter().all(|code| DEFINITE_FAILURES.contains(code) || schema_says_no(code));
    let end = if refused { End::Refused(reply) } else { End::Lost(format!("{:?}", reply.errors)) };
    Classification { end, violation }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::Workload;

    #[test]
    fn only_a_write_to_a_small_disk_may_find_it_full() {
        let errors = vec![("DISK_FULL".to_owned(), String::new())];
        let reply = Reply { data: serde_json::Value::Null, errors, version: None };
        let is_accepted = |action: Action, disk| judge(&action, reply.clone(), disk).violation.is_none();
        let disks = [Disk::Sound, Disk::Faulty, Disk::Small];
        assert_eq!(disks.map(|disk| is_accepted(Workload::Set.probe(1), disk)), [false, false, true]);
        assert!(!is_accepted(Workload::Set.read_probe(), Disk::Small));
    }

    #[test]
    fn a_refusal_is_a_violation_that_only_its_own_circumstance_explains() {
        let none = Circumstances::default();
        let cases = [
            ("INVALID_CURSOR", "Its snapshot is gone.", Circumstances { clocks_jump: true, ..none }),
            ("INVALID_CURSOR", "The schema has changed since then.", Circumstances { schema_changes: true, ..none }),
        ];
        for (code, message, own) in cases {
            let errors = vec![(code.to_owned(), message.to_owned())];
            let reply = Reply { data: serde_json::Value::Null, errors, version: None };
            assert!(judge(&Workload::Ledger.probe(1), reply.clone(), Disk::Sound).violation.is_some());
            for (.., circumstances) in cases {
                assert_eq!(circumstances.explain(&reply), circumstances == own, "{message}");
            }
        }
    }
}
