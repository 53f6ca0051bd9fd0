//! The simulator has no TLS: its network is controlled by the run's plan.

use super::PeerTls;
use super::connection::Duplex;
use super::disconnect::DisconnectReason;
use tokio::net::TcpStream;

/// Uninhabited.
pub(super) enum Tls {}

impl Tls {
    /// # Errors
    /// Always fails.
    pub fn new(_files: &PeerTls) -> Result<Tls, String> {
        Err("the simulator has none".to_owned())
    }

    pub fn replace(&self, _files: &PeerTls, _address: &str, _now_micros: u64) -> Result<(), String> {
        match *self {}
    }

    pub async fn dial(&self, _address: &str, _stream: TcpStream) -> Result<Box<dyn Duplex>, DisconnectReason> {
        match *self {}
    }

    pub async fn accept(&self, _stream: TcpStream) -> Result<Box<dyn Duplex>, DisconnectReason> {
        match *self {}
    }
}

/// Classifies a failed read.
pub(super) fn read_failure(error: &std::io::Error) -> DisconnectReason {
    DisconnectReason::Broken(error.to_string())
}
