//! Monitoring endpoints: liveness, readiness and metrics.

use super::service::{HttpService, text};
use poem::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use poem::{Request, Response};
use std::collections::BTreeSet;

const AVOID: HeaderName = HeaderName::from_static("vivarium-avoid");
const REGION: HeaderName = HeaderName::from_static("vivarium-region");

/// The liveness probe, which always succeeds.
pub fn live() -> Response {
    text(StatusCode::OK, "live\n")
}

/// The readiness probe.
pub async fn ready(service: &HttpService) -> Response {
    match not_ready_reason(service).await {
        None => text(StatusCode::OK, "ready\n"),
        Some(reason) => text(StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n")),
    }
}

async fn not_ready_reason(service: &HttpService) -> Option<String> {
    if service.is_stopping() {
        return Some("stopping".to_owned());
    }
    let state = service.state();
    match state.not_ready_reason().or_else(|| state.shortfall()) {
        Some(reason) => Some(reason),
        None if state.is_seeding() => Some("it is loading its first data".to_owned()),
        None => state.lag().await,
    }
}

/// The probe for load balancers: as [`ready`], but it also fails on the leader of a large cluster.
pub async fn preferred(service: &HttpService) -> Response {
    if service.state().node().should_be_spared() {
        return text(StatusCode::SERVICE_UNAVAILABLE, "not preferred: this node leads a cluster of five or more\n");
    }
    ready(service).await
}

/// Tells a client the node's region, and to use another node if this one leads a large cluster.
pub fn advise_client(service: &HttpService, headers: &mut HeaderMap) {
    let node = service.state().node();
    if let Some(region) = node.region().and_then(|region| HeaderValue::from_bytes(region.as_bytes()).ok()) {
        headers.insert(REGION, region);
    }
    if node.should_be_spared() {
        headers.insert(AVOID, HeaderValue::from_static("leader"));
    }
}

/// Serves metrics as OpenMetrics if `Accept` names it, otherwise in Prometheus text format 0.0.4.
pub async fn metrics(service: &HttpService, request: &Request) -> Response {
    let main = service.state().databases().main();
    service.metrics().live.sample(&main.live_metrics());
    service.metrics().sample_memory(main.memory(), main.vector_cache_bytes());
    service.metrics().kept_engine_bytes.set(i64::try_from(main.kept_engine_bytes()).unwrap_or(i64::MAX));
    let expiry_lag = service.state().databases().expiry_lag();
    service.metrics().expiry_lag_seconds.set(expiry_lag.as_secs().try_into().unwrap_or(i64::MAX));
    let metrics = super::memory_metrics::encode(service) + &service.metrics().encode(service.state().node());
    let metrics = crate::metrics::encode_transient(service.state().databases()).await + &metrics;
    let mut accepted = request.headers().get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let (kind, body) = if accepted.any(|kinds| kinds.contains("application/openmetrics-text")) {
        ("application/openmetrics-text; version=1.0.0; charset=utf-8", metrics)
    } else {
        ("text/plain; version=0.0.4; charset=utf-8", to_text_format(&metrics))
    };
    let mut response = text(StatusCode::OK, body);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}

/// Converts OpenMetrics to text format 0.0.4: counters have `_total` in metadata too, and there is no `UNIT` or `EOF`.
fn to_text_format(metrics: &str) -> String {
    let kind = |line: &'_ str| line.strip_prefix("# TYPE ")?.strip_suffix(" counter").map(str::to_owned);
    let counters: BTreeSet<String> = metrics.lines().filter_map(kind).collect();
    let mut text = String::with_capacity(metrics.len());
    for line in metrics.lines().filter(|line| *line != "# EOF" && !line.starts_with("# UNIT ")) {
        let mut words = line.splitn(4, ' ');
        match (words.next(), words.next(), words.next(), words.next()) {
            (Some("#"), Some(what), Some(name), Some(rest)) if counters.contains(name) => {
                text.push_str(&format!("# {what} {name}_total {rest}\n"));
            }
            _ => {
                text.push_str(line);
                text.push('\n');
            }
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_have_one_name_in_the_older_format() {
        let metrics = "# HELP a_errors Errors, by code.\n# TYPE a_errors counter\na_errors_total{code=\"X\"} 2\n\
                       # HELP a_bytes Bytes.\n# TYPE a_bytes gauge\n# UNIT a_bytes bytes\na_bytes 7\n# EOF\n";
        let expected = "# HELP a_errors_total Errors, by code.\n# TYPE a_errors_total counter\na_errors_total{code=\"X\"} 2\n\
                        # HELP a_bytes Bytes.\n# TYPE a_bytes gauge\na_bytes 7\n";
        assert_eq!(to_text_format(metrics), expected);
    }
}
