//! The trace that a request is part of.

use poem::http::{HeaderMap, HeaderName};
use vivarium_schema::database::TraceContext;

static PARENT: HeaderName = HeaderName::from_static("traceparent");
static STATE: HeaderName = HeaderName::from_static("tracestate");

/// `None` unless the request has one `traceparent`, and that is valid. No request is refused for its trace.
pub fn of(headers: &HeaderMap) -> Option<Box<TraceContext>> {
    let mut parents = headers.get_all(&PARENT).iter();
    let parent = parents.next().filter(|_| parents.next().is_none())?.to_str().ok()?;
    let states: Result<Vec<_>, _> = headers.get_all(&STATE).iter().map(|state| state.to_str()).collect();
    TraceContext::parse(parent, &states.unwrap_or_default().join(",")).map(Box::new)
}
