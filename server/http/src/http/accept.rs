//! `Accept` negotiation between the two JSON types of GraphQL over HTTP, the stream formats, and the page for browsers.

use poem::Request;
use poem::http::header;
use std::borrow::Cow;

/// The media type of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResponseMediaType {
    /// `application/json`: GraphQL errors have status 200.
    Json,
    /// `application/graphql-response+json`: the status reflects the error.
    GraphqlResponse,
    /// `text/html`: the playground.
    Html,
}

impl ResponseMediaType {
    /// For `Content-Type`.
    pub fn content_type(self) -> &'static str {
        match self {
            ResponseMediaType::Json => "application/json; charset=utf-8",
            ResponseMediaType::GraphqlResponse => "application/graphql-response+json; charset=utf-8",
            ResponseMediaType::Html => "text/html; charset=utf-8",
        }
    }
}

/// How a sequence of results is framed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamFormat {
    /// Server-sent events, in the distinct connections mode of GraphQL over SSE.
    EventStream,
    /// One result per line.
    Ndjson,
}

impl StreamFormat {
    /// Its media type. Both are always UTF-8.
    pub fn name(self) -> &'static str {
        match self {
            StreamFormat::EventStream => "text/event-stream",
            StreamFormat::Ndjson => "application/x-ndjson",
        }
    }
}

/// Joins repeated `Accept` headers into one list.
pub fn header_of(request: &Request) -> Option<Cow<'_, str>> {
    let mut lines = request.headers().get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let first = Cow::Borrowed(lines.next()?.trim());
    Some(lines.fold(first, |all, line| Cow::Owned(format!("{all}, {line}"))))
}

/// The preferred stream format; NDJSON for a client without any preference. A wildcard beside other types does not count:
/// such a client would wait for the end of the body.
pub fn stream_format(accept: Option<&str>) -> Option<StreamFormat> {
    let Some(accept) = accept.filter(|accept| !matches!(*accept, "" | "*/*")) else {
        return Some(StreamFormat::Ndjson);
    };
    let quality = |format: &StreamFormat| {
        quality_of(accept, |name| name.eq_ignore_ascii_case(format.name()).then_some(EXACT))
            .map_or(0, |(quality, _)| quality)
    };
    [StreamFormat::Ndjson, StreamFormat::EventStream]
        .into_iter()
        .filter(|format| quality(format) > 0)
        .max_by_key(quality)
}

/// The preferred type: by quality, then specificity, then the newer JSON type. HTML must be named explicitly. `None`
/// when no type is acceptable. An empty `Accept` counts as absent.
pub fn negotiate(accept: Option<&str>) -> Option<ResponseMediaType> {
    let accept = match accept {
        None | Some("" | "*/*" | "application/json") => return Some(ResponseMediaType::Json),
        Some("application/graphql-response+json") => return Some(ResponseMediaType::GraphqlResponse),
        Some(other) => other,
    };
    let mut best: Option<(u16, u8, ResponseMediaType)> = None;
    // Earlier entries win ties between exact names: GraphqlResponse, then Json, then Html. A wildcard selects the type
    // that every client understands.
    for media in [ResponseMediaType::GraphqlResponse, ResponseMediaType::Json, ResponseMediaType::Html] {
        let Some((quality, precision)) = quality_of(accept, |name| precision(name, media)) else { continue };
        let wins = match best {
            None => true,
            Some((q, p, _)) => {
                (quality, precision) > (q, p)
                    || (media == ResponseMediaType::Json && precision < EXACT && (quality, precision) == (q, p))
            }
        };
        if quality > 0 && wins {
            best = Some((quality, precision, media));
        }
    }
    best.map(|(_, _, media)| media)
}

const EXACT: u8 = 2;

/// The quality, in thousandths, and the precision of the most specific matching range.
fn quality_of(accept: &str, precision: impl Fn(&str) -> Option<u8>) -> Option<(u16, u8)> {
    let mut found: Option<(u16, u8)> = None;
    for range in accept.split(',') {
        let mut parts = range.split(';');
        let name = parts.next().unwrap_or_default().trim();
        let precision = match precision(name) {
            Some(precision) => precision,
            None => continue,
        };
        let quality = parts
            .filter_map(|part| part.trim().strip_prefix("q=").or_else(|| part.trim().strip_prefix("Q=")))
            .map(thousandths)
            .next()
            .unwrap_or(1000);
        if found.is_none_or(|(_, earlier)| precision > earlier) {
            found = Some((quality, precision));
        }
    }
    found
}

fn precision(name: &str, media: ResponseMediaType) -> Option<u8> {
    let full = match media {
        ResponseMediaType::Json => "application/json",
        ResponseMediaType::GraphqlResponse => "application/graphql-response+json",
        ResponseMediaType::Html => "text/html",
    };
    if name.eq_ignore_ascii_case(full) {
        Some(EXACT)
    } else if media == ResponseMediaType::Html {
        None
    } else if name.eq_ignore_ascii_case("application/*") {
        Some(1)
    } else {
        (name == "*/*").then_some(0)
    }
}

/// Parses a quality as in RFC 9110. A malformed one counts as 1, like a missing one.
pub fn thousandths(text: &str) -> u16 {
    match text.trim().parse::<f32>() {
        Ok(quality) if (0.0..=1.0).contains(&quality) => (quality * 1000.0).round() as u16,
        _ => 1000,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_preferred_media_type_is_chosen() {
        let cases = [
            (None, Some(ResponseMediaType::Json)),
            (Some("*/*"), Some(ResponseMediaType::Json)),
            (Some("application/*"), Some(ResponseMediaType::Json)),
            (Some("application/json"), Some(ResponseMediaType::Json)),
            (Some("application/json; charset=utf-8"), Some(ResponseMediaType::Json)),
            (Some("application/graphql-response+json"), Some(ResponseMediaType::GraphqlResponse)),
            (Some("application/graphql-response+json, application/json"), Some(ResponseMediaType::GraphqlResponse)),
            (Some("application/json, application/graphql-response+json"), Some(ResponseMediaType::GraphqlResponse)),
            (Some("application/graphql-response+json;q=0.5, application/json"), Some(ResponseMediaType::Json)),
            (
                Some("application/graphql-response+json; charset=utf-8, application/json; charset=utf-8"),
                Some(ResponseMediaType::GraphqlResponse),
            ),
            (Some("application/json, */*"), Some(ResponseMediaType::Json)),
            (Some("application/graphql-response+json, */*"), Some(ResponseMediaType::GraphqlResponse)),
            (Some("text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"), Some(ResponseMediaType::Html)),
            (Some("text/html;q=0.5, application/json"), Some(ResponseMediaType::Json)),
            (Some("text/plain"), None),
            (Some("application/json;q=0"), None),
            (Some("application/json;q=0, */*"), Some(ResponseMediaType::GraphqlResponse)),
            (Some("APPLICATION/JSON"), Some(ResponseMediaType::Json)),
            (Some("application/json;q=nonsense"), Some(ResponseMediaType::Json)),
            (Some(""), Some(ResponseMediaType::Json)),
        ];
        for (accept, expected) in cases {
            assert_eq!(negotiate(accept), expected, "{accept:?}");
        }
    }
}
