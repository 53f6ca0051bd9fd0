//! The mail that a request to a mail server stands for.
//!
//! Invariant: no address and no subject adds a header or a recipient, and no error quotes either.

use crate::functions::Call;
use email_encoding::headers::rfc2047;
use email_encoding::headers::writer::EmailWriter;
use lettre::address::Envelope;
use lettre::message::header::{HeaderName, HeaderValue};
use lettre::message::{Mailbox, Mailboxes, MultiPart, SinglePart};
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
/// A longer name is cut, so that its header fits into a line.
const NAME_CHARS_MAX: usize = 200;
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

/// Whether a server takes addresses that are not ASCII before their `@`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Addresses {
    Ascii,
    International,
}

/// The error is a message fragment.
pub(super) fn compose(call: &Call, body: &[u8], addresses: Addresses) -> Result<Message, String> {
    check_options(&call.request)?;
    let fields: Fields = serde_json::from_slice(body).map_err(|_| SHAPE)?;
    let from = mailbox("from", &fields.from)?;
    let to = mailbox("to", &fields.to)?;
    let is_supported = |mailbox: &Mailbox| addresses == Addresses::International || mailbox.email.user().is_ascii();
    if !is_supported(&from) || !is_supported(&to) {
        return Err("an address is not ASCII, and the server does not offer SMTPUTF8".to_owned());
    }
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

    // An email without it is better than none.
    let reply_to = fields.reply_to.filter(|given| !given.trim().is_empty());
    if let Some(reply_to) = reply_to.map(|given| mailbox("replyTo", &given)).transpose()?.filter(is_supported) {
        builder = builder.reply_to(reply_to);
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
        return Err("an email has no method, path or query, and no header but Idempotency-Key");
    }
    Ok(())
}

/// One address, with or without a name. The name may be any text, unless that makes the whole a list of addresses.
pub(super) fn mailbox(field: &str, given: &str) -> Result<Mailbox, String> {
    let invalid = || format!("{field} must be one address, such as ada@example.com or Ada <ada@example.com>");
    if given.parse::<Mailboxes>().is_ok_and(|list| list.iter().count() > 1) {
        return Err(invalid());
    }

    let given = given.trim();
    let (name, email) = given.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')).unwrap_or(("", given));
    let name = Some(display_name(name)).filter(|name| !name.is_empty());
    Ok(Mailbox::new(name, address(email.trim()).ok_or_else(invalid)?))
}

/// Its domain is in ASCII, which every server takes.
fn address(given: &str) -> Option<Address> {
    let (user, domain) = given.rsplit_once('@')?;
    let domain = if domain.is_ascii() { domain.to_owned() } else { Host::parse(domain).ok()?.to_string() };
    Address::new(user, &domain).ok().or_else(|| {
        // The standard wants quotes around a name with misplaced dots, such as `a..b`.
        Address::new(user.replace('.', ""), &domain).ok()?;
        Address::new(format!("\"{user}\""), &domain).ok()
    })
}

/// A name on one line, without the quotes that it may have.
fn display_name(given: &str) -> String {
    let line = given.trim().replace(char::is_control, " ");
    let quoted = format!("{line} <a@example.com>").parse::<Mailbox>().ok().filter(|_| line.starts_with('"'));
    let name = quoted.map_or(line, |quoted| quoted.name.unwrap_or_default());
    String::from_iter(name.chars().take(NAME_CHARS_MAX)).trim().to_owned()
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
