//! SIGHUP: reads `[functions]`, `[auth]`, the key of `[backup]`, the log filter and the certificates between nodes again.
//!
//! Invariant: a reload takes effect as a whole or not at all.

use crate::logging;
use tokio::signal::unix::Signal;
use vivarium_admin::SetupWarnings;
use vivarium_http::HttpService;
use vivarium_http::backup::StoreKey;
use vivarium_http::config::ReloadSource;

/// Reloads at each signal, until it is dropped.
pub async fn on_signal(mut signal: Signal, source: ReloadSource, service: HttpService, store_key: Option<StoreKey>) {
    while signal.recv().await.is_some() {
        let (source, reloaded) = (source.clone(), service.clone());
        let store_key = store_key.clone();
        let outcome = tokio::task::spawn_blocking(move || reload(&source, &reloaded, store_key.as_ref())).await;
        match outcome.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(()) => SetupWarnings::new(service.services()).log(service.state().clone()).await,
            Err(reason) => tracing::error!(reason, "nothing was reloaded: the previous settings stay in use"),
        }
    }
}

fn reload(source: &ReloadSource, service: &HttpService, store_key: Option<&StoreKey>) -> Result<(), String> {
    let (settings, node) = (source.read().map_err(|error| error.to_string())?, service.state().node());
    let filter = logging::Filter::parse(&settings.log_filter)?;
    let next_key = match store_key {
        Some(key) => key.successor(&settings.backup).map_err(|reason| format!("The key of [backup]: {reason}."))?,
        None => None,
    };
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
    service.services().auth.replace(settings.auth);
    service.services().functions.replace(settings.functions);
    service.state().databases().main().replace_endpoints(endpoints);
    match (store_key, next_key) {
        (Some(key), Some(next)) => key.replace(&next),
        (Some(_), None) => tracing::warn!("the backup keeps its key: another target or endpoint needs a restart"),
        (None, _) if settings.backup.target.is_some() => tracing::warn!("no backup runs: [backup] needs a restart"),
        (None, _) => {}
    }
    filter.apply();
    tracing::info!(
        "reloaded [functions], [auth], the log filter, [cluster.tls] and the key of any running backup; other settings need a restart"
    );
    Ok(())
}
