//! The name of the file in a part of a multipart request, in the forms in which clients write it.

use poem::http::{HeaderMap, header};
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

    fn decode(self, name: &str) -> String {
        let bytes = percent_decode(name);
        match self {
            // aiohttp can be told not to escape.
            Escaping::Url if percent_encode(&bytes) == name => text(&bytes),
            Escaping::Url | Escaping::Html => name.replace("%22", "\"").replace("%0D", "\r").replace("%0A", "\n"),
        }
    }
}

/// The file name in a part's `Content-Disposition`, or an empty text. `filename*` wins over `filename` (RFC 6266).
pub(super) fn file_name(disposition: &[u8], escaping: Escaping) -> String {
    let disposition = text(disposition);
    let extended = || {
        let value = parameter(&disposition, "filename*")?;
        // A character set and a language come first (RFC 8187).
        value.splitn(3, '\'').nth(2).map(|name| text(&percent_decode(name)))
    };
    let plain = || parameter(&disposition, "filename").map(|name| escaping.decode(&name));
    extended().filter(|name| !name.is_empty()).or_else(plain).unwrap_or_default()
}

/// Reads UTF-8, or else the Latin-1 of older clients.
fn text(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned)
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
