//! The mail that a request to a mail server stands for.
//!
//! Invariant: no address and no subject adds a header or a recipient, and no error quotes either.

use crate::functions::Call;
use email_encoding::headers::rfc2047;
use email_encoding::headers::writer::EmailWriter;
use lettre::address::Envelope;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, MultiPart, SinglePart};
use lettre::{Address, Message};
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::time::{Duration, UNIX_EPOCH};
use url::Host;
use vivarium_schema::database::Outgoing;
use vivarium_schema::hex;

/// Those that every request may have. A mail has no place for any other.
const HEADERS: [&str; 4] = ["content-type", "idempotency-key", "traceparent", "tracestate"];
/// A line has at most 998 bytes, and only an encoded word can be split.
const WORD_BYTES_MAX: usize = 900;
const SHAPE: &str = "its json must have the strings from, to, subject and text, and beside them only html and replyTo";

/// The `json` of a request.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct Fields {
    from: String,
    to: String,
    subject: String,
    text: String,
    html: Option<String>,
    reply_to: Option<String>,
}

/// The error is a message fragment.
pub(super) fn compose(call: &Call, body: &[u8]) -> Result<Message, String> {
    check_options(&call.request)?;
    let fields: Fields = serde_json::from_slice(body).map_err(|_| SHAPE)?;
    let from = mailbox("from", &fields.from)?;
    let to = mailbox("to", &fields.to)?;
    let envelope = Envelope::new(Some(from.email.clone()), vec![to.email.clone()]).expect("it has a recipient");

    // A digest, because a key may have characters that an id cannot have.
    let key = call.request.idempotency_key().unwrap_or(&call.idempotency_key);
    let id = format!("<{:.32}@{}>", hex(&Sha256::digest(key)), from.email.domain());

    let mut builder = Message::builder()
        .envelope(envelope)
        .message_id(Some(id))
        .date(UNIX_EPOCH + Duration::from_micros(call.now_micros))
        .from(from)
        .to(to)
        .raw_header(subject(fields.subject));
    if let Some(reply_to) = &fields.reply_to {
        builder = builder.reply_to(mailbox("replyTo", reply_to)?);
    }

    let message = match fields.html {
        Some(html) => builder.multipart(MultiPart::alternative_plain_html(fields.text, html)),
        None => builder.singlepart(SinglePart::plain(fields.text)),
    };
    message.map_err(|error| error.to_string())
}

fn check_options(request: &Outgoing) -> Result<(), &'static str> {
    let has_own_header = request.headers.iter().any(|(name, _)| !HEADERS.contains(&name.as_str()));
    if request.method != "POST" || !request.path.is_empty() || has_own_header {
        return Err("a mail has no method, path or query, and no header but Idempotency-Key");
    }
    Ok(())
}

/// One address, with or without a name. Its domain is in ASCII, which every server takes.
fn mailbox(field: &str, given: &str) -> Result<Mailbox, String> {
    let invalid = || format!("{field} must be one address, such as ada@example.com or Ada <ada@example.com>");
    if given.contains(char::is_control) {
        return Err(invalid());
    }

    let mut mailbox: Mailbox = given.parse().ok().or_else(|| with_unquoted_name(given)).ok_or_else(invalid)?;
    if !mailbox.email.domain().is_ascii() {
        let domain = Host::parse(mailbox.email.domain()).map_err(|_| invalid())?;
        mailbox.email = Address::new(mailbox.email.user(), domain.to_string()).map_err(|_| invalid())?;
    }
    Ok(mailbox)
}

/// Reads a name that the standard wants in quotes, as in `Acme, Inc. <hello@example.com>`. A name that could hold another
/// address is refused.
fn with_unquoted_name(given: &str) -> Option<Mailbox> {
    let (name, address) = given.trim().strip_suffix('>')?.split_once('<')?;
    if name.contains(['@', '>', '"', '\\']) {
        return None;
    }
    format!("\"{}\" <{address}>", name.trim()).parse().ok()
}

/// lettre encodes only the words that are not printable ASCII. A reader would decode one that looks encoded, and
/// would drop the whitespace that lettre leaves between two encoded words.
fn subject(text: String) -> HeaderValue {
    let name = HeaderName::new_from_ascii_str("Subject");
    let is_word = |word: &str| !word.trim().is_empty() && word.len() <= WORD_BYTES_MAX;
    if text.is_empty() || (!text.contains("=?") && text.split(' ').all(is_word)) {
        return HeaderValue::new(name, text);
    }

    let mut encoded = String::new();
    rfc2047::encode(&text, &mut EmailWriter::new(&mut encoded, "Subject: ".len(), 0, false))
        .expect("a string takes any text");
    HeaderValue::dangerous_new_pre_encoded(name, text, encoded)
}
