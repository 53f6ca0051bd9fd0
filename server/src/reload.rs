//! SIGHUP: reads `[functions]`, the log filter and the certificates between nodes again.
//!
//! Invariant: a reload takes effect as a whole or not at all.

use crate::logging;
use tokio::signal::unix::Signal;
use vivarium_admin::SetupWarnings;
use vivarium_http::HttpService;
use vivarium_http::config::ReloadSource;

/// Reloads at each signal, until it is dropped.
pub async fn on_signal(mut signal: Signal, source: ReloadSource, service: HttpService) {
    while signal.recv().await.is_some() {
        let (source, reloaded) = (source.clone(), service.clone());
        let outcome = tokio::task::spawn_blocking(move || reload(&source, &reloaded)).await;
        match outcome.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(()) => SetupWarnings::new(service.services()).log(service.state().clone()).await,
            Err(reason) => tracing::error!(reason, "nothing was reloaded: the previous settings stay in use"),
        }
    }
}

fn reload(source: &ReloadSource, service: &HttpService) -> Result<(), String> {
    let (settings, node) = (source.read().map_err(|error| error.to_string())?, service.state().node());
    let filter = logging::Filter::parse(&settings.log_filter)?;
    // The last step that can fail.
    match &settings.peer_tls {
        Some(files) if node.has_peer_tls() => {
            node.replace_peer_tls(files).map_err(|reason| format!("TLS between nodes: {reason}."))?;
        }
        None if !node.has_peer_tls() => {}
        _ => return Err("Turning TLS between nodes on or off needs a restart of all nodes.".to_owned()),
    }
    service.metrics().certificates.set_peers(settings.peer_tls.as_ref());
    let endpoints = settings.functions.endpoints();
    service.services().functions.replace(settings.functions);
    service.state().databases().main().replace_endpoints(endpoints);
    filter.apply();
    tracing::info!("reloaded [functions], the log filter and [cluster.tls]; other settings need a restart");
    Ok(())
}
