//! `/schema.graphql`: the SDL of the caller's API, for code generators and editors, with an ETag.

use super::encoding::Encoding;
use super::response::HttpError;
use super::service::text;
use poem::http::{HeaderValue, StatusCode, header};
use poem::{Request, Response};
use sha2::{Digest, Sha256};
use std::fmt::Write;
use vivarium_schema::{Database, Session, hex};

/// Answers with the SDL, or with 304 when the client has it.
pub async fn handle(database: &Database, session: &Session, request: &Request) -> Result<Response, HttpError> {
    let (sdl, version) = database.api_for(session).await?;
    let encoding = Encoding::choose(request.headers()).for_bytes(sdl.len());
    let tag = entity_tag(&sdl, version, encoding);
    let known = request.headers().get(header::IF_NONE_MATCH).and_then(|value| value.to_str().ok());
    let mut response = if known.is_some_and(|known| matches_tag(known, &tag)) {
        let mut response = text(StatusCode::NOT_MODIFIED, "");
        response.headers_mut().remove(header::CONTENT_TYPE);
        response
    } else {
        let mut response = text(StatusCode::OK, sdl.as_ref());
        response
            .headers_mut()
            .insert(header::CONTENT_TYPE, HeaderValue::from_static("application/graphql; charset=utf-8"));
        response
    };
    let headers = response.headers_mut();
    headers.insert(header::ETAG, HeaderValue::from_str(&tag).expect("a tag has letters and digits"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    Ok(response)
}

/// The schema version, for readability, and a hash, because the SDL differs by caller and release. A strong ETag
/// identifies bytes, so each encoding has its own.
fn entity_tag(sdl: &str, version: u32, encoding: Encoding) -> String {
    let mut tag = format!("\"{version}-{}", hex(&Sha256::digest(sdl.as_bytes())[..8]));
    if let Some(name) = encoding.name() {
        write!(tag, "-{name}").expect("a string takes everything");
    }
    tag.push('"');
    tag
}

/// Whether `If-None-Match` names the tag.
pub(super) fn matches_tag(known: &str, tag: &str) -> bool {
    known.trim() == "*" || known.split(',').any(|one| one.trim().trim_start_matches("W/") == tag)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_changes_with_the_text_and_the_version() {
        let tag = entity_tag("type Query { a: Int }", 3, Encoding::Plain);
        assert!(tag.starts_with("\"3-") && tag.ends_with('"') && tag.len() == 20, "{tag}");
        assert_ne!(tag, entity_tag("type Query { b: Int }", 3, Encoding::Plain));
        assert_ne!(tag, entity_tag("type Query { a: Int }", 3, Encoding::Gzip));
        assert!(matches_tag(&format!("\"x\", W/{tag}"), &tag));
        assert!(matches_tag("*", &tag));
        assert!(!matches_tag("\"x\"", &tag));
    }
}
