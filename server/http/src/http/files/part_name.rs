//! The name of the file in a part of a multipart request, in the forms in which clients write it.

use encoding_rs::{Encoding, UTF_8};
use poem::http::{HeaderMap, header};
use std::borrow::Cow;
use vivarium_schema::{percent_decode, percent_encode};

/// How a client writes the parameter `filename`. The parameter itself does not tell, since a name may contain `%20`.
#[derive(Clone, Copy)]
pub(super) enum Escaping {
    /// As browsers and curl do: only quotation marks and line breaks are escaped.
    Html,
    /// As Python's aiohttp does: like a segment of a URL.
    Url,
}

impl Escaping {
    /// That of the client that has sent these request headers.
    pub fn of(headers: &HeaderMap) -> Escaping {
        let agent = headers.get(header::USER_AGENT).and_then(|agent| agent.to_str().ok());
        if agent.is_some_and(|agent| agent.contains("aiohttp/")) { Escaping::Url } else { Escaping::Html }
    }

    fn decode(self, name: &str) -> Option<String> {
        let bytes = percent_decode(name);
        match self {
            // aiohttp can be told not to escape.
            Escaping::Url if percent_encode(&bytes) == name => String::from_utf8(bytes).ok(),
            Escaping::Url | Escaping::Html => Some(name.replace("%22", "\"").replace("%0D", "\r").replace("%0A", "\n")),
        }
    }
}

/// The file name in a part's `Content-Disposition`, or an empty text. `filename*` wins over `filename` (RFC 6266).
/// `None` if the name is invalid in the character set that it declares, or else in UTF-8.
pub(super) fn file_name(disposition: &[u8], escaping: Escaping) -> Option<String> {
    // Invalid bytes in `filename` do not matter if there is a `filename*`.
    let header = String::from_utf8_lossy(disposition);
    let extended = parameter(&header, "filename*").unwrap_or_default();
    // A character set and a language come first (RFC 8187).
    if let [label, _, name] = Vec::from_iter(extended.splitn(3, '\''))[..]
        && !name.is_empty()
    {
        let encoding = Encoding::for_label(label.as_bytes()).unwrap_or(UTF_8);
        let bytes = percent_decode(name);
        return encoding.decode_without_bom_handling_and_without_replacement(&bytes).map(Cow::into_owned);
    }

    escaping.decode(&parameter(str::from_utf8(disposition).ok()?, "filename").unwrap_or_default())
}

/// The value of a parameter of a header, without its quotation marks.
fn parameter(header: &str, wanted: &str) -> Option<String> {
    let mut rest = header;
    loop {
        let (before, after) = rest.split_once('=')?;
        let (value, following) = match after.trim_start().strip_prefix('"') {
            Some(quoted) => {
                // Browsers do not escape a backslash, so one only counts before a quotation mark.
                let (end, _) = quoted.match_indices('"').find(|(at, _)| !quoted[..*at].ends_with('\\'))?;
                (&quoted[..end], &quoted[end + 1..])
            }
            None => after.split_once(';').map_or((after.trim(), ""), |(value, following)| (value.trim(), following)),
        };
        if before.rsplit(';').next()?.trim().eq_ignore_ascii_case(wanted) {
            return Some(value.replace("\\\"", "\""));
        }
        rest = following;
    }
}
