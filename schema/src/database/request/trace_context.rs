//! The headers of W3C Trace Context that a request came with. A node records no span, so it passes them on as they are.

use serde::{Deserialize, Serialize};

/// `00-`, the trace's id, `-`, the parent's id, `-`, and the flags.
const PARENT_BYTES: usize = 55;
/// The least that the specification asks to pass on. Each job keeps a copy.
const STATE_BYTES_MAX: usize = 512;
const MEMBERS_MAX: usize = 32;
/// For the key and for the value of a member.
const PART_BYTES_MAX: usize = 256;
/// Longer members are the first to go from a state that is too long.
const SHORT_MEMBER_BYTES_MAX: usize = 128;

/// A valid `traceparent`, with its `tracestate`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceContext {
    parent: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    state: String,
}

impl TraceContext {
    /// `None` unless `parent` is valid. `state` has all headers of that name, joined by commas; it is dropped if it is
    /// not valid.
    pub fn parse(parent: &str, state: &str) -> Option<TraceContext> {
        Some(TraceContext { parent: parse_parent(parent)?, state: parse_state(state).unwrap_or_default() })
    }

    /// The value of `traceparent`, in version 00.
    pub fn parent(&self) -> &str {
        &self.parent
    }

    /// Adds both to the headers of a request, unless that has a trace of its own.
    pub(in crate::database) fn add_to(&self, headers: &mut Vec<(String, String)>) {
        if headers.iter().all(|(name, _)| name != "traceparent" && name != "tracestate") {
            headers.push(("traceparent".to_owned(), self.parent.clone()));
            headers.extend((!self.state.is_empty()).then(|| ("tracestate".to_owned(), self.state.clone())));
        }
    }
}

fn parse_parent(text: &str) -> Option<String> {
    let (known, rest) = text.split_at_checked(PARENT_BYTES)?;
    let [version, trace, parent, flags] = <[&str; 4]>::try_from(Vec::from_iter(known.split('-'))).ok()?;
    let is_hex = |field: &str, length: usize| {
        field.len() == length && field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
    };
    let is_id = |field: &str, length| is_hex(field, length) && field.bytes().any(|byte| byte != b'0');
    if !(is_hex(version, 2) && is_id(trace, 32) && is_id(parent, 16) && is_hex(flags, 2)) {
        return None;
    }
    match version {
        "00" => rest.is_empty().then(|| known.to_owned()),
        "ff" => None,
        // Of a later version, only the two ids and the flag `sampled` are known.
        _ => {
            let sampled = u8::from_str_radix(flags, 16).ok()? & 1;
            (rest.is_empty() || rest.starts_with('-')).then(|| format!("00-{trace}-{parent}-{sampled:02x}"))
        }
    }
}

fn parse_state(text: &str) -> Option<String> {
    let members = text.split(',').map(|member| member.trim_matches([' ', '\t'])).filter(|member| !member.is_empty());
    let mut members = Vec::from_iter(members.take(MEMBERS_MAX + 1));
    if members.len() > MEMBERS_MAX || !members.iter().all(|member| is_member(member)) {
        return None;
    }
    while members.iter().map(|member| member.len() + 1).sum::<usize>() > STATE_BYTES_MAX + 1 {
        let long = members.iter().rposition(|member| member.len() > SHORT_MEMBER_BYTES_MAX);
        members.remove(long.unwrap_or(members.len() - 1));
    }
    Some(members.join(","))
}

fn is_member(member: &str) -> bool {
    let Some((key, value)) = member.split_once('=') else { return false };
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    [key, value].iter().all(|part| (1..=PART_BYTES_MAX).contains(&part.len()))
        && is_plain(key.as_bytes()[0])
        && key.bytes().all(|byte| is_plain(byte) || b"_-*/@".contains(&byte))
        && value.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'=')
}
