//! What the refusal of a mail server is about: this email, or the account and the connection.
//!
//! Services report a rate limit or too many connections with 5xx too, so the first digit of a reply does not tell.

/// The command that a server has refused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// All up to `MAIL FROM`, before the server knows anything of the email.
    Session,
    Recipient,
    Message,
}

/// Whether the server would have refused any other email too. `text` may begin with a status code of RFC 3463.
pub(super) fn is_about_service(step: Step, code: u16, text: &str) -> bool {
    if step == Step::Session || matches!(code, 421 | 530) {
        return true;
    }

    match subject_and_detail(text) {
        // The sender's address.
        Some((1, 7 | 8)) => true,
        // The recipient's address, the content, and the size.
        Some((1 | 6, _) | (2, 3) | (3, 4)) => false,
        // A mailbox. After the message, that may be the sender's, with its quota.
        Some((2, _)) => step == Step::Message,
        Some((3 | 4 | 7, _)) => true,
        _ => code < 500 || (step == Step::Message && code != 552),
    }
}

fn subject_and_detail(text: &str) -> Option<(u16, u16)> {
    let (subject, detail) =
        text.split_whitespace().next()?.strip_prefix(['4', '5'])?.strip_prefix('.')?.split_once('.')?;
    Some((subject.parse().ok()?, detail.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_of_the_recipient_or_the_content_is_about_the_email() {
        for (step, code, text, expected) in [
            (Step::Session, 535, "5.7.8 Too many connections per account", true),
            (Step::Session, 432, "4.3.2 Concurrent connections limit exceeded", true),
            (Step::Recipient, 550, "5.4.5 Daily sending quota exceeded", true),
            (Step::Recipient, 554, "5.7.1 Relay access denied", true),
            (Step::Recipient, 553, "5.1.8 Sender address rejected", true),
            (Step::Recipient, 451, "Rate limit exceeded", true),
            (Step::Message, 550, "Too many requests", true),
            (Step::Message, 554, "5.2.0 Submission quota exceeded", true),
            (Step::Recipient, 550, "5.1.1 No such user", false),
            (Step::Recipient, 550, "No such user", false),
            (Step::Recipient, 452, "4.2.2 The mailbox is full", false),
            (Step::Message, 550, "5.1.1 No such user", false),
            (Step::Message, 552, "Too large", false),
            (Step::Message, 554, "5.6.0 Invalid content", false),
        ] {
            assert_eq!(is_about_service(step, code, text), expected, "{code} {text}");
        }
    }
}
