//! Lets `[::]` mean every address also on a kernel without IPv6, so that one manifest fits all clusters.

use rustix::io::Errno;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use vivarium_http::config::Settings;

/// Replaces `[::]` with `0.0.0.0` if the kernel has no IPv6.
pub fn fit(settings: &mut Settings) {
    let lacks_ipv6 = || {
        let probe = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0));
        probe.is_err_and(|error| error.raw_os_error() == Some(Errno::AFNOSUPPORT.raw_os_error()))
    };
    fit_with(settings, lacks_ipv6);
}

fn fit_with(settings: &mut Settings, lacks_ipv6: impl Fn() -> bool) {
    let replacement = |address: SocketAddr| {
        (address.ip() == Ipv6Addr::UNSPECIFIED && lacks_ipv6()).then(|| {
            tracing::info!(%address, "this system has no IPv6: listening on IPv4 only");
            SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port()))
        })
    };
    settings.listen = replacement(settings.listen).unwrap_or(settings.listen);
    let cluster = settings.cluster.as_mut().map(|cluster| &mut cluster.listen);
    for text in cluster.into_iter().chain(settings.sql.listen.as_mut()) {
        if let Some(address) = text.parse().ok().and_then(replacement) {
            *text = address.to_string();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use vivarium_consensus::ClusterOptions;
    use vivarium_http::config::ServeFlags;

    #[test]
    fn only_the_unspecified_address_falls_back_to_ipv4() {
        for (lacks_ipv6, expected) in [(false, "[::]:1 [::]:2 [::1]:3"), (true, "0.0.0.0:1 0.0.0.0:2 [::1]:3")] {
            let mut settings = Settings::resolve(ServeFlags::default(), "data").unwrap();
            settings.listen = "[::]:1".parse().unwrap();
            (settings.cluster, settings.sql.listen) = (Some(ClusterOptions::new("[::]:2")), Some("[::1]:3".into()));
            fit_with(&mut settings, || lacks_ipv6);
            let (cluster, sql) = (settings.cluster.unwrap().listen, settings.sql.listen.unwrap());
            assert_eq!(format!("{} {cluster} {sql}", settings.listen), expected);
        }
    }
}
