//! What the refusal of a mail server is about: this email, or the account and the connection.
//!
//! Services report a rate limit or too many connections with 5xx too, so the first digit of a reply does not tell.

use vivarium_schema::database::RejectionScope;

/// Words of a reply that reports a limit.
const LIMIT_WORDS: [&str; 11] =
    ["exceeded", "limit", "limited", "limits", "many", "much", "quota", "rate", "ratelimit", "throttled", "throttling"];
/// Words of a reply about the account. Postfix and Exim delay such a reply until `RCPT TO`.
const ACCOUNT_WORDS: [&str; 7] = ["auth", "authenticated", "authentication", "relay", "relaying", "sender", "verify"];

/// The command that a server has refused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// All up to `MAIL FROM`, before the server knows anything of the email.
    Session,
    Recipient,
    Message,
}

/// `text` may begin with a status code of RFC 3463.
pub(super) fn scope(step: Step, code: u16, text: &str) -> RejectionScope {
    if step == Step::Session || matches!(code, 421 | 530) {
        return RejectionScope::Service;
    }

    match subject_and_detail(text) {
        // The sender's address.
        Some((1, 7 | 8)) => RejectionScope::Unknown,
        Some((1, 0)) if mentions(text, &ACCOUNT_WORDS) => RejectionScope::Unknown,
        // The recipient's address, the content, and the size.
        Some((1 | 6, _) | (2, 3) | (3, 4)) => RejectionScope::Request,
        None | Some((0, _)) if code == 552 => RejectionScope::Request,
        // A mailbox. After the message, that may be the sender's, with its quota.
        Some((2, _)) if step == Step::Recipient => RejectionScope::Request,
        _ if code < 500 && step == Step::Message => RejectionScope::Service,
        _ if mentions(text, &LIMIT_WORDS) && mentions(text, &["mailbox"]) => RejectionScope::Unknown,
        _ if mentions(text, &LIMIT_WORDS) => RejectionScope::Service,
        // The system, the network, and a policy.
        Some((3 | 4 | 7, _)) => RejectionScope::Unknown,
        _ if code < 500 || step == Step::Message || mentions(text, &ACCOUNT_WORDS) => RejectionScope::Unknown,
        _ => RejectionScope::Request,
    }
}

/// A reply may quote the recipient, so no part of an address or a domain counts as a word.
fn mentions(text: &str, words: &[&str]) -> bool {
    let tokens = text.split_whitespace().map(|token| token.trim_end_matches('.'));
    let prose = tokens.filter(|token| !token.contains(['@', '.']));
    let mut found = prose.flat_map(|token| token.split(|letter: char| !letter.is_alphanumeric()));
    found.any(|word| words.iter().any(|wanted| word.eq_ignore_ascii_case(wanted)))
}

fn subject_and_detail(text: &str) -> Option<(u16, u16)> {
    let (subject, detail) =
        text.split_whitespace().next()?.strip_prefix(['4', '5'])?.strip_prefix('.')?.split_once('.')?;
    Some((subject.parse().ok()?, detail.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn assert_scope(expected: RejectionScope, replies: &[(Step, u16, &str)]) {
        for (step, code, text) in replies {
            assert_eq!(scope(*step, *code, text), expected, "{code} {text}");
        }
    }

    #[test]
    fn a_limit_or_a_rejected_session_is_about_the_service() {
        let replies = [
            (Step::Session, 535, "5.7.8 Too many connections per account"),
            (Step::Session, 432, "4.3.2 Concurrent connections limit exceeded"),
            (Step::Recipient, 550, "5.4.5 Daily sending quota exceeded"),
            (Step::Recipient, 451, "Rate limit exceeded"),
            (Step::Recipient, 550, "Sender is rate-limited."),
            (Step::Message, 451, "4.3.0 Try later"),
            (Step::Message, 550, "Too many requests"),
            (Step::Message, 554, "5.2.0 Submission quota exceeded"),
        ];
        assert_scope(RejectionScope::Service, &replies);
    }

    #[test]
    fn a_rejected_recipient_or_content_is_about_the_request() {
        let replies = [
            (Step::Recipient, 550, "5.1.1 No such user"),
            (Step::Recipient, 550, "No such user"),
            (Step::Recipient, 550, "No such user: <rate-limit@example.com>"),
            (Step::Recipient, 550, "5.1.1 User unknown in relay recipient table"),
            (Step::Recipient, 452, "4.2.2 The mailbox is full"),
            (Step::Message, 550, "5.1.1 No such user"),
            (Step::Message, 552, "Size limit exceeded"),
            (Step::Message, 554, "5.6.0 Invalid content"),
        ];
        assert_scope(RejectionScope::Request, &replies);
    }

    #[test]
    fn a_reply_that_may_be_about_either_has_an_unknown_scope() {
        let replies = [
            (Step::Recipient, 554, "5.7.1 Relay access denied"),
            (Step::Recipient, 550, "relay not permitted"),
            (Step::Recipient, 553, "5.1.8 Sender address rejected"),
            (Step::Recipient, 550, "5.1.0 <hello@example.com>: Sender address rejected"),
            (Step::Recipient, 550, "5.4.1 Recipient address rejected: Access denied"),
            (Step::Recipient, 550, "Mailbox quota exceeded"),
            (Step::Recipient, 451, "Cannot resolve quota.example"),
            (Step::Message, 554, "Message rejected: the address is not verified"),
        ];
        assert_scope(RejectionScope::Unknown, &replies);
    }
}
