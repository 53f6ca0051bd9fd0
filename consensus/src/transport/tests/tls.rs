//! Nodes with certificates connect only to each other.

use super::*;
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

/// A certificate authority that signs test certificates.
struct Authority(String, Issuer<'static, KeyPair>);

impl Authority {
    fn new() -> Authority {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        Authority(params.self_signed(&key).unwrap().pem(), Issuer::new(params, key))
    }

    fn tls(&self, host: &str) -> PeerTls {
        self.tls_for(host, Vec::new())
    }

    fn tls_for(&self, host: &str, usages: Vec<ExtendedKeyUsagePurpose>) -> PeerTls {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new([host.to_owned()]).unwrap();
        params.extended_key_usages = usages;
        let certificate = params.signed_by(&key, &self.1).unwrap();
        PeerTls {
            certificate: certificate.pem().into(),
            key: key.serialize_pem().into(),
            authority: self.0.clone().into(),
        }
    }
}

fn with(node: u64, tls: &PeerTls) -> TransportOptions {
    TransportOptions { tls: Some(tls.clone()), ..options(node, "127.0.0.1:0") }
}

#[tokio::test]
async fn nodes_with_certificates_of_one_authority_meet() {
    let authority = Authority::new();
    let tls = authority.tls("127.0.0.1");
    let ((one, _), (two, recorder)) =
        (started(with(1, &tls)).await, started(with(2, &authority.tls("127.0.0.1"))).await);
    one.set_peers(address_book([(2, two.address())]));
    assert_eq!(one.request(2, b"l".to_vec(), soon()).await.unwrap().len(), frame::BODY_BYTES_MAX);
    let address = two.address().to_owned();
    let (response, ()) = both(one.request(2, b"never".to_vec(), soon()), async {
        recorder.until(|recorder| recorder.asked.lock().unwrap().len() == 2).await;
        two.close().await;
    })
    .await;
    assert_eq!(response, Err(RequestError::Unknown));
    let (_two, _) = started(TransportOptions { listen: address, ..with(2, &tls) }).await;
    assert_eq!(one.request(2, b"x".to_vec(), soon()).await.unwrap(), b"answer to x");

    let runtime = Runtime::seeded(3);
    let outsider = JoiningPeer { cluster: CLUSTER, secret: &Secret([9; 32]), tls: Some(&tls), runtime: &runtime };
    assert_eq!(request_once(outsider, one.address(), b"join".to_vec(), soon()).await.unwrap(), b"answer to join");
}

#[tokio::test]
async fn new_connections_use_replaced_certificates() {
    let (old, new) = (Authority::new(), Authority::new());
    let tls = new.tls("127.0.0.1");
    let ((one, _), (two, _)) = (started(with(1, &tls)).await, started(with(2, &old.tls("127.0.0.1"))).await);
    let unusable = [
        PeerTls { key: Vec::new(), ..tls.clone() },
        PeerTls { authority: tls.authority.clone(), ..old.tls("127.0.0.1") },
        new.tls("localhost"),
        new.tls_for("127.0.0.1", vec![ExtendedKeyUsagePurpose::ServerAuth]),
    ];
    assert!(unusable.iter().all(|files| two.replace_tls(files, two.address()).is_err()));
    one.set_peers(address_book([(2, two.address())]));
    assert!(last_error(&one).await.contains("invalid peer certificate"));

    two.replace_tls(&tls, two.address()).unwrap();
    two.set_peers(address_book([(1, one.address())]));
    assert_eq!(two.request(1, b"x".to_vec(), soon()).await.unwrap(), b"answer to x");
    assert_eq!(one.request(2, b"y".to_vec(), soon()).await.unwrap(), b"answer to y");
}

#[tokio::test]
async fn tls_mismatches_are_explained() {
    let (authority, other) = (Authority::new(), Authority::new());
    let tls = authority.tls("127.0.0.1");
    let told = async |one, two| {
        let ((one, _), (two, _)) = (started(one).await, started(two).await);
        one.set_peers(address_book([(2, two.address())]));
        last_error(&one).await
    };
    let elsewhere = told(with(1, &tls), with(2, &authority.tls("db-2.example"))).await;
    assert!(elsewhere.contains("TLS: invalid peer certificate: certificate not valid for name"), "{elsewhere}");
    let foreign = told(with(1, &tls), with(2, &other.tls("127.0.0.1"))).await;
    assert!(foreign.contains("TLS: invalid peer certificate: "), "{foreign}");
    // The dialer trusts the acceptor, but not the reverse.
    let doubted = PeerTls { authority: tls.authority.clone(), ..other.tls("127.0.0.1") };
    let doubted = told(with(1, &doubted), with(2, &tls)).await;
    assert!(doubted.contains("received fatal alert"), "{doubted}");
    let server_only = authority.tls_for("127.0.0.1", vec![ExtendedKeyUsagePurpose::ServerAuth]);
    let server_only = told(with(1, &server_only), with(2, &tls)).await;
    assert!(server_only.contains("must include clientAuth as well as serverAuth"), "{server_only}");
    let plain = told(with(1, &tls), options(2, "127.0.0.1:0")).await;
    assert!(plain.contains("TLS: tls handshake eof; all nodes of a cluster have TLS or none"), "{plain}");
    let private = told(options(1, "127.0.0.1:0"), with(2, &tls)).await;
    assert!(private.contains("TLS: the other side uses it, but this node does not; "), "{private}");
}

#[tokio::test]
async fn certificates_that_cannot_be_used_stop_the_start() {
    let tls = Authority::new().tls("127.0.0.1");
    let broken = [
        (PeerTls { certificate: Vec::new(), ..tls.clone() }, "TLS, the certificate: it holds no PEM certificate"),
        (PeerTls { key: b"none".to_vec(), ..tls.clone() }, "TLS, the private key: "),
        (PeerTls { authority: Vec::new(), ..tls.clone() }, "TLS, the authority: it holds no PEM certificate"),
        (PeerTls { key: Authority::new().tls("x").key, ..tls.clone() }, "TLS, the certificate and its key: "),
    ];
    for (tls, expected) in broken {
        let started = Transport::start(with(1, &tls), Arc::new(Recorder::default())).await;
        let Err(Error::Listen { reason, .. }) = started else { panic!("it starts without {expected}") };
        assert!(reason.starts_with(expected), "{reason}");
    }
    assert_eq!(format!("{tls:?}"), "PeerTls(..)");
}

#[tokio::test]
async fn traffic_is_encrypted() {
    let tls = Authority::new().tls("127.0.0.1");
    let (two, _) = started(with(2, &tls)).await;
    let (between, there) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), two.address().to_owned());
    let address = between.local_addr().unwrap().to_string();
    let seen = Arc::new(Mutex::new(Vec::new()));
    let copy = seen.clone();
    let _between = spawn("between", async move {
        let (here, _) = between.accept().await.unwrap();
        let there = TcpStream::connect(there).await.unwrap();
        let ((mut from_one, mut to_one), (mut from_two, mut to_two)) = (here.into_split(), there.into_split());
        let back = async { tokio::io::copy(&mut from_two, &mut to_one).await.map(|_| ()) };
        let forth = async {
            let mut buffer = vec![0; 1 << 16];
            loop {
                let read = from_one.read(&mut buffer).await?;
                copy.lock().unwrap().extend_from_slice(&buffer[..read]);
                to_two.write_all(&buffer[..read]).await?;
            }
        };
        let _ = connection::first(back, forth).await;
    });
    let (one, _) = started(with(1, &tls)).await;
    one.set_peers(address_book([(2, &address)]));
    let asked = b"xa word that nobody else may read";
    one.request(2, asked.to_vec(), soon()).await.unwrap();
    let seen = seen.lock().unwrap();
    assert!(seen.len() > 500 && !seen.windows(asked.len()).any(|window| window == asked));
    assert!(!seen.windows(8).any(|window| window == frame::MAGIC));
}
